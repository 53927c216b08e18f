--
-- Calls of 0.1.0 work, and take nothing away from those of 0.2.0.
--
SET search_path = public;
\set VERBOSITY terse
CREATE TEMP TABLE event (id stream.streamid PRIMARY KEY, body stream.streamfields);
CREATE INDEX event_n ON event ((body OPERATOR(stream.->>) 'n'));
INSERT INTO event SELECT '1-' || n, stream.fields('n', n) FROM generate_series(9, 11) n;

-- Qualified operators and aggregates.
SELECT id, id OPERATOR(stream.=) '1-10' AS eq, id OPERATOR(stream.<>) text '1-10' AS ne,
	id OPERATOR(stream.<) varchar '1-10' AS lt, id OPERATOR(stream.<=) '1-10' AS le,
	text '1-10' OPERATOR(stream.>) id AS lt_too, id OPERATOR(stream.>=) '1-10' AS ge,
	body OPERATOR(stream.->>) 'n' AS n
FROM event WHERE (id, id) OPERATOR(stream.>) ('1-9', '1-8');
SELECT stream.min(id), stream.max(id) FROM event;

-- They share indexes with the current operators.
SET enable_seqscan = off;
SET enable_bitmapscan = off;
EXPLAIN (COSTS OFF) SELECT * FROM event WHERE id OPERATOR(stream.>) '1-10';
EXPLAIN (COSTS OFF) SELECT * FROM event WHERE body ->> 'n' = '9';
SET search_path = stream, pg_catalog;
EXPLAIN (COSTS OFF) SELECT * FROM event WHERE id IN ('1-9', '1-10');
RESET enable_seqscan;
RESET enable_bitmapscan;

SELECT id, body ? 'n' AS has, body ? varchar 'm' AS lacks, body ? NULL AS unknown,
	body = fields('n', 10) AS eq, body <> '{"n":10}' AS ne, body < '{"n":10}' AS lt,
	body <= '{"n":10}' AS le, body > '{"n":10}' AS gt, body >= '{"n":10}' AS ge
FROM event;
SELECT '["a"]' ? 'a' AS literal, '["a"]' ? varchar 'a' AS varchar, '["a"]' ? name 'a' AS name,
	'["a"]' ? stream 'a' AS key, '["a"]' ? 'a'::"char" AS char, '1' = '01' AS texts;

-- Both orders of refs and trim_limit.  An untyped eighth argument is trim_limit, as in 0.2.0.
SET search_path = public, stream;
\set entries 'ARRAY[fields(''a'', 1)]'
SELECT xadd_many('legacy', :entries, '{1-0}', true, 5, NULL, false, text 'KEEPREF');
SELECT xadd_many('legacy', :entries, '{2-0}', true, 5, NULL, true, 'KEEPREF', 100);
SELECT xadd_many('legacy', :entries, '{3-0}', true, 5, NULL, true, '100');
SELECT xadd_many('legacy', :entries, '{4-0}', true, 5, NULL, false, NULL, 'KEEPREF');
SELECT xadd_many('legacy', :entries, '{5-0}', true, 5, NULL, false, refs => 'KEEPREF');
PREPARE legacy_8 AS SELECT xadd_many($1, $2, $3, $4, $5, $6, $7, $8);
PREPARE legacy_11 AS SELECT xadd_many($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11);
SELECT parameter_types[7:] FROM pg_prepared_statements ORDER BY name;

-- A cursor over xread moves backward without SCROLL, unless that would repeat side effects.
BEGIN;
DECLARE plain CURSOR FOR SELECT id FROM xread('legacy', '0');
MOVE ALL plain;
FETCH BACKWARD 2 plain;
FETCH FIRST plain;
DECLARE copying CURSOR WITH HOLD FOR SELECT xadd('legacy-copy', fields) FROM xread('legacy', '0');
MOVE 2 copying;
COMMIT;
SELECT xlen('legacy-copy'), xdrop('legacy-copy');

-- GRANT and REVOKE on an old signature reach its successors.
BEGIN;
CREATE ROLE legacy_user;
SELECT xgroup_create('legacy', 'g'), xowner('legacy', 'legacy_user');
REVOKE ALL ON FUNCTION
	xadd(stream, streamfields, streampos, bool, int8, streampos, bool, int8, text, text, text),
	xadd_many(stream, streamfields[], streamid[], bool, int8, streampos, bool, text, int8, text, text[]),
	stream.xcfgset(key stream, interval, bigint, bigint, bigint),
	xgroup_set(stream, text, interval, bigint, text, boolean),
	xnack(stream, text, text, streamids, bigint, boolean, interval),
	group_rows, record_rows FROM PUBLIC;

-- No other name leads around that.
\set ON_ERROR_ROLLBACK on
SET ROLE legacy_user;
SELECT xadd('legacy', streamid '9-0', fields('a', 1));
SELECT xadd_0_1('legacy', '{"a":1}');
SELECT xadd_many('legacy', :entries, NULL, true, 5, NULL, true, 'KEEPREF', 100);
SELECT xadd_many_0_1('legacy', :entries);
SELECT xcfgset_0_1('legacy', '1 hour');
SELECT xgroup_set_0_1('legacy', 'g', '1 hour');
SELECT xnack_0_1('legacy', 'g', 'FAIL', '1-0');
SELECT FROM groups_rows();
SELECT FROM pending_rows_0_1();
RESET ROLE;

-- The overload does not make the bare name ambiguous.
GRANT EXECUTE ON ROUTINE stream.xadd_many TO legacy_user;
SET ROLE legacy_user;
SELECT xadd_many_0_1('legacy', :entries, '{6-0}');
RESET ROLE;

-- An application's function with an old signature is left alone, and so are wrong signatures.
CREATE FUNCTION public.xcfgset(stream, interval, bigint, bigint, bigint) RETURNS int RETURN 1;
GRANT EXECUTE ON FUNCTION xcfgset(stream, interval, bigint, bigint, bigint) TO legacy_user;
SELECT has_function_privilege('legacy_user', 'stream.xcfgset(stream, interval, bigint, bigint,
	bigint, bigint, interval, bigint, text, boolean)', 'EXECUTE');
GRANT EXECUTE ON FUNCTION stream.xcfgset(stream, interval) TO legacy_user;
ROLLBACK;

SELECT xdrop('legacy');
