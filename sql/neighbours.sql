--
-- Queries of an application that knows nothing of streams.  Their answers, errors included,
-- must be those of a database without the extension, with its schema in the search path, too.
--
CREATE SCHEMA neighbours;
SET search_path = neighbours, stream;
\set VERBOSITY terse
CREATE TABLE doc (id int, name text, code varchar(10), tags text[], j json, jb jsonb);
INSERT INTO doc VALUES (1, 'x', '7-0', '{a,b}', '{"a":1}', '{"a":1}'), (2, 'y', '10-0', '{}', '{"b":2}', '["x","y"]');

-- an array and a literal: taken for fields if those have an =
SELECT id FROM doc WHERE tags = '{a,b}';
SELECT id FROM doc WHERE '{a,b}' = tags;
SELECT id FROM doc WHERE tags <> '{}';
SELECT id FROM doc WHERE tags > '{a}';
SELECT id FROM doc WHERE tags BETWEEN '{a}' AND '{z}';
SELECT id FROM doc WHERE tags IN ('{a,b}', '{c}');
SELECT id FROM doc WHERE tags NOT IN ('{a,b}', '{c}');
-- the same = by other names
SELECT id, nullif(tags, '{}'), tags IS DISTINCT FROM '{}' AS filled, CASE tags WHEN '{}' THEN 'none' ELSE 'some' END FROM doc;
-- two arrays: more than one = would do
SELECT id FROM doc WHERE tags = ARRAY['a', 'b'];
SELECT id FROM doc WHERE tags = string_to_array('a,b', ',');
-- a row with an array in it
SELECT id FROM doc WHERE (name, tags) = ('x', '{a,b}');
SELECT id FROM doc WHERE (name, tags) IN (('x', '{a,b}'));
-- an array as a parameter without a type, and with one
PREPARE untyped AS SELECT id FROM doc WHERE tags = $1;
EXECUTE untyped('{a,b}');
PREPARE typed(text[]) AS SELECT id FROM doc WHERE tags = $1;
EXECUTE typed('{a,b}');
-- a text does not become an array
PREPARE wrong(text) AS SELECT id FROM doc WHERE tags = $1;
-- a check and a view of arrays
ALTER TABLE doc ADD CHECK (tags <> '{z}');
CREATE VIEW untagged AS SELECT id FROM doc WHERE tags = '{}';
SELECT * FROM untagged;

-- json has no equality
SELECT json '{"a":1}' = '{"a":"1"}';
SELECT json '{"a":1}' = json '{"a":1}';
SELECT id FROM doc WHERE j <> '{}';
SELECT id FROM doc WHERE jb = j;
SELECT id FROM doc WHERE jb = '{"a":1}'::text;
SELECT nullif(j, '{}') FROM doc;

-- ? is that of jsonb: a literal or a parameter on its left is one
SELECT '["a","b"]' ? 'a' AS in_array, '{}' ? 'a' AS in_empty;
SELECT id FROM doc WHERE '["x","z"]' ? name;
PREPARE list AS SELECT id FROM doc WHERE $1 ? name;
EXECUTE list('["x","z"]');
SELECT name ? 'a' FROM doc;
SELECT j ? 'a' FROM doc;

-- ->, #> and #>> are those of json and jsonb, also for domains and through an application's own cast
CREATE DOMAIN payload AS jsonb;
SELECT j -> 'a', jb -> name, jb -> 0, j #> '{a}', jb #>> tags, pg_typeof(jb::payload -> code) FROM doc;
SELECT '{"a":1}' -> 'a';
SELECT '[1]' -> 0;
SELECT '{"a":1}' #> tags FROM doc;
PREPARE member AS SELECT $1 #>> '{a}';
SELECT name -> 'a' FROM doc;
SELECT tags #> '{a}' FROM doc;
BEGIN;
CREATE CAST (varchar AS jsonb) WITH INOUT AS IMPLICIT;
SELECT varchar '{"a":1}' -> 'a' AS member, varchar '[2]' #>> '{0}' AS element;
ROLLBACK;

-- @> is that of jsonb, arrays and ranges, whatever is untyped or a domain
CREATE DOMAIN labels AS text[];
SELECT jb @> '{"a":1}' AS left_known, '{"a":1,"b":2}' @> jb AS right_known,
	jb::payload @> '{"a":1}' AS left_domain, '{"a":1}' @> jb::payload AS right_domain,
	jb::payload @> jb::payload AS domains, NULL @> jb AS missing FROM doc;
SELECT tags @> '{a}' AS left_known, '{a}' @> tags AS right_known, tags::labels @> '{a}' AS domain,
	int4range(1, 2) @> id AS element, '[1,3)' @> int4range(id, 3) AS range,
	int4multirange(int4range(2, 5)) @> id AS multirange, box '(0,0),(1,1)' @> point(id, id) AS box
FROM doc;
PREPARE contains AS SELECT $1 @> jb, jb @> $2, $3 @> tags, $4 @> jb::payload FROM doc;
SELECT parameter_types FROM pg_prepared_statements WHERE name = 'contains';
SELECT '{"a":1}' @> '{"a":1}';
PREPARE neither AS SELECT $1 @> $2;
SELECT '[1,3)' @> id FROM doc;
SELECT j @> '{"a":1}' FROM doc;
SELECT j @> jb FROM doc;
SELECT name @> jb FROM doc;
SELECT tags @> jb FROM doc;
SELECT '{"a":1}' @> j FROM doc;
BEGIN;
CREATE CAST (varchar AS jsonb) WITH INOUT AS IMPLICIT;
SELECT '{"a":1}' @> varchar '{}' AS right_cast, varchar '{"a":1}' @> '{}' AS left_cast,
	varchar '[1]' @> varchar '[1]' AS both_cast;
CREATE OPERATOR @> (LEFTARG = bpchar, RIGHTARG = bpchar, FUNCTION = bpchareq);
SELECT 'a' @> 'a' AS own_operator;
ROLLBACK;

-- texts that look like ids are compared as texts
SELECT id FROM doc WHERE code < '8-0' ORDER BY code;
SELECT '7-0' < '10-0' AS literals, varchar '7-0' < '10-0' AS half, varchar '7-0' < varchar '10-0' AS varchars;
SELECT min(code), max(code), min('7-0'), greatest(code, '8-0') FROM doc GROUP BY code ORDER BY code;
PREPARE code(varchar, varchar) AS SELECT $1 < $2 AS less;
EXECUTE code('7-0', '10-0');

DEALLOCATE ALL;
\set VERBOSITY default
SET client_min_messages = warning;
DROP SCHEMA neighbours CASCADE;
