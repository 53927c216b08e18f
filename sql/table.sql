-- A stream as a foreign table: reading
\set VERBOSITY terse
SET search_path = public, stream;
SET timezone = 'UTC';
SET datestyle = 'ISO, MDY';
CREATE FUNCTION ms(text) RETURNS bigint LANGUAGE sql RETURN extract(epoch FROM $1::timestamptz) * 1000;
-- an entry each minute from midnight on
SELECT count(xadd('quakes', fields('mag', n % 90 / 10.0, 'place', 'p' || n % 7, 'depth', n), id => (ms('2026-12-01') + n * 60000 || '-0')::streamid))
FROM generate_series(0, 1439) n;
CREATE FOREIGN TABLE quakes(id streamid, at timestamptz, mag numeric, place text, depth int) SERVER stream;
SELECT * FROM quakes LIMIT 2;
SELECT count(*) FROM quakes;
ANALYZE quakes;

-- conditions on id and time are the range that is read
EXPLAIN (COSTS OFF) SELECT * FROM quakes WHERE id BETWEEN '1796083200000-0' AND '1796083260000-0';
EXPLAIN (COSTS OFF) SELECT * FROM quakes WHERE at > now() - interval '1 hour' ORDER BY id DESC LIMIT 5;
EXPLAIN (COSTS OFF) SELECT * FROM quakes WHERE id > now() - interval '1 hour' AND mag > 3;
EXPLAIN (COSTS OFF) SELECT * FROM quakes WHERE at >= date '2026-12-01' AND timestamp '2026-12-02' > at;
EXPLAIN (COSTS OFF) SELECT * FROM quakes WHERE id IN ('1796083200000-0', '1796083260000-0') AND place = 'p1';
EXPLAIN (COSTS OFF) SELECT * FROM quakes WHERE id IN ('1796083200000-0'::varchar, '1796083260000-0'::varchar);
EXPLAIN (COSTS OFF) SELECT * FROM quakes WHERE id = '1796083200000-0' OR at = '2026-12-01 00:05';
EXPLAIN (COSTS OFF) SELECT count(*), count(id), count(at) FROM quakes WHERE at > '2026-12-01 12:00';
EXPLAIN (COSTS OFF) SELECT count(*) FROM quakes WHERE mag > 3;
EXPLAIN (COSTS OFF) SELECT id FROM quakes WHERE id IS NOT NULL ORDER BY id DESC LIMIT 1;
EXPLAIN (COSTS OFF) SELECT * FROM quakes ORDER BY at DESC, id DESC, mag LIMIT 1;
EXPLAIN (COSTS OFF) SELECT * FROM quakes ORDER BY at, id DESC;
EXPLAIN (COSTS OFF) SELECT * FROM quakes WHERE at > now() + random() * interval '1 s';
-- and the answers are those of a table
CREATE TABLE heap AS SELECT * FROM quakes;
CREATE FUNCTION same(condition text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
	here record; there record;
BEGIN
	EXECUTE 'SELECT count(*) n, min(id) lo, max(id) hi, sum(depth) sum FROM quakes WHERE ' || condition INTO here;
	EXECUTE 'SELECT count(*) n, min(id) lo, max(id) hi, sum(depth) sum FROM heap WHERE ' || condition INTO there;
	RETURN CASE WHEN here IS NOT DISTINCT FROM there THEN here.n::text ELSE here || ' ' || there END;
END $$;
SELECT c, same(c) FROM unnest(ARRAY[
	'true', $$id = '1796083200000-0'$$, $$id > '1796083200000-0'$$, $$id < '1796083200000-0'$$, $$id <= '1796083200000-0'$$,
	$$at = '2026-12-01 00:01'$$, $$at <> '2026-12-01 00:01'$$, $$at > '2026-12-01 00:00:59.9999'$$, $$at >= '2026-12-01 00:01:00.0001'$$,
	$$at < '2026-12-01 00:01:00.0001'$$, $$at <= '2026-12-01 00:00:59.9999'$$, $$at = '2026-12-01 00:01:00.0001'$$,
	$$at > 'infinity'$$, $$at < 'infinity'$$, $$at >= 'infinity'$$, $$at > '-infinity'$$, $$at <= '-infinity'$$, $$at < '1960-01-01'$$,
	$$at > date '2026-12-01'$$, $$at <= date '2026-12-01'$$, $$at < timestamp '2026-12-01 12:00'$$, $$date '5874897-12-31' > at$$,
	$$id = ANY ('{1796083200000-0,1796083200000-0,NULL,5-5,1796083320000-0}')$$, $$id <> ALL ('{1796083200000-0}')$$,
	$$id = ANY ('{1796083200000-0,1796083260000-0}') AND id = ANY ('{1796083260000-0,5-5}') AND at > '2026-12-01'$$,
	$$id IN ('1796083200000-0'::text, '5-5'::text, NULL, '1796083200000-0'::text)$$, $$id = '1796083200000-0' OR at = '2026-12-01 00:05'$$,
	$$id = ANY (NULL)$$, $$id = NULL$$, $$at > NULL$$, $$id IS NULL$$, $$at IS NOT NULL$$,
	$$place = 'p3'$$, $$'p3' = place AND place = 'p3'$$, $$place = NULL$$, $$place = 'p3' AND mag > 5 AND at > '2026-12-01 10:00'$$,
	$$place IN ('p1', 'p2') AND id::date = '2026-12-01'$$, $$extract(hour FROM id) = 7$$,
	$$id > '1796083200000-0' OR at < '2026-12-01 00:05'$$, $$NOT id > '1796083260000-0'$$, $$(id, mag) > ('1796100000000-0', 3)$$]) c;
SELECT id::date, date_trunc('hour', id), date_bin('15 min', id, '2026-01-01'), to_char(id, 'HH24:MI'), id - interval '1 hour'
FROM quakes ORDER BY id DESC LIMIT 1;
SELECT * FROM quakes WHERE id > '2026-12-01';
-- in generic plans, with rows of other tables, in subqueries
SET plan_cache_mode = force_generic_plan;
PREPARE p(timestamptz, text) AS SELECT count(*), sum(depth) FROM quakes WHERE at < $1 AND place = $2;
EXPLAIN (COSTS OFF) EXECUTE p('2026-12-01 01:00', 'p1');
EXECUTE p('2026-12-01 01:00', 'p1');
EXECUTE p(NULL, 'p1');
EXECUTE p('2026-12-01 01:00', NULL);
DEALLOCATE p;
RESET plan_cache_mode;
SELECT n, (SELECT count(*) FROM quakes WHERE at < timestamptz '2026-12-01' + n * interval '1 minute'), q.depth
FROM generate_series(1, 3) n, LATERAL (SELECT * FROM quakes WHERE depth > n ORDER BY id DESC LIMIT 1) q;
-- an entry is looked up by its id as in an index: no more than these are read
CREATE FUNCTION reads(query text) RETURNS SETOF text LANGUAGE plpgsql AS $$
DECLARE
	line text;
BEGIN
	FOR line IN EXECUTE 'EXPLAIN (ANALYZE, COSTS OFF, TIMING OFF, SUMMARY OFF) ' || query LOOP
		IF line ~ 'Foreign Scan' THEN
			RETURN NEXT regexp_replace(line, '.*Foreign Scan on (.*) \(actual rows=(\d+)[.0]* loops=(\d+).*', '\1: \2 rows, \3 times');
		END IF;
	END LOOP;
END $$;
SELECT reads('SELECT * FROM quakes a JOIN quakes b USING (id) WHERE a.place = ''p1'' AND a.at < ''2026-12-01 00:10''');
SELECT reads('SELECT max(id) FROM quakes');
SELECT count(*) FROM heap h JOIN quakes q USING (id) WHERE h.depth < 100 AND q.place = 'p1';
SELECT count(*) FROM heap h LEFT JOIN quakes q ON q.id = h.id AND q.place = 'p1' WHERE h.depth < 100;
-- a cursor, both ways
BEGIN;
DECLARE c SCROLL CURSOR FOR SELECT depth FROM quakes WHERE at < '2026-12-01 00:05' ORDER BY id DESC;
FETCH 2 FROM c;
INSERT INTO quakes(id, depth) VALUES ('1796200000000-0', -1);
DELETE FROM quakes WHERE depth BETWEEN 0 AND 2;
FETCH 2 FROM c;
MOVE ABSOLUTE 0 FROM c;
FETCH ALL FROM c;
SELECT min(depth), count(*) FROM quakes;
ROLLBACK;
-- a rollback leaves nothing of what the transaction did to the stream, and other things take that memory
BEGIN;
SELECT xadd('other', '{"a": 1}', id => '1-0');
DELETE FROM quakes WHERE id = '5-5';
DECLARE c CURSOR FOR SELECT depth FROM quakes WHERE id IN ('1796083200000-0', '1796083260000-0', '1796083320000-0');
FETCH 1 FROM c;
SAVEPOINT a;
INSERT INTO quakes(id, depth) VALUES ('1796200000000-0', -1);
ROLLBACK TO a;
SELECT xadd('other', fields('a', repeat(chr(127), 420)), id => '2-0');
FETCH ALL FROM c;
ROLLBACK;

-- the cast of ids to times is found everywhere, and so are the comparisons of ids
SELECT count(xadd('burst', fields('n', n), id => ('1796083200000-' || n)::streamid)) FROM generate_series(1, 100) n;
SET search_path = public;
CREATE FOREIGN TABLE burst(id stream.streamid, n int) SERVER stream;
SELECT count(*) FROM burst a JOIN burst b ON a.id = b.id;
SELECT max(id), min(id) FROM burst;
SELECT pg_typeof(max(id)), pg_typeof(greatest(id, id)) FROM burst GROUP BY id LIMIT 1;
BEGIN;
DELETE FROM burst WHERE id IN ('1796083200000-7', '1796083200000-8');
DELETE FROM burst WHERE id = '1796083200000-9';
SELECT count(*) FROM burst;
ROLLBACK;
SET search_path = public, stream;
DROP FOREIGN TABLE burst;

-- what producers write: fields that are missing, there twice, of another type
SELECT count(xadd('odd', f, id => (n || '-0')::streamid)) FROM unnest(ARRAY[
	'{"n": 1, "d": "2026-01-01", "f": 1.5, "b": true}', '{"n": "x", "d": "2026-01-01"}', '{"d": "never", "n": 1, "n": 2}',
	'{"n": 99999999999, "f": "-0.0"}', '{"f": "1e300", "n": "007"}', '{"f": "-12.25", "n": -3}']::streamfields[]) WITH ORDINALITY u(f, n);
CREATE FOREIGN TABLE odd(id streamid, n int, d date, f float8, m numeric OPTIONS (field 'f'), b bool, fields streamfields) SERVER stream;
SELECT * FROM odd LIMIT 1;
\set VERBOSITY default
SELECT n FROM odd;
SELECT d FROM odd;
ANALYZE odd;
\set VERBOSITY terse
SELECT id, f, m, b FROM odd;
ALTER FOREIGN TABLE odd ALTER n TYPE text, ALTER d TYPE text, ADD note text;
SELECT id, n, d, note, fields FROM odd;
ANALYZE odd;
-- bytes that are no text
SELECT xadd('bytes', fields('t', '\xff00'::bytea), id => '1-0');
CREATE FOREIGN TABLE bytes(t text, b bytea OPTIONS (field 't')) SERVER stream;
SELECT * FROM bytes;
SELECT count(*) FROM bytes WHERE t = '{"$bytea": "\\xff00"}';

-- options
CREATE FOREIGN TABLE named(a streamid, t timestamptz OPTIONS (entry 'time'), at text OPTIONS (field 'place'), all_of_it streamfields)
	SERVER stream OPTIONS (stream 'quakes');
SELECT * FROM named LIMIT 1;
ALTER FOREIGN TABLE named ALTER at OPTIONS (entry 'id');
ALTER FOREIGN TABLE named ALTER at OPTIONS (SET field 'mag'), ADD x text OPTIONS (entry 'id');
SELECT at FROM named LIMIT 1;
ALTER FOREIGN TABLE named DROP x;
ALTER FOREIGN TABLE named ADD x text OPTIONS (entry 'seq');
ALTER FOREIGN TABLE named ADD x text OPTIONS (column 'seq');
ALTER FOREIGN TABLE named OPTIONS (table 'x');
CREATE SERVER other FOREIGN DATA WRAPPER stream OPTIONS (host 'x');
SELECT at FROM named LIMIT 1;

-- with options, a table or column can have another name than its stream or field
ALTER FOREIGN TABLE quakes ALTER mag OPTIONS (field 'mag');
ALTER FOREIGN TABLE quakes RENAME mag TO magnitude;
SELECT count(*), count(magnitude) FROM quakes;
ALTER FOREIGN TABLE quakes OPTIONS (stream 'quakes');
ALTER FOREIGN TABLE quakes RENAME TO earthquakes;
SELECT count(*) FROM earthquakes;
DROP FOREIGN TABLE earthquakes, named, odd, bytes;
SELECT xlen('quakes');

-- all streams that one may read
SELECT xadd('its names', '{"id": "7", "entry_id": "8", "at": "noon", "ctid": "1", "Name": "x", "price": "2.50", "zip": "01234"}', id => '1-0');
SELECT xadd('its names', '{"id": "b", "price": "3"}', id => '2-0');
SELECT xdeclare('empty');
CREATE SCHEMA imported;
IMPORT FOREIGN SCHEMA public FROM SERVER stream INTO imported;
IMPORT FOREIGN SCHEMA streams LIMIT TO ("its names", empty, bytes) FROM SERVER stream INTO imported;
\d imported.*
SELECT * FROM imported."its names";
DROP SCHEMA imported CASCADE;

-- an archive of old days beside the stream
CREATE TABLE days(id streamid, at timestamptz, depth int) PARTITION BY RANGE (at);
CREATE FOREIGN TABLE days_live PARTITION OF days DEFAULT SERVER stream OPTIONS (stream 'quakes');
CREATE TABLE days_old PARTITION OF days FOR VALUES FROM ('2026-01-01') TO ('2026-11-01');
EXPLAIN (COSTS OFF) SELECT * FROM days ORDER BY at DESC LIMIT 5;
SELECT * FROM days ORDER BY at DESC LIMIT 2;
SELECT count(*) FROM days WHERE at > '2026-12-01 23:00';
DROP TABLE days, heap;
DROP FUNCTION same, ms, reads;
SELECT xdrop('quakes'), xdrop('odd'), xdrop('bytes'), xdrop('burst'), xdrop('its names'), xdrop('empty');
