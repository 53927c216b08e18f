-- Reads and claims skip the jobs that they cannot start, and miss none of those between them.
SET search_path = public, stream;
\pset format unaligned
\pset tuples_only on

-- Jobs 1-0 to 3000-0 were delivered before the group had its key.  Job n has key n % 3, but for
-- 1500-0, whose key is its own, and 2000-0 and 2001-0, which have none.
CREATE PROCEDURE pg_temp.leftovers(options jsonb) LANGUAGE plpgsql AS $$
BEGIN
	PERFORM xdrop('fl');
	PERFORM xgroup_declare('fl', 'g', '{"retry": "1h"}');
	PERFORM count(xadd('fl', CASE WHEN n IN (2000, 2001) THEN fields('other', 1)
		ELSE fields('k', CASE n WHEN 1500 THEN n ELSE n % 3 END) END, n || '-0'))
	FROM generate_series(1, 3000) n;
	PERFORM count(*) FROM xclaim('fl', 'g', 'stopped', '0',
		ARRAY(SELECT id FROM xreadgroup('fl', 'g', 'stopped', count => 0)), idle => '2h');
	COMMIT;
	PERFORM xgroup_declare('fl', 'g', options);
END $$;
CREATE FUNCTION pg_temp.claim(min_idle interval, justid bool = false) RETURNS streamid[]
LANGUAGE sql AS $$
	SELECT ARRAY(SELECT id FROM xautoclaim('fl', 'g', 'c', min_idle, justid => justid)) $$;
CREATE FUNCTION pg_temp.read() RETURNS streamid[] LANGUAGE sql AS $$
	SELECT ARRAY(SELECT id FROM xreadgroup('fl', 'g', 'c', count => 100)) $$;
CREATE FUNCTION pg_temp.examined() RETURNS bigint LANGUAGE sql AS $$
	SELECT examined FROM order_keys WHERE stream = 'fl' $$;
CREATE TEMP TABLE done(n serial, id streamid);
CREATE PROCEDURE pg_temp.drain(query text) LANGUAGE plpgsql AS $$
DECLARE
	ids streamid[];
	calls int = 0;
BEGIN
	LOOP
		EXECUTE query INTO ids;
		EXIT WHEN ids = '{}';
		INSERT INTO done(id) SELECT unnest(ids);
		PERFORM xack('fl', 'g', ids);
		calls = calls + 1;
		COMMIT;
	END LOOP;
	RAISE NOTICE '% calls, % jobs, % early', calls, (SELECT count(*) FROM done), (
		SELECT count(*) FILTER (WHERE early) FROM (
			SELECT id < lag(id) OVER (PARTITION BY split_part(id::text, '-', 1)::int % 3 ORDER BY n)
			FROM done WHERE id NOT IN ('1500-0', '2000-0', '2001-0')) d(early));
	DELETE FROM done;
END $$;

-- Claims of owned jobs.  Those that are not idle keep their keys.
CALL pg_temp.leftovers('{"order_key": "k"}');
SELECT pg_temp.claim('1h');
SELECT pg_temp.claim('1h');
SELECT pg_temp.claim('0');
SELECT xack('fl', 'g', '{2-0,2000-0}');
SELECT pg_temp.claim('1h');
SELECT count(*) FROM xcheck('fl');

-- They find what the transaction has in flight, a job given up with FATAL, and a released one.
BEGIN;
SELECT pg_temp.claim('0');
SELECT pg_temp.claim('0');
ROLLBACK;
SELECT xnack('fl', 'g', 'FATAL', '1500-0'), xnack('fl', 'g', 'FAIL', '2001-0');
SELECT pg_temp.claim('1h');

-- With JUSTID a consumer extends its own jobs, wherever they are in their keys.
SELECT count(*) FROM xautoclaim('fl', 'g', 'stopped', '1h', count => 3000, justid => true);
CALL pg_temp.drain($$SELECT pg_temp.claim('0')$$);

-- A key whose released jobs must wait can still have an owned one to take over.
CALL pg_temp.leftovers('{}');
SELECT xnack('fl', 'g', 'FAIL', array_agg(id)) FROM xjobs('fl', 'g') WHERE id <> '2999-0';
SELECT xgroup_declare('fl', 'g', '{"order_key": "k"}');
SELECT pg_temp.claim('1h');

-- Reads of jobs that have timed out.
CALL pg_temp.leftovers('{"order_key": "k"}');
CALL pg_temp.drain('SELECT pg_temp.read()');
SELECT pg_temp.examined() < 10 * 3000;

-- Each exhausted job is examined a few times.  A read parks 100, and finds the job behind the rest.
CREATE PROCEDURE pg_temp.exhaust(options jsonb, released bool) LANGUAGE plpgsql AS $$
DECLARE
	late streamid[];
