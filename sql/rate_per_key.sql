-- rate_per_key and burst_per_key.  test/model/model_scheduler.py lets time pass.
SET search_path = public, stream;
SET synchronous_commit = off;
\pset format unaligned
\pset tuples_only on
CREATE PROCEDURE pg_temp.start(options jsonb = '{}') LANGUAGE sql AS $$
	SELECT xdrop('rk');
	SELECT xgroup_declare('rk', 'g',
		'{"fair_key": "t", "rate_per_key": 1, "rate_period": "1d", "burst_per_key": 2}' || options)
$$;
CREATE PROCEDURE pg_temp.add(t text, n int) LANGUAGE sql AS $$
	SELECT xadd('rk', fields('t', t, 'k', xlen('rk')), (xlen('rk') + 1) || '-0')
	FROM generate_series(1, n) $$;
CREATE FUNCTION pg_temp.read(n int = 100) RETURNS text LANGUAGE sql AS $$
	SELECT coalesce(string_agg(t || ':' || count, ' ' ORDER BY t), 'nothing') FROM (
		SELECT coalesce(fields->>'t', 'none') t, count(*)
		FROM xreadgroup('rk', 'g', 'c', count => n) GROUP BY 1) r $$;
CREATE TEMP VIEW stalls AS
	SELECT reason, detail, until > now() + '23h' AS tomorrow FROM stalled WHERE stream = 'rk';

-- Options.
CALL pg_temp.start();
SELECT options FROM options WHERE stream = 'rk' AND grp = 'g';
SELECT xgroup_declare('rk', 'g', '{"fair_key": null}');
SELECT xgroup_declare('rk', 'new', '{"rate_per_key": 1}');
SELECT xgroup_declare('rk', 'new', '{"order_key": "k", "burst_per_key": 1}');
SELECT xgroup_declare('rk', 'g', '{"rate_per_key": -1}');
SELECT xgroup_declare('rk', 'g', '{"burst_per_key": 1000000001}');
SELECT xcopy('rk', 'rk-copy');
SELECT options FROM options WHERE stream = 'rk-copy' AND grp = 'g';
SELECT xdrop('rk-copy');

-- Each tenant has its own burst, also one that comes later, and those without the field share one.
CALL pg_temp.add('a', 5);
CALL pg_temp.add('b', 1);
CALL pg_temp.add(NULL, 5);
SELECT pg_temp.read();
CALL pg_temp.add('b', 5);
CALL pg_temp.add('c', 5);
SELECT pg_temp.read();
CALL xwaitgroup('rk', 'g', '1ms');
TABLE stalls;

-- The limit can change while jobs run, and applies beside the group's rate.
SELECT xgroup_declare('rk', 'g', '{"burst_per_key": 3, "rate": 1, "burst": 3}');
SELECT count(*) FROM xreadgroup('rk', 'g', 'c', count => 100);
SELECT xgroup_declare('rk', 'g', '{"rate": null, "burst": null}');
SELECT count(*) FROM xreadgroup('rk', 'g', 'c', count => 100);
SELECT xgroup_declare('rk', 'g', '{"rate_per_key": null}');
SELECT pg_temp.read();

-- The burst is one second's jobs by default, but at least 1.
CALL pg_temp.start('{"burst_per_key": null}');
CALL pg_temp.add('a', 5);
SELECT pg_temp.read();

-- Rollbacks, retries, claims and timeouts take a token, with order_key too.  Heartbeats do not.
CREATE PROCEDURE pg_temp.spend(options jsonb, INOUT got text[] = '{}') LANGUAGE plpgsql AS $$
BEGIN
	CALL pg_temp.start(options || '{"burst_per_key": 5, "retry": "1h"}');
	CALL pg_temp.add('a', 1);
	COMMIT;
	got = got || pg_temp.read();
	ROLLBACK;
	got = got || pg_temp.read();
	COMMIT;
	PERFORM xnack('rk', 'g', 'FAIL', '1-0');
	COMMIT;
	got = got || pg_temp.read();
	COMMIT;
	got = got || (SELECT count(*)::text FROM xclaim('rk', 'g', 'other', '0', '1-0', idle => '2h'));
	COMMIT;
	got = got || pg_temp.read();
	COMMIT;
	got = got || (SELECT count(*)::text FROM xclaim('rk', 'g', 'other', '0', '1-0'));
	got = got || (SELECT count(*)::text FROM xclaim('rk', 'g', 'c', '0', '1-0', idle => '2h',
		justid => true));
	COMMIT;
	got = got || pg_temp.read();
END $$;
CALL pg_temp.spend('{}');
CALL pg_temp.spend('{"order_key": "k"}');
CALL pg_temp.spend('{"order_key": "t"}');

-- The console asks about each tenant.
CALL pg_temp.start();
CALL pg_temp.add('a', 3);
SELECT pg_temp.read();
CALL pg_temp.add('b', 1);
SELECT id, lacks_token('rk', 'g', id) FROM unnest('{3-0,4-0,5-0}'::streamid[]) id;

-- The owner's xclaim is a heartbeat even after the timeout: it neither needs a token nor takes one.
CALL pg_temp.start();
CALL pg_temp.add('a', 3);
SELECT pg_temp.read(1);
SELECT count(*) FROM xclaim('rk', 'g', 'c', '0', '1-0', idle => '2h');
SELECT count(*) FROM xclaim('rk', 'g', 'c', '1h', '1-0', idle => '2h');
SELECT pg_temp.read();
SELECT count(*) FROM xclaim('rk', 'g', 'other', '1h', '1-0');
SELECT count(*) FROM xautoclaim('rk', 'g', 'c', '1h');
SELECT count(*) FROM xclaim('rk', 'g', 'c', '1h', '1-0');

