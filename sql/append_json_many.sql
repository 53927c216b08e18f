-- xadd_json_many takes what the JSON aggregates return.
SET search_path = public, stream;
SELECT count(*) FROM xadd_json_many('aggregated',
	(SELECT jsonb_agg(jsonb_build_object('n', n)) FROM generate_series(1, 2) n));
SELECT count(*) FROM xadd_json_many('aggregated',
	(SELECT json_agg(json_build_object('n', n)) FROM generate_series(3, 4) n));
SELECT xadd_json_many('aggregated', '[{"n": 5}, {"n": 6}]'::jsonb) IS NOT NULL AS added LIMIT 1;
SELECT unpack_json(fields) FROM xrange('aggregated');
\set VERBOSITY terse
SELECT xadd_json_many('aggregated', '{"n": 7}'::jsonb);
SELECT xadd_json_many('aggregated', NULL::json);
SELECT xdrop('aggregated');
