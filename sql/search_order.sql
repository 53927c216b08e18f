-- A search for several texts skips the same entries in any order of its conditions.
\pset format unaligned
\pset tuples_only on
SET client_min_messages = warning;
CREATE ROLE regress_search_order;
CREATE SCHEMA ordered AUTHORIZATION regress_search_order;
GRANT INSERT ON stream.streams TO regress_search_order;
GRANT USAGE ON FOREIGN SERVER stream TO regress_search_order;
SET search_path = ordered, stream;
SET ROLE regress_search_order;

-- Each value is rare in one half, so the condition that rejects a node changes on the way.
CREATE FOREIGN TABLE sales (n int, state text, ref text) SERVER stream;
SELECT FROM xgroup_declare('sales', 'g');
INSERT INTO sales SELECT n, CASE WHEN n <= 2000 OR n = 3500 THEN 'paid' ELSE 'open' END,
	CASE WHEN n > 2000 OR n = 1500 THEN 'R-7' ELSE 'R-0' END
FROM generate_series(1, 4000) n;

CREATE FUNCTION search(query text, OUT numbers int[], OUT filtered numeric) LANGUAGE plpgsql AS $$
DECLARE
	plan jsonb;
BEGIN
	EXECUTE format('SELECT ARRAY(%s ORDER BY 1)', query) INTO numbers;
	EXECUTE 'EXPLAIN (ANALYZE, TIMING OFF, FORMAT JSON) ' || query INTO plan;
	SELECT coalesce(sum(n::numeric), 0) INTO filtered
	FROM jsonb_path_query(plan, 'strict $.**."Rows Removed by Filter"') n;
END $$;

SELECT source, a.numbers, b.numbers, a.filtered = b.filtered AS same_work,
	a.filtered < 1000 AS skips
FROM (SELECT source, $$SELECT (fields->>'n')::int FROM $$ || source, $$fields->>'state' = 'paid'$$,
			$$fields->>'ref' = 'R-7'$$
		FROM unnest(ARRAY[$$xrange('sales')$$, $$xrevrange('sales')$$,
			$$xjobs('sales', 'g', 'waiting', count => NULL)$$]) source
		UNION ALL SELECT 'sales', 'SELECT n FROM sales', $$state = 'paid'$$, $$ref = 'R-7'$$)
	s (source, query, one, other),
	search(format('%s WHERE %s AND %s', query, one, other)) a,
	search(format('%s WHERE %s AND %s', query, other, one)) b;

-- Scan keys change places too.
SELECT (search($$SELECT (fields->>'n')::int FROM xrange('sales')
	WHERE fields @> '{"state": "paid", "ref": "R-7"}'$$)).numbers;

-- A condition with side effects before the second text sees every row that has the first.
CREATE SEQUENCE calls;
SELECT count(*) FROM xrange('sales')
WHERE fields->>'state' = 'paid' AND nextval('calls') > 0 AND fields->>'ref' = 'R-7';
SELECT currval('calls') >= 2001;

-- The same value twice, and a NULL.
SET plan_cache_mode = force_generic_plan;
PREPARE both_of AS
SELECT count(*) FROM xrange('sales') WHERE fields->>'state' = $1 AND fields->>'state' = $2;
EXECUTE both_of('paid', 'paid');
EXECUTE both_of(NULL, 'paid');

RESET ROLE;
SELECT xdrop('sales');
DROP OWNED BY regress_search_order CASCADE;
DROP ROLE regress_search_order;
