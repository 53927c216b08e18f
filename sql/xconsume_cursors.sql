-- A cursor over a consuming read outlives the statements that fetch from it, and a failed CLOSE.
CREATE ROLE regress_fetcher;
GRANT INSERT ON stream.streams TO regress_fetcher;
CREATE SCHEMA fetching AUTHORIZATION regress_fetcher;
SET ROLE regress_fetcher;
SET search_path = fetching, stream;
\pset format unaligned
\pset tuples_only on
\set VERBOSITY terse
CREATE PROCEDURE refill() LANGUAGE sql AS $$
	SELECT xdrop('fetched');
	SELECT xadd('fetched', fields('n', i), i || '-0') FROM generate_series(1, 12) i;
	SELECT xgroup_create('fetched', 'g') $$;
CREATE VIEW unfinished AS SELECT lag + pending FROM xinfo_groups('fetched');
CREATE FUNCTION next_jobs(c refcursor, n int) RETURNS SETOF streamid LANGUAGE plpgsql AS $$
DECLARE
	id streamid;
BEGIN
	FOR i IN 1..n LOOP
		FETCH c INTO id;
		EXIT WHEN NOT FOUND;
		RETURN NEXT id;
	END LOOP;
END $$;

-- Several statements fetch through a function.  Each may get the memory of the one before.
CALL refill();
BEGIN;
DECLARE c CURSOR FOR SELECT id FROM xconsume('fetched', 'g', 'w', 20);
SELECT * FROM next_jobs('c', 2);
SELECT * FROM next_jobs('c', 2);
SELECT * FROM next_jobs('c', 2);
SELECT * FROM next_jobs('c', 2);
SELECT * FROM next_jobs('c', 2);
COMMIT;
TABLE unfinished;

-- A later one that drops a row is refused, as the first would be.
CALL refill();
SET plan_cache_mode = force_generic_plan;
PREPARE first_of(int) AS SELECT * FROM next_jobs('c', 2) LIMIT $1;
BEGIN;
DECLARE c CURSOR FOR SELECT id FROM xconsume('fetched', 'g', 'w', 20);
EXECUTE first_of(2);
EXECUTE first_of(2);
EXECUTE first_of(2);
EXECUTE first_of(1);
COMMIT;
TABLE unfinished;

-- A refused CLOSE leaves a cursor that cannot be run, and a transaction that cannot commit.
CALL refill();
BEGIN;
DECLARE c CURSOR FOR SELECT id FROM (SELECT * FROM xconsume('fetched', 'g', 'w') LIMIT 100) b ORDER BY fields->>'n';
FETCH c;
SAVEPOINT s;
CLOSE c;
ROLLBACK TO s;
FETCH ALL c;
ROLLBACK TO s;
CLOSE c;
COMMIT;
TABLE unfinished;

-- The commit does not try to store the rest of its rows.
CALL refill();
BEGIN;
DECLARE c CURSOR WITH HOLD FOR
	SELECT id FROM (SELECT * FROM xconsume('fetched', 'g', 'w') LIMIT 100) b ORDER BY fields->>'n';
FETCH c;
SAVEPOINT s;
CLOSE ALL;
ROLLBACK TO s;
COMMIT;
TABLE unfinished;

-- CLOSE can also fail in computing the extra row that shows whether any was left.
CALL refill();
DO $$
DECLARE
	c CURSOR FOR SELECT n FROM (SELECT (fields->>'n')::int AS n
		FROM (SELECT * FROM xconsume('fetched', 'g', 'w') LIMIT 100) b ORDER BY 1 OFFSET 0) sorted WHERE 1 / (2 - n) <> 5;
BEGIN
	OPEN c;
	MOVE c;
	BEGIN
		CLOSE c;
	EXCEPTION WHEN OTHERS THEN
		RAISE NOTICE 'CLOSE: %', SQLSTATE;
	END;
	MOVE c;
EXCEPTION WHEN OTHERS THEN
	RAISE NOTICE 'MOVE: %', SQLSTATE;
END $$;
TABLE unfinished;

SELECT xdrop('fetched');
RESET ROLE;
SET client_min_messages = warning;
DROP OWNED BY regress_fetcher CASCADE;
DROP ROLE regress_fetcher;

-- A loop may leave early if a writing WITH has stored all its jobs.  It only gets a warning.
SELECT stream.xgroup_create('logged', 'g', mkstream => true);
SELECT count(stream.xadd('logged', stream.fields('n', n))) FROM generate_series(1, 3) n;
CREATE TEMP TABLE logged(n int);
DO $$
DECLARE
	shown record;
BEGIN
	FOR shown IN WITH job AS (SELECT * FROM stream.xconsume('logged', 'g', 'c', count => 3)),
		stored AS (INSERT INTO logged SELECT (fields->>'n')::int FROM job) SELECT id FROM job
	LOOP
		EXIT;
	END LOOP;
END $$;
SELECT count(*), (SELECT lag FROM stream.xinfo_groups('logged')) FROM logged;
SELECT stream.xdrop('logged');
