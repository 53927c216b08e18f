-- Looking up, paging, discarding and replacing jobs.
\set ECHO none
\pset format unaligned
\pset tuples_only on
SET search_path = public, stream;
CREATE ROLE regress_operator;
CREATE FUNCTION pg_temp.page(grp text, state text, start streampos, count bigint) RETURNS text
	RETURN (SELECT string_agg(id::text, ' ') FROM xjobs_range('o', grp, state, start, '+', count));
CREATE FUNCTION pg_temp.state(id streamid) RETURNS text
	RETURN (SELECT string_agg(grp || ':' || state, ' ') FROM xjob('o', id));

\echo -- A job far back in the queue.
DO $$ BEGIN
	PERFORM xgroup_create('o', g, mkstream => true) FROM unnest('{billing,mail}'::text[]) g;
	PERFORM xadd('o', fields('n', n), n || '-0') FROM generate_series(1, 100) n;
END $$;
SELECT count(*) FROM xjobs('o', 'billing');
SELECT count(xadd('o', fields('n', n), n || '-0')) FROM generate_series(101, 150) n;
SELECT count(*) FROM xjobs('o', 'billing') WHERE id = '147-0';
SELECT id FROM xjobs_range('o', 'billing', 'waiting') WHERE fields->>'n' = '147';
SELECT * FROM xjob('o', '147-0');
SELECT pg_temp.page('billing', 'waiting', '(145-0', 3);
SELECT id FROM xjobs_range('o', 'billing', 'waiting', '7', '8');
SELECT count(*) FROM xjobs_range('o', 'billing', 'waiting', '8', '7');
SELECT xjobs_range('o', 'billing', NULL);
SELECT xjobs_range('o', 'billing', 'finished');
SELECT xjobs_range('o', 'missing', 'delayed');
SELECT xjob('missing', '1-0');

\echo -- Each state.  Job 6 dies before job 5, and 4 and 7 stay parked.
DO $$ BEGIN
	PERFORM xreadgroup('o', 'billing', 'w', count => 8);
	PERFORM xack('o', 'billing', '1-0'), xdel('o', '9-0');
	PERFORM xnack('o', 'billing', 'FAIL', '3-0', delay => '1h', reason => 'timeout');
	PERFORM xnack('o', 'billing', 'FATAL', '{4-0,7-0}', reason => 'parked');
	PERFORM xgroup_declare('o', 'billing', '{"max_deliveries": 5, "dead_letter": "o-dead"}');
	PERFORM xadd('o-dead', fields('n', n, 'dead-stream', 'o', 'dead-group', 'billing',
		'dead-id', n || '-0', 'dead-deliveries', 5, 'dead-reason', 'bad'), id)
	FROM (VALUES (6, '1001-0'), (5, '1002-0')) v(n, id);
	PERFORM xack('o', 'billing', '{5-0,6-0}');
END $$;
SELECT n, state, fields, deliveries, consumer, due > now(), error
FROM generate_series(1, 10) n, xjob('o', n || '-0') WHERE grp = 'billing';
SELECT pg_temp.page('billing', 'dead', '-', 2), pg_temp.page('billing', 'dead', '(5-0', NULL);
BEGIN;
SELECT id, pg_temp.state(id) FROM xreadgroup('o', 'mail', 'w', count => 1);
ROLLBACK;
SELECT pg_temp.state('1-0');

\echo -- An entry that another key has overtaken is still waiting.
DO $$ BEGIN
	PERFORM xgroup_create('keyed', 'g', mkstream => true),
		xgroup_declare('keyed', 'g', '{"order_key": "k"}');
	PERFORM xadd('keyed', fields('k', k), id)
	FROM (VALUES ('1-0', 'a'), ('2-0', 'a'), ('3-0', 'b')) v(id, k);
END $$;
SELECT id FROM xreadgroup('keyed', 'g', 'w');
SELECT state FROM xjob('keyed', '2-0');

