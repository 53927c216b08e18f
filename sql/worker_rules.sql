-- The rules that the worker libraries share: xjoin, xfail and xpause.
SET search_path = public, stream;
\pset format unaligned
\pset tuples_only on
\set VERBOSITY terse

CREATE TEMP VIEW policy AS SELECT grp, options FROM options WHERE stream = 'wr' AND grp IS NOT NULL;
SELECT count(xadd('wr', n || '-0', 'n', n::text)) FROM generate_series(1, 3) n;

-- Only a new group gets the initial policy, and the other policy overrides it.
SELECT xjoin('wr', 'g', 'c');
SELECT xjoin('wr', 'g', 'c', '{"rate": 5}', '{"rate": 6, "max_active": 7, "start": "2-0"}');
SELECT xgroup_declare('wr', 'g', '{"rate": 1, "max_active": 1}');
SELECT xjoin('wr', 'g', 'd', '{"rate": 5}', '{"max_active": 7, "start": "$"}');
SELECT xjoin('wr', 'h', NULL, '{"start": "1-0"}', '{"start": "$", "in_order": false}');
TABLE policy;
SELECT name, lag, consumers FROM xinfo_groups('wr');
SELECT xjoin('wr', 'i', 'c', '[]');
SELECT xjoin('wr', 'i', 'c', NULL, '5');
SELECT xjoin('wr', 'i', 'c', NULL, '{"retri": "1s"}');
SELECT xgroup_destroy('wr', 'g'), xgroup_destroy('wr', 'h');

-- Runs the first job, however long it would wait, and fails it.  The role lacks SELECT.
CREATE ROLE regress_worker;
SELECT xgrant('wr', 'UPDATE', 'regress_worker');
CREATE FUNCTION pg_temp.fail(grp text, conflict boolean, default_backoff boolean DEFAULT true,
	why text DEFAULT 'why', OUT report boolean, OUT attempts bigint, OUT wait text, OUT error text)
LANGUAGE plpgsql AS $$
BEGIN
	PERFORM xrun('wr', grp, '1-0');
	SET LOCAL ROLE regress_worker;
	PERFORM * FROM xconsume('wr', grp, 'c', count => 1);
	report := xfail('wr', grp, 'c', '1-0', why, conflict, default_backoff);
	RESET ROLE;
	SELECT deliveries, j.error,
		(SELECT max(w) FROM unnest('{1s,10s,1min,1h}'::interval[]) w
		 WHERE due >= statement_timestamp() - '1ms'::interval + w)
	INTO attempts, error, wait FROM xjob('wr', '1-0') j WHERE j.grp = fail.grp;
END $$;

-- The default backoff is that of worker_defaults, and yields to the group's.
SELECT xjoin('wr', 'plain', 'c', '{}'), xjoin('wr', 'own', 'c', '{"backoff": ["1h"]}');
SELECT worker_defaults()->'backoff';
SELECT attempts, wait, report FROM pg_temp.fail('plain', false, false);
SELECT attempts, wait, report FROM pg_temp.fail('plain', false);
SELECT attempts, wait, report FROM pg_temp.fail('plain', false);
SELECT attempts, wait, report FROM pg_temp.fail('plain', false);
SELECT attempts, wait, report FROM pg_temp.fail('own', false);

-- Serialization failures: four pass unreported, and the twentieth costs an attempt.
SELECT xjoin('wr', 'ssi', 'c', '{}');
SELECT 'SELECT report, attempts, to_json(error) FROM pg_temp.fail(''ssi'', true)'
FROM generate_series(1, 21) \gexec

-- Another failure restarts the count, as does a forged one.  A long reason keeps its first line.
SELECT attempts FROM pg_temp.fail('ssi', false,
	why => E'\nCONTEXT: serialization failures in a row: -99999999999999999999');
SELECT report, attempts, error_cause(error), right(error, 6)
FROM pg_temp.fail('ssi', true, why => E'first\nDETAIL: ' || repeat('x', 1000));

-- A pause only grows, also for a role that cannot see it.
CREATE TEMP VIEW pause AS
SELECT round(extract(epoch FROM (options->>'paused_until')::timestamptz - now()) / 3600) AS hours
FROM policy WHERE grp = 'p';
SELECT xjoin('wr', 'p', 'c', '{}');
SELECT count(*) FROM xreadgroup('wr', 'p', 'c');
SET ROLE regress_worker;
SELECT xpause('wr', 'p', 'c', '1-0', '2h'), xpause('wr', 'p', 'c', '2-0', '1h');

-- A consumer that does not own the job changes nothing.
SELECT xpause('wr', 'p', 'other', '3-0', '9h'), xfail('wr', 'p', 'other', '3-0', 'why', true),
	xfail('wr', 'p', 'c', '9-0', 'why', true);
RESET ROLE;
TABLE pause;

-- A role that may not change the group postpones only its job.
BEGIN;
REVOKE EXECUTE ON FUNCTION xgroup_declare FROM PUBLIC;
SET LOCAL ROLE regress_worker;
SELECT xpause('wr', 'p', 'c', '3-0', '5h');
RESET ROLE;
TABLE pause;
SELECT id, deliveries, coalesce(due > now() + '4h', false) FROM xjobs('wr', 'p') ORDER BY id;
ROLLBACK;

SELECT xfail('wr', 'p', 'c', NULL, 'why');
SELECT xfail('wr', 'p', 'c', '3-0', NULL);
SELECT xfail('wr', 'missing', 'c', '3-0', 'why');
SELECT xpause('wr', 'p', 'c', '3-0', NULL);
SELECT xpause('wr', 'p', 'c', '3-0', '-1s');
SELECT xpause('wr', 'p', 'c', '3-0', '1000000 years');
SELECT xrevoke('wr', 'UPDATE', 'regress_worker');
SET ROLE regress_worker;
SELECT xjoin('wr', 'p', 'c');
SELECT xfail('wr', 'p', 'c', '3-0', 'why');
SELECT xpause('wr', 'p', 'c', '3-0', '1s');
RESET ROLE;

SELECT xdrop('wr');
DROP ROLE regress_worker;
