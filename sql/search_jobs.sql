-- What xjobs returns does not depend on the query around it.
\pset format unaligned
\pset tuples_only on
SET search_path = public, stream;
SET client_min_messages = warning;
SELECT xgroup_declare('far', 'g');
SELECT count(xadd('far', fields('n', n), n || '-0')) FROM generate_series(1, 150) n;
CREATE TEMP TABLE wanted AS SELECT '147-0'::streamid AS id;
CREATE TEMP VIEW far_jobs AS SELECT * FROM xjobs('far', 'g');
PREPARE find(streamid) AS SELECT state FROM xjobs('far', 'g') WHERE id = $1;
SET plan_cache_mode = force_generic_plan;

\echo -- Each of these finds it.
EXECUTE find('147-0');
SELECT state FROM xjobs('far', 'g', 'waiting') WHERE fields->>'n' = '147';
SELECT state FROM xjobs(grp => 'g', key => 'far') j WHERE j::text LIKE '%147-0%';
SELECT state FROM xjobs('far', 'g') WITH ORDINALITY WHERE id = '147-0';
SELECT state FROM far_jobs WHERE id = '147-0';
SELECT state FROM wanted LEFT JOIN xjobs('far', 'g') USING (id);
SELECT state FROM queues q, xjobs(q.stream, q.grp) WHERE q.stream = 'far' AND id = '147-0';
WITH j AS (SELECT * FROM xjobs('far', 'g')) SELECT state FROM j WHERE id = '147-0';
WITH j AS (SELECT * FROM xjobs('far', 'g')) SELECT EXISTS (SELECT FROM j WHERE id = '147-0');
SELECT EXISTS (SELECT FROM xjobs('far', 'g') j WHERE j.id = w.id) FROM wanted w;
SELECT '147-0' IN (SELECT id FROM xjobs('far', 'g'));
SELECT bool_or(id = '147-0') FROM xjobs('far', 'g');
SELECT count(*) FILTER (WHERE id = '147-0') FROM xjobs('far', 'g');

\echo -- None of these takes it for finished.
SELECT count(*) FROM wanted w WHERE NOT EXISTS (SELECT FROM xjobs('far', 'g') j WHERE j.id = w.id);
SELECT count(*) FROM wanted WHERE id NOT IN (SELECT id FROM xjobs('far', 'g'));
SELECT count(*) FROM (TABLE wanted EXCEPT SELECT id FROM xjobs('far', 'g')) finished;

\echo -- Without a count no job is left out, and a given count always holds.
SELECT count(*), count(*) FILTER (WHERE true), max(id) FROM xjobs('far', 'g');
SELECT id FROM xjobs('far', 'g') ORDER BY id DESC LIMIT 1;
SELECT count(*) FROM (SELECT xjobs('far', 'g')) j;
SELECT count(*) FROM xjobs('far', 'g', count => 100) WHERE id IS NOT NULL;
SELECT count(*) FROM xjobs('far', 'g', count => 10) WHERE id > '5-0';
SELECT count(*) FROM xjobs('far', 'g', count => 100) WHERE fields->>'n' = '147';
SELECT xdrop('far');

\echo -- Pages add up to the whole list, wherever they end.
SELECT xgroup_declare('paged', 'g', '{"backoff": ["1h"]}');
SELECT count(xadd('paged', fields('n', n), n || '-0')) FROM generate_series(1, 2000) n;
SELECT count(xschedule('paged', fields('n', n), '2100-01-01'::timestamptz + n % 7 * interval '1h'))
FROM generate_series(1, 250) n;
CREATE TEMP TABLE taken AS SELECT id, (fields->>'n')::int % 5 AS kind
FROM xreadgroup('paged', 'g', 'w', count => 1000);
SELECT xnack('paged', 'g', 'FATAL', array_agg(id)) FROM taken WHERE kind = 0;
SELECT xgroup_declare('paged', 'g',
	'{"backoff": ["1h"], "max_deliveries": 3, "dead_letter": "paged-dead"}');
SELECT dead FROM xreclaim('paged', 'g', '1 hour');
SELECT xgroup_declare('paged', 'g', '{"backoff": ["1h"], "max_deliveries": null}');
SELECT xnack('paged', 'g', (ARRAY['FATAL', 'FAIL', 'SILENT'])[kind], array_agg(id))
FROM taken WHERE kind BETWEEN 1 AND 3 GROUP BY kind;
SELECT state, count(*) FROM xjobs('paged', 'g') GROUP BY 1 ORDER BY 1;