\echo -- Delayed jobs.  Those of other streams are not read.
CREATE TEMP TABLE later AS
	SELECT n, xschedule('o', fields('n', n), timestamptz '2100-01-01' - n * interval '1 day') AS id
	FROM generate_series(1, 3) n;
SELECT count(xschedule('keyed', fields('n', n), '2099-01-01')) FROM generate_series(1, 3000) n;
ANALYZE stream.delay;
CREATE TEMP VIEW rows_read AS SELECT seq_tup_read + idx_tup_fetch AS n
	FROM pg_stat_xact_all_tables WHERE relid = 'stream.delay'::regclass;
BEGIN;
SELECT n AS before FROM rows_read \gset
SELECT fields FROM xjobs('o', 'billing', 'delayed', 2);
SELECT fields FROM xjobs_range('o', 'billing', 'delayed', (SELECT id FROM later WHERE n = 2));
SELECT pg_temp.state(id) FROM later WHERE n = 2;
SELECT n - :before < 30 FROM rows_read;
COMMIT;
SELECT count(*) FROM xjobs_range('keyed', 'g', 'delayed');
SELECT count(*) FROM xjobs('keyed', 'g', 'delayed');
SELECT state FROM later, xjob('keyed', id) WHERE n = 2;

\echo -- Privileges.
DO $$ BEGIN PERFORM xgrant('o', 'SELECT, UPDATE', 'regress_operator'); END $$;
REVOKE SELECT ON stream.delayed FROM PUBLIC;
SET ROLE regress_operator;
\set VERBOSITY terse
SELECT xjobs('o', 'billing', 'delayed');
SELECT xjobs_range('o', 'billing', 'delayed');
SELECT xjob('o', '0-1');
RESET ROLE;
GRANT SELECT ON stream.delayed TO PUBLIC;
SET ROLE regress_operator;
SELECT count(*) FROM xjobs('o', 'billing', 'delayed');
SELECT xjobs_range('keyed', 'g', 'delayed');
SELECT grp, state FROM xjob('o', '5-0');
SELECT xdiscard('o', 'billing', '5-0');
RESET ROLE;
DO $$ BEGIN PERFORM xgrant('o-dead', 'SELECT', 'regress_operator'); END $$;
SET ROLE regress_operator;
SELECT xdiscard('o', 'billing', '5-0');
SELECT xreplace('o', 'billing', '4-0', '{"n": 4}', true);
RESET ROLE;
\set VERBOSITY default

\echo -- An id of the wrong stream.
SELECT xdel('o-dead', '5-0');
SELECT xredrive('o', 'billing', '1002-0');
SELECT pg_temp.state('1002-0');
SELECT xdiscard('o', 'billing', '1002-0');
SELECT xreplace('o', 'billing', '1002-0', '{"n": 5}');

\echo -- Only dead jobs are discarded.
BEGIN;
SELECT xdiscard('o', 'billing', '{4-0,5-0,6-0,7-0}'), pg_temp.page('billing', 'dead', '-', NULL);
ROLLBACK;
SELECT xdiscard('o', 'billing', '{1-0,2-0,3-0,4-0,5-0,5-0,10-0}');
SELECT n, pg_temp.state(n || '-0') FROM generate_series(2, 7) n;
SELECT xdiscard('o', 'mail', '6-0');
SELECT xdiscard('o', 'missing', '6-0');

\echo -- Replacing.
SELECT xreplace('o', 'billing', '2-0', '{"n": "fixed"}', all_groups => true);
SELECT xreplace('o', 'billing', '6-0', '{"n": "fixed"}', all_groups => true) AS added \gset
SELECT grp, state, fields FROM xjob('o', :'added');
SELECT xgroup_destroy('o', 'mail');
SELECT pg_temp.state(xreplace('o', 'billing', '7-0', '{"n": "fixed"}'));
SELECT pg_temp.page('billing', 'dead', '-', NULL), xlen('o'), xlen('o-dead');

SELECT xdrop('o'), xdrop('o-dead'), xdrop('keyed');
DROP ROLE regress_operator;
