-- Cases of the five rules in docs/retries.md.  test/t/scheduler.pl checks them in random histories.
SET search_path = public, stream;
\pset format unaligned
\pset tuples_only on
CREATE FUNCTION pg_temp.add(key text, k text, n int) RETURNS bigint LANGUAGE sql AS $$
	SELECT count(xadd(key, fields('k', k), '1-*')) FROM generate_series(1, n) $$;
CREATE FUNCTION pg_temp.next(key text, n int) RETURNS text LANGUAGE sql AS $$
	SELECT string_agg(fields->>'k', ' ')
	FROM generate_series(1, n) i, xconsume(key, 'g', 'c' || i, count => 1) $$;
CREATE FUNCTION pg_temp.release(key text, mode text, n int, reason text DEFAULT NULL)
RETURNS bigint LANGUAGE sql AS $$
	SELECT xnack($1, 'g', mode, array_agg(id), reason => reason)
	FROM xreadgroup(key, 'g', 'c', count => n) $$;

-- Rule 1.  A reported suspect is delivered, although its neighbours have ordinary retries.
SELECT xgroup_declare('sch', 'g', '{"fair_key": "k"}');
SELECT pg_temp.add('sch', k, 1) FROM unnest('{a,b,c}'::text[]) k;
SELECT count(*) FROM xtake('sch', 'g', 'c', 3);
SELECT xnack('sch', 'g', 'FAIL', '{1-0,1-2}', reason => 'HTTP 503');
SELECT xnack('sch', 'g', 'FAIL', '1-1', reason => 'timed out');
SELECT id FROM xtake('sch', 'g', 'c', 3, suspects => 0);
SELECT id, suspect FROM xtake('sch', 'g', 'c', 1000);
SELECT id FROM xtake('sch', 'g', 'c', suspects => 1);
SELECT xdrop('sch');

-- A claim neither runs beside a redriven job of its key, nor overtakes it.  Other keys go on.
SELECT xgroup_declare('sch', 'g', '{"order_key": "k"}');
SELECT pg_temp.add('sch', 'a', 3), pg_temp.add('sch', 'b', 1);
SELECT pg_temp.release('sch', 'FATAL', 9);
SELECT pg_temp.release('sch', 'FATAL', 9);
SELECT pg_temp.release('sch', 'FATAL', 9);
SELECT xredrive('sch', 'g');
SELECT count(*) FROM xclaim('sch', 'g', 'c', '0', '{1-1,1-2}');
SELECT id FROM xautoclaim('sch', 'g', 'c', '1h', '1-1');
SELECT id FROM xautoclaim('sch', 'g', 'c', '1h');
SELECT xack('sch', 'g', '1-0');
SELECT xdel('sch', '1-1');
SELECT id FROM xclaim('sch', 'g', 'c', '0', '1-2');
SELECT xdrop('sch');

-- Nor does it take over several jobs of a key, which were started before the group had order_key.
SELECT xgroup_declare('sch', 'g');
SELECT pg_temp.add('sch', 'a', 3), pg_temp.add('sch', 'b', 2);
SELECT count(*) FROM xreadgroup('sch', 'g', 'stopped');
SELECT xgroup_declare('sch', 'g', '{"order_key": "k"}');
SELECT string_agg(id::text, ' ') FROM xautoclaim('sch', 'g', 'c', '0');
SELECT xack('sch', 'g', '1-0');
SELECT string_agg(id::text, ' ') FROM xclaim('sch', 'g', 'c', '0', '{1-1,1-2,1-4}');
SELECT xdrop('sch');

-- xwaitgroup knows which keys are taken before any read has used a new key.
SELECT xgroup_declare('sch', 'g');
SELECT pg_temp.add('sch', 'a', 2);
SELECT id FROM xreadgroup('sch', 'g', 'c', count => 1);
SELECT xgroup_declare('sch', 'g', '{"order_key": "k"}');
CALL xwaitgroup('sch', 'g', '1ms');
SELECT xgroup_declare('sch', 'g', '{"order_key": null, "fair_key": "k", "max_active_per_key": 1}');
CALL xwaitgroup('sch', 'g', '1ms');
SELECT xack('sch', 'g', '1-0');
CALL xwaitgroup('sch', 'g', '1ms');
SELECT xdrop('sch');