-- A blocked read wakes for the next token.
CALL pg_temp.start('{"rate_period": "50ms", "burst_per_key": 1}');
CALL pg_temp.add('a', 3);
SELECT count(*) FROM xconsume('rk', 'g', 'c', count => 10);
SELECT count(*), clock_timestamp() - statement_timestamp() < '20s'
FROM xconsume('rk', 'g', 'c', count => 10, block => '30s');

-- Throttled tenants cost a ready one nothing.  One without jobs does not get its tokens back.
CREATE PROCEDURE pg_temp.beside_throttled(options jsonb, OUT got text, OUT examined bigint)
LANGUAGE plpgsql AS $$
BEGIN
	CALL pg_temp.start(options || '{"burst_per_key": 1}');
	PERFORM xadd('rk', fields('t', n % 3000, 'k', n)) FROM generate_series(1, 5000) n;
	COMMIT;
	ASSERT count(*) = 3000 FROM xconsume('rk', 'g', 'c', count => 0);
	FOR i IN 1..3 LOOP
		COMMIT;
		ASSERT pg_temp.read() = 'nothing';
	END LOOP;
	examined = o.examined FROM order_keys o WHERE stream = 'rk';
	PERFORM xadd('rk', fields('t', t, 'k', t)) FROM unnest('{2001,2500,ready}'::text[]) t;
	COMMIT;
	got = pg_temp.read();
	examined = o.examined - beside_throttled.examined FROM order_keys o WHERE stream = 'rk';
END $$;
CALL pg_temp.beside_throttled('{}', NULL, NULL);
CALL pg_temp.beside_throttled('{"order_key": "k"}', NULL, NULL);

-- Nor do their due retries, which go on when they have tokens again.
CREATE PROCEDURE pg_temp.beside_retries(options jsonb, OUT cheap boolean, OUT later bigint)
LANGUAGE plpgsql AS $$
DECLARE
	before bigint;
BEGIN
	CALL pg_temp.start(options || '{"burst_per_key": 1}');
	PERFORM xadd('rk', fields('t', n, 'k', n)) FROM generate_series(1, 2000) n;
	COMMIT;
	ASSERT xnack('rk', 'g', 'FAIL', array_agg(id)) = 2000
	FROM xreadgroup('rk', 'g', 'c', count => 0);
	FOR i IN 1..3 LOOP
		COMMIT;
		before = examined FROM order_keys WHERE stream = 'rk';
		PERFORM xadd('rk', fields('t', -i, 'k', -i));
		COMMIT;
		ASSERT count(*) = 1 FROM xconsume('rk', 'g', 'c', count => 10);
	END LOOP;
	cheap = examined - before < 20 FROM order_keys WHERE stream = 'rk';
	ASSERT NOT EXISTS (SELECT FROM xcheck('rk'));
	PERFORM xgroup_declare('rk', 'g', '{"burst_per_key": 2}');
	COMMIT;
	later = count(*) FROM xconsume('rk', 'g', 'c', count => 0);
END $$;
CALL pg_temp.beside_retries('{}', NULL, NULL);
CALL pg_temp.beside_retries('{"order_key": "k"}', NULL, NULL);
CALL pg_temp.beside_retries('{"order_key": "t"}', NULL, NULL);

-- The same while the circuit breaker is open, when reads look for a few retries to start.
CREATE PROCEDURE pg_temp.in_outage(options jsonb, OUT got bigint, OUT cheap boolean)
LANGUAGE plpgsql AS $$
DECLARE
	before bigint;
BEGIN
	CALL pg_temp.start('{"order_key": "k", "backoff": ["1ms"], "burst_per_key": 2000}');
	PERFORM xadd('rk', fields('t', n / 1500, 'k', n)) FROM generate_series(1, 1500) n;
	COMMIT;
	ASSERT xnack('rk', 'g', 'FAIL', array_agg(id)) = 1500
	FROM xreadgroup('rk', 'g', 'c', count => 0);
	COMMIT;
	PERFORM xgroup_declare('rk', 'g', options);
	got = 0;
	FOR i IN 1..5 LOOP
		COMMIT;
		before = examined FROM order_keys WHERE stream = 'rk';
		got = got + count(*) FROM xreadgroup('rk', 'g', 'c', count => 10);
	END LOOP;
	cheap = examined - before < 20 FROM order_keys WHERE stream = 'rk';
	ASSERT EXISTS (SELECT FROM stalled WHERE stream = 'rk' AND reason = 'circuit breaker');
	ASSERT NOT EXISTS (SELECT FROM xcheck('rk'));
END $$;
CALL pg_temp.in_outage('{"burst_per_key": 2}', NULL, NULL);
CALL pg_temp.in_outage('{"max_active_per_key": 2}', NULL, NULL);

-- The reason is found among the oldest 1,000 jobs, although the search lets go of the lock.
CREATE PROCEDURE pg_temp.behind(others int, options jsonb, OUT reasons text[])
LANGUAGE plpgsql AS $$
BEGIN
	CALL pg_temp.start(options);
	CALL pg_temp.add('spent', 2);
	COMMIT;
	ASSERT pg_temp.read() = 'spent:2';
	COMMIT;
	FOR i IN 1..others LOOP
		CALL pg_temp.add('other' || i, 1);
	END LOOP;
	CALL pg_temp.add('spent', 1);
	COMMIT;
	reasons = array_agg(reason ORDER BY reason) FROM stalls WHERE reason LIKE '%per_key';
END $$;
CALL pg_temp.behind(200, '{}', NULL);
CALL pg_temp.behind(999, '{"max_active_per_key": 2}', NULL);
CALL pg_temp.behind(1000, '{"max_active_per_key": 2}', NULL);
SELECT xdrop('rk');
