-- Jobs that keep coming back run in rounds, and new jobs run in between.  A slower machine changes
-- how many new jobs fit between two rounds, but no result.
SET search_path = public, stream;
SET synchronous_commit = off;
\pset format unaligned
\pset tuples_only on
CREATE ROLE regress_rounds;
GRANT INSERT ON streams TO regress_rounds;
SET ROLE regress_rounds;

CREATE PROCEDURE pg_temp.start(options jsonb, jobs int) LANGUAGE sql AS $$
	SELECT xdrop('rounds');
	SELECT xgroup_declare('rounds', 'g', options);
	SELECT xadd('rounds', fields('n', n, 'one', 1, 'pair', (n + 1) / 2, 'rest', n > 1), n || '-0')
	FROM generate_series(1, jobs) n $$;
CREATE FUNCTION pg_temp.n(id streamid) RETURNS int LANGUAGE sql AS $$
	SELECT split_part(id::text, '-', 1)::int $$;

-- The work of a slow job: a read that times out.
CREATE FUNCTION pg_temp.work_for(duration interval) RETURNS bigint LANGUAGE sql AS $$
	SELECT count(*) FROM xread('rounds', '$', block => duration) $$;

-- One read, in which the jobs up to `bad` fail and are due again before the next read.
CREATE PROCEDURE pg_temp.step(how text, batch int, bad int, INOUT got int[] = NULL)
LANGUAGE plpgsql AS $$
DECLARE
	ids streamid[];
	reported int;
BEGIN
	IF how = 'crash' THEN
		SELECT array_agg(id) FILTER (WHERE id IS NOT NULL), min(suspect) INTO ids, reported
		FROM xtake('rounds', 'g', 'c', batch);
		IF ids IS NULL AND reported IS NOT NULL THEN
			SELECT array_agg(id) INTO ids FROM xtake('rounds', 'g', 'c', 1, reported);
		END IF;
	ELSE
		SELECT array_agg(id) INTO ids FROM xreadgroup('rounds', 'g', 'c', count => batch,
			claim => CASE how WHEN 'claim' THEN interval '2ms' END);
	END IF;
	got = ARRAY(SELECT pg_temp.n(unnest(ids)));
	IF how IN ('rollback', 'crash') AND bad >= ANY (got) THEN
		ROLLBACK;
	ELSE
		PERFORM CASE WHEN pg_temp.n(id) > bad THEN xack('rounds', 'g', id)
			WHEN how = 'xnack' THEN xnack('rounds', 'g', 'FAIL', id)
			WHEN how = 'snooze' THEN xnack('rounds', 'g', 'SILENT', id, delay => '2ms') END
		FROM unnest(ids) id;
		COMMIT;
	END IF;
	PERFORM pg_temp.work_for('4ms') WHERE bad >= ANY (got);
END $$;

CREATE PROCEDURE pg_temp.steps(how text, n int, bad int, INOUT runs int[] = '{}')
LANGUAGE plpgsql AS $$
DECLARE
	got int[];
BEGIN
	FOR i IN 1..n LOOP
		CALL pg_temp.step(how, 1, bad, got);
		runs = runs || got;
	END LOOP;
END $$;

-- However three jobs fail, the sound ones finish, all three are retried, and no read is empty.
DO $$
DECLARE
	options jsonb;
	how text;
	batch int;
	got int[];
	runs int[];
	finished boolean;
	stuck text[];
BEGIN
	FOREACH options IN ARRAY ARRAY['{}', '{"order_key": "n"}', '{"fair_key": "one"}',
		'{"fair_key": "n", "order_key": "n"}', '{"priority_key": "one"}', '{"priority_key": "none"}',
		'{"max_active": 20, "max_deliveries": 1000}']
	LOOP
		stuck = '{}';
		FOREACH how IN ARRAY '{xnack, rollback, snooze, timeout, crash}'::text[] LOOP
			FOREACH batch IN ARRAY '{1, 4}'::int[] LOOP
				CALL pg_temp.start(options || '{"backoff": ["2ms"], "retry": "2ms"}', 12);
				COMMIT;
				runs = '{}';
				FOR i IN 1..100 LOOP
					CALL pg_temp.step(how, batch, 3, got);
					runs = runs || got;
					SELECT count(*) = 3 AND min(cardinality(array_positions(runs, pg_temp.n(id)))) > 2
					INTO finished FROM xjobs('rounds', 'g');
					EXIT WHEN finished OR got = '{}';
				END LOOP;
				IF NOT finished THEN
					stuck = stuck || format('%s by %s', how, batch);
				END IF;
			END LOOP;
		END LOOP;
		RAISE NOTICE '%: stuck: %', options, stuck;
	END LOOP;
