-- Consuming reads inside random queries, run in random ways.  No layer filters or multiplies rows,
-- so each job must be returned exactly once, by the query or by a later read, as a first attempt.
-- A query may be rejected instead.  The seed is the environment variable SEED.
SET search_path = public, stream;
SET client_min_messages = error;
SET jit = off;
\set seed 1
\getenv seed SEED
SELECT set_config('shapes.seed', :'seed', false) IS NULL, setseed(1 / (1 + abs(:seed)::float));

CREATE TABLE done(id streamid);
CREATE TABLE known AS SELECT (n || '-0')::streamid AS id FROM generate_series(1, 12) n;
CREATE TABLE slots AS SELECT 'jobs' AS queue FROM generate_series(1, 3);
ANALYZE known, slots;
CREATE TABLE trial(sink text, rejected boolean, partial boolean);
CREATE FUNCTION pick(VARIADIC choices text[]) RETURNS text
	RETURN choices[1 + floor(random() * cardinality(choices))];
CREATE FUNCTION upto(n int) RETURNS int RETURN 1 + floor(random() * n);

-- A simple query streams its rows and makes one call.  Only then may it have a count.
CREATE FUNCTION random_query(simple boolean) RETURNS text LANGUAGE plpgsql AS $f$
DECLARE
	source text = format(pick($$xconsume(KEY, 'g', %s)$$, $$xconsume(KEY, 'g', %s)$$,
		$$xreadgroup(KEY, 'g', %s, noack => true)$$, $$xreadgroup_many(ARRAY[KEY], 'g', %s, noack => true)$$),
		pick($$'w'$$, $$'w' || random()$$) || CASE WHEN simple THEN pick(', count => 100', ', count => 7') ELSE '' END);
	q text = pick('SELECT id FROM %s', 'SELECT id FROM %s WITH ORDINALITY',
		$$SELECT (to_jsonb(j)->>'id')::streamid AS id FROM %s j$$, 'SELECT (%s).id',
		'SELECT id FROM ROWS FROM (%s, generate_series(1, 1)) WHERE id IS NOT NULL');
	layer text;
BEGIN
	IF NOT simple AND random() < 0.7 THEN		-- a batch without a count
		q = 'SELECT id FROM (SELECT * FROM %s LIMIT 100) b';
	END IF;
	q = format(q, source);
	IF NOT simple AND random() < 0.25 THEN
		q = format('SELECT id FROM slots, LATERAL (%s %s) s', q, pick('', 'LIMIT 2'));
		q = replace(q, 'KEY', 'queue');
	END IF;
	q = replace(q, 'KEY', $$'jobs'$$);
	FOR i IN 1 .. upto(4) - 1 LOOP
		layer = pick('SELECT id FROM (%s) s LIMIT ' || upto(14), 'SELECT id FROM (%s) s OFFSET 0',
			'WITH j AS (%s) SELECT id FROM j', $$SELECT id FROM (%s) s WHERE id > '0-0'$$);
		IF NOT simple AND random() < 0.6 THEN
			layer = pick('SELECT id FROM (%s) s ORDER BY id DESC', 'SELECT DISTINCT id FROM (%s) s',
				'SELECT id FROM (%s) s JOIN known USING (id)', 'SELECT id FROM known WHERE id IN (%s)',
				'SELECT id FROM (SELECT id, count(*) OVER () n FROM (%s) s) s WHERE n > 0',
				'(%s) UNION ALL SELECT id FROM known WHERE random() < 0', 'function', 'function');
		END IF;
		IF layer = 'function' THEN
			EXECUTE format('CREATE OR REPLACE FUNCTION pg_temp.f%s() RETURNS SETOF streamid ', i) ||
				format(pick('LANGUAGE sql AS %1$L', 'STABLE LANGUAGE sql AS %1$L', 'LANGUAGE plpgsql AS %2$L'),
					q, format('BEGIN RETURN QUERY %s; END', q));
			q = format(pick('SELECT id FROM pg_temp.f%s() id', 'SELECT pg_temp.f%s() AS id'), i);
		ELSE
			q = format(layer, q);
		END IF;
	END LOOP;
	IF NOT simple AND random() < 0.3 THEN
		q = format('SELECT id FROM (%s) s LIMIT %s', q, upto(14));
	END IF;
	RETURN q;
