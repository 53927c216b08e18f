-- Reads that stop at a size.  Each entry has about 1,000 bytes.
SET search_path = stream, public;
SELECT count(xadd(key, fields('k', n % 2, 'v', repeat('x', 1000)), n::text::streampos))
FROM unnest('{big_a,big_b}'::text[]) key, generate_series(1, 5) n;
SELECT xgroup_create(key, 'g') FROM unnest('{big_a,big_b}'::text[]) key;

-- The entry that reaches the limit is the last, and there is always one.
SELECT maxsize, (SELECT string_agg(key || ':' || id, ' ')
	FROM xread_bounded('{big_a,big_b}', '{2,0}', maxsize => maxsize)) AS entries
FROM unnest('{1,1500,4500,NULL}'::bigint[]) maxsize;
SELECT count(*) FROM xread_bounded('{big_a,big_b}', '{0,0}', count => 1, maxsize => 4500);
SELECT count(*) FROM xread_bounded('{big_a,big_b}', '{0,0}', maxcount => 2, maxsize => 4500);

-- A group delivers only what it returns.
SELECT key, id FROM xreadgroup_bounded('{big_a,big_b}', 'g', 'c', maxsize => 1);
SELECT key, id FROM xreadgroup_bounded('{big_a,big_b}', 'g', 'c', maxsize => 5500);
SELECT stream, pending, lag FROM stream.groups WHERE stream::text LIKE 'big\__' ORDER BY 1;

-- Likewise a consumer's history, and claims, which take no entry twice.
SELECT id FROM xreadgroup_bounded('{big_a}', 'g', 'c', '{0}', maxsize => 1500);
SELECT id, consumer, deliveries FROM xpending('big_a', 'g');
SELECT id FROM xreadgroup_bounded('{big_b}', 'g', 'd', claim => '0', maxsize => 3500);
SELECT id, consumer, deliveries FROM xpending('big_b', 'g');

-- Per-key FIFO holds across the steps of one read.
SELECT xgroup_create('big_a', 'ordered'), xgroup_declare('big_a', 'ordered', '{"order_key": "k"}');
SELECT id FROM xreadgroup_bounded('{big_a}', 'ordered', 'c', maxsize => 1);
SELECT id FROM xreadgroup_bounded('{big_a}', 'ordered', 'd', maxsize => 100000);
SELECT xgroup_create('big_a', 'control'), xgroup_declare('big_a', 'control', '{"order_key": "k"}');
SELECT id FROM xreadgroup('big_a', 'control', 'c', count => 1);
SELECT id FROM xreadgroup('big_a', 'control', 'd');

SELECT * FROM xread_bounded('{big_a}', '{0}', maxsize => 0);
SELECT * FROM xreadgroup_bounded('{big_a}', 'g', 'c', maxsize => -1);

-- Revoking the function that they extend revokes them too.
BEGIN;
CREATE ROLE regress_maxsize;
SELECT xgrant('big_a', 'ALL', 'regress_maxsize');
REVOKE EXECUTE ON FUNCTION xread_many, xreadgroup_many FROM PUBLIC;
SET ROLE regress_maxsize;
SAVEPOINT s;
SELECT * FROM xread_bounded('{big_a}', '{0}');
ROLLBACK TO s;
SELECT * FROM xreadgroup_bounded('{big_a}', 'g', 'c');
ROLLBACK;

SELECT xdrop('big_a'), xdrop('big_b');
