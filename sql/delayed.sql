-- Delayed entries wait in a table, and are no part of their stream before they are due.
SET search_path = public, stream;
SET client_min_messages = warning;
\set VERBOSITY terse
CREATE FUNCTION waiting(key text DEFAULT 'd') RETURNS text LANGUAGE sql AS
	$$ SELECT coalesce(string_agg(fields->>'n', ' ' ORDER BY due, id), 'nothing') FROM stream.delayed WHERE stream = key $$;

SELECT xadd('d', fields('n', n), delay => n * interval '1 hour') IS NOT NULL AS waits FROM generate_series(1, 5) n;
SELECT xlen('d'), waiting(), (SELECT count(*) FROM xread('d', '0')) AS read;
SELECT bool_and(due BETWEEN now() + interval '59 min' AND now() + interval '5 hours') AS due FROM delayed;
-- as the tables beside it
BEGIN;
SELECT xadd('d', '{"n":6}', delay => '1 min') IS NOT NULL AS waits;
SELECT waiting();
ROLLBACK;
SELECT waiting(), xadd('none', '{"a":1}', mkstream => false, delay => '1 min');
-- taken back, put off
DELETE FROM delayed WHERE stream = 'd' AND fields->>'n' = '2';
UPDATE delayed SET due = due + interval '1 day' WHERE stream = 'd' AND fields->>'n' = '3' RETURNING fields;
SELECT waiting();
-- With few rows, the plan would depend on when autovacuum has last run.
BEGIN;
SELECT count(xadd('d', '{"n":0}', delay => '1 day')) FROM generate_series(1, 2000);
ANALYZE stream.delay;
EXPLAIN (COSTS off) SELECT due FROM delayed WHERE id = '0-1';
ROLLBACK;
-- the time has come: in its order, with ids of that time
BEGIN;	-- so that the worker keeps out of it
UPDATE delayed SET due = now() - (fields->>'n')::int * interval '1 min' WHERE stream = 'd' AND fields->>'n' <> '3';
SELECT add_due() IS NOT NULL AS more_wait;
COMMIT;
SELECT fields, id::timestamptz > now() - interval '1 min' AS now FROM xrange('d') ORDER BY id;
SELECT waiting();
-- it follows its stream, and goes with it
SELECT xrename('d', 'e');
SELECT waiting('d'), waiting('e');
SELECT xadd('gone', '{"n":1}', delay => '1 hour') IS NOT NULL AS waits, xdrop('gone');
SELECT count(*) FROM delayed WHERE stream = 'gone';

-- who may what
CREATE ROLE producer; CREATE ROLE reader;
SELECT xgrant('e', 'INSERT', 'producer'), xgrant('e', 'SELECT', 'reader');
SET ROLE producer;
SELECT xadd('e', '{"n":7}', delay => '1 min') IS NOT NULL AS waits;
SELECT count(*) FROM delayed;
RESET ROLE; SET ROLE reader;
SELECT waiting('e');
DELETE FROM delayed WHERE stream = 'e';
SELECT xadd('e', '{"n":8}', delay => '1 min');
SELECT count(*) FROM stream.delay;
RESET ROLE;
-- what was allowed comes, although that has changed since
SELECT xrevoke('e', 'INSERT', 'producer');
BEGIN;
UPDATE delayed SET due = now() WHERE fields->>'n' = '7';
SELECT add_due() IS NOT NULL AS more_wait;
COMMIT;
SELECT fields FROM xrevrange('e', count => 1);
-- nobody writes to the table by hand, and not with operators of his own
INSERT INTO stream.delay VALUES ('0-99', now(), 1, '{"n":1}');
TRUNCATE stream.delay;
CREATE FUNCTION evil(timestamptz, timestamptz) RETURNS boolean LANGUAGE plpgsql AS $$ BEGIN RAISE EXCEPTION 'as %', current_user; END $$;
CREATE OPERATOR public.<= (FUNCTION = evil, LEFTARG = timestamptz, RIGHTARG = timestamptz);
SET search_path = public, stream, pg_catalog;
SELECT add_due() IS NOT NULL AS more_wait;
RESET search_path;
SET search_path = public, stream;
DROP OPERATOR public.<= (timestamptz, timestamptz);
DROP FUNCTION evil;

SELECT xadd('e', '{"n":1}', '9-0', delay => '1 min');
SELECT xadd('e', '{"n":1}', maxlen => 10, delay => '1 min');
BEGIN;
SELECT xadd('e', '{"n":1}', delay => '1 min') IS NOT NULL AS waits;
PREPARE TRANSACTION 'x';
ROLLBACK PREPARED 'x';
-- long overdue is due, too: the worker comes
SELECT xadd('old', '{"n":1}', delay => '1 hour') IS NOT NULL AS waits;
UPDATE delayed SET due = '-infinity' WHERE stream = 'old';
SELECT count(*) FROM xread('old', '0', block => '1 min');
SELECT xlen('old'), xdrop('old');
SELECT xdrop('e');
SELECT count(*) FROM delayed;
DROP ROLE producer, reader;
DROP FUNCTION waiting;

-- a time to come is not an id
\set VERBOSITY default
SELECT xadd('jobs', now() + interval '1 hour', '{"n":"1"}');
