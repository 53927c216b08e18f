-- A condition on the name, or a LIMIT, restricts the rows that a view's function builds.
\pset format unaligned
\pset tuples_only on
SET search_path = public, stream;
CREATE ROLE scope_reader;
\o /dev/null
SELECT xgroup_create(s, g, mkstream => true),
	xgroup_declare(s, g, '{"order_key": "n", "max_deliveries": 5, "dead_letter": "scope-dead"}'),
	xgrant(s, 'SELECT', 'pg_monitor')
FROM unnest('{scope1,scope2,scope3,7}'::text[]) s, unnest('{g,8}'::text[]) g;
SELECT xadd(s, fields('n', n), n || '-0')
FROM unnest('{scope1,scope2,scope3,7}'::text[]) s, generate_series(1, 9) n;
SELECT xnack(s, g, 'FATAL', id)
FROM (VALUES ('scope1', 'g', 1), ('scope1', '8', 2), ('scope2', 'g', 3), ('7', '8', 4)) v(s, g, n),
	xreadgroup(s, g, 'c', count => n);
SELECT xreadgroup(s, g, 'c') FROM unnest('{scope1,scope2,scope3,7}'::text[]) s, unnest('{g,8}'::text[]) g;
SELECT xgrant('scope2', 'SELECT', 'scope_reader');
\o

-- The rows that a query returns, and those that the function built in vain.
CREATE FUNCTION pg_temp.rows(query text, OUT returned int, OUT dropped int) LANGUAGE plpgsql AS $$
DECLARE
	plan jsonb;
BEGIN
	EXECUTE 'EXPLAIN (ANALYZE, VERBOSE, FORMAT JSON) ' || query INTO plan;
	returned = (plan #>> '{0,Plan,Actual Rows}')::numeric;
	dropped = jsonb_path_query_first(plan,
		'strict $.** ? (@."Node Type" == "Function Scan")."Rows Removed by Filter"');
END $$;
SELECT view, r.* FROM unnest('{streams,grants,groups,queues,consumers,pending,order_keys}'::text[]) view,
	pg_temp.rows(format('SELECT * FROM %I WHERE stream = ''scope1''', view)) r;
SELECT condition, r.* FROM unnest(ARRAY[
	$$'scope1' = stream$$, $$stream = (SELECT 'scope' || 2)$$, $$stream = varchar 'scope1'$$,
	$$stream IN ('scope2', 'none', NULL, 'scope1', 'scope2')$$, $$stream = ANY ('{}'::text[])$$,
	$$stream = repeat('x', 5000)$$, $$stream = 'scope1' AND grp = 'g'$$]) condition,
	pg_temp.rows('SELECT * FROM queues WHERE ' || condition) r;

-- Conditions that allow other names keep all rows.
SELECT count(*) FROM queues WHERE stream = 'scope1' OR stream = 'scope2';
SELECT count(*) FROM queues WHERE stream <> 'scope1' AND stream LIKE 'scope_';
SELECT count(*) FROM queues WHERE grp = '8' AND stream <> ALL ('{scope1,scope2}');
SELECT s, (SELECT count(*) FROM pending WHERE stream = s) FROM unnest('{scope1,scope3,none}'::text[]) s;
SET plan_cache_mode = force_generic_plan;
PREPARE of_stream(text, bigint) AS
	SELECT count(*), (SELECT count(*) FROM (SELECT FROM pending LIMIT $2) l) FROM groups WHERE stream = $1;
EXECUTE of_stream('scope1', 3);
EXECUTE of_stream(NULL, 0);
SELECT count(*) FROM (SELECT FROM pending WHERE stream = 'scope3' LIMIT 12) l;
SET ROLE scope_reader;
SELECT DISTINCT stream FROM queues WHERE stream IN ('scope1', 'scope2');
RESET ROLE;

-- One pass over a shared dead-letter queue counts the letters of all groups.
SELECT xrename('scope2', 'scope4');
SELECT stream, grp, dead, (SELECT count(*) FROM xjobs(stream, grp, 'dead'))
FROM queues WHERE stream IN ('scope1', 'scope3', 'scope4', '7') ORDER BY 1, 2;

-- The delayed entries of one stream are not scanned for the others.
BEGIN;
SELECT count(xadd('scope1', fields('n', n), delay => '1 day')) FROM generate_series(1, 5000) n;
ANALYZE stream.delay;
SELECT pg_stat_get_xact_tuples_returned('stream.delay'::regclass) AS scanned \gset
SELECT delayed FROM queues WHERE stream = 'scope3' AND grp = 'g';
SELECT pg_stat_get_xact_tuples_returned('stream.delay'::regclass) - :scanned;
ROLLBACK;

SELECT count(xdrop(s)) FROM unnest('{scope1,scope3,scope4,7,scope-dead}'::text[]) s;
DROP ROLE scope_reader;
