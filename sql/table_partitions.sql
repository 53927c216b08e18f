-- Foreign tables as partitions and branches of UNION ALL: tableoid, lookups of an id, collations.
\pset format unaligned
\set VERBOSITY sqlstate
BEGIN;
CREATE SCHEMA table_partitions;
SET search_path = table_partitions, stream;
CREATE TABLE events(id streamid, tenant int, n int) PARTITION BY LIST (tenant);
CREATE FOREIGN TABLE tp_1 PARTITION OF events FOR VALUES IN (1) SERVER stream;
CREATE FOREIGN TABLE tp_2 PARTITION OF events FOR VALUES IN (2) SERVER stream;
INSERT INTO events SELECT n || '-0', tenant, n
FROM generate_series(1, 1000) n, generate_series(1, 2) tenant ORDER BY n;
CREATE TABLE marked AS SELECT tableoid AS part, id FROM events;
ANALYZE events, marked;

-- A filter sees tableoid from the first entry on.  Ids repeat across streams.
SELECT count(*) FROM events WHERE tableoid = 'tp_1'::regclass;
DELETE FROM events WHERE (tableoid, id) NOT IN (TABLE marked) RETURNING *;
DELETE FROM events WHERE (tableoid, id) IN (SELECT tableoid, id FROM events ORDER BY id LIMIT 10);
SELECT tableoid::regclass, min(id), count(*) FROM events GROUP BY 1 ORDER BY 1;
DELETE FROM events WHERE id = '6-0' AND tableoid <> 'tp_1'::regclass RETURNING tableoid::regclass, *;

-- So does a policy.
CREATE ROLE regress_tenant IN ROLE pg_read_all_data;
ALTER TABLE events ENABLE ROW LEVEL SECURITY;
CREATE POLICY second ON events USING (tableoid <> 'tp_1'::regclass);
SET ROLE regress_tenant;
SELECT tenant, count(*) FROM events GROUP BY 1;
RESET ROLE;

-- Queries that look up an id in one partition or branch, and do not return it.
CREATE VIEW shops AS SELECT 'north' AS shop, * FROM tp_1 UNION ALL SELECT 'south', * FROM tp_2;
CREATE VIEW ranges AS
SELECT 'north' AS shop, * FROM xrange('tp_1') UNION ALL SELECT 'south', * FROM xrange('tp_2');
CREATE TABLE customers AS SELECT 7 AS n, 'Ada' AS name;
SELECT name FROM events JOIN customers USING (n) WHERE tenant = 1 AND id = '7-0';
SELECT name FROM events JOIN customers USING (n) WHERE tenant = 1 AND id = (n || '-0')::streamid;
SELECT name FROM shops JOIN customers USING (n) WHERE shop = 'north' AND id = '7-0';
SELECT name FROM ranges JOIN customers ON n::text = fields->>'n' WHERE shop = 'north' AND id = '7-0';

-- A merge join on the id still needs no sort.
SET enable_hashjoin = off;
SET enable_nestloop = off;
EXPLAIN (COSTS OFF) SELECT a.n FROM tp_1 a LEFT JOIN events b ON a.id = b.id AND b.tenant = 2;

-- Columns of two collations cannot be compared, as on a table.
CREATE FOREIGN TABLE spelled(n text COLLATE "C") SERVER stream OPTIONS (stream 'tp_1');
CREATE TABLE other AS SELECT '7' COLLATE "POSIX" AS n;
SELECT (SELECT count(*) FROM spelled WHERE spelled.n = other.n) FROM other;
ROLLBACK;
