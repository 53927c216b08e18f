-- JSON text with any two escapes from the edges of the surrogate ranges fares as the cast to jsonb.
SET search_path = public, stream;
\pset format unaligned
\pset tuples_only on
CREATE FUNCTION pg_temp.outcome(query text, message text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
	result jsonb;
BEGIN
	EXECUTE query INTO result USING message;
	RETURN result;
EXCEPTION WHEN invalid_text_representation THEN
	RETURN 'refused';
END $$;
CREATE FUNCTION pg_temp.stored(id streamid) RETURNS jsonb LANGUAGE sql AS $$
	SELECT unpack_text(fields)::jsonb FROM xrange('surrogates', $1, $1) $$;
SELECT xdeclare('surrogates');

WITH unit(hex) AS (SELECT unnest('{d7ff,d800,dbff,dc00,dfff,e000}'::text[]))
SELECT count(*) FILTER (WHERE expected <> 'refused') AS accepted,
	string_agg(message, ' ') FILTER (WHERE pg_temp.outcome(query, message) IS DISTINCT FROM expected) AS differing
FROM unit a, unit b, unnest(ARRAY['"%s"', '{"%s": 1}', '{"k": ["%s"]}']) shape,
	format(shape, '\u' || a.hex || '\u' || b.hex) message,
	pg_temp.outcome('SELECT $1::jsonb', message) expected,
	unnest(ARRAY[
		$$SELECT pg_temp.stored(xadd_json('surrogates', $1))$$,
		$$SELECT pg_temp.stored(id) FROM xadd_json_many('surrogates', '[' || $1 || ']') id$$,
		$$SELECT unpack_text(pack_text($1::json))::jsonb$$]) query;
SELECT xlen('surrogates');
SELECT xdrop('surrogates');
