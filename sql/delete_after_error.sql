-- A DELETE on a foreign table opens its stream when the statement starts.  Before it deletes, the
-- same statement may write to that stream in a subtransaction that is rolled back.
CREATE ROLE regress_purger;
GRANT INSERT ON stream.streams TO regress_purger;
GRANT USAGE ON FOREIGN SERVER stream TO regress_purger;
CREATE SCHEMA purging AUTHORIZATION regress_purger;
SET ROLE regress_purger;
SET search_path = purging, stream;
\pset format unaligned
\pset tuples_only on
CREATE FOREIGN TABLE purged(id streamid, n int) SERVER stream;
INSERT INTO purged SELECT (n || '-0')::streamid, n FROM generate_series(1, 9) n;
SELECT xgroup_create('purged', 'g');
CREATE FUNCTION attempt(statement text) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
	EXECUTE statement;
	RAISE division_by_zero;
EXCEPTION WHEN division_by_zero THEN
	RETURN false;
END $$;

-- In a trigger.  The oldest entries are trimmed.
CREATE FUNCTION note_purge() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
	PERFORM attempt('INSERT INTO purged(n) VALUES (0)');
	RETURN NULL;
END $$;
CREATE TRIGGER note_purge BEFORE DELETE ON purged EXECUTE FUNCTION note_purge();
DELETE FROM purged WHERE id < '4-0';
SELECT array_agg(n) FROM purged;
DROP TRIGGER note_purge ON purged;

-- In the main query, which runs before a WITH query that it does not read.  The entries are deleted
-- one by one.
WITH purge AS (DELETE FROM purged WHERE id > '7-0') SELECT attempt($$SELECT xdel('purged', '4-0')$$);
SELECT array_agg(n) FROM purged;

-- In a bound of the range, and under a savepoint, whose rollback also undoes the DELETE.
CREATE FUNCTION bound(id streamid) RETURNS streamid STABLE LANGUAGE plpgsql AS $$
BEGIN
	PERFORM attempt('INSERT INTO purged(n) VALUES (0)');
	RETURN id;
END $$;
BEGIN;
SAVEPOINT s;
DELETE FROM purged WHERE id > bound('5-0');
SELECT array_agg(n) FROM purged;
ROLLBACK TO s;
DELETE FROM purged WHERE id > bound('6-0');
COMMIT;

-- No finished transaction still hides entries from the group, or holds the stream.
SELECT array_agg(id) FROM xreadgroup('purged', 'g', 'c');
SET statement_timeout = '1min';
SELECT xdrop('purged');

RESET ROLE;
SET client_min_messages = warning;
DROP OWNED BY regress_purger CASCADE;
DROP ROLE regress_purger;