-- A read delivers the retry behind more exhausted jobs than it parks, however those have ended.
CREATE PROCEDURE pg_temp.flood(options jsonb, idle interval) LANGUAGE plpgsql AS $$
DECLARE
	ids streamid[];
BEGIN
	PERFORM xgroup_declare('sch', 'g', '{"max_deliveries": 5, "retry": "1h"}');
	PERFORM count(xadd('sch', fields('k', n, 'p', 1), n || '-0')) FROM generate_series(1, 2501) n;
	ids = ARRAY(SELECT id FROM xreadgroup('sch', 'g', 'c', count => 2501));
	PERFORM count(*) FROM xclaim('sch', 'g', 'c', '0', ids[:2500], retrycount => 5);
	PERFORM count(*) FROM xclaim('sch', 'g', 'c', '0', ids, idle => idle, justid => true);
	PERFORM xnack('sch', 'g', 'FAIL', ids) WHERE idle IS NULL;
	COMMIT;
	PERFORM xgroup_declare('sch', 'g', options);
	COMMIT;
	RAISE NOTICE '%: %', options, ARRAY(SELECT id FROM xreadgroup('sch', 'g', 'c'));
	COMMIT;
	PERFORM xdrop('sch');
END $$;
SELECT format('CALL pg_temp.flood(%L, %L)', options, idle)
FROM unnest('{NULL,2h}'::interval[]) idle,
	unnest(ARRAY['{}', '{"order_key": "k"}', '{"fair_key": "k"}', '{"priority_key": "p"}']) options
\gexec

-- A worker that has lost the race for a suspect searches only a little.  The next one is reported.
SELECT xgroup_declare('sch', 'g');
SELECT pg_temp.add('sch', 'a', 502);
SELECT count(*) FROM xreadgroup('sch', 'g', 'c', count => 502);
SELECT xnack('sch', 'g', 'FAIL', '{1-0,1-501}', reason => 'timed out');
SELECT xnack('sch', 'g', 'FAIL', array_agg(id), reason => '503') FROM xjobs('sch', 'g', 'active');
SELECT id, suspect FROM xtake('sch', 'g', 'winner');
SELECT id, suspect FROM xtake('sch', 'g', 'loser');
SELECT id FROM xtake('sch', 'g', 'winner', suspects => 1);
SELECT count(id) FROM xtake('sch', 'g', 'loser', suspects => 1);
SELECT count(id), max(suspect) FROM xtake('sch', 'g', 'loser', 1000);
SELECT id FROM xtake('sch', 'g', 'loser', suspects => 1);
SELECT xdrop('sch');

-- Rule 2.  A job keeps its priority among thousands, whether it has failed or was handed back.
SELECT xgroup_declare('sch', 'g', '{"priority_key": "k"}');
SELECT pg_temp.add('sch', '5', 2500), pg_temp.add('sch', '-5', 1);
SELECT pg_temp.release('sch', 'FAIL', 2501);
SELECT pg_temp.add('sch', '1', 1), pg_temp.add('sch', '-9', 1);
SELECT pg_temp.release('sch', 'SILENT', 1);
SELECT pg_temp.next('sch', 4);

-- The suspect that its priority has put first is found without a walk over the other retries.
SELECT pg_temp.add('sch', '-1', 1);
SELECT pg_temp.release('sch', 'FAIL', 1, 'connection lost');
SELECT id, suspect FROM xtake('sch', 'g', 'c');
SELECT examined FROM order_keys WHERE stream = 'sch' \gset
SELECT fields FROM xtake('sch', 'g', 'c', suspects => 1);
SELECT examined - :examined < 10 FROM order_keys WHERE stream = 'sch';
SELECT count(id) FROM xtake('sch', 'g', 'loser', suspects => 1);
SELECT examined - :examined < 200 FROM order_keys WHERE stream = 'sch';

