-- Indexes and statements of 0.2.0 that coexist with what 0.3.0 added.
SET search_path = public, stream;
SET enable_seqscan = off;
SET enable_bitmapscan = off;

-- An index on f #>> '{key}', as the update leaves it and as pg_dump writes it.
CREATE TABLE old_inbox(n int, f streamfields);
CREATE UNIQUE INDEX old_key ON old_inbox ((f::json #>> '{key}'));
CREATE INDEX old_kind ON old_inbox (n) WHERE f::json #>> '{kind}' = 'x';
CREATE INDEX old_path ON old_inbox ((f::json #>> '{key,a}'));
CREATE INDEX old_element ON old_inbox ((f::json #>> '{0}'));
INSERT INTO old_inbox VALUES (1, '{"key": "a"}'), (2, '{"key": "a"}'), (3, pack_json('{"key": 1}')),
	(4, pack_json('{"key": {"a": "b"}}')), (5, pack_json('{"key": null}')), (6, pack_json('["a"]'))
ON CONFLICT ((f #>> '{key}')) DO NOTHING;
SELECT n, f #>> '{key}' AS indexed, (SELECT f) #>> '{key}' AS direct FROM old_inbox ORDER BY n;
EXPLAIN (COSTS OFF) SELECT n FROM old_inbox WHERE f #>> '{key}' = 'a';
EXPLAIN (COSTS OFF) SELECT i.n FROM (VALUES ('a'), ('b')) v(k), LATERAL
	(SELECT n FROM old_inbox WHERE f #>> '{kind}' = 'x' AND n = length(k) OFFSET 0) i;

-- Where the two spellings differ, the query keeps its meaning.
SELECT n FROM old_inbox WHERE f #>> '{key,a}' = 'b';
SELECT n FROM old_inbox WHERE f #>> '{0}' = 'a';

-- An index in today's spelling keeps its queries.
CREATE UNIQUE INDEX new_key ON old_inbox ((f #>> '{key}'));
EXPLAIN (COSTS OFF) SELECT n FROM old_inbox WHERE f #>> '{key}' = 'a';
DROP TABLE old_inbox;

-- Names that were unique mean the function that had them.
BEGIN;
ALTER FUNCTION stream.xcfgset COST 5;
ALTER ROUTINE xadd_many COST 5;
ALTER FUNCTION stream.xadd_json COST 5;
ALTER FUNCTION stream.fields COST 5;
ALTER FUNCTION stream.xcfgset OWNER TO CURRENT_USER;
COMMENT ON FUNCTION stream.xadd_many IS 'used by the importer';
SELECT proname, pronargs, prosrc, obj_description(oid) = 'used by the importer' AS commented
FROM pg_proc WHERE pronamespace = 'stream'::regnamespace AND procost = 5 ORDER BY 1;
ROLLBACK;

-- A provisioning script of 0.6.0.
BEGIN;
CREATE ROLE regress_order_service;
REVOKE EXECUTE ON ALL FUNCTIONS IN SCHEMA stream FROM PUBLIC;
PREPARE may_add AS SELECT oid::regprocedure::text FROM pg_proc
WHERE proname = 'xadd_json' AND has_function_privilege('regress_order_service', oid, 'EXECUTE');
GRANT EXECUTE ON FUNCTION stream.xadd_json, stream.xadd_json_many TO regress_order_service;
EXECUTE may_add;
REVOKE EXECUTE ON FUNCTION stream.xadd_json FROM regress_order_service;
EXECUTE may_add;
ROLLBACK;