END $$;

-- The same for a loop that uses one job of each batch, and returns the others.
DO $$
DECLARE
	options jsonb;
	how text;
	batch int;
	job streamid;
	runs int[];
	finished boolean;
	stuck text[];
BEGIN
	FOREACH options IN ARRAY ARRAY['{}', '{"order_key": "n"}', '{"fair_key": "one"}',
		'{"priority_key": "one"}']
	LOOP
		stuck = '{}';
		FOREACH how IN ARRAY '{SILENT, FAIL}'::text[] LOOP
			FOREACH batch IN ARRAY '{2, 5, 8, 100}'::int[] LOOP
				-- With SMALL_BATCH, seven jobs exactly fill the first part of a read.
				CALL pg_temp.start(options, CASE batch WHEN 8 THEN 7 ELSE 12 END);
				COMMIT;
				runs = '{}';
				FOR i IN 1..100 LOOP
					FOR job IN SELECT id FROM xconsume('rounds', 'g', 'c', count => batch) LOOP
						EXIT;
					END LOOP;
					PERFORM xnack('rounds', 'g', how, job, delay => '2ms') WHERE job < '5-0';
					COMMIT;
					PERFORM pg_temp.work_for('4ms') WHERE job < '5-0';
					runs = runs || pg_temp.n(job);
					SELECT count(*) = 4 AND min(cardinality(array_positions(runs, pg_temp.n(id)))) > 2
					INTO finished FROM xjobs('rounds', 'g');
					EXIT WHEN finished OR job IS NULL;
				END LOOP;
				IF NOT finished THEN
					stuck = stuck || format('%s by %s', how, batch);
				END IF;
			END LOOP;
		END LOOP;
		RAISE NOTICE '%: stuck: %', options, stuck;
	END LOOP;
END $$;

-- The second retry begins a round.  Without backoff, a job keeps its place.
CALL pg_temp.start('{"backoff": ["2ms"]}', 9);
CALL pg_temp.steps('xnack', 4, 1);
CALL pg_temp.start('{}', 9);
CALL pg_temp.steps('xnack', 6, 1);
CALL pg_temp.steps('rollback', 6, 1);

-- A deferred job keeps its key and its priority.
CALL pg_temp.start('{"backoff": ["2ms"], "order_key": "pair"}', 9);
CALL pg_temp.steps('xnack', 4, 1);
CALL pg_temp.start('{"backoff": ["2ms"], "order_key": "pair"}', 9);
CALL pg_temp.steps('rollback', 4, 1);
CALL pg_temp.start('{"backoff": ["2ms"], "priority_key": "pair"}', 9);
CALL pg_temp.steps('xnack', 7, 1);
CALL pg_temp.start('{"backoff": ["2ms"], "priority_key": "pair"}', 9);
CALL pg_temp.steps('rollback', 7, 1);

-- New jobs go first for as long as they have waited, and no longer.
DO $$
DECLARE
	options jsonb;
	got int[];
	began tstzrange;
	first_new tstzrange;
	t timestamptz;
	last_new timestamptz;
BEGIN
	FOREACH options IN ARRAY ARRAY['{}', '{"fair_key": "one"}'] LOOP
		CALL pg_temp.start(options || '{"backoff": ["2ms"]}', 2000);
		COMMIT;
		CALL pg_temp.steps('xnack', 2, 1, got);
		t = clock_timestamp();
		CALL pg_temp.step('xnack', 1, 1, got);
		began = tstzrange(t, clock_timestamp());
		PERFORM pg_temp.work_for('200ms');
		t = clock_timestamp();
		CALL pg_temp.step('xnack', 1, 1, got);
		first_new = tstzrange(t, clock_timestamp());
		WHILE got[1] > 1 LOOP
			last_new = t;
			PERFORM pg_temp.work_for('10ms');
			t = clock_timestamp();
			CALL pg_temp.step('xnack', 1, 1, got);
		END LOOP;
		RAISE NOTICE 'long enough: %, not too long: %',
			clock_timestamp() - lower(first_new) > lower(first_new) - upper(began) - interval '5ms',
			last_new - upper(first_new) < upper(first_new) - lower(began) + interval '5ms';
	END LOOP;
END $$;

-- They keep that time if a second worker takes a retry while the first holds their key.
CALL pg_temp.start('{"backoff": ["2ms"], "order_key": "rest"}', 2000);
DO $$
DECLARE
	got int[];
	t timestamptz;
