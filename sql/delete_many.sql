-- Deletions by the thousand, in any order, against a table.  "make bench BENCH=cliffs" has their cost.
SET search_path = public, stream;
\pset format unaligned
\pset tuples_only on

-- Group gN has N entries pending.  The delivery of the next 10 was rolled back.
SELECT count(xadd('d', fields('n', n), n || '-0')) FROM generate_series(1, 6000) n;
CREATE TABLE reader AS SELECT 'g' || n AS grp, n FROM unnest('{1,700,3000,5990}'::int[]) n;
SELECT count(xgroup_create('d', grp)) FROM reader;
SELECT count(*) FROM reader, xreadgroup('d', grp, 'c', count => n);
BEGIN;
SELECT count(*) FROM reader, xreadgroup('d', grp, 'c', count => 10);
ROLLBACK;

CREATE TABLE model AS SELECT n, true AS live, true AS referenced FROM generate_series(1, 6000) n;
CREATE INDEX ON model(n);
CREATE FUNCTION remove(n int, refs text) RETURNS integer LANGUAGE sql AS $$
	UPDATE model SET live = false, referenced = referenced AND refs = 'KEEPREF' WHERE n = $1;
	SELECT result FROM xdelex('d', n || '-0', refs) $$;
CREATE VIEW agreement AS
SELECT r.grp, g.lag = (SELECT count(*) FROM model m WHERE live AND m.n > r.n) AS lag,
	array(SELECT id::text FROM xpending('d', r.grp)) =
		array(SELECT n || '-0' FROM model m WHERE referenced AND m.n <= r.n ORDER BY n) AS pending,
	g.failing = (SELECT count(*) FROM model m WHERE live AND m.n - r.n BETWEEN 1 AND 10) AS failing
FROM reader r JOIN stream.groups g USING (grp) WHERE g.stream = 'd' ORDER BY r.n;

BEGIN;
SELECT sum(remove(n, CASE WHEN n % 4 = 0 THEN 'DELREF' ELSE 'KEEPREF' END))
FROM (SELECT n FROM generate_series(2, 6000, 2) n ORDER BY md5(n::text)) shuffled;
-- A second deletion removes the records that the first has kept.
SELECT sum(remove(n, 'DELREF')) FROM generate_series(5994, 1, -12) n;
SELECT grp, lag, pending FROM agreement;
-- A rollback restores them, whether it takes back few deletions or many.
SAVEPOINT s;
SELECT remove(2, 'DELREF'), remove(3, 'KEEPREF'), remove(3, 'DELREF');
SELECT grp, lag, pending FROM agreement;
ROLLBACK TO s;
SELECT grp, lag, pending FROM agreement;
SELECT sum(remove(n, 'DELREF')) FROM generate_series(1, 100) n;
ROLLBACK TO s;
SELECT grp, lag, pending FROM agreement;
COMMIT;
TABLE agreement;
SELECT xlen('d'), (SELECT count(*) FROM xcheck('d'));

DROP VIEW agreement;
DROP FUNCTION remove;
DROP TABLE model, reader;
SELECT xdrop('d');
