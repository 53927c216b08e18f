-- fair_key, max_active_per_key and xgroup_keys.  fair_model.sql checks the rules of the turns.
SET search_path = public, stream;
\pset format unaligned
\pset tuples_only on
CREATE FUNCTION pg_temp.add(k text, n int) RETURNS bigint LANGUAGE sql AS $$
	SELECT count(xadd('ten', fields('n', i, 'k', k), (xlen('ten') + 1) || '-0'))
	FROM generate_series(1, n) i $$;
-- The keys in a batch, with their numbers of entries.
CREATE FUNCTION pg_temp.read(n int) RETURNS text LANGUAGE sql AS $$
	SELECT string_agg(k || ':' || count, ' ' ORDER BY k) FROM (
		SELECT coalesce(fields->>'k', 'none') k, count(*)
		FROM xreadgroup('ten', 'g', 'c', count => n) GROUP BY 1) r $$;
CREATE PROCEDURE pg_temp.start(options jsonb) LANGUAGE sql AS $$
	SELECT xdrop('ten'); SELECT xgroup_declare('ten', 'g', options) $$;
CREATE TEMP VIEW stalls AS
	SELECT reason, detail FROM stalled WHERE stream = 'ten' AND reason <> 'no consumer';

-- Options.
CALL pg_temp.start('{"fair_key": "customer.id", "max_active_per_key": 15}');
SELECT options FROM options WHERE stream = 'ten' AND grp = 'g';
SELECT xgroup_declare('ten', 'g', '{"order_key": "other"}');
SELECT xgroup_declare('ten', 'g', '{"priority_key": "p"}');
SELECT xgroup_declare('ten', 'g', '{"fair_key": null}');
SELECT xgroup_declare('ten', 'new', '{"max_active_per_key": 1}');
SELECT xgroup_declare('ten', 'g', '{"max_active_per_key": -1}');
SELECT xgroup_declare('ten', 'g', jsonb_build_object('fair_key', repeat('k', 101)));
SELECT xgroup_declare('ten', 'g', '{"order_key": "customer.id", "max_active_per_key": 2}');
SELECT xcopy('ten', 'ten-copy');
SELECT options FROM options WHERE stream = 'ten-copy' AND grp = 'g';
SELECT xgroup_declare('ten', 'g', '{"fair_key": null, "max_active_per_key": null}');

-- A lone key gets the whole batch.  Later keys, and entries without one, get their shares.
CALL pg_temp.start('{"fair_key": "k"}');
SELECT pg_temp.add('a', 3000);
SELECT pg_temp.read(10);
SELECT pg_temp.add('b', 50), pg_temp.add(NULL, 50);
SELECT pg_temp.read(20);
SELECT pg_temp.read(30);
SELECT order_key, with_key, without_key, index_bytes > 0, throttled FROM order_keys
WHERE stream = 'ten';
SELECT * FROM xgroup_keys('ten', 'g');
SELECT key FROM xgroup_keys('ten', 'g', 1);
SELECT key FROM xgroup_keys('ten', 'g', 0);
SELECT key FROM xgroup_keys('ten', 'missing');

-- Entries in flight count, and come back after a rollback, whether to a savepoint or not.
BEGIN;
SELECT pg_temp.read(3);
SELECT pg_temp.read(100);
SAVEPOINT s;
SELECT pg_temp.read(2000);
ROLLBACK TO s;
SELECT min(id) FROM xreadgroup('ten', 'g', 'c', count => 1);
ROLLBACK;
SELECT waiting + retrying, active FROM queues WHERE stream = 'ten';

-- A transaction's own deletions are skipped, and its own entries come last.
CALL pg_temp.start('{"fair_key": "k"}');
SELECT pg_temp.add('a', 5), pg_temp.add('b', 5);
BEGIN;
SELECT xdel('ten', '{1-0,6-0,7-0}'), xadd('ten', '{"k": "c"}', '11-0');
SELECT id FROM xreadgroup('ten', 'g', 'c', count => 2);
SELECT pg_temp.read(100);
COMMIT;

