-- The archiving guide's job, and a statement that copies entries beside their removal.

CALL subscribe('archived', 'g');
INSERT INTO subscription VALUES ('archived', 'view'), ('saved', 'copy');
SELECT xdeclare('saved');
CREATE TABLE archive (id streamid PRIMARY KEY, fields streamfields);
CREATE TABLE saved (LIKE archive);

CREATE FUNCTION archived_up_to() RETURNS streamid STABLE
	RETURN (SELECT coalesce(max(id), '0') FROM archive);
CREATE VIEW whole_log AS
	TABLE archive UNION ALL SELECT * FROM xrange('archived', '(' || archived_up_to());

CREATE PROCEDURE archive() LANGUAGE sql AS $$
	SELECT xtrim('archived', minid => coalesce(max(id), '0'), refs => 'ACKED')
	FROM archive WHERE age(xmin) > (SELECT max(age(backend_xmin)) FROM pg_stat_activity);
	INSERT INTO archive SELECT id, fields FROM xread('archived', archived_up_to(), count => 1000)
	ON CONFLICT DO NOTHING;
$$;

-- Nothing reads the INSERT, so the server would run it last.  Two movers would copy the same ids.
CREATE PROCEDURE move_oldest() LANGUAGE plpgsql AS $$
DECLARE
	n bigint;
BEGIN
	IF pg_try_advisory_xact_lock(hashtext('saved')) THEN
		WITH copy AS (INSERT INTO saved SELECT * FROM xrange('saved', count => 50))
		SELECT xdel('saved', ARRAY(SELECT id FROM xrange('saved', count => 50))) INTO n;
	END IF;
END $$;

INSERT INTO action VALUES
	('producer', 1, $$CALL produce(('{archived,saved}'::text[])[upto(2)], 30)$$, 'transaction'),
	('consumer', 1, $$CALL consume('archived', 'g', 100)$$, 'transaction'),
	('admin', 1, 'CALL archive()', 'autocommit'),
	('admin', 1, 'CALL move_oldest()', 'transaction');

INSERT INTO audit VALUES
	($$SELECT settle('archived', 'view', 'stored', id, fields) FROM whole_log$$),
	($$SELECT settle('saved', 'copy', 'stored', id, fields)
		FROM (TABLE saved UNION ALL SELECT * FROM xrange('saved')) e$$);

CREATE VIEW covered.entries_are_archived AS
	SELECT WHERE EXISTS (TABLE archive) AND EXISTS (TABLE saved);