-- A cursor reads pages, and WITH ORDINALITY makes one call.
CREATE FUNCTION pg_temp.pages_agree(call text) RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
	pages refcursor;
	job record;
	paged text[];
	whole text[];
BEGIN
	EXECUTE format('SELECT array_agg(state || id ORDER BY ordinality) FROM %s WITH ORDINALITY',
		call) INTO whole;
	OPEN pages NO SCROLL FOR EXECUTE format('SELECT state, id FROM %s WHERE id IS NOT NULL '
		'LIMIT (SELECT 100000)', call);
	LOOP
		FETCH pages INTO job;
		EXIT WHEN NOT FOUND;
		paged := paged || (job.state || job.id);
	END LOOP;
	CLOSE pages;
	RETURN paged = whole;
END $$;
SELECT state, pg_temp.pages_agree(format($$xjobs('paged', 'g', %L)$$, state)),
	pg_temp.pages_agree(format($$xjobs('paged', 'g', %L, 130)$$, state)),
	pg_temp.pages_agree(format($$xjobs_range('paged', 'g', %L)$$, coalesce(state, 'dead')))
FROM unnest('{NULL,waiting,active,retrying,dead,delayed}'::text[]) state;
EXPLAIN (COSTS OFF) SELECT id FROM xjobs_range('paged', 'g', 'waiting') ORDER BY id LIMIT 25;

\echo -- A LIMIT reads one page: the table of delayed jobs is not read.
BEGIN;
CREATE TEMP VIEW delay_reads AS
	SELECT seq_tup_read + idx_tup_fetch AS n FROM pg_stat_xact_all_tables
	WHERE relid = 'stream.delay'::regclass;
SELECT n AS before FROM delay_reads \gset
SELECT id FROM xjobs('paged', 'g') LIMIT 1;
SELECT n > :before FROM delay_reads;
SELECT count(*) > 0 FROM xjobs('paged', 'g');
SELECT n > :before FROM delay_reads;
ROLLBACK;

\echo -- A search skips nodes, and finds what a full read finds.
SELECT count(xadd('paged', fields('n', v)))
FROM unnest(ARRAY['04711', '', '-1', '{"a": 1}', repeat('x', 2000), '1500']) v;
SELECT xadd('paged', fields('n', '\xff00'::bytea)) IS NOT NULL;
PREPARE search(text) AS SELECT
	(SELECT count(*) FROM xrange('paged') WHERE fields->>'n' = $1),
	(SELECT count(*) FROM xrevrange('paged') WHERE $1 = fields->>'n'),
	(SELECT count(*) FROM xjobs('paged', 'g') WHERE fields->>'n' = $1),
	(SELECT count(*) FROM xrange('paged') WHERE (fields->>'n' = $1) IS TRUE);
EXECUTE search('1500');
EXECUTE search('995');
EXECUTE search('4711');
EXECUTE search('04711');
EXECUTE search('');
EXECUTE search('-1');
EXECUTE search('{"a": 1}');
EXECUTE search(repeat('x', 2000));
EXECUTE search(fields('n', '\xff00'::bytea)->>'n');
EXECUTE search(NULL);
SELECT count(*) FROM xrange('paged', count => 1000) WHERE fields->>'n' = '1500';

\echo -- So it does among overtaken jobs, and after changes in the same transaction.
SELECT xcancel('paged', 'g', '{1700-0,1999-0}'::streamid[]), xrun('paged', 'g', '1800-0');
CREATE FUNCTION pg_temp.find(n text) RETURNS SETOF streamid LANGUAGE plpgsql AS $$ BEGIN
	RETURN QUERY SELECT id FROM xjobs_range('paged', 'g', 'waiting') WHERE fields->>'n' = n;
END $$;
PREPARE sweep AS
	SELECT count(*), sum(n) FROM generate_series(1601, 2010) n, pg_temp.find(n::text);
EXECUTE sweep;
BEGIN;
SELECT xreplace('paged', 'g', '1900-0', fields('n', 2010)) IS NOT NULL;
EXECUTE sweep;
ROLLBACK;

\echo -- A query does not meet the jobs that it appends itself.
SELECT count(*) FROM (SELECT xadd('paged', fields) FROM xjobs_range('paged', 'g', 'waiting')
	WHERE id > '900-0' LIMIT (SELECT 5000)) copies;
SELECT xdrop('paged'), xdrop('paged-dead');