BEGIN
	CALL pg_temp.steps('xnack', 3, 1, got);
	PERFORM pg_temp.work_for('200ms');
	t = clock_timestamp();
	CALL pg_temp.step('timeout', 1, 2, got);
	CALL pg_temp.steps('xnack', 1, 1, got);
	RAISE NOTICE 'the workers get %', got;
	PERFORM xack('rounds', 'g', '2-0');
	COMMIT;
	LOOP
		CALL pg_temp.step('xnack', 1, 1, got);
		EXIT WHEN got[1] = 1;
		PERFORM pg_temp.work_for('10ms');
	END LOOP;
	RAISE NOTICE 'long enough: %', clock_timestamp() - t > '195ms';
END $$;

-- A read that a limit turns away does not end the round.
CALL pg_temp.start('{"backoff": ["2ms"], "max_active": 1}', 9);
CALL pg_temp.steps('xnack', 2, 1);
BEGIN;
SELECT id FROM xreadgroup('rounds', 'g', 'c');
SELECT count(*) FROM xreadgroup('rounds', 'g', 'c');
SELECT xnack('rounds', 'g', 'FAIL', '1-0');
COMMIT;
SELECT FROM pg_temp.work_for('4ms');
CALL pg_temp.steps('xnack', 1, 1);

-- `claim` rotates the idle entries, and takes all of them before a new one.
CALL pg_temp.start('{}', 9);
CALL pg_temp.step('claim', 3, 3);
CALL pg_temp.steps('claim', 8, 3);
CALL pg_temp.step('claim', 4, 3);

-- Reads pass a tenant's deferred jobs only once, but find one that is handed back among them.
CALL pg_temp.start('{"fair_key": "one"}', 2000);
DO $$
DECLARE
	got int[];
	before bigint;
BEGIN
	CALL pg_temp.step('snooze', 1500, 1500, got);
	CALL pg_temp.step('snooze', 1400, 1500, got);
	CALL pg_temp.step('snooze', 1, 1500, got);
	SELECT examined INTO before FROM order_keys WHERE stream = 'rounds';
	CALL pg_temp.steps('snooze', 5, 1500, got);
	RAISE NOTICE '%, cheap: %', got,
		(SELECT examined - before < 100 FROM order_keys WHERE stream = 'rounds');
END $$;
SELECT xnack('rounds', 'g', 'SILENT', '700-0', delay => '0');
CALL pg_temp.steps('snooze', 2, 1500);

-- Reads that leave suspects out pass 2, between two deferred jobs.  It is still next for the others.
CALL pg_temp.start('{"fair_key": "one"}', 6);
CALL pg_temp.step('snooze', 6, 6);
CALL pg_temp.step('snooze', 6, 6);
SELECT xnack('rounds', 'g', 'SILENT', '{4-0,5-0,6-0}', delay => '0', retrycount => 1);
SELECT xnack('rounds', 'g', 'FAIL', '2-0', delay => '0', retrycount => 2, reason => 'timed out');
SELECT id FROM xtake('rounds', 'g', 'c', 1, suspects => 0);
SELECT id FROM xtake('rounds', 'g', 'c', 1, suspects => 0);
SELECT id, suspect FROM xtake('rounds', 'g', 'c', 1);

-- A tenant whose only job has come due during its round keeps its turn.  Job 2 stays active.
CREATE PROCEDURE pg_temp.own_turns(INOUT turns int = 0) LANGUAGE plpgsql AS $$
DECLARE
	job streamid;
BEGIN
	CALL pg_temp.start('{"fair_key": "rest"}', 1);
	PERFORM xadd('rounds', fields('rest', CASE WHEN n = 2 THEN 'slow' ELSE 'busy' END), n || '-0')
	FROM generate_series(2, 20) n;
	FOR i IN 1..13 LOOP
		COMMIT;
		job = id FROM xreadgroup('rounds', 'g', 'c', count => 1);
		COMMIT;
		IF job = '1-0' THEN
			turns = turns + 1;
			PERFORM xnack('rounds', 'g', 'SILENT', job, delay => '2ms');
			COMMIT;
			PERFORM pg_temp.work_for('5ms');
		ELSIF job <> '2-0' THEN
			PERFORM xack('rounds', 'g', job);
		END IF;
	END LOOP;
END $$;
CALL pg_temp.own_turns();

SELECT xdrop('rounds');
RESET ROLE;
DROP OWNED BY regress_rounds;
DROP ROLE regress_rounds;
