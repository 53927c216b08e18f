-- A value that nests more than 5,000 levels is treated as malformed JSON is: as a string.
SET search_path = public, stream;
\pset format unaligned
\pset tuples_only on
\set VERBOSITY sqlstate
CREATE FUNCTION pg_temp.nest(levels int, opening text, closing text) RETURNS text
RETURN '{"name": "Bob", "more": ' || repeat(opening, levels - 1) || '1' ||
	repeat(closing, levels - 1) || '}';

SELECT count(xadd('deep', f)) FROM unnest(ARRAY[
	'{"customer": {"name": "Ada"}}',
	fields('customer', '{"name": not JSON'),
	fields('customer', pg_temp.nest(100000, '{"a":', '}')),
	fields('customer', pg_temp.nest(100000, '["\"",', ']')),
	fields('customer', repeat('[', 100000))]) f;
SELECT count(*) FROM xrange('deep') WHERE fields @> '{"customer": {"name": "Ada"}}';
SELECT count(*) FROM xrange('deep') WHERE fields #>> '{customer,name}' = 'Ada';
SELECT json_typeof(fields -> 'customer'), fields #> '{customer,name}' FROM xrange('deep');

-- Redis clients can also write the marker of a packed entry.
SELECT count(xadd('deep', f)) FROM unnest(ARRAY[
	fields('customer', pg_temp.nest(100000, '[', ']'), '$json', '{}'),
	fields('$json', pg_temp.nest(100000, '{"a":', '}')),
	fields('$json', repeat('[', 100000) || repeat(']', 100000))]) f;
CALL erase('deep', '{customer,name}', 'Ada');
SELECT xlen('deep');

-- Neither siblings nor brackets in strings count as levels.
SELECT fields('customer', value) #>> '{customer,name}' FROM unnest(ARRAY[
	pg_temp.nest(5000, '[', ']'),
	pg_temp.nest(5001, '[', ']'),
	pg_temp.nest(40, '[' || repeat('[],', 200), ']'),
	pg_temp.nest(40, '["\"' || repeat('[', 200) || '",', ']')]) value;

-- The deepest JSON fits on the stack of a search.
SELECT fields('customer', pg_temp.nest(5000, '{"a":', '}')) @> '{"customer": {"name": "Bob"}}',
	length(fields('$json', repeat('[', 5000) || repeat(']', 5000)) #>> '{0}');

-- What is packed can be unpacked, even if it is too deep to be searched.
SELECT unpack_json(pack_json(doc)) = doc, unpack_text(pack_json(doc))::jsonb = doc
FROM unnest(ARRAY[repeat('[', 5001) || repeat(']', 5001), pg_temp.nest(5002, '[', ']')]::jsonb[]) doc;

-- Such an array is no malformed message, so it does not fail a search for an object.
SELECT pack_json((repeat('[', 5001) || repeat(']', 5001))::jsonb) @> '{"name": "Ada"}';

SELECT xdrop('deep');
