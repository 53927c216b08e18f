-- A queue whose role keeps being replaced as PostgreSQL's manual describes, while it is in use.

CALL subscribe('reassigned', 'g');
SELECT xdeclare('reassigned', '{"delete_acked": true}'), xowner('reassigned', 'owner_a');

CREATE TABLE current_owner AS SELECT 'owner_a' AS name, 0 AS changes;

CREATE PROCEDURE replace_owner() LANGUAGE plpgsql AS $$
DECLARE
	leaving text = (SELECT name FROM current_owner);
	coming text = CASE leaving WHEN 'owner_a' THEN 'owner_b' ELSE 'owner_a' END;
BEGIN
	PERFORM xgrant('reassigned', 'ALL', leaving::regrole);
	EXECUTE format('REASSIGN OWNED BY %I TO %I', leaving, coming);
	EXECUTE format('DROP OWNED BY %I', leaving);
	UPDATE current_owner SET name = coming, changes = changes + 1;
END $$;

INSERT INTO client VALUES ('registrar', 'produce', 1, 1000);
INSERT INTO action VALUES
	('producer', 1, $$CALL produce('reassigned', 10)$$, 'transaction'),
	('consumer', 1, $$CALL consume('reassigned', 'g', 30)$$, 'transaction'),
	('registrar', 1, 'CALL replace_owner()', 'autocommit');

CREATE VIEW covered.owners_are_replaced AS SELECT FROM current_owner WHERE changes > 0;

CREATE VIEW checks.a_replaced_role_keeps_nothing AS
	SELECT owner::text AS role FROM stream.streams, current_owner
	WHERE stream = 'reassigned' AND owner::text <> name
	UNION ALL SELECT grantee::text FROM stream.grants
	WHERE stream = 'reassigned' AND grantee::text <> (SELECT name FROM current_owner);