-- The limit holds for reads, retries and claims, and can be changed while jobs are active.
CALL pg_temp.start('{"fair_key": "k", "max_active_per_key": 2}');
SELECT pg_temp.add('a', 10), pg_temp.add('b', 1), pg_temp.add(NULL, 3);
SELECT pg_temp.read(100);
SELECT pg_temp.read(1);
TABLE stalls;
SELECT xnack('ten', 'g', 'FAIL', '{1-0,2-0}', delay => '1h');
SELECT pg_temp.read(5);
SELECT count(*) FROM xclaim('ten', 'g', 'other', '0', '{1-0,2-0}');
SELECT xack('ten', 'g', '3-0');
SELECT id FROM xclaim('ten', 'g', 'other', '0', '{1-0,2-0,4-0}');
SELECT pg_temp.read(5);
SELECT xnack('ten', 'g', 'FAIL', '2-0', delay => '0');
SELECT pg_temp.read(5);
SELECT id FROM xautoclaim('ten', 'g', 'third', '0');
SELECT xgroup_declare('ten', 'g', '{"max_active_per_key": 4}');
SELECT pg_temp.read(100);
-- An entry that has timed out keeps its slot.
SELECT count(*) FROM xreadgroup('ten', 'g', 'c', count => 100, claim => '0');
-- The limit also counts entries that were active before it was set.
SELECT xgroup_declare('ten', 'g', '{"fair_key": null, "max_active_per_key": null}');
SELECT pg_temp.read(1);
SELECT xgroup_declare('ten', 'g', '{"fair_key": "k", "max_active_per_key": 6}');
SELECT pg_temp.read(100);

-- The limit stalls a group only if a job of that key could start.
CALL pg_temp.start('{"fair_key": "k", "max_active_per_key": 2}');
SELECT pg_temp.add('a', 3), pg_temp.read(10);
SELECT xnack('ten', 'g', 'FAIL', '1-0', delay => '1h');
SELECT pg_temp.read(10), pg_temp.add('b', 1);
TABLE stalls;
SELECT xnack('ten', 'g', 'FAIL', '1-0', delay => '0');
TABLE stalls;

-- The retries of one key do not keep back those of another.
CALL pg_temp.start('{"fair_key": "k"}');
SELECT pg_temp.add('a', 500), pg_temp.add('b', 5);
SELECT pg_temp.read(0);
SELECT pg_temp.add('a', 100);
SELECT xnack('ten', 'g', 'FAIL', array_agg(id)) FROM xpending('ten', 'g') WHERE id > '20-0';
SELECT pg_temp.read(5);

-- With order_key, each key has one entry out, and the keys take turns.
CALL pg_temp.start('{"fair_key": "k", "order_key": "k"}');
SELECT pg_temp.add('a', 100), pg_temp.add('b', 100);
SELECT fields->>'k' AS first FROM xconsume('ten', 'g', 'c', count => 1) \gset
SELECT fields->>'k' <> :'first' FROM xconsume('ten', 'g', 'c', count => 1);
SELECT fields->>'k' = :'first' FROM xconsume('ten', 'g', 'c', count => 1);
SELECT pg_temp.read(10);

-- xgroup_keys counts a long backlog.  Once a read has indexed it, all but the start is estimated.
CALL pg_temp.start('{"fair_key": "k"}');
SELECT pg_temp.add('a', 10100), pg_temp.add('b', 12000);
SELECT * FROM xgroup_keys('ten', 'g');
SELECT pg_temp.read(2);
SELECT key, round(waiting, -2), active, exact FROM xgroup_keys('ten', 'g');
SELECT pg_temp.add('c', 5000);
SELECT * FROM xgroup_keys('ten', 'g');
-- Keys that merely share a bucket are not made into one busy key.
CALL pg_temp.start('{"fair_key": "k"}');
SELECT count(xadd('ten', fields('k', n))) FROM generate_series(1, 15000) n;
SELECT count(pg_temp.read(1));
SELECT max(waiting), bool_or(exact) FROM xgroup_keys('ten', 'g');

-- It needs SELECT, shows any value as text, and has no rows for a group without a key.
CALL pg_temp.start('{"fair_key": "k"}');
SELECT count(xadd('ten', f)) FROM (VALUES (fields('k', '\x00ff'::bytea)),
	(fields('k', repeat('x', 999)))) v(f);
SELECT left(key, 6), length(key) FROM xgroup_keys('ten', 'g');
CREATE ROLE regress_tenant;
SET ROLE regress_tenant;
SELECT * FROM xgroup_keys('ten', 'g');
RESET ROLE;
DROP ROLE regress_tenant;
SELECT xgroup_declare('ten', 'g', '{"fair_key": null}');
SELECT count(*) FROM xgroup_keys('ten', 'g');
SELECT xdrop('ten'), xdrop('ten-copy');
