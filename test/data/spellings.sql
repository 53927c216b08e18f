-- The stream "odd" has unusual spellings, far apart among entries that no search wants.  Each is
-- there twice, as the first entry of a node and as a later one, which has its own names.
CREATE TABLE spelling(n serial, fields streamfields);
INSERT INTO spelling(fields) SELECT fields(name, unnest(spellings)) FROM (VALUES
	('i', ARRAY['42', '042', '+42', ' 42', '42 ', '-42', '0', '-0', '2147483647']),
	('d', ARRAY['42', '42.0', '4.2e1', '420E-1', '042', '12.50', '1.25e1', '.5', '0.50', '96',
		'100', '1e2', '-0.0', 'NaN']),
	('u', ARRAY['a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', 'A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11',
		'{a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11}', 'a0eebc999c0b4ef8bb6d6bb9bd380a11',
		'{a0eebc99-9c0b4ef8-bb6d6bb9bd380a11}', 'a0ee-bc99-9c0b-4ef8bb6d6bb9bd38-0a11']),
	('v', ARRAY['ada', 'ada  ', 'ad ', 'ad   ', '420 ', '420']),
	('t', ARRAY['ada', 'Ada', '', '42', 'a\b', chr(233), repeat('long', 2000)]),
	('j', ARRAY['{"a": "ada"}', '{"a": "\u0061da"}', '{"\u0061": "ada"}', '{"a": "\u00e9"}',
		'{"a": "a\/b"}', '{"a": "\""}', '{"a":42}', '{"a":4.2e1}', '{"a": -4.2E+1}', '{"a": 42.0}',
		'[4.2e1]', '["ada"]', '{"a": {"b": [true]}}', '{"a": "x", "a": "ada"}', '{"a": ""}']),
	('$json', ARRAY['["ada"]', ' {"t": "ada"}'])) s(name, spellings);
INSERT INTO spelling(fields) VALUES
	(fields('i', 1, 'i', 42)), (fields('i', 42, 'i', 1)), (fields('t', '\xff00'::bytea)),
	('{"$bytea:\\xff00": "ada"}'), (fields('f', '{"t": "ada"}')),
	(fields('t', 'x', '$json', ' {"t": "ada"}')), (fields('$json', ' {"t": "ada"}', 't', 'x')),
	(fields('$json', '{}', 't', 'ada')), (pack_json('{"t": "42", "i": 42, "d": null}')),
	(pack_json('{"t": "ada", "j": {"a": [42, "ada"]}}')),
	((array_fill('x'::text, '{300}') || '{i, 42}')::streamfields);

SELECT xdeclare('odd', '{"node_max_entries": 4}');
CREATE FUNCTION add_others(entries int) RETURNS void LANGUAGE sql AS $$
	SELECT count(xadd('odd', pack_json(jsonb_build_object('i', 1000 + n, 'd', 1000 + n,
		'u', md5(n::text)::uuid, 'v', 'bob', 't', 'bob', 'j', '{"a": "bob"}'::jsonb))))
	FROM generate_series(1, entries) n $$;
SELECT add_others(600);
SELECT xadd('odd', fields), add_others(8), xadd('odd', fields), add_others(10)
FROM spelling ORDER BY n;
SELECT add_others(600);

CREATE FOREIGN TABLE odd(id streamid, fields streamfields, i int, d numeric, u uuid, v varchar(3),
	t text, rounded numeric(12, -2) OPTIONS (field 'd'), f streamfields OPTIONS (field 'f'))
	SERVER stream;
CREATE TABLE odd_copy AS TABLE odd;
