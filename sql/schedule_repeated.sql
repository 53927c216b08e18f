-- A row trigger may ask for the same delayed entry any number of times.
SET search_path = public, stream;

-- Buffers touched by so many calls with one key, each with a time and fields of its own.
CREATE FUNCTION pg_temp.cost(key text, calls int, replace boolean) RETURNS bigint
LANGUAGE plpgsql AS $$
DECLARE
	plan json;
BEGIN
	EXECUTE format($q$EXPLAIN (ANALYZE, BUFFERS, FORMAT JSON)
		SELECT count(xschedule('again', fields('n', n), timestamptz '2900-01-01' + n * interval '1 s',
			%L, %L)) FROM generate_series(1, %s) n$q$, key, replace, calls) INTO plan;
	RETURN (plan->0->'Plan'->>'Shared Hit Blocks')::bigint;
END $$;

SELECT count(xschedule('again', '{"n":0}', '2900-01-01', key))
FROM unnest('{old 1,old 2,old 3,old 4}'::text[]) key;
SELECT kind, replace,
	pg_temp.cost(kind || ' ' || n, 3000, replace) <
	20 * pg_temp.cost(kind || ' ' || n + 1, 300, replace) AS linear
FROM (VALUES ('old', 1, false), ('old', 3, true), ('new', 1, false), ('new', 3, true))
	v(kind, n, replace);
SELECT dedup_key, fields, due - '2900-01-01' AS later FROM delayed
WHERE stream = 'again' ORDER BY dedup_key;

-- An ignored call writes no row version.
SELECT ctid AS version FROM stream.delay WHERE dedup_key = 'old 1' \gset
SELECT xschedule('again', '{"n":1}', '2900-01-01', 'old 1') = id AS same_id, ctid = :'version' AS same_row
FROM stream.delay WHERE dedup_key = 'old 1';
SELECT xdrop('again');

-- Repeated replacements follow savepoints and cancellations, and keep large fields.
CREATE FUNCTION pg_temp.put(value text, at timestamptz DEFAULT '2900-01-01') RETURNS void
LANGUAGE plpgsql AS $$ BEGIN PERFORM xschedule('again', fields('v', value), at, 'k', true); END $$;
CREATE TEMP VIEW waiting AS SELECT left(fields->>'v', 8) AS v, length(fields->>'v') FROM delayed
WHERE stream = 'again' AND dedup_key = 'k';
BEGIN;
SELECT pg_temp.put('one'), pg_temp.put('two');
SAVEPOINT s;
SELECT pg_temp.put('three');
TABLE waiting;
ROLLBACK TO s;
TABLE waiting;
SELECT pg_temp.put(string_agg(md5(n::text), '')) FROM generate_series(1, 1000) n;
TABLE waiting;
DELETE FROM delayed WHERE stream = 'again';
SELECT pg_temp.put('four'), pg_temp.put('five', '2000-01-01');
TABLE waiting;
SELECT FROM add_due();
SELECT fields FROM xrange('again');
SELECT pg_temp.put('six'), pg_temp.put('seven');
COMMIT;
SELECT pg_temp.put('eight');
TABLE waiting;
SELECT xdrop('again');
