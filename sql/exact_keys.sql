-- Keys are exact, and order_key and fair_key may name different fields.
SET search_path = public, stream;
SET synchronous_commit = off;
\pset format unaligned
\pset tuples_only on
CREATE PROCEDURE pg_temp.start(options jsonb) LANGUAGE sql AS $$
	SELECT xdrop('ex'); SELECT xgroup_declare('ex', 'g', options) $$;
CREATE PROCEDURE pg_temp.add(VARIADIC jobs text[]) LANGUAGE sql AS $$
	SELECT xadd('ex', fields('t', left(job, 1), 'k', substr(job, 2)), (xlen('ex') + 1) || '-0')
	FROM unnest(jobs) job $$;
CREATE FUNCTION pg_temp.read(n int = 100) RETURNS text LANGUAGE sql AS $$
	SELECT coalesce(string_agg(concat(fields->>'t', fields->>'k'), ' '), 'nothing')
	FROM xreadgroup('ex', 'g', 'c', count => n) $$;
CREATE FUNCTION pg_temp.examined() RETURNS bigint LANGUAGE sql AS $$
	SELECT examined FROM order_keys WHERE stream = 'ex' $$;
CREATE TEMP VIEW stalls AS
	SELECT reason, detail FROM stalled
	WHERE stream = 'ex' AND reason NOT IN ('no consumer', 'failing');

-- 500 endpoints are down, with two jobs each.  All of 3,000 others get their delivery.
CREATE PROCEDURE pg_temp.beside_failures(options jsonb, INOUT waiting bigint = NULL)
LANGUAGE plpgsql AS $$
DECLARE
	got streamid[];
BEGIN
	CALL pg_temp.start(options || '{"backoff": ["1h"]}');
	PERFORM xadd('ex', fields('k', CASE WHEN n <= 1000 THEN 'down ' || n % 500 ELSE n::text END,
		't', n % 7), n || '-0') FROM generate_series(1, 4000) n;
	LOOP
		COMMIT;
		got = ARRAY(SELECT id FROM xreadgroup('ex', 'g', 'c', count => 500));
		EXIT WHEN got = '{}';
		PERFORM xnack('ex', 'g', 'FAIL', array_agg(id) FILTER (WHERE id <= '1000-0')),
			xack('ex', 'g', array_agg(id) FILTER (WHERE id > '1000-0'))
		FROM unnest(got) id;
	END LOOP;
	waiting = q.waiting FROM queues q WHERE stream = 'ex';
END $$;
CALL pg_temp.beside_failures('{"order_key": "k", "fair_key": "k"}');
CALL pg_temp.beside_failures('{"order_key": "k", "fair_key": "t"}');
CALL pg_temp.beside_failures('{"order_key": "k"}');

-- Later reads do not look at them.  The view names the oldest, but only to a role that may read it.
SELECT pg_temp.examined() \gset
SELECT pg_temp.read(), pg_temp.examined() - :examined;
TABLE stalls;
CREATE ROLE regress_key_monitor IN ROLE pg_monitor;
SET ROLE regress_key_monitor;
SELECT detail FROM stalled WHERE stream = 'ex' AND reason = 'blocked key';
RESET ROLE;
DROP ROLE regress_key_monitor;

-- While the breaker is open, a new job goes before the retries, which might take all the time.
CALL pg_temp.start('{"order_key": "k", "backoff": ["1ms"]}');
SELECT count(xadd('ex', fields('k', n))) FROM generate_series(1, 1000) n;
SELECT count(*) FROM xreadgroup('ex', 'g', 'c', count => 0);
SELECT xnack('ex', 'g', 'FAIL', array_agg(id)) FROM xrange('ex');
CALL xwaitgroup('ex', 'g', '30s');
SELECT xadd('ex', '{"k": "healthy"}') IS NOT NULL;
SELECT pg_temp.read();
SELECT pg_temp.read(2);
TABLE stalls;

