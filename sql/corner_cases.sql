-- Rare paths, each of which no other test takes.
SET search_path = public, stream;
\pset format unaligned
\pset tuples_only on
\set VERBOSITY terse
SELECT count(xadd('corner', fields('n', n), n || '-0')) FROM generate_series(1, 6) n;
SELECT xgroup_declare('corner', 'g');

-- A query that is known to drop rows is refused before its loop has run for any of them.
DO $$ DECLARE e record; BEGIN
	FOR e IN SELECT id FROM (SELECT * FROM xconsume('corner', 'g', 'w') LIMIT 100) b ORDER BY fields->>'n' LIMIT 2 LOOP
		RAISE NOTICE 'ran %', e.id;
	END LOOP;
END $$;

-- Two functions hide the read from the planner, which then caches its rows.
CREATE FUNCTION corner_inner(key text) RETURNS SETOF streamid LANGUAGE plpgsql AS $$ BEGIN
	RETURN QUERY SELECT id FROM xconsume(key, 'g', 'w', 1);
END $$;
CREATE FUNCTION corner_outer(key text) RETURNS SETOF streamid LANGUAGE plpgsql AS $$ BEGIN
	RETURN QUERY SELECT * FROM corner_inner(key);
END $$;
CREATE TABLE corner_slots AS SELECT 'corner' AS key FROM generate_series(1, 5);
ANALYZE corner_slots;
SELECT id FROM corner_slots, corner_outer(key) id;
SELECT lag, pending FROM groups WHERE stream = 'corner';

-- A job that was corrected, and whose first entry is deleted, is not called gone.
SELECT xreplace('corner', 'g', '6-0', '{"n": 60}') > '6-0';
SELECT xdel('corner', '6-0');
SELECT state FROM xjob('corner', '6-0');

-- A JSON string that looks like another type stays a string, in json as in jsonb.
SELECT xadd('corner3', pack_json('{"a": "1", "b": "true"}')) IS NOT NULL;
CREATE FOREIGN TABLE corner3(a json, b jsonb) SERVER stream;
SELECT * FROM corner3;

DROP FOREIGN TABLE corner3;
DROP TABLE corner_slots;
DROP FUNCTION corner_inner, corner_outer;
SELECT xdrop('corner'), xdrop('corner3');
