-- fields @> jsonb means unpack_json(fields) @> jsonb, for an ordinary role with any search path.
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
SELECT count(stream.xadd('carts', '{"n": 6, "order_id": 4711, "ship": {"zip": "01067"}}'));
CREATE FOREIGN TABLE carts(id stream.streamid, n int, fields stream.streamfields) SERVER stream;
CREATE TABLE patterns AS SELECT p::jsonb FROM unnest(ARRAY[
	'{"order_id": 4711}', '{"order_id": "4711"}', '{"paid": true}', '{"paid": null}',
	'{"total": 1.5}', '{"ship": {"zip": "01067"}}', '{"tags": ["b"]}', '{"$json": "{}"}',
	'{}', '[2]', '"text"', NULL]) p;

SELECT p, count(*) FILTER (WHERE fields @> p) AS found,
	bool_and(fields @> p IS NOT DISTINCT FROM (stream.unpack_json(fields) @> p)) AS as_unpacked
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

-- The released cast still makes every value a string.
SELECT count(*) FROM stream.xrange('carts') WHERE fields::jsonb @> '{"order_id": 4711}';

-- A malformed entry raises the error of unpack_json.
\set VERBOSITY terse
SELECT stream.fields('a', '{', '$json', '{}') @> '{}';
ROLLBACK;
