-- pack_json, pack_row and the operators for nested values, without stream in the search path
\pset format unaligned
\pset null ~
\pset tuples_only on
CREATE SCHEMA packed;
SET search_path = packed;

-- The stored format
SELECT stream.pack_json(j) FROM unnest(ARRAY['{"n": 1.50, "ok": false, "to": {"a": [1]}, "s": "x"}',
    '{"zip": "10115", "note": "[x", "coupon": null}', '{}', '[1]', '"a"', 'null', '{"$json": 1}']::jsonb[]) j;

-- Fields may be reordered or added.  Without the marker nothing is guessed.
SELECT stream.unpack_json('{"$json": {"zip": "string"}, "zip": 1, "n": 2}');
SELECT stream.unpack_json(stream.fields('n', 2, 'to', '{"a": 1}'));
SELECT stream.unpack_json('{"a": "[1], \"b\": 2", "$json": {}}');
\set VERBOSITY terse
SELECT stream.unpack_json('{"a": {"$bytea": "\\x00"}, "$json": {}}');
SELECT stream.unpack_json('{"$json": {"a": "date"}}');
SELECT stream.unpack_json('{"$json": ""}');

-- Operators on a plain entry and a packed one
CREATE FUNCTION plain(j jsonb) RETURNS stream.streamfields
RETURN ARRAY(SELECT unnest(ARRAY[key, value]) FROM jsonb_each_text(j));
SELECT f -> 'to' ->> 'city', f #> '{tags,-1}', f #>> '{to,city}', f -> 'n', f -> 'c', f -> 'text',
    f -> 'broken', f -> 'none', f -> 0, f #> '{to,NULL}', f ->> 'to'
FROM CAST('{"to": {"city": "Bern"}, "tags": [1, 2], "n": 3, "c": null, "text": "[1]", "broken": "{x"}' AS jsonb) j,
    unnest(ARRAY[plain(j), stream.pack_json(j)]) f;
SELECT f -> 'raw', f -> '$bytea:\x00', f #> '{}'
FROM CAST('{"raw": {"$bytea": "\\x00"}, "$bytea:\\x00": 1}' AS stream.streamfields) f;

-- A list of ids as a JSON array
SELECT l::stream.streamids FROM unnest(ARRAY['["1-0", "2-5"]', ' [ ] ', '[7]']) l;
SELECT '["1-0"}'::stream.streamids;
SELECT '["1-0", null]'::stream.streamids;
SELECT '[["1-0"]]'::stream.streamids;

-- Columns read JSON notation.  Only a plain entry needs an option for bytea.
CREATE TYPE size AS (w int, unit text);
CREATE FOREIGN TABLE parcel(tags text[], size size, raw bytea, hex bytea OPTIONS (field 'raw', encoding 'hex'),
    doc jsonb, f stream.streamfields) SERVER stream;
INSERT INTO parcel(f) SELECT f
FROM CAST('{"tags": ["a,b", null], "size": {"w": 2}, "raw": "\\x00", "doc": "1"}' AS jsonb) j,
    unnest(ARRAY[plain(j), stream.pack_json(j)]) f;
SELECT tags, size, raw, hex, doc FROM parcel;
INSERT INTO parcel(hex) VALUES ('\xff') RETURNING hex, f;
ALTER FOREIGN TABLE parcel ALTER hex OPTIONS (SET encoding 'base64');
ALTER FOREIGN TABLE parcel ALTER hex TYPE text;
SELECT hex FROM parcel;
ALTER FOREIGN TABLE parcel DROP hex;

-- Columns beside a packed message change it only where they differ from it.
INSERT INTO parcel(size, raw, doc, f) VALUES ('(2,)', '\x01', '"5"', stream.pack_json('{"size": {"w": 2}, "doc": 5}'))
RETURNING raw, doc, stream.unpack_json(f);
INSERT INTO parcel(raw, doc, f) VALUES ('\x00', '"5"', stream.pack_json('[1]')) RETURNING raw, doc, stream.unpack_json(f);

TRUNCATE parcel;
COPY parcel(tags, size) FROM stdin;
\N	\N
\.
SELECT * FROM parcel;

SELECT stream.pack_row(r) FROM (SELECT 1 AS a, NULL AS b, ROW(2, 'x') AS c) r;
SELECT stream.unpack_row('(1,cm)'::size, '{"w": 5, "other": 0}'), stream.unpack_row(NULL::size, NULL);
SELECT stream.unpack_row(1, '{"w": 5}');
SELECT stream.unpack_row(ROW(1), '{"w": 5}');
\set VERBOSITY default
SELECT stream.unpack_row(NULL::size, '{"w": "wide"}');

-- A cached call notices that its row type changed.
CREATE TYPE pair AS (a int, b int);
CREATE FUNCTION repack() RETURNS text LANGUAGE plpgsql AS
    $$ BEGIN RETURN stream.pack_row(stream.unpack_row(NULL::pair, '{"a": 1, "b": 2, "c": 3}')); END $$;
BEGIN;
SELECT repack();
ALTER TYPE pair DROP ATTRIBUTE a, ADD ATTRIBUTE c text;
SELECT repack();
COMMIT;

SET client_min_messages = warning;
DROP SCHEMA packed CASCADE;
SELECT stream.xdrop('parcel');
