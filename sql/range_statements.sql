-- Statements that change or lock rows, or have a subquery, read only the entries that they need.
\pset format unaligned
\set VERBOSITY terse
CREATE ROLE regress_reporter;
CREATE SCHEMA range_statements AUTHORIZATION regress_reporter;
GRANT INSERT ON stream.streams TO regress_reporter;
SET ROLE regress_reporter;
SET search_path = range_statements, stream;

SELECT count(xadd('pings', fields('device', n % 10, 'n', n), n || '-0')) FROM generate_series(1, 5000) n;
CREATE TABLE device(name text PRIMARY KEY, seen streamid);
INSERT INTO device SELECT n, (100 + n || '-0')::streamid FROM generate_series(0, 9) n;
CREATE TABLE sale AS SELECT streamid '4000-0' AS visit, text '1' AS shop;
ANALYZE device, sale;

-- Runs a statement and undoes it.  Returns how many entries its range has returned or filtered out.
CREATE FUNCTION entries_read(statement text, OUT entries int) LANGUAGE plpgsql AS $$
DECLARE
	plan jsonb;
BEGIN
	EXECUTE 'EXPLAIN (ANALYZE, VERBOSE, TIMING OFF, FORMAT JSON) ' || statement INTO plan;
	SELECT sum(((scan->'Actual Rows')::numeric + coalesce((scan->'Rows Removed by Filter')::int, 0))
		* (scan->'Actual Loops')::int) INTO entries
	FROM jsonb_path_query(plan, 'strict $.** ? (@."Function Call" like_regex "range")') scan;
	RAISE SQLSTATE 'UNDO1';
EXCEPTION WHEN SQLSTATE 'UNDO1' THEN
END $$;

-- A condition on the id or the time leaves ten entries.
CREATE VIEW recent AS SELECT *, fields->>'device' AS name FROM xrange('pings') WHERE id > '4990-0';
SELECT entries_read(statement), statement FROM unnest(ARRAY[
	'UPDATE device d SET seen = id FROM recent r WHERE r.name = d.name',
	'DELETE FROM device d USING recent r WHERE r.name = d.name',
	'DELETE FROM device d WHERE NOT EXISTS (SELECT FROM recent r WHERE r.name = d.name)',
	'MERGE INTO device d USING recent r ON r.name = d.name WHEN MATCHED THEN UPDATE SET seen = id',
	'SELECT FROM device d JOIN recent USING (name) FOR UPDATE OF d',
	'SELECT FROM device d LEFT JOIN recent USING (name) FOR KEY SHARE OF d',
	$$DELETE FROM device USING xrevrange('pings') WHERE id <= to_timestamp(0.01) AND name = fields->>'n'$$]) statement;

-- So it does for a query that uses the whole row.
SELECT entries_read(statement), statement FROM unnest(ARRAY[
	$$SELECT to_jsonb(e) FROM xrange('pings') e WHERE id > '4990-0'$$,
	$$SELECT json_agg(e) FROM xrevrange('pings') e WHERE id <= to_timestamp(0.01)$$,
	$$SELECT count(e), count(*) FROM xrange('pings') e WHERE id > '4990-0'$$,
	$$SELECT e FROM xrange('pings') e ORDER BY id DESC LIMIT 10$$,
	$$SELECT name, e::text FROM device LEFT JOIN xrange('pings') e ON id = seen$$]) statement;
SELECT e, to_json(e), data->>'n' AS n FROM xrange('pings') e(at, data) WHERE at > '4998-0';
SELECT e FROM (SELECT e FROM xrange('pings') e WHERE id < '2-0'
	UNION ALL SELECT e FROM xrevrange('pings') e WHERE id > '4999-0') u;
SELECT n, e FROM unnest('{7-0,7-1}'::streamid[]) n LEFT JOIN xrange('pings') e ON id = n ORDER BY n;
WITH plain AS MATERIALIZED (SELECT * FROM xrange('pings'))
SELECT (SELECT array_agg(e::text ORDER BY e::text) FROM xrange('pings') e WHERE fields->>'device' = '3')
	= (SELECT array_agg(p::text ORDER BY p::text) FROM plain p WHERE fields->>'device' = '3') AS same;

