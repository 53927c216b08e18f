-- pack_text and unpack_text agree with pack_json and unpack_json
\pset format unaligned
\pset tuples_only on
SET search_path = public, stream;

-- Members and numbers stay as written, unless the text needs a jsonb.
SELECT pack_text(j), unpack_text(pack_text(j)) FROM unnest(ARRAY[
	'{"zip": "10115", "n": 1.50, "c": null, "ok": true, "to": {"b":1,"a":[]}}', '{}', ' [1] ', '"a"',
	'{"c": null}', '{"a": "1", "a": 2}', '{"n": 1e2}', '{"s": "\u0041\n"}', '{"$json": 1}']::json[]) j;

-- Other entries: not packed, with the fields of a dead letter, with the marker first.
SELECT unpack_text(f) FROM unnest(ARRAY['{"n": 2, "raw": {"$bytea": "\\x00"}}',
	'{"n": 2, "$json": {}, "dead-id": "1-0"}', '{"$json": {"zip": "string"}, "zip": 1, "n": 2}',
	'{"$json": {}}']::streamfields[]) f;

-- A malformed field cannot pose as further members, and nothing is packed that cannot be unpacked.
\set VERBOSITY sqlstate
SELECT unpack_text('{"a": "[1], \"b\": 2", "$json": {}}');
SELECT unpack_text('{"a": {"$bytea": "\\x00"}, "$json": {}}');
SELECT unpack_text('{"$bytea:\\x00": 1, "$json": {}}');
SELECT unpack_text('{"a": 1, "$json": {"a": "date"}}');
SELECT unpack_text(f, null_on_error => true) FROM unnest(ARRAY['{"a": 1, "$json": "?"}',
	fields('a', repeat('[', 1000000), '$json', '{}'), pack_text('{"a": 1}')]) f;
SELECT pack_text('{"a": [1e999999]}');
SELECT pack_text(('{"a": 0.' || repeat('1', 20000) || '}')::json);
SELECT pack_text('{"a": "\u0000"}');

-- Random documents
SELECT FROM setseed(0.5);
CREATE FUNCTION pg_temp.any_of(VARIADIC choices text[]) RETURNS text LANGUAGE sql
	RETURN choices[1 + floor(random() * cardinality(choices))];
CREATE FUNCTION pg_temp.document(depth int) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
	kind float8 = random();
BEGIN
	IF depth > 0 AND kind < 0.3 * depth THEN
		RETURN (SELECT concat('{', string_agg(format('"%s":%s%s',
				pg_temp.any_of('a', 'b', '7', '', '$json', '$bytea:x', 'dead-id', 'k' || n, 'n' || n,
					repeat('long', 20) || n),
				pg_temp.any_of('', ' '), pg_temp.document(depth - 1)), ','), '}')
			FROM generate_series(1, (random() * 5)::int) n);
	ELSIF depth > 0 AND kind < 0.3 * depth + 0.1 THEN
		RETURN format('[%s, %s]', pg_temp.document(depth - 1), pg_temp.document(depth - 1));
	END IF;
	RETURN pg_temp.any_of('null', 'true', 'false', '0', '-0', '-7', '1.50', '9007199254740993',
		'123456789012345678901234567890', '1E-3', '""', '"7"', '"-"', '"true"', '"null"', '"truer"',
		'"1e5"', '"007"', '"[1"', '"{}"', '"plain"', '"a\"b"', '"[' || repeat('x', 62) || '"',
		'"' || repeat('x', (random() * 70)::int) || '"');
END $$;
SELECT count(*), count(*) FILTER (WHERE NOT pack_text(j) *= pack_json(j::jsonb)) > 200 AS direct,
	string_agg(j::text, E'\n') FILTER (WHERE unpack_json(pack_text(j)) IS DISTINCT FROM j::jsonb
		OR unpack_text(pack_text(j))::jsonb IS DISTINCT FROM j::jsonb
		OR unpack_text(pack_json(j::jsonb))::jsonb IS DISTINCT FROM j::jsonb) AS different
FROM (SELECT pg_temp.document(3)::json FROM generate_series(1, 2000)) d(j);

-- Strings are copied 16 bytes at a time: a special character is found at any place, in names and
-- in values, also in the last one.
SELECT count(*), string_agg(j::text, E'\n') FILTER (WHERE unpack_text(pack_json(j))::jsonb IS DISTINCT FROM j
	OR j::text::streamfields::text::jsonb IS DISTINCT FROM j) AS different
FROM generate_series(1, 66) len, generate_series(1, len) at,
	unnest(ARRAY['x', '"', '\', E'\n', chr(31)]) c, overlay(repeat('x', len) PLACING c FROM at) s,
	unnest(ARRAY[jsonb_build_object('a', s), jsonb_build_object(s, '')]) j;
