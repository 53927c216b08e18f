-- Running, cancelling and correcting jobs in every state, for one group only.
\pset format unaligned
\pset tuples_only on
SET search_path = public, stream;
CREATE FUNCTION pg_temp.jobs(key text, grp text) RETURNS text LANGUAGE sql AS $$
	SELECT string_agg((fields->>'n') || ':' || state, ' ' ORDER BY fields->>'n')
	FROM xjobs(key, grp) $$;
CREATE FUNCTION pg_temp.drain(key text, grp text) RETURNS text LANGUAGE sql AS $$
	SELECT string_agg(fields->>'n', ' ') FROM xconsume(key, grp, 'w', count => 100) $$;

-- 1 is active, 2 retrying, 3 parked, 4 rolled back, 5 to 8 waiting; "other" has read nothing.
CREATE PROCEDURE pg_temp.fill() LANGUAGE plpgsql AS $$
BEGIN
	PERFORM xdrop('r') FROM streams WHERE stream = 'r';
	PERFORM xgroup_declare('r', 'g', '{"backoff": ["1h"]}'), xgroup_declare('r', 'other');
	PERFORM xadd('r', fields('n', n), n || '-0') FROM generate_series(1, 8) n;
	PERFORM xreadgroup('r', 'g', 'w', count => 3);
	PERFORM xnack('r', 'g', 'FAIL', '2-0', reason => 'order 17 timed out');
	PERFORM xnack('r', 'g', 'FATAL', '3-0', reason => 'order 4711 timed out');
	COMMIT;
	PERFORM xreadgroup('r', 'g', 'w', count => 1);
	ROLLBACK;
END $$;
CALL pg_temp.fill();
SELECT pg_temp.jobs('r', 'g');
SELECT state, id, error_cause(error), now() - failed_at < '1 min' FROM xfailures('r', 'g');
SELECT state FROM xfailures('r', 'g', '3-0');

-- Cancel.  The jobs before and behind a waiting one are still delivered.
SELECT xcancel('r', 'g', '{1-0,2-0,3-0,4-0,7-0,99-0}'::streamid[]);
SELECT pg_temp.jobs('r', 'g');
SELECT waiting, active, retrying, dead FROM queues WHERE stream = 'r' ORDER BY grp;
SELECT finished FROM progress WHERE stream = 'r' AND grp = 'g';
SELECT pg_temp.drain('r', 'g'), pg_temp.drain('r', 'other');

-- Run now.  Attempts are kept, except those of a dead job.
CALL pg_temp.fill();
SELECT xrun('r', 'g', '{1-0,2-0,3-0,4-0,7-0}'::streamid[]);
SELECT id, deliveries FROM generate_series(1, 3) n, xreadgroup('r', 'g', 'w' || n, count => 1);
SELECT pg_temp.drain('r', 'g');

-- A job that is run goes first, also with turns, priorities or a limit, and is delivered once.
CREATE PROCEDURE pg_temp.queue(options jsonb) LANGUAGE sql AS $$
	SELECT xdrop('r');
	SELECT xgroup_declare('r', 'g', options);
	SELECT xadd('r', fields('n', n, 'k', n / 5), n || '-0') FROM generate_series(1, 9) n $$;
CREATE PROCEDURE pg_temp.overtake(options jsonb, INOUT result text DEFAULT '')
LANGUAGE plpgsql AS $$
BEGIN
	CALL pg_temp.queue(options);
	COMMIT;
	PERFORM xnack('r', 'g', 'FAIL', id) FROM xreadgroup('r', 'g', 'w', count => 1);
	result = xrun('r', 'g', '{6-0,8-0}'::streamid[]) || ' moved:';
	COMMIT;
	FOR i IN 1..2 LOOP
		result = result || (SELECT ' ' || (fields->>'n') FROM xconsume('r', 'g', 'w', count => 1));
		COMMIT;
	END LOOP;
	result = result || ', then ' || (SELECT string_agg(fields->>'n', ' ' ORDER BY id)
		FROM xjobs('r', 'g'));
END $$;
CALL pg_temp.overtake('{}');
CALL pg_temp.overtake('{"fair_key": "k"}');
CALL pg_temp.overtake('{"priority_key": "k"}');
CALL pg_temp.overtake('{"max_active": 1}');
CALL pg_temp.queue('{}');
SELECT xrun('r', 'g', '{4-0,9-0}'::streamid[]);
SELECT state, deliveries, due FROM xjob('r', '9-0');
SELECT due > '2020-01-01' FROM pending WHERE stream = 'r';
SELECT pg_temp.drain('r', 'g');

