-- A condition on xjobs sees the jobs beyond its default count.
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

\echo -- A list is as long as it was, and another count still applies first.
SELECT count(id) FROM xjobs('far', 'g');
SELECT count(id) FROM xjobs('far', 'g') WHERE state = 'waiting';
SELECT cardinality(ARRAY(SELECT id FROM xjobs('far', 'g')));
SELECT count(id) FROM queues q, xjobs(q.stream, q.grp) WHERE q.stream = 'far';
SELECT count(*) FROM xjobs('far', 'g', count => 10) WHERE id > '5-0';
SELECT xdrop('far');