-- xcheck notices a retry that reads would never find.
SELECT count(*) FROM xcheck('sch');
SELECT pg_temp.add('sch', '-2', 1);
SET stream.test_point = 'lose-due-keys';
SELECT pg_temp.release('sch', 'FAIL', 1);
RESET stream.test_point;
SELECT problem FROM xcheck('sch');
SELECT xdrop('sch');

-- Rollbacks keep their priority while the breaker is open, and new jobs wait.
SELECT xgroup_declare('sch', 'g', '{"priority_key": "k", "backoff": ["1ms"]}');
SELECT pg_temp.add('sch', '5', 1200), pg_temp.add('sch', '-5', 2);
BEGIN;
SELECT count(*) FROM xconsume('sch', 'g', 'c', 1202);
ROLLBACK;
SELECT pg_temp.add('sch', '-9', 1);
DO $$ BEGIN
	WHILE (SELECT max(due) + '5ms' > clock_timestamp() FROM xjobs('sch', 'g', 'retrying')) LOOP
	END LOOP;
END $$;
SELECT reason FROM stalled WHERE stream = 'sch' AND reason ~ 'breaker';
SELECT pg_temp.next('sch', 3);
SELECT xdrop('sch');

-- Rule 3.  A job that was moved ahead or handed back does not pay for another tenant's failure.
SELECT xgroup_declare('sch', 'g', '{"fair_key": "k", "backoff": ["1h"], "max_deliveries": 5}');
SELECT pg_temp.add('sch', 'handed back', 1);
SELECT pg_temp.release('sch', 'SILENT', 1);
SELECT pg_temp.add('sch', 'moved ahead', 1), pg_temp.add('sch', 'failing', 1);
SELECT xrun('sch', 'g', '1-1');
BEGIN;
SELECT count(*) FROM xconsume('sch', 'g', 'c', 9);
ROLLBACK;
SELECT state, sum(deliveries), count(*) FROM xjobs('sch', 'g') GROUP BY 1;
SELECT xdrop('sch');

-- A snoozed job is delayed: it is no backlog until it is due.
SELECT xgroup_declare('sch', 'g');
SELECT pg_temp.add('sch', 'snoozed', 1500);
SELECT xnack('sch', 'g', 'SILENT', array_agg(id), delay => '1 day')
FROM xreadgroup('sch', 'g', 'c', count => 1500);
SELECT xleave('sch', 'g', 'c');
SELECT count(xadd('sch', '{"k": "scheduled"}', delay => '2 days'));
SELECT waiting, delayed, oldest FROM queues WHERE stream = 'sch';
SELECT count(*) FROM stalled WHERE stream = 'sch';
SELECT state, due > now() + '23h' FROM xjob('sch', '1-7');
SELECT state, fields, count(*), count(DISTINCT id) FROM xjobs('sch', 'g') GROUP BY 1, 2 ORDER BY 3;
SELECT fields FROM xjobs_range('sch', 'g', 'delayed', count => 2);
SELECT id FROM xjobs_range('sch', 'g', 'delayed', '1-1498');
SELECT xrun('sch', 'g', '1-7');
SELECT waiting, delayed, oldest IS NOT NULL FROM queues WHERE stream = 'sch';
SELECT xdrop('sch');

-- Rule 4.  Every job of a large batch remembers its interruption.
SELECT xgroup_declare('sch', 'g', '{"retry": "1h"}');
SELECT pg_temp.add('sch', 'a', 400);
SELECT pg_temp.release('sch', 'FAIL', 400, 'HTTP 503');
CREATE FUNCTION pg_temp.time_out() RETURNS bigint LANGUAGE sql AS $$
	SELECT count(*) FROM xclaim('sch', 'g', 'c', '0', ARRAY(SELECT id FROM xjobs('sch', 'g')),
		idle => '2h', justid => true) $$;
SELECT pg_temp.time_out();
SELECT count(id) FROM xtake('sch', 'g', 'c', 1000);
SELECT error, count(*) FROM xjobs('sch', 'g') GROUP BY 1;
SELECT pg_temp.time_out();
SELECT id, suspect FROM xtake('sch', 'g', 'c', 1000);
SELECT xdrop('sch');
