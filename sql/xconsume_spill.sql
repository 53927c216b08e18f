-- A hash join with several batches writes the rows of its probing side to files.  A query that
-- stops early above it has then consumed jobs that it never returns.
SET search_path = public, stream;
\set VERBOSITY sqlstate
\pset format unaligned
\pset tuples_only on
SET enable_nestloop = off;
SET enable_mergejoin = off;
SET max_parallel_workers_per_gather = 0;

-- The planner hashes the customers, because it expects only one.
CREATE TABLE customer AS SELECT generate_series(1, 20000) n;
CREATE FUNCTION customers() RETURNS SETOF customer LANGUAGE plpgsql ROWS 1
	AS 'BEGIN RETURN QUERY TABLE customer; END';
SELECT xgroup_declare('orders', 'g');
SELECT count(xadd('orders', fields('customer', n))) FROM generate_series(1, 100) n;

CREATE FUNCTION take(wanted int) RETURNS bigint LANGUAGE sql AS $$
	SELECT count(n) FROM (SELECT n FROM xconsume('orders', 'g', 'c', 100)
		LEFT JOIN customers() ON n = (fields->>'customer')::int LIMIT wanted) some_orders $$;
CREATE VIEW unfinished AS SELECT lag + pending FROM groups WHERE stream = 'orders';

-- With one batch, the join streams, and the jobs that it has not reached are handed back.
SET work_mem = '16MB';
SELECT take(5);
TABLE unfinished;

SET work_mem = '64kB';
SELECT take(5);
TABLE unfinished;
SELECT take(1000);
TABLE unfinished;

DROP VIEW unfinished;
DROP FUNCTION take, customers;
DROP TABLE customer;
SELECT xdrop('orders');
