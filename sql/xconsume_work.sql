-- What counts as using the rows of a consuming read, and what only looks like it.
SET search_path = public, stream;
\pset format unaligned
\pset tuples_only on
\set VERBOSITY terse
CREATE TABLE done(n int);
CREATE TABLE account AS SELECT n FROM generate_series(5, 1, -1) n;
ANALYZE account;
CREATE PROCEDURE refill() LANGUAGE sql AS $$
	SELECT xdrop('jobs'), xdrop('results');
	SELECT xgroup_declare('jobs', 'g'), xdeclare('results');
	SELECT xadd('jobs', fields('n', n), n || '-0') FROM generate_series(1, 5) n $$;
CREATE VIEW job AS SELECT id, (fields->>'n')::int AS n FROM xconsume('jobs', 'g', 'w', count => 5);

-- Runs the statement on five new jobs, and says how many are left as first attempts.
CREATE FUNCTION try(statement text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
	result text = 'ok';
BEGIN
	CALL refill();
	BEGIN
		EXECUTE statement;
	EXCEPTION WHEN feature_not_supported THEN
		result = 'refused';
	END;
	RETURN format('%s, %s left', result,
		(SELECT count(*) FROM xreadgroup('jobs', 'g', 'next') WHERE deliveries = 0));
END $$;

-- A function's result may be cut short only if the function has changed something for each job.
CREATE FUNCTION first_of(body text, query text DEFAULT 'TABLE job') RETURNS text
LANGUAGE plpgsql AS $f$
BEGIN
	EXECUTE format($$CREATE OR REPLACE FUNCTION pg_temp.relay() RETURNS SETOF int
		LANGUAGE plpgsql AS $b$ DECLARE j record; BEGIN
			FOR j IN %s LOOP %s; RETURN NEXT j.n; END LOOP;
		END $b$ $$, query, body);
	RETURN try('SELECT * FROM pg_temp.relay() LIMIT 1');
END $f$;
SELECT first_of('INSERT INTO done VALUES (j.n)');
SELECT first_of('UPDATE account SET n = n WHERE n = j.n');
SELECT first_of('WITH i AS (INSERT INTO done VALUES (j.n)) SELECT 1 AS n INTO j');
SELECT first_of($$PERFORM xadd('results', fields('n', j.n))$$);
SELECT first_of($$PERFORM xschedule('results', fields('n', j.n), now() + interval '1 day')$$);
SELECT first_of('NULL', $$SELECT n, xadd('results', fields('n', n)) FROM job$$);
SELECT first_of($$IF j.n = 2 THEN PERFORM xnack('jobs', 'g', 'SILENT', j.id);
	ELSE INSERT INTO done VALUES (j.n); END IF$$);
SELECT first_of('BEGIN INSERT INTO done VALUES (j.n); EXCEPTION WHEN OTHERS THEN NULL; END');

SELECT first_of('NULL');
SELECT first_of('PERFORM FROM account WHERE n = j.n FOR UPDATE');
SELECT first_of('UPDATE account SET n = n WHERE n < 0');
SELECT first_of('WITH d AS (DELETE FROM account WHERE n < 0) SELECT 1 AS n INTO j');
SELECT first_of('INSERT INTO done SELECT n FROM account WHERE j.n = 1');
SELECT first_of('INSERT INTO done SELECT n FROM account WHERE j.n < 5');
SELECT first_of($$BEGIN INSERT INTO done VALUES (j.n); PERFORM xadd('results', fields('n', 1));
	RAISE 'failed'; EXCEPTION WHEN raise_exception THEN NULL; END$$);

-- The same holds without the server's statistics.
SET track_counts = off;
SELECT first_of('INSERT INTO done VALUES (j.n)');
SELECT first_of('BEGIN UPDATE account SET n = n WHERE n = j.n; EXCEPTION WHEN OTHERS THEN NULL; END');
SELECT first_of('UPDATE account SET n = n WHERE n < 0');
SELECT first_of($$BEGIN INSERT INTO done VALUES (j.n);
	RAISE 'failed'; EXCEPTION WHEN raise_exception THEN NULL; END$$);
RESET track_counts;

-- In a select list, the call is made again for each outer row.  The first one must not use up
-- the jobs of the others, even if the query ends there.
SET enable_material = off;
TRUNCATE account;
INSERT INTO account SELECT generate_series(5, 1, -1);
ANALYZE account;
CREATE VIEW listed AS
	SELECT ((j).fields->>'n')::int AS n FROM (SELECT xconsume('jobs', 'g', 'w', count => 100) AS j OFFSET 0) s;
SELECT try('SELECT FROM account a LEFT JOIN listed l ON l.n BETWEEN a.n AND a.n LIMIT 1');
SELECT try('SELECT FROM account a LEFT JOIN listed l ON l.n BETWEEN a.n AND a.n');
SELECT try('SELECT FROM account a, LATERAL (SELECT FROM listed WHERE n = a.n OFFSET 0) l LIMIT 1');
SELECT try('SELECT FROM account a, LATERAL (SELECT FROM listed WHERE n = a.n OFFSET 0) l');
SELECT try('SELECT FROM account a WHERE EXISTS (SELECT FROM listed WHERE n = a.n OFFSET 0) LIMIT 1');
SELECT try('SELECT FROM (SELECT n FROM account LIMIT 1) a LEFT JOIN listed l ON l.n <= a.n');
RESET enable_material;

-- A loop over a stored result must be known to run to its end.
CREATE FUNCTION loop_with(body text) RETURNS text RETURN try(format($$DO $b$ <<top>>
	DECLARE j record; r record; i int; c CURSOR FOR SELECT 1;
	BEGIN <<jobs>> FOR j IN WITH beat AS (INSERT INTO done VALUES (0)) TABLE job LOOP %s; END LOOP;
	END $b$ $$, body));
SELECT loop_with('IF j.n = 1 THEN CONTINUE; ELSIF j.n = 2 THEN i = 1; ELSE i = 2; END IF');
SELECT loop_with('LOOP IF j.n = 1 THEN EXIT; ELSIF j.n = 2 THEN EXIT; ELSE EXIT; END IF; END LOOP');
SELECT loop_with('CASE j.n WHEN 1 THEN CONTINUE; ELSE CONTINUE jobs; END CASE');
SELECT loop_with('FOR i IN 1 .. 2 LOOP EXIT; END LOOP');
SELECT loop_with('FOREACH i IN ARRAY ARRAY[1] LOOP CONTINUE jobs; END LOOP');
SELECT loop_with('<<own>> WHILE true LOOP LOOP EXIT own; END LOOP; END LOOP');
SELECT loop_with('FOR r IN c LOOP EXIT; END LOOP; FOR r IN SELECT 1 LOOP EXIT; END LOOP');
SELECT loop_with('<<own>> BEGIN OPEN c; FETCH c INTO i; CLOSE c; EXIT own; END');

SELECT loop_with('IF j.n = 2 THEN EXIT; END IF');
SELECT loop_with('IF j.n = 1 THEN NULL; ELSIF j.n = 2 THEN NULL; ELSIF j.n = 3 THEN EXIT; END IF');
SELECT loop_with('IF j.n = 1 THEN NULL; ELSE RETURN; END IF');
SELECT loop_with('CASE j.n WHEN 2 THEN EXIT; ELSE NULL; END CASE');
SELECT loop_with('CASE j.n WHEN 1 THEN NULL; ELSE RETURN; END CASE');
SELECT loop_with('FOR i IN 1 .. 2 LOOP EXIT jobs; END LOOP');
SELECT loop_with('FOREACH i IN ARRAY ARRAY[1] LOOP EXIT top; END LOOP');
SELECT loop_with('WHILE true LOOP RETURN; END LOOP');
SELECT loop_with('<<own>> BEGIN EXIT; END');

-- The commits of a loop acknowledge and release as the role that has read.
CREATE ROLE regress_job_tenant;
GRANT INSERT ON done TO regress_job_tenant;
TRUNCATE done;
CALL refill();
DO $$ DECLARE j record; BEGIN
	FOR j IN TABLE job LOOP
		SET LOCAL ROLE regress_job_tenant;
		INSERT INTO done VALUES (j.n);
		EXIT WHEN j.n = 4;
		COMMIT;
		ASSERT current_user = session_user;
	END LOOP;
END $$;
SELECT count(*) FROM done;
SELECT id, deliveries FROM xreadgroup('jobs', 'g', 'next');
SELECT acked, pending FROM stream.groups WHERE stream = 'jobs';

SELECT xdrop('jobs'), xdrop('results');
DROP ROUTINE loop_with, first_of, try, refill;
DROP VIEW job, listed;
DROP TABLE done, account;
DROP ROLE regress_job_tenant;
DISCARD TEMP;
