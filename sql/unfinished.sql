-- Only a call or a stream that names DELREF lets trims and retention remove unfinished jobs.
SET search_path = public, stream;
SET synchronous_commit = off;
\pset format unaligned
\pset tuples_only on

-- Job n has the id n-0, from 1970.
CREATE PROCEDURE fill(key text, first int, last int) LANGUAGE sql AS $$
	SELECT xadd(key, fields('n', n), (n || '-0')::streampos) FROM generate_series(first, last) n $$;

-- Finishes `jobs` jobs, but parks those that are listed.
CREATE PROCEDURE run(key text, grp text, jobs int, park int[] DEFAULT '{}') LANGUAGE sql AS $$
	SELECT CASE WHEN (fields->>'n')::int = ANY (park) THEN xnack(key, grp, 'FATAL', id)
		ELSE xack(key, grp, id) END
	FROM xreadgroup(key, grp, 'w', count => jobs) $$;

CREATE FUNCTION kept(key text) RETURNS int4multirange LANGUAGE sql AS $$
	SELECT range_agg(int4range(n, n, '[]')) FROM xrange(key), CAST(fields->>'n' AS int) n $$;

-- What makes a queue.  Each has 50 jobs, of which 5 are finished.
CREATE TABLE kind (key text, of_stream jsonb, of_group jsonb);
INSERT INTO kind VALUES ('plain', '{}', '{}'), ('acked', '{"refs": "ACKED"}', '{}'),
	('retry', '{}', '{"retry": "1h"}'), ('backoff', '{}', '{"backoff": ["1h"]}'),
	('attempts', '{}', '{"max_deliveries": 3}'), ('named', '{"refs": "DELREF"}', '{"retry": "1h"}');
CREATE PROCEDURE renew() LANGUAGE plpgsql AS $$
DECLARE
	k kind;
BEGIN
	FOR k IN TABLE kind LOOP
		PERFORM xdrop(k.key);
		PERFORM xdeclare(k.key, k.of_stream), xgroup_declare(k.key, 'g', k.of_group);
		CALL fill(k.key, 1, 50);
		CALL run(k.key, 'g', 5);
	END LOOP;
END $$;
CALL renew();
SELECT key, xtrim(key, 10), kept(key) FROM kind;
CALL renew();
SELECT key, xadd(key, fields('n', 51), '51-0', maxlen => 10), kept(key) FROM kind;
CALL renew();
SELECT key, xadd_many(key, ARRAY[fields('n', 51)], minid => '30') > '0-0' FROM kind;
SELECT key, kept(key) FROM kind;

-- A trim that keeps nothing beyond its bound is silent.  Named removals remove.
SELECT xtrim('retry', minid => '6'), xtrim('retry', 46);
SELECT xtrim('retry', 40, refs => 'DELREF'), xtrim('retry', 30, refs => 'KEEPREF');
SELECT xdel('retry', '30-0'), (SELECT result FROM xdelex('retry', '31-0')), xtrim('retry', 0);

-- It sees what its own transaction has finished or declared.
BEGIN;
CALL run('backoff', 'g', 10);
SELECT xtrim('backoff', 10), kept('backoff');
SELECT xgroup_declare('plain', 'g', '{"retry": "1h"}'), xtrim('plain', 1);
SELECT xgroup_destroy('attempts', 'g'), xtrim('attempts', 1);
ROLLBACK;

-- xackdel leaves the job of another group.
CALL renew();
SELECT count(xgroup_create(key, 'other')) FROM kind;
SELECT kind.key, result FROM kind, xreadgroup(kind.key, 'g', 'w', count => 1) j,
	xackdel(kind.key, 'g', j.id);
SELECT result FROM xreadgroup('retry', 'g', 'w', count => 1) j,
	xackdel('retry', 'g', j.id, 'DELREF');
SELECT count(xdrop(key)) FROM kind;