BEGIN
	CALL pg_temp.leftovers('{}');
	PERFORM count(*) FROM xclaim('fl', 'g', 'c', '0', ARRAY(SELECT id FROM xjobs('fl', 'g')),
		idle => '2h', retrycount => 5);
	PERFORM xnack('fl', 'g', 'FAIL', ARRAY(SELECT id FROM xjobs('fl', 'g'))) WHERE released;
	PERFORM xclaim('fl', 'g', 'c', '0', '2000-0', retrycount => 1);
	COMMIT;
	PERFORM xgroup_declare('fl', 'g', options || '{"max_deliveries": 5}');
	COMMIT;
	PERFORM pg_temp.read();
	COMMIT;
	RAISE NOTICE '%: % parked', options, (SELECT parked FROM groups WHERE stream = 'fl');
	PERFORM xclaim('fl', 'g', 'c', '0', '2000-0', idle => '2h', retrycount => 1);
	PERFORM xnack('fl', 'g', 'FAIL', '2000-0') WHERE released;
	COMMIT;
	late = pg_temp.read();
	COMMIT;
	FOR i IN 1..28 LOOP
		PERFORM pg_temp.read();
		COMMIT;
	END LOOP;
	RAISE NOTICE '%, % parked', late, (SELECT parked FROM groups WHERE stream = 'fl');
	IF options ? 'order_key' THEN
		RAISE NOTICE 'few examined: %', pg_temp.examined() < 5 * 3000;
	END IF;
END $$;
SELECT format('CALL pg_temp.exhaust(%L, %L)', options, released)
FROM unnest('{t,f}'::bool[]) released, unnest(ARRAY['{}', '{"order_key": "k"}']) options
\gexec

-- Reads that leave suspects out meet each of them once.  Other reads still have them in turn.
CALL pg_temp.leftovers('{"fair_key": "k", "max_deliveries": 4, "max_active_per_key": 5000}');
SELECT count(xadd('fl', fields('k', n % 3))) FROM generate_series(1, 100) n;
SELECT count(id) FROM xtake('fl', 'g', 'c', 20, 0, true);
SELECT pg_temp.examined() \gset
SELECT count(id), bool_and(more) FROM xtake('fl', 'g', 'c', 20, 0, true);
SELECT pg_temp.examined() - :examined < 100;
SELECT count(id), bool_or(more) FROM xtake('fl', 'g', 'c', 100, 0, true);
SELECT count(*) FROM xcheck('fl');
SELECT id, suspect FROM xtake('fl', 'g', 'c');

-- One that is no suspect any more is delivered, and one whose attempts were rolled back is parked.
SELECT xnack('fl', 'g', 'FAIL', '900-0', reason => 'HTTP 503');
SELECT id FROM xtake('fl', 'g', 'c', 20, 0, true);
DO $$ BEGIN
	FOR i IN 1..3 LOOP
		PERFORM xclaim('fl', 'g', 'c', '0', '700-0');
		ROLLBACK;
	END LOOP;
END $$;
SELECT count(id) FROM xtake('fl', 'g', 'c', 20, 0, true);
SELECT state FROM xjob('fl', '700-0');
SELECT count(DISTINCT id) FROM generate_series(1, 3) n,
	xreadgroup('fl', 'g', 'c' || n, count => 1);
SELECT xdrop('fl');

-- After a rollback, a read passes the tenants that cannot join its batch without looking for jobs.
SELECT xgroup_declare('fl', 'g', '{"fair_key": "k", "order_key": "k"}');
SELECT count(xadd('fl', fields('k', n / 3))) FROM generate_series(0, 1799) n;
BEGIN;
SELECT count(*) FROM xreadgroup('fl', 'g', 'c', count => 300);
ROLLBACK;
SELECT count(*) > 200 FROM xconsume('fl', 'g', 'c', count => 1000);
SELECT pg_temp.examined() \gset
SELECT count(*) FROM xconsume('fl', 'g', 'c', count => 1000);
SELECT pg_temp.examined() - :examined < 10;
DO $$ BEGIN
	WHILE (SELECT count(*) FROM xconsume('fl', 'g', 'c', count => 1000)) > 0 LOOP
		COMMIT;
	END LOOP;
END $$;
SELECT lag, pending FROM groups WHERE stream = 'fl';
SELECT xdrop('fl');

-- The holds of a key whose declaration was rolled back are not trusted later.
SELECT xgroup_declare('fl', 'g');
SELECT count(xadd('fl', fields('k', k), '1-*')) FROM unnest('{a,b,b}'::text[]) k;
BEGIN;
SELECT xgroup_declare('fl', 'g', '{"order_key": "k"}');
SELECT id FROM xreadgroup('fl', 'g', 'c', count => 1);
ROLLBACK;
SELECT id FROM generate_series(1, 2) n, xreadgroup('fl', 'g', 'c' || n, count => 1);
BEGIN;
SELECT xgroup_declare('fl', 'g', '{"order_key": "k"}');
SELECT pg_temp.read();
COMMIT;
SELECT xdrop('fl');

-- A long call leaves the tenants that it has emptied behind, and still serves the others in turn.
SELECT xgroup_declare('fl', 'g', '{"fair_key": "k"}');
SELECT count(xadd('fl', fields('k', CASE WHEN n <= 2000 THEN n / 1001 ELSE n % 100 + 2 END)))
FROM generate_series(1, 3500) n;
SELECT count(DISTINCT id), count(*) FILTER (WHERE fields->>'k' = '0') AS first,
	count(*) FILTER (WHERE fields->>'k' = '1') AS second
FROM xreadgroup_bounded('{fl}', 'g', 'c', count => 3300, maxsize => 100000000);
SELECT count(*) FROM xreadgroup_bounded('{fl}', 'g', 'c', count => 3300, maxsize => 100000000);
SELECT xdrop('fl');
