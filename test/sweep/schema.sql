-- The SQL side of the size sweep: it builds jobs in a state, and reports what has become of them.
-- A job's field "job" is its original id, and "chosen" says whether the call is meant for it.

-- Many cases use the same entries.
CREATE TABLE input(size int, layout text, ids streamid[], others streamid[], entries streamfields[]);
ALTER TABLE input ALTER ids SET STORAGE external, ALTER others SET STORAGE external,
	ALTER entries SET STORAGE external;

CREATE FUNCTION input(n int, how text) RETURNS input LANGUAGE plpgsql AS $$
DECLARE
	made input;
BEGIN
	SELECT * INTO made FROM input WHERE size = n AND layout = how;
	IF NOT FOUND THEN
		INSERT INTO input
		SELECT n, how, array_agg(id::streamid), array_agg(id::streamid) FILTER (WHERE NOT chosen),
			array_agg(fields('job', id, 'chosen', chosen, 'tenant', i % 499, 'priority', i % 7 - 3,
				'body', md5(id)))
		FROM generate_series(1, CASE how WHEN 'adjacent' THEN n + 2 ELSE 2 * n + 1 END) i,
			LATERAL (SELECT 1000 + i / 10 || '-' || i % 10,
				CASE how WHEN 'adjacent' THEN i BETWEEN 2 AND n + 1 ELSE i % 2 = 0 END) j(id, chosen)
		RETURNING * INTO made;
	END IF;
	RETURN made;
END $$;

-- Fills a stream, and brings its jobs into a state in the group g.  The group "other" never reads.
-- The jobs that are not chosen get the state "rest": the same one, finished or deleted.
-- Returns the ids of the chosen jobs.
CREATE PROCEDURE build(key text, n int, layout text, state text, rest text, options jsonb,
	INOUT chosen text DEFAULT NULL) LANGUAGE plpgsql AS $$
DECLARE
	i input := input(n, layout);
	ids streamid[] := i.ids;
	others streamid[] := i.others;
BEGIN
	IF state IN ('letter', 'orphan') THEN
		options := options || jsonb_build_object('max_deliveries', 5, 'dead_letter', key || ':dead');
	END IF;
	-- With order_key, no read could make all jobs pending.
	PERFORM xgroup_declare(key, 'g', options - 'order_key'), xgroup_declare(key, 'other');
	COMMIT;

	IF state = 'delayed' THEN
		SELECT array_agg(id), array_agg(id) FILTER (WHERE e->>'chosen' = 'f') INTO ids, others
		FROM ROWS FROM (xschedule_many(key, i.entries, now() + '1 day'), unnest(i.entries)) s(id, e);
	ELSE
		PERFORM count(*) FROM xadd_many(key, i.entries, ids);
	END IF;
	COMMIT;

	IF state NOT IN ('waiting', 'delayed') THEN
		LOOP
			PERFORM FROM xreadgroup(key, 'g', 'old', count => 0);
			EXIT WHEN NOT FOUND;
			COMMIT;
		END LOOP;
	END IF;
	SELECT array_agg(id ORDER BY id) INTO ids
	FROM (SELECT unnest(ids) EXCEPT SELECT unnest(others)) s(id);
	chosen := array_to_string(ids, ' ');

	CASE
		WHEN rest = state THEN ids := ids || others;
		WHEN state = 'delayed' THEN PERFORM xcancel(key, 'g', others, all_groups => true);
		WHEN rest = 'deleted' THEN PERFORM xdel(key, others);
		WHEN state = 'waiting' THEN PERFORM xcancel(key, 'g', others);
		ELSE PERFORM xack(key, 'g', others);
	END CASE;
	COMMIT;

	CASE state
		WHEN 'retrying' THEN PERFORM xnack(key, 'g', 'FAIL', ids, delay => '1 day', reason => 'busy');
		WHEN 'due' THEN PERFORM xnack(key, 'g', 'FAIL', ids, reason => 'busy');
		WHEN 'parked', 'letter', 'orphan' THEN PERFORM xnack(key, 'g', 'FATAL', ids, reason => 'bad');
		WHEN 'finished' THEN PERFORM xack(key, 'g', ids);
		WHEN 'deleted' THEN PERFORM xdel(key, ids);
		ELSE NULL;
	END CASE;
	COMMIT;
	IF state IN ('letter', 'orphan') THEN
		PERFORM xreclaim(key, 'g', '1 day', count => cardinality(ids));
		COMMIT;
	END IF;
	IF state = 'orphan' THEN
		PERFORM xdel(key, ids);
	ELSIF state = 'parked' THEN
		-- Without this limit, FATAL has parked them at once.  With it, no read takes them over.
		options := options || '{"max_deliveries": 5}';
	END IF;
	PERFORM xgroup_declare(key, 'g', options);