END $f$;

-- Runs the query and records the rows that it gets to see.
CREATE FUNCTION run(sink text, q text) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
	wanted int = upto(14);
	c refcursor;
	job streamid;
BEGIN
	CASE sink
	WHEN 'INSERT' THEN
		EXECUTE 'INSERT INTO done ' || q;
	WHEN 'INTO' THEN
		EXECUTE format('DO %L', format('DECLARE job streamid; BEGIN SELECT * INTO job FROM (%s) s;
			INSERT INTO done SELECT job WHERE FOUND; END', q));
	WHEN 'FOR' THEN
		FOR job IN EXECUTE q LOOP
			INSERT INTO done VALUES (job);
			wanted = wanted - 1;
			EXIT WHEN wanted = 0;
		END LOOP;
	WHEN 'FETCH' THEN
		OPEN c FOR EXECUTE q;
		FOR i IN 1 .. wanted LOOP
			FETCH c INTO job;
			INSERT INTO done SELECT job WHERE FOUND;
		END LOOP;
		CLOSE c;
	END CASE;
END $$;

DO $$
DECLARE
	sink text;
	q text;
	rejected boolean;
	job streamid;
	seen int;
	jobs streamid[];
BEGIN
	FOR i IN 1 .. 600 LOOP
		DELETE FROM done;
		PERFORM xdrop('jobs');
		PERFORM xadd('jobs', fields('n', 1), id::text) FROM (SELECT id FROM known ORDER BY id) k;
		PERFORM xgroup_create('jobs', 'g');
		IF random() < 0.3 THEN
			PERFORM xnack('jobs', 'g', 'SILENT', id) FROM xreadgroup('jobs', 'g', 'w', count => upto(12));
		END IF;
		COMMIT;

		PERFORM set_config(name, (random() < 0.6)::text, true)
		FROM unnest('{enable_hashjoin,enable_mergejoin,enable_hashagg,enable_material}'::text[]) name;
		sink = pick('INSERT', 'INTO', 'FOR', 'FETCH', 'COMMIT');
		q = random_query(sink = 'COMMIT' OR random() < 0.2);
		rejected = false;
		IF sink = 'COMMIT' THEN
			FOR job IN EXECUTE q LOOP
				INSERT INTO done VALUES (job);
				IF random() < 0.3 THEN COMMIT; END IF;
			END LOOP;
		ELSE
			BEGIN
				PERFORM run(sink, q);
			EXCEPTION WHEN feature_not_supported THEN
				rejected = true;
			END;
		END IF;
		COMMIT;

		seen = count(*) FROM done;
		INSERT INTO done SELECT id FROM xreadgroup('jobs', 'g', 'next') WHERE deliveries = 0;
		jobs = ARRAY(SELECT id FROM done ORDER BY id);
		IF jobs <> ARRAY(SELECT id FROM known ORDER BY id) THEN
			RAISE 'SEED=%: % of % (rejected: %) leaves %', current_setting('shapes.seed'), sink, q, rejected, jobs
			USING DETAIL = ARRAY(SELECT prosrc FROM pg_proc WHERE pronamespace = pg_my_temp_schema() ORDER BY proname);
		END IF;
		INSERT INTO trial VALUES (sink, rejected, seen BETWEEN 1 AND 11);
	END LOOP;
END $$;

-- Rejecting everything would pass the check above.
SELECT sink, avg(rejected::int) < 0.5 AS mostly_accepted, bool_or(rejected) AS some_rejected,
	bool_or(partial) AS some_partial
FROM trial GROUP BY sink ORDER BY sink;

SELECT xdrop('jobs');
DROP FUNCTION run, random_query, pick, upto;
DROP TABLE done, known, slots, trial;
DISCARD TEMP;
