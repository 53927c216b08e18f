-- Retry policies never hold a job back for longer than they say, nor the jobs behind it.
SET search_path = public, stream;
\pset format unaligned
\pset tuples_only on
CREATE FUNCTION take(n int DEFAULT 10, claim interval DEFAULT NULL) RETURNS streamid[]
	RETURN ARRAY(SELECT id FROM xreadgroup('s', 'g', 'c', count => n, claim => claim));
CREATE FUNCTION jobs() RETURNS text
	RETURN (SELECT string_agg(id || ' ' || state, ', ' ORDER BY id) FROM xjobs('s', 'g'));
CREATE PROCEDURE fill(n int) LANGUAGE sql AS $$
	SELECT xdrop('s'), xdrop('dlq');
	SELECT xadd('s', fields('key', 'ada'), i || '-0') FROM generate_series(1, n) i;
	SELECT xgroup_create('s', 'g') $$;

-- A backoff is stored as given, or refused.
CALL fill(1);
SELECT xgroup_declare('s', 'g', '{"backoff": ["49 days 17:02:47.295"]}');
SELECT xgroup_declare('s', 'g', '{"backoff": ["1s", "49 days 17:02:47.296"]}');
SELECT backoff = '{49 days 17:02:47.295}' FROM groups WHERE stream = 's';
SELECT xnack('s', 'g', 'FAIL', take(), delay => '60 days');
SELECT due - now() BETWEEN '59 days' AND '61 days' FROM xjobs('s', 'g');

-- Jobs that are postponed with a delay do not trip the circuit breaker.
CALL fill(1300);
SELECT xgroup_declare('s', 'g', '{"backoff": ["1h"]}');
SELECT xnack('s', 'g', 'FAIL', take(1200), delay => '1h');
SELECT cardinality(take(1000));

-- The last attempt is not followed by a backoff.
CALL fill(2);
SELECT xgroup_declare('s', 'g',
	'{"backoff": ["0s", "1h"], "max_deliveries": 2, "dead_letter": "dlq", "order_key": "key"}');
SELECT xnack('s', 'g', 'FAIL', take());
SELECT xnack('s', 'g', 'FAIL', take());
SELECT take(), jobs();
SELECT take(), xredrive('s', 'g');

-- Nor by a delay.  The other entries of the call wait.
CALL fill(5);
SELECT take(), xgroup_declare('s', 'g', '{"backoff": ["1h"], "max_deliveries": 3}');
SELECT count(*) FROM xclaim('s', 'g', 'c', '0', '{1-0,3-0,4-0}', retrycount => 3);
BEGIN;
SELECT xnack('s', 'g', 'FAIL', '{1-0,2-0,3-0,4-0,5-0}', delay => '1h'), take(), jobs();
SELECT id, due - now() > '50 min' FROM xjobs('s', 'g', 'retrying');
ROLLBACK;
SELECT xnack('s', 'g', 'FAIL', '{1-0,2-0,3-0}'), xnack('s', 'g', 'FATAL', '5-0', delay => '1h'),
	xnack('s', 'g', 'SILENT', '4-0', delay => '1h');
SELECT take(), jobs();

-- A worker crashes on 1-0 and 7-0, and comes back only after the visibility timeout.
CREATE PROCEDURE crash_and_restart(n int, rounds int) LANGUAGE plpgsql AS $$
DECLARE
	ids streamid[];
	batches text[];
BEGIN
	FOR i IN 1..rounds LOOP
		ids = take(n);
		batches = batches || format('%s+%s', ids[1], cardinality(ids) - 1);
		PERFORM xack('s', 'g', ids) WHERE NOT ids && '{1-0,7-0}';
		PERFORM xclaim('s', 'g', 'c', '0', ARRAY(SELECT id FROM xpending('s', 'g')),
			idle => '2h', justid => true);
		COMMIT;
	END LOOP;
	RAISE NOTICE '%', batches;
END $$;
CALL fill(20);
SELECT xgroup_declare('s', 'g', '{"retry": "1h"}');
CALL crash_and_restart(10, 25);
SELECT jobs();
CALL fill(4);
SELECT xgroup_declare('s', 'g', '{"retry": "1h"}');
CALL crash_and_restart(1, 9);
SELECT jobs();

-- A job that is released each time still comes with others, or they would never be delivered.
CALL fill(9);
SELECT xgroup_declare('s', 'g',
	'{"retry": "1h"}'), take(1), xnack('s', 'g', 'FAIL', '1-0', retrycount => 9);
SELECT take(3);

-- Without max_deliveries, FATAL parks an entry for plain reads and hands it to explicit claims.
CALL fill(5);
SELECT take(), xnack('s', 'g', 'FATAL', '{1-0,2-0,3-0,4-0}'),
	xnack('s', 'g', 'FAIL', '5-0', delay => '1h');
SELECT take(), (SELECT count(*) FROM xconsume('s', 'g', 'c', claim => '1 min')), jobs();
SELECT id FROM xautoclaim('s', 'g', 'reaper', '1 min', count => 1);
SELECT take(1, '1 min');
SELECT id FROM xclaim('s', 'g', 'reaper', '1 min', '3-0');
SELECT jobs();

-- A claim that rolls back leaves the entry parked, also during the backoff that follows.
SELECT xgroup_declare('s', 'g', '{"backoff": ["1h"]}');
BEGIN; SELECT take(1, '1 min'); ROLLBACK;
SELECT xadd('s', fields('key', 'ada'), '6-0'), take(10, '1 min');
SELECT jobs();

-- With max_deliveries, a parked entry is claimed only by its id.
CALL fill(1);
SELECT xnack('s', 'g', 'FATAL', take()), xgroup_declare('s', 'g', '{"max_deliveries": 5}');
SELECT take(1, '0'), (SELECT count(*) FROM xautoclaim('s', 'g', 'reaper', '0')), jobs();

-- A parked entry waits for its key like any other, and does not block it.
CALL fill(2);
SELECT xgroup_declare('s', 'g', '{"order_key": "key"}'), xnack('s', 'g', 'FATAL', take());
SELECT xnack('s', 'g', 'FAIL', take());
SELECT take(10, '1 min');
SELECT take(10, '1 min');
SELECT xack('s', 'g', '2-0');
SELECT take(10, '1 min');

SELECT xdrop('s'), xdrop('dlq');
DROP ROUTINE take, jobs, fill, crash_and_restart;