END $$;

-- The id of an entry, if the fields are its own.
CREATE FUNCTION job(id streamid, fields streamfields) RETURNS text LANGUAGE sql
RETURN CASE WHEN fields->>'job' = id::text THEN id::text ELSE 'wrong fields' END;

-- The same for the jobs in a row of xtake_text.
CREATE FUNCTION jobs_in(line text) RETURNS SETOF text LANGUAGE sql BEGIN ATOMIC
	SELECT CASE WHEN m[2]::json->>'job' = m[1] THEN m[1] ELSE 'wrong fields' END
	FROM regexp_matches(line, '\x1e(\S+) \d+ ?([^\x1e]*)', 'g') m;
END;

-- How many jobs are where.  "repeated" counts those that a group lists more than once.
CREATE FUNCTION census(key text) RETURNS TABLE (what text, n bigint) LANGUAGE plpgsql AS $$
BEGIN
	-- A background worker appends the delayed jobs that are due.
	WHILE EXISTS (SELECT FROM delayed WHERE stream = key AND due <= clock_timestamp()) LOOP
		PERFORM pg_sleep(0.01);
	END LOOP;
	RETURN QUERY
	WITH j AS (
		SELECT coalesce(fields->>'chosen', 't') AS chosen, fields->>'job' AS job,
			CASE WHEN state = 'active' THEN 'held by ' || consumer
				WHEN state = 'retrying' AND due > now() + '1 hour' THEN 'retrying'
				WHEN state IN ('waiting', 'retrying') THEN 'ready'
				ELSE state END AS label
		FROM xjobs(key, 'g') WHERE EXISTS (SELECT FROM xinfo_groups(key) WHERE name = 'g'))
	SELECT concat(chosen, ' ', label), count(*) FROM j GROUP BY chosen, label
	UNION ALL SELECT 'repeated', count(job) - count(DISTINCT job COLLATE "C") FROM j;
	RETURN QUERY SELECT (fields->>'chosen') || ' entries', count(*) FROM xrange(key) GROUP BY 1;
	RETURN QUERY VALUES ('length', xlen(key)), ('letters', xlen(key || ':dead'));
	RETURN QUERY SELECT 'other', lag + pending FROM xinfo_groups(key) WHERE name = 'other';
END $$;

-- Consumes all jobs that are ready, and counts them and the different ones.  Active and retrying
-- jobs are acknowledged first, since they block their order_key.
CREATE PROCEDURE drain(key text, INOUT jobs int DEFAULT 0, INOUT different int DEFAULT 0)
LANGUAGE plpgsql AS $$
DECLARE
	seen text[];
	batch text[];
BEGIN
	IF NOT EXISTS (SELECT FROM xinfo_groups(key) WHERE name = 'g') THEN
		RETURN;
	END IF;
	PERFORM xack(key, 'g', ARRAY(
		SELECT id FROM xjobs(key, 'g', 'active')
		UNION ALL SELECT id FROM xjobs(key, 'g', 'retrying') WHERE due > now() + '1 hour'));
	COMMIT;
	LOOP
		SELECT array_agg(fields->>'job') INTO batch FROM xconsume(key, 'g', 'drain', count => 0);
		COMMIT;
		EXIT WHEN batch IS NULL;
		seen := seen || batch;
	END LOOP;
	SELECT count(*), count(DISTINCT job COLLATE "C") INTO jobs, different FROM unnest(seen) job;
END $$;

-- Names for cases about many streams, groups or consumers.
CREATE FUNCTION names(prefix text, n int) RETURNS text[] LANGUAGE sql
RETURN ARRAY(SELECT prefix || ':' || i FROM generate_series(1, n) i);

-- Streams with a group and an entry.  One transaction would lack the memory to create 20,000.
CREATE PROCEDURE build_streams(keys text[]) LANGUAGE plpgsql AS $$
BEGIN
	FOR i IN 1..cardinality(keys) BY 1000 LOOP
		PERFORM xgroup_declare(k, 'g'), xadd(k, '{"a": "b"}', '1-0') FROM unnest(keys[i:i + 999]) k;
		COMMIT;
	END LOOP;
END $$;

CREATE FUNCTION entries(n int) RETURNS streamfields[] LANGUAGE sql
RETURN ARRAY(SELECT fields('n', i) FROM generate_series(1, n) i);

-- A case has the stream with its name, and those whose names add a colon and more.
CREATE FUNCTION streams_of(key text) RETURNS SETOF text LANGUAGE sql
BEGIN ATOMIC
	SELECT name FROM stream.catalog WHERE name = key OR starts_with(name, key || ':');
END;