-- A tenant's limit still applies, and the job keeps its head start meanwhile.
CALL pg_temp.queue('{"fair_key": "k", "max_active_per_key": 1}');
SELECT id FROM xreadgroup('r', 'g', 'w', count => 2);
SELECT xrun('r', 'g', '8-0');
SELECT count(*) FROM xreadgroup('r', 'g', 'w');
SELECT xack('r', 'g', '{1-0,5-0}'::streamid[]);
SELECT id FROM xreadgroup('r', 'g', 'w', count => 1);

-- A job whose last attempt has failed runs, although no read has parked it yet.
CALL pg_temp.queue('{"max_deliveries": 1}');
SELECT xnack('r', 'g', 'FAIL', id) FROM xreadgroup('r', 'g', 'w', count => 1);
SELECT xrun('r', 'g', '1-0');
SELECT id, deliveries FROM xconsume('r', 'g', 'w', count => 1);
BEGIN;
SELECT id FROM xconsume('r', 'g', 'w', count => 1);
ROLLBACK;
SELECT xrun('r', 'g', '2-0');
SELECT id, deliveries FROM xconsume('r', 'g', 'w', count => 1);
SELECT xnack('r', 'g', 'FATAL', id) FROM xreadgroup('r', 'g', 'w', count => 1);
BEGIN;
SELECT xrun('r', 'g', '3-0');
SELECT id, deliveries FROM xconsume('r', 'g', 'w', count => 1);
COMMIT;
SELECT dead FROM queues WHERE stream = 'r';

-- Correct.  The other group gets its backlog and nothing else, unless all_groups is set.
CALL pg_temp.fill();
SELECT count(xreplace('r', 'g', (n || '-0')::streamid, fields('n', n || 'b')))
FROM unnest('{2,3,4,7}'::int[]) n;
SELECT xreplace('r', 'g', '8-0', fields('n', '8c'), all_groups => true) IS NOT NULL;
SELECT xreplace('r', 'g', '1-0', fields('n', '1b'));
SELECT waiting FROM queues WHERE stream = 'r' ORDER BY grp;
SELECT pg_temp.drain('r', 'g'), pg_temp.drain('r', 'other');

-- With all_groups, a repair also takes the job from the groups in which it still waits.
CALL pg_temp.fill();
SELECT count(*) FROM xreadgroup('r', 'other', 'w', count => 2);
SELECT xnack('r', 'other', 'SILENT', '1-0');
SELECT xcancel('r', 'g', '{1-0,2-0,3-0,5-0}'::streamid[], all_groups => true);
SELECT xreplace('r', 'g', '6-0', fields('n', '6b'), all_groups => true) IS NOT NULL;
SELECT xrun('r', 'g', '8-0', all_groups => true);
SELECT pg_temp.jobs('r', 'g'), pg_temp.drain('r', 'other');

-- A replacement for all groups also discards the original where it is parked or a dead letter.
SELECT count(xgroup_declare('twice', grp, options::jsonb))
FROM (VALUES ('g', '{}'), ('parks', '{}'),
	('moves', '{"max_deliveries": 1, "dead_letter": "twice-dead"}')) g(grp, options);
SELECT count(xadd('twice', fields('n', n), n || '-0')) FROM generate_series(1, 2) n;
SELECT count(xnack('twice', grp, 'FATAL', id))
FROM unnest('{g,parks,moves}'::text[]) grp, xreadgroup('twice', grp, 'w');
SELECT dead FROM xreclaim('twice', 'moves', '0');
BEGIN;
SELECT xreplace('twice', 'g', '1-0', fields('n', '1a'), all_groups => true) IS NOT NULL;
ROLLBACK;
SELECT xreplace('twice', 'g', '1-0', fields('n', '1b'), all_groups => true) IS NOT NULL;
SELECT xreplace('twice', 'g', '2-0', fields('n', '2b')) IS NOT NULL;
SELECT grp, pg_temp.jobs('twice', grp) FROM unnest('{g,parks,moves}'::text[]) grp;
SELECT xdrop('twice'), xdrop('twice-dead');

