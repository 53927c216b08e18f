-- fields @> jsonb, for an ordinary role with any search path.
BEGIN;
CREATE ROLE regress_searcher;
CREATE SCHEMA searcher AUTHORIZATION regress_searcher;
GRANT USAGE ON FOREIGN SERVER stream TO regress_searcher;
GRANT INSERT ON stream.streams TO regress_searcher;
SET LOCAL ROLE regress_searcher;
SET LOCAL search_path = searcher;
SELECT count(stream.xadd_json('carts', m)) FROM unnest(ARRAY[
	'{"n": 1, "order_id": 4711, "paid": true, "ship": {"zip": "01067"}, "tags": ["a", "b"]}',
	'{"n": 2, "order_id": "4711", "paid": null, "total": 1.50}',
	'[1, 2]', '"text"', '{}']) m;
SELECT count(stream.xadd('carts',
	stream.fields('n', 6, 'order_id', 4711, 'ship', '{"zip": "01067"}')));
CREATE FOREIGN TABLE carts(id stream.streamid, n int, fields stream.streamfields) SERVER stream;
CREATE TABLE patterns AS SELECT p::jsonb FROM unnest(ARRAY[
	'{"order_id": 4711}', '{"order_id": "4711"}', '{"paid": true}', '{"paid": null}',
	'{"total": 1.5}', '{"ship": {"zip": "01067"}}', '{"tags": ["b"]}', '{"$json": "{}"}',
	'{}', '[2]', '"text"', NULL]) p;

SELECT p, count(*) FILTER (WHERE fields @> p) AS found,
	bool_and(fields @> p IS NOT DISTINCT FROM (stream.unpack_json(fields) @> p))
		FILTER (WHERE fields->>'$json' IS NOT NULL) AS packed_as_in_jsonb
FROM patterns, stream.xrange('carts') GROUP BY p ORDER BY p::text COLLATE "C";

-- These scans return one named field, but must search the whole entry.
SELECT fields->>'n' FROM stream.xrange('carts') WHERE fields @> '{"order_id": 4711}';
SELECT fields->>'n' FROM stream.xrevrange('carts')
WHERE fields->>'order_id' = '4711' AND fields @> '{"paid": null}';
SELECT fields->>'n' AS n, fields @> '{"paid": true}' AS paid FROM stream.xrange('carts');
SELECT fields->>'n' FROM stream.xrange('carts') JOIN patterns ON fields @> p WHERE p ? 'tags';
SELECT n FROM carts WHERE fields @> '{"ship": {"zip": "01067"}}';
SELECT n FROM carts WHERE fields @> ANY ('{"{\"paid\": true}", "{\"total\": 1.5}"}');

-- A parameter, a domain and a stored expression.
PREPARE search AS SELECT fields->>'n' FROM stream.xrange('carts') WHERE fields @> $1;
EXECUTE search('{"order_id": "4711"}');
CREATE DOMAIN cart AS stream.streamfields;
CREATE TABLE archive AS SELECT fields::cart FROM carts;
CREATE INDEX ON archive ((fields->>'n')) WHERE fields @> '{"paid": true}';
SET LOCAL enable_seqscan = off;
SELECT fields->>'n' FROM archive WHERE fields @> '{"paid": true}';

-- The cast has types only where they are recorded.
SELECT count(*) FROM stream.xrange('carts') WHERE fields::jsonb @> '{"order_id": 4711}';

-- A field without a recorded type is read as the type that the pattern asks for, and is no error.
SELECT value, stream.fields('a', value) @> jsonb_build_object('a', value) AS as_string, (
	SELECT string_agg(p::text, ' ')
	FROM jsonb_array_elements('[0, 7, 12.5, true, false, null, [], [7], {}, {"b": 7}]') wanted(p)
	WHERE stream.fields('a', value) @> jsonb_build_object('a', p)) AS also
FROM unnest(ARRAY['7', '007', '7 ', '"7"', '12.50', '1.25e+1', '-0', 'NaN', 'true', 't', 'false',
	'f', 'tr', 'null', '', '[7, 8]', '["7"]', '{"b": 7.0}', '{a,b}', '[7] x', '7, "b": 7',
	'["\u0000"]', '["\ud800"]', '12e345678', '1e-99999999999999999999', '[7, "\"1e131072"]',
	'[7, 1e131071]', '[7, 1e131072]', '[7, 1.5e-16382]', '[7, 1.5e-16383]']) value;

-- Repeated names, binary data, and members that are named like the marker or a dead letter's field.
SELECT f, p, f @> p::jsonb AS found FROM (VALUES
	(stream.fields('a', 1, 'a', 'x'), '{"a": 1}'),
	(stream.fields('a', 'x', 'a', 1), '{"a": 1}'),
	(stream.fields('a', 1), '{"b": null}'),
	('{"a": {"$bytea": "\\x00"}}', '{"a": {"$bytea": "\\x00"}}'),
	('{"$bytea:\\x00": 1}', '{"$bytea:\\x00": 1}'),
	(stream.pack_json('{"$json": 1}'), '{"$json": 1}'),
	(stream.pack_json('{"dead-id": "1"}'), '{"dead-id": 1}')) cases(f, p);

-- A dead letter's reason is found, whatever it looks like and whatever the payload is.
CREATE TABLE reasons AS SELECT unnest(ARRAY['[Errno 111] refused', '{oops', '{"b":1,"a":2}', '404',
	'1e3', '12e345678', 'null']) AS reason;
CREATE TABLE letters AS
SELECT reason, (m::text[] || ARRAY['dead-deliveries', '3', 'dead-reason', reason])
	::stream.streamfields AS fields
FROM reasons, unnest(ARRAY[stream.pack_json('{"n": 1}'), stream.pack_json('[1]'), '{"n": "1"}']) m;
SELECT count(*), bool_and(fields @> jsonb_build_object('dead-reason', reason, 'dead-deliveries', 3))
FROM letters;

-- It also survives an INSERT that sets another column, and so packs the message again.
INSERT INTO carts(n, fields) SELECT 9, fields FROM letters WHERE fields->>'$json' = '{}'
RETURNING stream.unpack_json(fields);

-- A malformed entry raises the error of unpack_json, unless the pattern names only other members.
\set VERBOSITY terse
\set ON_ERROR_ROLLBACK on
SELECT stream.fields('a', '{', '$json', '{}') @> '{}';
SELECT stream.fields('a', '{', '$json', '{}') @> '{"a": 1}';
SELECT stream.fields('a', '1', '$json', '{') @> '{"a": 1}';
SELECT stream.fields('a', '{', 'b', 1, '$json', '{}') @> '{"b": 1}';
ROLLBACK;
