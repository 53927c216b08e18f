-- ANALYZE of a foreign table keeps no more rows than fit into maintenance_work_mem.
\pset format unaligned
\set VERBOSITY terse
CREATE ROLE regress_analyst;
CREATE SCHEMA table_sample AUTHORIZATION regress_analyst;
GRANT INSERT ON stream.streams TO regress_analyst;
GRANT USAGE ON FOREIGN SERVER stream TO regress_analyst;
SET ROLE regress_analyst;
SET search_path = table_sample, stream;

CREATE TABLE hooks(n int, body text) PARTITION BY RANGE (n);
CREATE FOREIGN TABLE old_hooks PARTITION OF hooks FOR VALUES FROM (1) TO (61) SERVER stream;
CREATE FOREIGN TABLE new_hooks PARTITION OF hooks DEFAULT SERVER stream;
INSERT INTO hooks SELECT n, repeat('x', 20000) FROM generate_series(1, 120) n;

-- The histogram of a unique column has a bound for each row of the sample, up to 101.
CREATE VIEW sampled AS
SELECT tablename, cardinality(histogram_bounds::text::int[]) AS bounds, correlation
FROM pg_stats WHERE schemaname = 'table_sample' AND attname = 'n' ORDER BY 1;

ANALYZE hooks;
TABLE sampled;

-- 52 rows fit, also if they come from two partitions, and even if they are not asked for.
SET maintenance_work_mem = '1MB';
ANALYZE hooks(n);
TABLE sampled;

-- Wide entries at the start leave room for narrow ones.
INSERT INTO hooks SELECT generate_series(121, 3000);
ANALYZE new_hooks;
TABLE sampled;

-- A row that is wider than the limit makes a sample by itself.
TRUNCATE old_hooks;
INSERT INTO hooks SELECT n, repeat('x', 1100000) FROM generate_series(1, 2) n;
ANALYZE old_hooks;
SELECT reltuples, avg_width FROM pg_class, pg_stats
WHERE oid = 'old_hooks'::regclass AND tablename = relname AND attname = 'body';

SELECT xdrop('old_hooks'), xdrop('new_hooks');
RESET ROLE;
SET client_min_messages = warning;
DROP OWNED BY regress_analyst;
DROP ROLE regress_analyst;