-- Each of 5,000 tenants has a limit of its own, and those that are at it cost a read nothing.
CALL pg_temp.start('{"fair_key": "t", "max_active_per_key": 1}');
SELECT count(xadd('ex', fields('t', n % 5000))) FROM generate_series(1, 10000) n;
SELECT count(*), count(DISTINCT fields->>'t') FROM xreadgroup('ex', 'g', 'c', count => 0);
SELECT pg_temp.examined() \gset
SELECT xadd('ex', '{"t": "new"}') IS NOT NULL;
SELECT pg_temp.read(), pg_temp.examined() - :examined < 5;

-- With two fields, a tenant with many keys gets no more turns than another.
CALL pg_temp.start('{"order_key": "k", "fair_key": "t"}');
CALL pg_temp.add('A1', 'A2', 'A3', 'A4', 'A5', 'A6', 'B7', 'B7', 'B8');
SELECT pg_temp.read(4);
SELECT key, waiting, active FROM xgroup_keys('ex', 'g');

-- Order holds across tenants, and each job counts for its own.
CALL pg_temp.start('{"order_key": "k", "fair_key": "t", "max_active_per_key": 1}');
CALL pg_temp.add('A1', 'A2', 'B2', 'B1', 'C3');
SELECT pg_temp.read();
SELECT xack('ex', 'g', '1-0');
SELECT pg_temp.read();
SELECT xack('ex', 'g', '{2-0,4-0}');
SELECT pg_temp.read();

-- A job does not wait for the tenant of an older one of its key that has been removed.
CALL pg_temp.start('{"order_key": "k", "fair_key": "t", "max_active_per_key": 1}');
CALL pg_temp.add('A1', 'A2', 'B2', 'A3', 'C3', 'A4');
SELECT pg_temp.read(1);
SELECT pg_temp.read(1);
SELECT xcancel('ex', 'g', '2-0');
SELECT pg_temp.read(1);
SELECT xdel('ex', '4-0');
SELECT pg_temp.read(1);

-- Nor while its own tenant has enough later jobs to fill every read.
CREATE PROCEDURE pg_temp.lost_head(options jsonb, removal text, keys int, OUT overtaken bigint)
LANGUAGE plpgsql AS $$
BEGIN
	CALL pg_temp.start('{"order_key": "k", "fair_key": "t"}' || options);
	CALL pg_temp.add('A1', 'A2', 'B3', 'B2');
	PERFORM xadd('ex', fields('t', 'B', 'k', n)) FROM generate_series(4, keys) n;
	COMMIT;
	ASSERT count(*) = 2 FROM xreadgroup('ex', 'g', 'c', count => 2);
	COMMIT;
	PERFORM xack('ex', 'g', '3-0');
	EXECUTE 'SELECT ' || removal;
	FOR i IN 0..7 LOOP
		COMMIT;
		overtaken = i;
		EXIT WHEN id = '4-0' FROM xconsume('ex', 'g', 'c', count => 1);
	END LOOP;
END $$;
SELECT format('CALL pg_temp.lost_head(%L, %L, 20, NULL)', options, removal)
FROM unnest(ARRAY['{}', '{"max_active_per_key": 1}']) options,
	unnest(ARRAY[$$xcancel('ex', 'g', '2-0')$$, $$xdel('ex', '2-0')$$]) removal \gexec

-- Among many keys, each read searches a part.
CREATE PROCEDURE pg_temp.among_many(OUT soon boolean) LANGUAGE plpgsql AS $$
DECLARE
	overtaken bigint;
BEGIN
	CALL pg_temp.lost_head('{"max_active_per_key": 1}', $q$xdel('ex', '2-0')$q$, 2500, overtaken);
	soon = overtaken < 3;
END $$;
CALL pg_temp.among_many(NULL);

-- A claim does not start a revived job before an older one of its key that was never delivered.
CREATE PROCEDURE pg_temp.claim_revived(options jsonb, others int,
	OUT named streamid[], OUT idle streamid[], OUT later streamid[]) LANGUAGE plpgsql AS $$
