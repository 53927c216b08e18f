-- JSON keeps its types, however it enters a stream, and the casts to json and jsonb return them.
\pset format unaligned
\pset tuples_only on
\pset null ~
CREATE SCHEMA json_types;
SET search_path = json_types, stream;
CREATE ROLE regress_json_types;
GRANT ALL ON SCHEMA json_types TO regress_json_types;
GRANT INSERT ON streams TO regress_json_types;
SET ROLE regress_json_types;
\set doc '''{"amount": 12.5, "paid": false, "coupon": null, "zip": "10115", "user": {"id": 7}}'''

-- Every way in
SELECT FROM xadd('typed', :doc) a, xadd('typed', :doc::text) b, xadd('typed', :doc::json) c,
	xadd('typed', :doc::jsonb) d, xadd_json('typed', :doc) e,
	xadd_many('typed', ARRAY[:doc::jsonb]::streamfields[]) f;
INSERT INTO append(key, fields) VALUES ('typed', :doc);
CREATE FOREIGN TABLE typed(fields streamfields) SERVER stream;
INSERT INTO typed VALUES (:doc);

-- Every way out
SELECT count(*) FROM xrange('typed') e
WHERE fields::jsonb = :doc AND fields::json::jsonb = :doc AND unpack_json(fields) = :doc
	AND to_jsonb(e)->'fields' = :doc AND fields::jsonb->'amount' > '5'
	AND fields::jsonb @> '{"user": {"id": 7}}' AND fields::jsonb @? '$.amount ? (@ > 5)';
SELECT fields::json, fields::text::json FROM xrange('typed', count => 1);

-- An assignment to jsonb is the cast too, and not a conversion of the text form.
CREATE FUNCTION returned(f streamfields) RETURNS jsonb LANGUAGE plpgsql AS 'BEGIN RETURN f; END';
CREATE FUNCTION assigned(f streamfields) RETURNS SETOF jsonb LANGUAGE plpgsql AS $$
DECLARE
	payload jsonb := f;
BEGIN
	RETURN NEXT payload;
	SELECT f INTO payload;
	RETURN NEXT payload;
	FOR payload IN SELECT f LOOP
		RETURN NEXT payload;
	END LOOP;
	RETURN NEXT returned(f);
END $$;
SELECT payload = :doc FROM xrange('typed', count => 1), assigned(fields) payload;
CREATE TABLE copied(payload jsonb);
INSERT INTO copied SELECT fields FROM xrange('typed', count => 1) RETURNING payload = :doc;

-- The marker only follows the fields, which keep their order and spelling.  It is left out if all
-- members are strings, and if it could not describe the entry.
SELECT j::streamfields FROM unnest(ARRAY[
	'{"z": 1e3, "a": [ "\u00e9\n" ], "s": "true"}', '{"\u0061": 1, "b": "\t"}', '{"a": null}',
	'{"zip": "10115", "list": "[1]"}', '{"\u0061": "1"}',
	'{"n": 1, "raw": {"$bytea": "\\x00"}}', '{"n": 1, "raw": {"\u0024bytea": "\\x00"}}',
	'{"n": 1, "$bytea:\\x00": "x"}', '{"n": 1, "n": 2}', '{"n": null, "\u006e": 2}',
	'{"n": 1, "$json": {}}', '{"n": 1, "to": {"$bytea": "x", "y": 1}}']) j;
\set VERBOSITY terse
SELECT '{"n": 1e999999}'::streamfields;
SELECT '{"n": 1} x'::streamfields;
SELECT '[1]'::streamfields;
\set VERBOSITY default

-- All parsers agree, and the text form, which dumps contain, reads back as the same bytes.
CREATE TABLE docs AS
WITH value(v) AS (
	SELECT unnest(ARRAY['1', '-0.50', 'true', 'null', '"x"', '"7"', '"true"', '"[x"', '""', '"a\nb"',
		'[]', '{"a": ["\"", null]}', '{"$bytea": "\\x00"}', '{"$bytea": 1, "b": 2}']::jsonb[])),
name(k) AS (VALUES ('b'), ('7'), ('"'), ('$json'), ('$bytea'), (repeat('long', 20)))
SELECT jsonb_build_object('a', a.v, k, b.v) AS doc FROM value a, value b, name
UNION ALL SELECT jsonb_object_agg('k' || i, i) FROM generate_series(1, 100) i;
DELETE FROM docs WHERE doc = '{"a": null, "$json": null}';
SELECT count(*), bool_and(f *= doc::text::streamfields), bool_and(f *= f::text::streamfields)
FROM docs, CAST(doc AS streamfields) f;
SELECT count(*), bool_and(f::jsonb = doc), bool_and(f::json::jsonb = doc)
FROM docs, CAST(doc AS streamfields) f WHERE NOT doc ? '$json' AND strpos(doc::text, 'x00') = 0;
SELECT bool_and(pack_json(doc)::jsonb = doc), bool_and(pack_json(doc)::json::jsonb = doc) FROM docs;
SELECT pack_json(j)::json, pack_json(j)::jsonb
FROM unnest(ARRAY['{}', '[1, "2"]', '"text"', '7', 'null']::jsonb[]) j;

