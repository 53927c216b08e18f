-- Rules of handlers that need no background process.  test/t/handlers.pl has those that do.
SET search_path = public, stream;
SET client_min_messages = error;
\set VERBOSITY terse
\pset format unaligned
\pset tuples_only on

-- Each job fails once, with the SQLSTATE that it names.  Only a conflict costs no attempt.
CREATE TEMP SEQUENCE calls;
CREATE TEMP TABLE succeeded(state text, attempt bigint);
CREATE FUNCTION fail_once(job stream.job) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
	IF nextval('calls') % 2 = 1 THEN
		RAISE USING ERRCODE = job.fields->>'state';
	END IF;
	INSERT INTO succeeded VALUES (job.fields->>'state', job.attempt);
END $$;
SELECT xgroup_declare('handled', 'g', '{"backoff": ["1h"]}');
DO $$
DECLARE
	state text;
	done bigint;
	failed bigint;
BEGIN
	FOREACH state IN ARRAY '{40001,40P01,23505}'::text[] LOOP
		PERFORM xadd('handled', fields('state', state));
		CALL work('handled', 'g', 'fail_once', done => done, failed => failed);
	END LOOP;
END $$;
SELECT * FROM succeeded ORDER BY state;
SELECT fields->>'state' FROM xjobs('handled', 'g', 'retrying');
SELECT xdrop('handled');

-- Without its stream, a handler can be removed only by those who may act as its role.
BEGIN;
CREATE ROLE regress_runner LOGIN;
CREATE ROLE regress_outsider;
GRANT EXECUTE ON FUNCTION xhandle TO regress_runner, regress_outsider;
ALTER FUNCTION fail_once OWNER TO regress_runner;
SELECT xhandle('handled', 'g', 'fail_once');
SELECT xdrop('handled');
SAVEPOINT outsider;
SET ROLE regress_outsider;
SELECT xhandle('handled', 'g', NULL);
ROLLBACK TO outsider;
SET ROLE regress_runner;
SELECT count(*) FROM handlers WHERE stream = 'handled';
SELECT xhandle('handled', 'g', NULL);
SELECT count(*) FROM handlers WHERE stream = 'handled';
ROLLBACK;
DROP FUNCTION fail_once;