BEGIN
	CALL pg_temp.start('{"order_key": "k"}' || options);
	PERFORM xadd('ex', fields('t', 'A', 'k', 0), '1-' || n) FROM generate_series(1, others) n;
	PERFORM xadd('ex', fields('t', 'A', 'k', k), n + 1 || '-0')
	FROM unnest('{1,1,2,3}'::int[]) WITH ORDINALITY u(k, n);
	COMMIT;
	PERFORM xcancel('ex', 'g', '{3-0,4-0,5-0}');
	COMMIT;
	PERFORM xrun('ex', 'g', '{3-0,4-0,5-0}');
	COMMIT;
	named = ARRAY(SELECT id FROM xclaim('ex', 'g', 'c', '1h', '{3-0,4-0}'));
	COMMIT;
	idle = ARRAY(SELECT id FROM xautoclaim('ex', 'g', 'c', '1h'));
	COMMIT;
	PERFORM xdel('ex', '2-0');
	COMMIT;
	later = ARRAY(SELECT id FROM xautoclaim('ex', 'g', 'c', '1h'));
	ASSERT NOT EXISTS (SELECT FROM xcheck('ex'));
END $$;
CALL pg_temp.claim_revived('{}', 0, NULL, NULL, NULL);
CALL pg_temp.claim_revived('{}', 2500, NULL, NULL, NULL);
CALL pg_temp.claim_revived('{"fair_key": "k"}', 0, NULL, NULL, NULL);
CALL pg_temp.claim_revived('{"fair_key": "t"}', 0, NULL, NULL, NULL);

-- Keys whose hashes collide wait for each other, in order.
SET stream.test_point = 'colliding-keys';
CALL pg_temp.start('{"order_key": "k"}');
CALL pg_temp.add('A1', 'A3', 'A2', 'A1');
SELECT pg_temp.read();
SELECT xack('ex', 'g', '1-0');
SELECT pg_temp.read();
RESET stream.test_point;

-- A read among replayed jobs examines a few for each that it delivers, however they lie.
CREATE PROCEDURE pg_temp.replayed(key text, INOUT cheap boolean = NULL) LANGUAGE plpgsql AS $$
DECLARE
	before bigint;
BEGIN
	CALL pg_temp.start('{}');
	EXECUTE format($q$SELECT count(xadd('ex', fields('k', %s)))
		FROM generate_series(1, 6000) n$q$, key);
	PERFORM count(*) FROM xconsume('ex', 'g', 'c', count => 0);
	COMMIT;
	PERFORM xgroup_declare('ex', 'g', '{"order_key": "k"}');
	COMMIT;
	ASSERT xreplay('ex', 'g', '-', '+') = 6000;
	FOR i IN 1..6 LOOP
		COMMIT;
		before = pg_temp.examined();
		ASSERT count(*) = 50 FROM xconsume('ex', 'g', 'c', count => 50);
	END LOOP;
	cheap = pg_temp.examined() - before < 5 * 50 AND NOT EXISTS (SELECT FROM xcheck('ex'));
END $$;
CALL pg_temp.replayed('n % 60');
CALL pg_temp.replayed('n / 100');
CALL pg_temp.replayed('CASE WHEN n <= 3000 THEN 0 ELSE n END');

-- A trim of thousands of waiting jobs also frees the keys whose replayed jobs a read has skipped.
CALL pg_temp.start('{}');
SELECT count(xadd('ex', fields('k', CASE WHEN n <= 3000 THEN n ELSE -(n - 3001) / 20 END),
	n || '-0'))
FROM generate_series(1, 3100) n;
SELECT xnack('ex', 'g', 'FAIL', array_agg(id), delay => '1h')
FROM xreadgroup('ex', 'g', 'c', count => 3000);
SELECT count(*) FROM xconsume('ex', 'g', 'c', count => 0);
SELECT xgroup_declare('ex', 'g', '{"order_key": "k"}'), pg_temp.read();
SELECT pg_temp.read();
SELECT xreplay('ex', 'g', '3001-0', '+');
SELECT pg_temp.read(2);
SELECT xtrim('ex', 0, refs => 'DELREF');
SELECT pg_temp.read();
SELECT xadd('ex', '{"k": "new"}') IS NOT NULL;
SELECT pg_temp.read();
SELECT pg_temp.read();
SELECT xdrop('ex');
