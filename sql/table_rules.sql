-- Rules of the executor that scans and foreign tables must follow
\set VERBOSITY terse
\pset format unaligned
CREATE SCHEMA rules;
SET search_path = rules, stream;
CREATE ROLE regress_tenant;
GRANT USAGE ON SCHEMA rules TO regress_tenant;
CREATE FOREIGN TABLE ticks(id streamid, n int) SERVER stream;
INSERT INTO ticks SELECT g || '-0', g FROM generate_series(2, 12, 2) g;

-- EXPLAIN of a range with values from a subquery, an outer row or an anonymous record
CREATE FUNCTION range_of(query text) RETURNS SETOF text LANGUAGE plpgsql AS $$
DECLARE line text;
BEGIN
    FOR line IN EXECUTE 'EXPLAIN (VERBOSE) ' || query LOOP
        IF line ~ 'Counts:|Range:' THEN RETURN NEXT regexp_replace(trim(line), '\$\d+', '$n'); END IF;
    END LOOP;
END $$;
CREATE TABLE offsets(pos streamid);
SET cpu_tuple_cost = 1;  -- so that the scan counts even these few entries
SELECT range_of(format(shape, result)) FROM unnest('{count(*),sum(n)}'::text[]) result, unnest(ARRAY[
    'SELECT %s FROM ticks WHERE id > (SELECT min(pos) FROM offsets)',
    'SELECT (SELECT %s FROM ticks WHERE id > pos) FROM offsets',
    'SELECT (SELECT %s FROM ticks WHERE id > (r).f1) FROM (SELECT ROW(pos, 1) r FROM offsets OFFSET 0) o']) shape;
SELECT range_of('DELETE FROM ticks WHERE id < (SELECT min(pos) FROM offsets)');
RESET cpu_tuple_cost;

-- A LIMIT that depends on an outer row
SELECT k, ARRAY(SELECT id FROM xread('ticks', '0') LIMIT k) FROM unnest('{1,3,0,2}'::int[]) k;

-- The filter runs once for each row.
CREATE SEQUENCE calls;
SELECT count(id), currval('calls') FROM ticks WHERE nextval('calls') < n;

-- ctid is refused wherever a query names it.
DELETE FROM ticks WHERE ctid = ANY (ARRAY(SELECT ctid FROM ticks LIMIT 2));
DELETE FROM ticks WHERE ctid = '(4294967295,0)';
DELETE FROM ticks a USING ticks b WHERE a.ctid = b.ctid AND b.n = 2;
SELECT ctid FROM ticks FOR UPDATE;
SELECT count(*) FROM ticks;
CREATE TABLE mixed(id streamid, part int, doc jsonb, tenant int) PARTITION BY LIST (part);
CREATE TABLE mixed_heap PARTITION OF mixed FOR VALUES IN (0);
CREATE FOREIGN TABLE mixed_stream PARTITION OF mixed DEFAULT SERVER stream;
INSERT INTO mixed(part, tenant) VALUES (0, 1), (1, 1);
DELETE FROM mixed WHERE (tableoid, ctid) IN (SELECT tableoid, ctid FROM mixed LIMIT 1);
SELECT ctid FROM mixed FOR UPDATE;
-- The planner's own use of ctid, and a pruned stream, are fine.
SELECT mixed.part FROM mixed, ONLY mixed_heap FOR UPDATE;
SELECT ctid FROM mixed WHERE part = 0;
DELETE FROM mixed a USING mixed b WHERE a.part = b.part RETURNING a.part;

-- ON CONFLICT skips duplicates, but not a new row whose id is too low.
INSERT INTO ticks VALUES ('4-0', 0), ('14-0', 14), ('14-0', 0) ON CONFLICT DO NOTHING RETURNING *;
INSERT INTO ticks VALUES ('5-0', 5) ON CONFLICT DO NOTHING;
INSERT INTO ticks VALUES ('4-0', 0);

-- Checks and RETURNING see the stored row.
CREATE FOREIGN TABLE stock(qty int CHECK (qty >= 0), alias int OPTIONS (field 'qty'), site text) SERVER stream;
INSERT INTO stock VALUES (1, -1);
ALTER FOREIGN TABLE stock DROP alias, ADD f streamfields;
CREATE VIEW unassigned AS SELECT * FROM stock WHERE site IS NULL WITH CHECK OPTION;
INSERT INTO stock(f) VALUES ('{"qty": -1}');
COPY stock(f) FROM stdin;
{"qty": -1}
\.
INSERT INTO unassigned(f) VALUES ('{"site": "north"}');
INSERT INTO stock(qty, f) VALUES (3, NULL), (4, '{"site": "south"}') RETURNING *;
SELECT * FROM stock;