-- And a join on the id one for each row.
SELECT entries_read($$DELETE FROM device USING xrange('pings') WHERE id = seen AND name > '6'$$);

-- The whole row has all fields, also if the statement names only one, and the columns of its alias.
BEGIN;
UPDATE device SET seen = e.at FROM xrange('pings') e(at, data)
WHERE e.at = '4999-0' AND name = data->>'device' RETURNING name, seen, to_json(e);
SELECT name, e FROM device JOIN xrevrange('pings') e ON id = seen
WHERE e IS NOT NULL AND name > '7' ORDER BY name FOR UPDATE OF device;

-- A count applies before the conditions.
DELETE FROM device USING xrange('pings', count => 3) WHERE id > '2-0' AND name = fields->>'device'
RETURNING name, id;

-- The statement does not see its own changes.
WITH moved AS (
	UPDATE device SET seen = id FROM xrange('pings') WHERE id = seen
	RETURNING xtrim('pings', 0) AS removed)
SELECT count(*), sum(removed) FROM moved;
ROLLBACK;

-- A join looks up its one entry beside any subquery, row policy, or view of an archive.
CREATE TABLE own_sale AS TABLE sale;
CREATE POLICY own ON own_sale USING (shop IN (SELECT name FROM device));
ALTER TABLE own_sale ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
CREATE TABLE archive(id streamid PRIMARY KEY, fields streamfields);
INSERT INTO archive SELECT * FROM xrange('pings', count => 1000);
CREATE VIEW all_pings AS
SELECT * FROM archive
UNION ALL
SELECT * FROM xrange('pings', '(' || (SELECT coalesce(max(id), '0') FROM archive));
ANALYZE own_sale, archive;
SELECT entries_read(statement), statement FROM unnest(ARRAY[
	$$SELECT fields, (SELECT 1) FROM sale JOIN xrange('pings') ON id = visit$$,
	$$SELECT fields FROM sale JOIN xrange('pings') ON id = visit WHERE shop IN (SELECT name FROM device)$$,
	$$SELECT * FROM sale WHERE visit IN (SELECT id FROM xrange('pings'))$$,
	$$SELECT * FROM sale WHERE EXISTS (SELECT FROM xrange('pings') WHERE id = visit)$$,
	$$SELECT * FROM sale WHERE NOT EXISTS (SELECT FROM xrange('pings') WHERE id = visit)$$,
	$$SELECT fields FROM own_sale JOIN xrange('pings') ON id = visit$$,
	$$SELECT fields FROM sale JOIN all_pings ON id = visit$$]) statement;

-- IN and EXISTS keep the order of the range that they filter, also if their subquery is unique.
CREATE TABLE flagged(flag streamid PRIMARY KEY);
INSERT INTO flagged VALUES ('20-0'), ('10-0'), ('30-0');
ANALYZE flagged;
SELECT id FROM xrevrange('pings') WHERE id IN (TABLE flagged) LIMIT 2;
SELECT id FROM xrange('pings') WHERE EXISTS (SELECT FROM flagged WHERE flag = id) LIMIT 2;
SELECT id FROM (SELECT id FROM xrevrange('pings') UNION ALL SELECT id FROM xrange('pings')) u
WHERE id IN (TABLE flagged) LIMIT 4;

-- Windows could not store the rows of these filters, so the range is read once, not for each row.
CREATE TABLE incident AS SELECT (n * 99 || '-0')::streamid AS since, false AS seen
FROM generate_series(1, 50) n;
ANALYZE incident;
CREATE FUNCTION is_alarm(n text) RETURNS boolean LANGUAGE plpgsql AS 'BEGIN RETURN n = ''4999''; END';
SELECT entries_read(format($$%s xrange('pings') WHERE id >= since AND fields->>'n' LIKE '%%999' AND %s$$,
		start, condition)), start, condition
FROM unnest(ARRAY['SELECT (SELECT 1), id FROM incident,', 'UPDATE incident SET seen = true FROM']) start,
	unnest(ARRAY[$$fields->>'n' NOT IN (SELECT name FROM device)$$, $$is_alarm(fields->>'n')$$]) condition
ORDER BY 2, 3;

SELECT xdrop('pings');
RESET ROLE;
SET client_min_messages = warning;
DROP OWNED BY regress_reporter;
DROP ROLE regress_reporter;
