-- write_mark changes with whatever a rollback would lose: its first word with writes, its second
-- with locks.
SET search_path = public, stream;
CREATE SCHEMA marks;
CREATE TABLE marks.t(n int);
CREATE UNLOGGED TABLE marks.unlogged(n int);
INSERT INTO marks.t VALUES (1);
CREATE FUNCTION marks.writes() RETURNS int LANGUAGE sql AS 'INSERT INTO marks.t VALUES (2) RETURNING n';
CREATE FUNCTION marks.hides() RETURNS int STABLE LANGUAGE plpgsql AS 'BEGIN RETURN marks.writes(); END';
CREATE FUNCTION marks.reads() RETURNS bigint LANGUAGE sql AS 'SELECT count(*) FROM marks.t';
CREATE VIEW marks.v AS SELECT marks.writes();
CREATE FUNCTION marks.changes(statement text, word int = 1) RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
	before text := write_mark();
BEGIN
	EXECUTE statement;
	RETURN split_part(before, ' ', word) <> split_part(write_mark(), ' ', word);
END $$;
SELECT xadd('marks', '{"n": 1}'::jsonb) IS NOT NULL AS added;
SELECT xgroup_create('marks', 'g', '0');

BEGIN;
SELECT marks.changes(statement), statement FROM unnest(ARRAY[
	'TABLE marks.t', 'TABLE marks.t FOR UPDATE', 'SELECT marks.reads()', 'LOCK marks.t',
	'DELETE FROM marks.t WHERE n < 0', 'SET TRANSACTION READ WRITE', 'EXPLAIN DELETE FROM marks.t',
	$$DO 'BEGIN PERFORM marks.writes(); RAISE ''x''; EXCEPTION WHEN OTHERS THEN END'$$,
	$$SELECT xrange('marks')$$]) statement;
SELECT marks.changes(statement), statement FROM unnest(ARRAY[
	'INSERT INTO marks.unlogged VALUES (1)', 'UPDATE marks.t SET n = n', 'TABLE marks.v',
	'SELECT marks.hides()', 'WITH w AS (DELETE FROM marks.t) SELECT', 'TRUNCATE marks.unlogged',
	'SELECT lo_create(0)', 'CREATE TABLE marks.new()', 'NOTIFY marks', $$SELECT pg_notify('marks', '')$$,
	'SET LOCAL jit = off', $$SELECT set_config('app.tenant', '7', true)$$,
	$$SELECT xadd('marks', '{"n": 2}'::jsonb)$$, $$SELECT xreadgroup('marks', 'g', 'c')$$,
	$$SELECT xtrim('marks', maxlen => 0)$$, $$SELECT xexpire('marks', '1h')$$,
	$$SELECT xschedule('marks', '{"n": 3}'::jsonb, now() + '1h')$$,
	$$SELECT xrename('marks', 'marks 2')$$, $$SELECT xdrop('marks 2')$$]) statement;

-- Without statistics, it errs towards a write.
SET LOCAL track_counts = off;
CREATE TABLE marks.uncounted(n int);
SELECT marks.changes(statement), statement FROM unnest(ARRAY[
	'TABLE marks.uncounted', 'INSERT INTO marks.uncounted VALUES (1)',
	'DELETE FROM marks.uncounted WHERE n < 0']) statement;
ROLLBACK;

-- Locks, also those that the transaction already holds.
BEGIN;
CREATE TABLE marks.keyed(n int PRIMARY KEY);
CREATE TABLE marks.guarded AS SELECT 1 AS n;
INSERT INTO marks.keyed VALUES (1);
CREATE TRIGGER same BEFORE UPDATE ON marks.guarded
	FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger();
CREATE VIEW marks.locking AS TABLE marks.t FOR SHARE;
CREATE FUNCTION marks.try(key int) RETURNS boolean LANGUAGE plpgsql
	AS 'BEGIN RETURN pg_try_advisory_xact_lock(key); END';
DECLARE locking CURSOR FOR TABLE marks.t FOR UPDATE;
SELECT marks.changes(statement, 2), statement FROM unnest(ARRAY[
	'TABLE marks.t', 'DELETE FROM marks.t USING marks.keyed WHERE t.n < 0',
	'EXPLAIN TABLE marks.t FOR UPDATE', 'INSERT INTO marks.keyed VALUES (1) ON CONFLICT DO NOTHING',
	$$SELECT xrange('marks')$$]) statement;
SELECT marks.changes(statement, 2), statement FROM unnest(ARRAY[
	'TABLE marks.t FOR UPDATE', 'WITH w AS (TABLE marks.t FOR KEY SHARE) TABLE w',
	'TABLE marks.locking', 'FETCH locking', 'LOCK marks.t', 'UPDATE marks.guarded SET n = n',
	'INSERT INTO marks.keyed VALUES (1) ON CONFLICT (n) DO UPDATE SET n = 1 WHERE false',
	'SELECT marks.try(1)', 'SELECT marks.try(2)']) statement;
SELECT count(*), bool_and(marks.changes(format('SELECT %s(%s)', proname,
		CASE pronargs WHEN 1 THEN '1' ELSE '1, 1' END), 2))
	FROM pg_proc, generate_series(1, 2) WHERE proname ~ 'advisory_xact_lock';
ROLLBACK;

-- The rows of a foreign table are not counted, so any statement that could change them is.
CREATE FOREIGN TABLE marks.remote(n int) SERVER stream OPTIONS (stream 'marks');
SELECT marks.changes(statement), statement FROM unnest(ARRAY[
	'TABLE marks.remote', 'INSERT INTO marks.remote SELECT 1 WHERE false']) statement;

SELECT xdrop('marks');
SET client_min_messages = warning;
DROP SCHEMA marks CASCADE;
