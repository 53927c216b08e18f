-- A stream as a foreign table, read by several processes
\set VERBOSITY terse
SET search_path = public, stream;
SELECT count(xadd('par', fields('n', n, 'kind', 'k' || n % 10), id => (n || '-0')::streamid)) FROM generate_series(1, 20000) n;
CREATE FOREIGN TABLE par(id streamid, n int, kind text) SERVER stream;
ANALYZE par;
CREATE TABLE heap AS SELECT * FROM par;
SET parallel_setup_cost = 0;
SET parallel_tuple_cost = 0;
SET min_parallel_table_scan_size = 0;
SET max_parallel_workers_per_gather = 2;
SET stream.test_point = 'no-columns';
-- How many workers took part, and how many rows they and the leader read in all.
CREATE FUNCTION workers(query text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
	line text; launched text := 'none';
BEGIN
	FOR line IN EXECUTE 'EXPLAIN (ANALYZE, COSTS OFF, TIMING OFF, SUMMARY OFF) ' || query LOOP
		IF line ~ 'Workers Launched: [1-9]' THEN launched := 'some'; END IF;
		IF line ~ 'Parallel Foreign Scan' THEN launched := launched || ', shared'; END IF;
	END LOOP;
	RETURN launched;
END $$;
EXPLAIN (COSTS OFF) SELECT kind, sum(n) FROM par GROUP BY kind;
SELECT workers('SELECT kind, sum(n) FROM par GROUP BY kind');
SELECT kind, sum(n), count(*) FROM par GROUP BY kind EXCEPT SELECT kind, sum(n), count(*) FROM heap GROUP BY kind;
SELECT count(*), sum(n) FROM par WHERE id > '5000-0' AND kind = 'k3';
SELECT count(*), sum(n) FROM par WHERE kind = NULL;
-- in order, through all of them
EXPLAIN (COSTS OFF) SELECT n FROM par WHERE n % 1000 = 0 ORDER BY id DESC;
SELECT array_agg(n) FROM (SELECT n FROM par WHERE n % 2000 = 0 ORDER BY id DESC) q;
SELECT array_agg(n) FROM (SELECT n FROM par WHERE n % 2000 = 0 ORDER BY id) q;
-- joins, where each process needs all of one side
SELECT count(*), sum(p.n) FROM par p JOIN heap h USING (id) JOIN par q USING (id) WHERE h.n % 3 = 0;
SET enable_hashjoin = off;
SELECT count(*), sum(p.n) FROM par p JOIN heap h USING (id) JOIN par q USING (id) WHERE h.n % 3 = 0;
RESET enable_hashjoin;
-- workers know nothing of our own changes: then we read alone
PREPARE p AS SELECT count(n), sum(n) FROM par WHERE n > 0;
SET plan_cache_mode = force_generic_plan;
EXECUTE p;
BEGIN;
INSERT INTO par(n) VALUES (100000);
DELETE FROM par WHERE id <= '10000-0';
EXECUTE p;
SET parallel_leader_participation = off;
EXECUTE p;
SELECT workers('SELECT count(n), sum(n) FROM par WHERE n > 0');
ROLLBACK;
EXECUTE p;
SET parallel_leader_participation = off;
EXECUTE p;
RESET parallel_leader_participation;
DEALLOCATE p;
RESET plan_cache_mode;
DROP FUNCTION workers;
DROP TABLE heap;
DROP FOREIGN TABLE par;
SELECT xdrop('par');