-- Each limit applies in full without groups, and otherwise stops at any group.
CREATE PROCEDURE limited(key text, options jsonb) LANGUAGE plpgsql AS $$
BEGIN
	PERFORM xdrop(key), xdrop('log');
	PERFORM xgroup_declare(key, 'g'), xdeclare(key, '{"node_max_entries": 10}'),
		xdeclare('log', '{"node_max_entries": 10}');
	COMMIT;
	CALL fill(key, 1, 500);
	CALL fill('log', 1, 500);
	COMMIT;
	CALL run(key, 'g', 300, '{1,2,150}');
	COMMIT;
	PERFORM xdeclare(key, options), xdeclare('log', options);
	COMMIT;
	PERFORM xadd(key, fields('n', 501)), xadd('log', fields('n', 501));
	COMMIT;
	ASSERT NOT kept(key) @> 3, 'the append has removed nothing';
	CALL upkeep();		-- behind parked jobs, an append removes only a batch
	COMMIT;
	RAISE NOTICE 'kept: %, log is trimmed: %', kept(key), xlen('log') <= 30;
END $$;
CALL limited('s', '{"maxage": "1 day"}');
CALL limited('s', '{"maxbytes": 200}');
CALL limited('s', '{"maxlen": 10, "refs": "ACKED"}');
CALL limited('s', '{"maxlen": 10}');
SELECT lag, parked, missed FROM groups WHERE stream = 's';

-- A copy and an import are whole.
SELECT xcopy('s', 'copy'), ximport('imported', xexport('s'));
SELECT stream, kept(stream), options FROM options
WHERE stream IN ('copy', 'imported') AND grp IS NULL ORDER BY 1;

-- When the group has caught up, the limit and the parked jobs remain.
CALL run('s', 'g', 0);
CALL upkeep();
SELECT kept('s');

-- A parked job goes once it is finished, also behind another.
SELECT xdiscard('s', 'g', '2-0'), xredrive('s', 'g', '150-0');
CALL upkeep();
SELECT kept('s');
CALL run('s', 'g', 0);
CALL upkeep();
SELECT kept('s');

-- Parked jobs do not use up trim_limit, and a rollback loses no work.
SELECT xqueue('q', 'g', '{"dead_letter": null, "node_max_entries": 1}'), xexists('q-dead');
SELECT xdeclare('q', '{"maxage": null}');
CALL fill('q', 1, 20);
CALL run('q', 'g', 0, '{1,2,3,4,5}');
SELECT count(*) FROM xreadgroup('q', 'g', 'w');	-- parks them
SELECT xtrim('q', 1, approx => true, trim_limit => 3), kept('q');
BEGIN;
SELECT xadd('q', fields('n', 21), '21-0', maxlen => 5), kept('q');
ROLLBACK;
SELECT xadd('q', fields('n', 22), '22-0', maxlen => 5), kept('q');

-- An id that is pending without an entry holds nothing back.
SELECT count(*) FROM xreadgroup('q', 'g', 'w');
SELECT * FROM xdelex('q', '22-0', 'KEEPREF');
CALL fill('q', 23, 28);
CALL run('q', 'g', 0);
SELECT xadd('q', fields('n', 29), '29-0', maxlen => 2), kept('q');

-- DELREF is a hard cap until it is reset.
CALL limited('s', '{"maxlen": 10, "refs": "DELREF"}');
SELECT options, refs FROM options JOIN streams USING (stream) WHERE stream = 's' AND grp IS NULL;
SELECT xdeclare('s', '{"refs": null}');
SELECT options, refs FROM options JOIN streams USING (stream) WHERE stream = 's' AND grp IS NULL;

SELECT count(*) FROM xcheck();
SELECT count(xdrop(key)) FROM unnest('{s,log,q,copy,imported}'::text[]) key;
DROP ROUTINE fill, run, kept, renew, limited;
DROP TABLE kind;
