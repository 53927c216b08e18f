-- A transaction with so many groups and consumers that it indexes them by name.
SET search_path = public, stream;
\pset tuples_only on
\pset format unaligned
SELECT count(xadd('names', fields('n', n))) FROM generate_series(1, 100) n;
BEGIN;
SELECT count(*) FROM generate_series(1, 10) n WHERE xgroup_create('names', 'g' || n);
SAVEPOINT few;
SELECT count(*) FROM generate_series(1, 50) n WHERE xgroup_create('names', 'g' || n, if_not_exists => true);
ROLLBACK TO few;
SELECT count(*) FROM generate_series(1, 30) n WHERE xgroup_create('names', 'g' || n, if_not_exists => true);
SELECT count(*) FROM generate_series(1, 10) n WHERE xgroup_createconsumer('names', 'g1', 'c' || n);
SAVEPOINT few;
SELECT count(*) FROM generate_series(1, 50) n WHERE xgroup_createconsumer('names', 'g1', 'c' || n);
ROLLBACK TO few;
SELECT count(*) FROM generate_series(1, 30) n WHERE xgroup_createconsumer('names', 'g1', 'c' || n);
-- interleaved reads: each of 30 consumers gets one entry of each group
SELECT count(*), count(DISTINCT (g, id))
FROM generate_series(1, 30) c, generate_series(1, 30) g, xreadgroup('names', 'g' || g, 'c' || c, count => 1);
COMMIT;
SELECT count(*), consumers, pending, lag FROM groups WHERE stream = 'names' GROUP BY 2, 3, 4;
BEGIN;
SELECT sum(xgroup_delconsumer('names', 'g1', 'c' || n, release => n % 2 = 0)) FROM generate_series(1, 20) n;
SELECT count(*), count(consumer) FROM xpending('names', 'g1');
COMMIT;
SELECT count(*), count(consumer) FROM xpending('names', 'g1');
SELECT xdrop('names');