-- A missing field is checked against its domain.
CREATE DOMAIN required AS text NOT NULL;
CREATE DOMAIN optional AS text CHECK (VALUE <> '');
ALTER FOREIGN TABLE ticks ADD a required, ADD b optional;
SELECT a FROM ticks;
SELECT n, b FROM ticks LIMIT 1;

-- A hidden row neither fails a query nor shows in an error.
SELECT count(xadd('mixed_stream', fields('part', 1, 'tenant', t, 'doc', d)))
FROM (VALUES (2, 'secret'), (1, '[1]')) v(t, d);
CREATE VIEW own WITH (security_barrier) AS SELECT * FROM mixed_stream WHERE tenant = 1;
CREATE VIEW own_parts WITH (security_barrier) AS SELECT * FROM mixed WHERE abs(tenant) = 1;
CREATE VIEW arrays WITH (security_barrier) AS SELECT * FROM mixed WHERE jsonb_typeof(doc) = 'array';
ALTER TABLE mixed ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON mixed USING (tenant = 1);
GRANT ALL ON own, own_parts, arrays, mixed TO regress_tenant;
SET ROLE regress_tenant;
SELECT doc FROM own WHERE doc IS NOT NULL;
SELECT doc FROM own_parts WHERE doc IS NOT NULL;
SELECT doc FROM mixed WHERE doc IS NOT NULL;
\set VERBOSITY default
SELECT doc FROM arrays;
\set VERBOSITY terse
-- Policies apply to rows that are routed or moved to a stream.
INSERT INTO mixed(part, tenant) VALUES (1, 2);
INSERT INTO mixed(part, tenant) VALUES (0, 1), (1, 1);
UPDATE mixed SET part = 1, tenant = 2 WHERE part = 0;
UPDATE mixed SET part = 1 WHERE part = 0 RETURNING part, tenant;
RESET ROLE;

-- ANALYZE reports no pages, or DuckDB would read the table by ranges of ctid.
CREATE FOREIGN TABLE pageless(n int) SERVER stream;
INSERT INTO pageless SELECT generate_series(1, 500);
ANALYZE pageless;
SELECT relpages, reltuples FROM pg_class WHERE oid = 'pageless'::regclass;
DROP FOREIGN TABLE pageless;
SELECT stream.xdrop('pageless');

-- ANALYZE weighs a stream partition like a heap partition of the same length.
CREATE TABLE halves(n int) PARTITION BY LIST (n);
ALTER TABLE halves ALTER n SET STATISTICS 5;
CREATE TABLE half_heap PARTITION OF halves FOR VALUES IN (0);
CREATE FOREIGN TABLE half_stream PARTITION OF halves DEFAULT SERVER stream;
INSERT INTO halves SELECT g % 2 FROM generate_series(1, 10000) g;
ANALYZE halves;
SELECT round(unnest(most_common_freqs)::numeric, 1) FROM pg_stats WHERE tablename = 'halves';

-- Writes to the extension's views work in replica mode; other views keep the server's behaviour.
CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'fired'; END $$;
CREATE TRIGGER fail INSTEAD OF INSERT ON own FOR EACH ROW EXECUTE FUNCTION fail();
SET session_replication_role = replica;
INSERT INTO own(part) VALUES (1);
INSERT INTO streams(stream) VALUES ('bulk');
SELECT xexists('bulk');
INSERT INTO append(key, fields) VALUES ('bulk', '{"by": "insert"}');
WITH w AS (INSERT INTO append(key, fields) VALUES ('bulk', '{"by": "with"}')) SELECT;
COPY append(key, fields) FROM stdin;
bulk	{"by": "copy"}
\.
SHOW session_replication_role;
SELECT fields FROM xrange('bulk');
SELECT count(xadd('bulk', '{"by": "delay"}', delay => '1 day'));
DELETE FROM delayed WHERE stream = 'bulk';
SELECT count(*) FROM delayed WHERE stream = 'bulk';
RESET session_replication_role;

SET client_min_messages = warning;
DROP SCHEMA rules CASCADE;
DROP ROLE regress_tenant;
SELECT bool_and(xdrop(s)) FROM unnest('{ticks,mixed_stream,stock,half_stream,bulk}'::text[]) s;