-- A rollback leaves every job as it was.
CALL pg_temp.fill();
BEGIN;
SELECT xcancel('r', 'g', '{2-0,4-0,7-0}'::streamid[]), xrun('r', 'g', '6-0');
SELECT xreplace('r', 'g', '5-0', fields('n', '5b')) IS NOT NULL;
SELECT pg_temp.jobs('r', 'g'), pg_temp.jobs('r', 'other');
ROLLBACK;
SELECT pg_temp.jobs('r', 'g');

-- A delayed job belongs to all groups, and to its own stream only.
SELECT xschedule('r', fields('n', 'later'), '2100-01-01') AS later \gset
SELECT xgroup_declare('elsewhere', 'g');
SELECT xcancel('elsewhere', 'g', :'later');
\set VERBOSITY sqlstate
SELECT xcancel('r', 'g', :'later');
SELECT xrun('r', 'missing', '1-0');
\set VERBOSITY default
SELECT xreplace('r', 'g', :'later', fields('n', 'changed'), all_groups => true) = :'later';
BEGIN;
SELECT xrun('r', 'g', :'later', all_groups => true);
SELECT fields, due <= clock_timestamp() FROM delayed WHERE stream = 'r';
SELECT xcancel('r', 'g', :'later', all_groups => true);
COMMIT;
SELECT count(*) FROM delayed WHERE stream = 'r';
SELECT xdrop('r'), xdrop('elsewhere');

-- Cancelling the job that holds a key frees the key.  A job does not overtake its key.
SELECT xgroup_declare('r', 'g', '{"order_key": "k", "backoff": ["1h"]}');
SELECT count(xadd('r', fields('k', 'a', 'n', n), n || '-0')) FROM generate_series(1, 4) n;
SELECT xnack('r', 'g', 'FAIL', id) FROM xreadgroup('r', 'g', 'w');
SELECT xrun('r', 'g', '4-0'), xcancel('r', 'g', '{1-0,3-0}'::streamid[]);
SELECT pg_temp.drain('r', 'g');
SELECT pg_temp.drain('r', 'g');
SELECT xdrop('r');

-- delete_acked removes a replacement that its own transaction finishes.
SELECT xgroup_declare('r-own', 'g'), xgroup_declare('r-own', 'other'),
	xdeclare('r-own', '{"delete_acked": true}'), xadd('r-own', fields('n', 1), '1-0');
SELECT xcancel('r-own', 'g', xreplace('r-own', 'g', '1-0', fields('n', 2)));
SELECT pg_temp.drain('r-own', 'other');
SELECT xlen('r-own'), xdrop('r-own');

-- A dead letter that must be appended again goes to its own group, and is not "gone" meanwhile.
SELECT xgroup_declare('r', 'g', '{"max_deliveries": 1, "dead_letter": "r-dead"}'),
	xgroup_declare('r', 'other'), xdeclare('r', '{"delete_acked": true}');
SELECT count(xadd('r', fields('n', n), n || '-0')) FROM generate_series(1, 3) n;
SELECT pg_temp.drain('r', 'other');
SELECT xnack('r', 'g', 'FAIL', id, reason => 'HTTP 503') FROM xreadgroup('r', 'g', 'w', count => 1);
SELECT pg_temp.drain('r', 'g');
SELECT pg_temp.drain('r', 'g');
SELECT state, id, error_cause(error), now() - failed_at < '1 min' FROM xfailures('r', 'g');
SELECT xlen('r'), xredrive('r', 'g');
SELECT grp, state FROM xjob('r', '1-0');
SELECT grp, state FROM xjob('r', '3-0');
SELECT pg_temp.drain('r', 'other'), pg_temp.drain('r', 'g');
SELECT xlen('r'), (SELECT state FROM xjob('r', '1-0') WHERE grp = 'g');

-- Unless all_groups is set.  A call without it still means the released function.
SELECT xadd('r', fields('n', 4)) IS NOT NULL;
SELECT pg_temp.drain('r', 'other');
SELECT xnack('r', 'g', 'FAIL', id) FROM xreadgroup('r', 'g', 'w');
SELECT xreclaim('r', 'g', '0') IS NOT NULL;
SELECT xredrive('r', 'g', all_groups => true);
SELECT pg_temp.drain('r', 'other'), pg_temp.drain('r', 'g');
CREATE TEMP VIEW released_calls AS SELECT
	xredrive('r', 'g') a, xredrive('r', 'g', NULL) b, xredrive('r', 'g', '1-0', NULL) c,
	xredrive('r'::text, 'g', count => 1) d, xredrive('r'::varchar, 'g'::varchar, '1-0'::varchar) e,
	xredrive('r'::stream, 'g'::name) f, xredrive(grp => 'g'::text, key => 'r') g;
