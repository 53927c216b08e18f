-- Retention and trims pass pending jobs, and delete the finished entries behind them in runs.
SET search_path = public, stream;
SET synchronous_commit = off;
\pset format unaligned
\pset tuples_only on

-- Job n has the id n-0, from 1970.
CREATE PROCEDURE fill(key text, first int, last int) LANGUAGE sql AS $$
	SELECT xadd(key, fields('n', n), (n || '-0')::streampos) FROM generate_series(first, last) n $$;

-- Finishes `jobs` jobs, but snoozes those that are listed.
CREATE PROCEDURE run(key text, jobs int, snooze int[] DEFAULT '{}') LANGUAGE sql AS $$
	SELECT CASE WHEN (fields->>'n')::int = ANY (snooze)
		THEN xnack(key, 'g', 'SILENT', id, delay => '30 days') ELSE xack(key, 'g', id) END
	FROM xreadgroup(key, 'g', 'w', count => jobs) $$;

CREATE FUNCTION kept(key text) RETURNS int4multirange LANGUAGE sql AS $$
	SELECT range_agg(int4range(n, n, '[]')) FROM xrange(key), CAST(fields->>'n' AS int) n $$;

-- Jobs 1 and 250 are snoozed, 401 is retrying, 402 is active, and those above 600 are waiting.
CREATE PROCEDURE renew() LANGUAGE plpgsql AS $$
BEGIN
	PERFORM xdrop('q');
	PERFORM xgroup_declare('q', 'g', '{"retry": "1h"}');
	CALL fill('q', 1, 700);
	CALL run('q', 400, '{1,250}');
	PERFORM FROM xreadgroup('q', 'g', 'w', count => 2);
	PERFORM xnack('q', 'g', 'FAIL', '401-0', delay => '6h');
	CALL run('q', 198);
END $$;

-- Every kind of limit and trim passes them, and stops at the first waiting job.
CREATE PROCEDURE after(command text) LANGUAGE plpgsql AS $$
BEGIN
	CALL renew();
	COMMIT;
	EXECUTE command;
	COMMIT;
	CALL upkeep();
	RAISE NOTICE 'kept: %, missed: %', kept('q'), (SELECT missed FROM groups WHERE stream = 'q');
END $$;
CALL after($$SELECT xdeclare('q', '{"maxlen": 150}')$$);
CALL after($$SELECT xdeclare('q', '{"maxage": "1 day"}')$$);
CALL after($$SELECT xdeclare('q', '{"maxbytes": 1}')$$);
CALL after($$SELECT xtrim('q', 150)$$);
CALL after($$SELECT xtrim('q', minid => '650')$$);
CALL after($$SELECT xtrim('q', minid => '650', refs => 'ACKED')$$);
CALL after($$SELECT xadd('q', fields('n', 701), '701-0', maxlen => 150)$$);

-- A transaction sees its own runs, also when a later trim ends inside one or a savepoint undoes it.
CALL renew();
BEGIN;
SELECT xdel('q', '120-0'), xtrim('q', minid => '180');
SAVEPOINT s;
SELECT xtrim('q', minid => '480'), kept('q'), xlen('q'), xcount('q', '50', '260');
ROLLBACK TO s;
SELECT kept('q'), xlen('q'), xcount('q', '50', '260'), xdel('q', '50-0');
SELECT xtrim('q', minid => '50', refs => 'DELREF'), xtrim('q', 500, refs => 'DELREF'), kept('q');
COMMIT;
SELECT kept('q'), xlen('q');

-- A group that is created or rewound afterwards gets only what is left.
CALL renew();
BEGIN;
SELECT xtrim('q', minid => '580'), xgroup_create('q', 'late', '50');
SELECT count(*) FROM xreadgroup('q', 'late', 'w', count => 5);
SELECT grp, lag FROM groups WHERE stream = 'q' ORDER BY 1;
COMMIT;
SELECT grp, lag, missed FROM groups WHERE stream = 'q' ORDER BY 1;

-- An id that is pending without an entry stays so.
CALL renew();
SELECT result FROM xdelex('q', '250-0', 'KEEPREF');
SELECT xtrim('q', minid => '300'), kept('q'), (SELECT count(*) FROM xpending('q', 'g'));

-- Appends alone keep a queue level, though each job is passed while it is pending, and finishes
-- later.  The first never does.
CREATE PROCEDURE churn(held int, options jsonb, maxlen int) LANGUAGE plpgsql AS $$
DECLARE
	most bigint := 0;
BEGIN
	PERFORM xdrop('q');
	PERFORM xgroup_declare('q', 'g', '{"retry": "1h"}'), xdeclare('q', options);
	FOR n IN 1 .. 2500 LOOP
		PERFORM xadd('q', fields('n', n), (n || '-0')::streampos, maxlen => maxlen);
		COMMIT;
		PERFORM FROM xreadgroup('q', 'g', 'w');
		PERFORM xack('q', 'g', (greatest(n - held, 2) || '-0')::streamid) WHERE n > held + 1;
		COMMIT;
		most := greatest(most, xlen('q'));
	END LOOP;
	RAISE NOTICE 'level: %, none is lost: %', most < held + 350,
		(SELECT count(*) = held + 1 FROM xpending('q', 'g') JOIN xrange('q') USING (id));
END $$;
CALL churn(30, '{}', 10);
CALL churn(300, '{}', 10);
CALL churn(300, '{"maxlen": 10}', NULL);

SELECT count(*) FROM xcheck();
SELECT xdrop('q');
DROP ROUTINE fill, run, kept, renew, after, churn;
