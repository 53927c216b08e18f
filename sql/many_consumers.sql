-- With many consumers, xinfo_stream_full collects their pending entries in one pass.
\pset format unaligned
\pset tuples_only on
SET search_path = public, stream;
SELECT xgroup_declare('crowd', 'g');
SELECT count(xadd('crowd', '{"n": 1}')) FROM generate_series(1, 500);

-- The entries that xinfo_stream_full lists for the consumers, and whether xpending agrees.
CREATE FUNCTION pg_temp.listed(most int, OUT entries bigint, OUT agrees boolean) LANGUAGE sql AS $$
	SELECT sum(jsonb_array_length(c->'pending')), bool_and(
		ARRAY(SELECT (e->>0, e->>2)::text FROM jsonb_array_elements(c->'pending') e
			WHERE (e->>1)::bigint BETWEEN 1 AND (c->>'seen-time')::bigint) =
		ARRAY(SELECT (id, deliveries)::text
			FROM xpending('crowd', 'g', consumer => c->>'name', count => nullif(most, 0))))
	FROM jsonb_array_elements(xinfo_stream_full('crowd', most) #> '{groups,0,consumers}') c $$;
SELECT count(*) FROM generate_series(1, 320) n, xreadgroup('crowd', 'g', 'c' || n % 64, count => 1);
SELECT most, l.* FROM unnest('{0,1,3,10}'::int[]) most, pg_temp.listed(most) l;

-- More than 64 owners, one of them without a name; an idle consumer; released and claimed entries.
BEGIN;
SELECT count(*) FROM generate_series(1, 20) n, xreadgroup('crowd', 'g', repeat('d', n % 10), count => 2);
SELECT xgroup_createconsumer('crowd', 'g', 'idle');
SELECT sum(xnack('crowd', 'g', 'FAIL', id)) FROM xrange('crowd', count => 10);
SELECT count(*) FROM xrange('crowd', count => 3) e, xclaim('crowd', 'g', 'thief', '0', e.id);
SELECT most, l.* FROM unnest('{0,1,3,10}'::int[]) most, pg_temp.listed(most) l;
COMMIT;
SELECT most, l.* FROM unnest('{0,1,3,10}'::int[]) most, pg_temp.listed(most) l;
SELECT * FROM xcheck('crowd');
SELECT xdrop('crowd');
