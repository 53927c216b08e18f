-- Checkpoints commit asynchronously, but their caller's work keeps its own synchronous_commit.
SET search_path = public, stream;
SET synchronous_commit = on;
\pset format unaligned
\pset tuples_only on

CREATE TABLE imported(procedure text);
CREATE FUNCTION report_commit() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
	RAISE NOTICE '%: synchronous_commit is %', NEW.procedure, current_setting('synchronous_commit');
	RETURN NULL;
END $$;
CREATE CONSTRAINT TRIGGER at_commit AFTER INSERT ON imported INITIALLY DEFERRED
	FOR EACH ROW EXECUTE FUNCTION report_commit();
SELECT xadd_json('imported', '{"n": 1}') IS NOT NULL;

DO $$
BEGIN
	INSERT INTO imported VALUES ('fold');
	PERFORM xadd_json('imported', '{"n": 2}');
	CALL fold();
	INSERT INTO imported VALUES ('compact');
	CALL compact('imported');
	INSERT INTO imported VALUES ('erase');
	CALL erase('imported', '{n}', '1');
	INSERT INTO imported VALUES ('afterwards');
END $$;
SELECT xlen('imported');

SELECT xdrop('imported');
DROP TABLE imported;
DROP FUNCTION report_commit;