-- A json or jsonb object of strings is typed if one has the form of a bytea.  Text never is.
SELECT j, j::json::streamfields::text ~ 'json', j::jsonb::streamfields::text ~ 'json',
	j::streamfields::text ~ 'json'
FROM unnest(ARRAY[
	'{"a": "\\x"}', '{"a": "7", "b": "\\x00fF"}', '{"a": "\u005c\u007800"}', '{"\u0061": "\\x00"}',
	'{"$byteas": "\\x00"}', '{"a": "\\x0"}', '{"a": "\\xzz"}', '{"a": "\\X00"}', '{"a": " \\x00"}',
	'{"a": "\\"}', '{"\\x00": "a"}', '{"a": "\\x00", "$bytea:\\x00": "b"}']) j;
SELECT '{"a": "\\x00", "a": "b"}'::json::streamfields,
	'{"a": "\\x00", "$json": "?"}'::jsonb::streamfields;

-- So a row comes back the same, whether or not another of its columns is NULL.
CREATE TABLE upload(note text, hash bytea, tag jsonb);
INSERT INTO upload VALUES (NULL, '\xdeadbeef', '"12"'), ('final', '\xdeadbeef', '"12"');
INSERT INTO append(key, fields) SELECT 'uploads', to_jsonb(u) FROM upload u;
SELECT FROM upload u, xadd('uploads', to_json(u));
CREATE FOREIGN TABLE uploads(note text, hash bytea, tag jsonb) SERVER stream;
TABLE uploads;
SELECT u.* FROM xrange('uploads'), unpack_row(NULL::upload, fields) u;

-- Plain fields that have been through jsonb stay plain, so a search still finds their numbers.
SELECT (fields('n', 12)::jsonb || '{"m": "x"}')::streamfields @> '{"n": 12}';

-- Later fields are strings.
SELECT FROM xqueue('typed-jobs', 'g'), xadd('typed-jobs', '{"n": 1}', '1-0');
SELECT FROM xreadgroup('typed-jobs', 'g', 'me') job, xnack('typed-jobs', 'g', 'FATAL', job.id);
SELECT FROM xreclaim('typed-jobs', 'g');
SELECT fields::jsonb->'n', fields::jsonb->'dead-id', jsonb_typeof(fields::jsonb->'dead-deliveries')
FROM xrange('typed-jobs-dead');
SELECT f::json, f::jsonb
FROM CAST('{"n": "1", "$json": "{}", "m": "2", "raw": {"$bytea": "\\x00"}}' AS streamfields) f;

-- What only looks packed gives strings, and never an error.
SELECT f::json, f::jsonb = f::text::jsonb AND to_jsonb(f) = f::text::jsonb
FROM unnest(ARRAY[
	fields('n', '1', '$json', '?'), fields('n', '1', '$json', '{"n": "date"}'),
	fields('n', '[1], "m": 2', '$json', '{}'), fields('n', '["\u0000"]', '$json', '{}'),
	fields('n', '1e999999', '$json', '{}'), fields('n', '[1e999999]', '$json', '{}'),
	fields('n', '\x00'::bytea, '$json', '{}'), fields('$json', '1e999999'),
	fields('n', '1', '$json', '[1]'), fields('$json', '[1]', 'dead-stream', 's')]) f;
SELECT json_typeof(f::json->'n'), jsonb_typeof(f::jsonb->'n')
FROM fields('n', repeat('[', 200000) || repeat(']', 200000), '$json', '{}') f;

-- The old row of a captured change is JSON too.
CREATE TABLE file(id int, hash bytea);
CREATE TRIGGER changes AFTER UPDATE ON file FOR EACH ROW EXECUTE FUNCTION xcapture('files', 'old');
INSERT INTO file VALUES (1, '\xdeadbeef');
UPDATE file SET id = 2;
SELECT id, hash FROM xrange('files') e(entry), unpack_row(NULL::file, fields->'tg_old');
ALTER TABLE file ALTER id TYPE text;
UPDATE file SET id = 'c';
SELECT id, hash FROM xrevrange('files', count => 1) e(entry), unpack_row(NULL::file, fields->'tg_old');

RESET ROLE;
SET client_min_messages = warning;
SELECT count(xdrop(stream)) FROM streams WHERE owner = 'regress_json_types'::regrole;
DROP SCHEMA json_types CASCADE;
DROP OWNED BY regress_json_types;
DROP ROLE regress_json_types;