SELECT count(*) FROM pg_depend d JOIN pg_proc p ON p.oid = d.refobjid AND p.tableoid = d.refclassid
WHERE proname = 'xredrive' AND pronargs = 5 AND deptype = 'n';
DROP VIEW released_calls;

-- Nor is a delayed job once it is due.
SELECT xschedule('r', fields('n', 'due'), '2100-01-01') AS later \gset
SELECT xrun('r', 'g', :'later', all_groups => true);
SELECT count(*) FROM xread('r', '0', block => '3 min');
SELECT state FROM xjob('r', :'later') WHERE grp = 'g';
SELECT xdrop('r'), xdrop('r-dead');

-- A copy for all groups stands for the other groups' dead letters too, so each runs the job once.
CREATE PROCEDURE pg_temp.bury(grp text, first int, last int) LANGUAGE sql AS $$
	SELECT xnack('r', grp, 'FATAL', array_agg(id)) FROM xpending('r', grp)
	WHERE id BETWEEN (first || '-0')::streamid AND (last || '-0')::streamid;
	SELECT xreclaim('r', grp, count => 2000) $$;
CREATE FUNCTION pg_temp.runs(grp text, OUT runs bigint, OUT jobs bigint) LANGUAGE sql AS $$
	SELECT count(*), count(DISTINCT fields->>'n') FROM xconsume('r', grp, 'w', count => 0) $$;
SELECT xgroup_declare('r', grp, jsonb_build_object('max_deliveries', 2, 'dead_letter', dead))
FROM (VALUES ('g', 'r-dead'), ('h', 'r-dead'), ('i', 'i-dead')) v(grp, dead);
SELECT count(xadd('r', fields('n', n), n || '-0')) FROM generate_series(1, 1201) n;
SELECT count(*) FROM unnest('{g,h,i}'::text[]) grp, xreadgroup('r', grp, 'w', count => 0);
CALL pg_temp.bury('g', 601, 1201);
CALL pg_temp.bury('g', 1, 600);
CALL pg_temp.bury('h', 1, 1201);
CALL pg_temp.bury('i', 1, 1201);
SELECT xtrim('r', 1);

-- A job that is appended for one group, or keeps its id, stays dead in the others.
SELECT xredrive('r', 'g', '1-0'), xredrive('r', 'g', '1201-0', all_groups => true);
SELECT xrun('r', 'g', '2-0', all_groups => true), xlen('i-dead');
SELECT xredrive('r', 'g', all_groups => true);
SELECT xredrive('r', 'h'), xredrive('r', 'i');
SELECT grp, runs, jobs FROM unnest('{g,h,i}'::text[]) grp, pg_temp.runs(grp);

-- The letter of another job with the same id stays.
SELECT xtrim('r', 0);
SELECT xsetid('r', '0-1', max_deleted_id => '0-0');
SELECT xadd('r', fields('n', 'old'), '1-0');
SELECT count(*) FROM xreadgroup('r', 'h', 'w');
CALL pg_temp.bury('h', 1, 1);
SELECT xtrim('r', 0);
SELECT xsetid('r', '0-1', max_deleted_id => '0-0');
SELECT xadd('r', fields('n', 'new'), '1-0');
SELECT count(*) FROM xreadgroup('r', 'g', 'w');
CALL pg_temp.bury('g', 1, 1);
SELECT xtrim('r', 0);
SELECT xredrive('r', 'g', all_groups => true), xredrive('r', 'h');
SELECT pg_temp.drain('r', 'h');
SELECT xdrop('r'), xdrop('r-dead'), xdrop('i-dead');

SELECT error_cause(e) FROM unnest(ARRAY[
	'connect ETIMEDOUT 10.0.3.17:443', 'HTTP 503 after 1200ms', 'no user ada@example.com',
	'invoice 6f1c2d9e-abcd-4a7e-beef-0123456789ab of cus_9XbT2 at 2026-01-05T10:00:00Z',
	'status: 404', 'statusCode=500', 'SQLSTATE[40001]', 'HTTP/1.1 502', '{"status": "429"}',
	'barcode 4006381333931', 'card declined', '']) e;
