-- One tenant's outage trips the circuit breaker.  Its probes must find the other tenants' jobs.
SET search_path = public, stream;
SET synchronous_commit = off;
\pset format unaligned
\pset tuples_only on
CREATE PROCEDURE pg_temp.add(tenant text, n int) LANGUAGE sql AS $$
	SELECT xadd('brk', fields('tenant', tenant, 'n', xlen('brk')), (xlen('brk') + 1) || '-0')
	FROM generate_series(1, n) $$;
CREATE PROCEDURE pg_temp.start(options jsonb) LANGUAGE sql AS $$
	SELECT xdrop('brk'); SELECT xgroup_declare('brk', 'g', '{"backoff": ["1h"]}' || options) $$;

-- Works until the breaker is open or a sound job arrives, and ends the backoff of the last failure
-- so many times.  Reports the probes that it took and the jobs that they started.
CREATE PROCEDURE pg_temp.work(intervals int, OUT sound boolean, OUT probes int, OUT started int)
LANGUAGE plpgsql AS $$
DECLARE
	got streamid[];
	last streamid;
BEGIN
	probes = 0;
	started = 0;
	LOOP
		SELECT array_agg(id), coalesce(bool_or(fields->>'tenant' = 'sound'), false) INTO got, sound
		FROM xreadgroup('brk', 'g', 'c', count => 20);
		started = started + coalesce(cardinality(got), 0) * least(probes, 1);
		EXIT WHEN sound OR (got IS NULL AND probes = intervals);
		IF got IS NULL THEN
			probes = probes + 1;
			PERFORM xnack('brk', 'g', 'SILENT', last, delay => '1d');
		ELSE
			PERFORM xnack('brk', 'g', 'FAIL', got);
			last = got[cardinality(got)];
		END IF;
		COMMIT;
	END LOOP;
END $$;

-- The sound job is the newest, or arrives while the breaker is open.  It needs no probe.
CALL pg_temp.start('{}');
CALL pg_temp.add('down', 3000);
CALL pg_temp.add('sound', 1);
CALL pg_temp.work(9, NULL, NULL, NULL);
CALL pg_temp.start('{}');
CALL pg_temp.add('down', 3000);
CALL pg_temp.work(0, NULL, NULL, NULL);
CALL xwaitgroup('brk', 'g', '1ms');
CALL pg_temp.add('sound', 1);
CALL pg_temp.add('down', 30);
CALL xwaitgroup('brk', 'g', '1ms');
CALL pg_temp.work(0, NULL, NULL, NULL);

-- Failing arrivals use up these trials.
CALL pg_temp.start('{}');
CALL pg_temp.add('down', 1000);
DO $$
DECLARE
	sound boolean;
	n int;
BEGIN
	FOR i IN 1..50 LOOP
		CALL pg_temp.work(0, sound, n, n);
		CALL pg_temp.add('down', 2);
		COMMIT;
	END LOOP;
END $$;
SELECT retrying, waiting FROM queues WHERE stream = 'brk';

-- The sound job is among the newest.
CALL pg_temp.start('{}');
CALL pg_temp.add('down', 3000);
CALL pg_temp.add('sound', 1);
CALL pg_temp.add('down', 20);
CALL pg_temp.work(9, NULL, NULL, NULL);

-- The sound jobs are next in line, or in the middle of the backlog.
CALL pg_temp.start('{}');
CALL pg_temp.add('down', 1005);
CALL pg_temp.add('sound', 1);
CALL pg_temp.add('down', 2000);
CALL pg_temp.work(9, NULL, NULL, NULL);
CALL pg_temp.start('{}');
CALL pg_temp.add('down', 2000);
CALL pg_temp.add('sound', 2000);
CALL pg_temp.add('down', 1000);
DO $$
DECLARE
	sound boolean;
	n int;
BEGIN
	CALL pg_temp.work(30, sound, n, n);
	RAISE NOTICE 'found: %', sound;
END $$;

-- With priorities, and with turns.  With order_key, new jobs are not held back at all.
CALL pg_temp.start('{"priority_key": "n"}');
CALL pg_temp.add('down', 3000);
CALL pg_temp.add('sound', 1);
CALL pg_temp.add('down', 20);
CALL pg_temp.work(9, NULL, NULL, NULL);
CALL pg_temp.start('{"fair_key": "tenant"}');
CALL pg_temp.add('down', 3000);
CALL pg_temp.work(0, NULL, NULL, NULL);
CALL pg_temp.add('sound', 1);
CALL pg_temp.add('down', 100);
CALL pg_temp.work(0, NULL, NULL, NULL);
CALL pg_temp.start('{"order_key": "n"}');
CALL pg_temp.add('down', 1500);
SELECT xadd('brk', '{"tenant": "sound", "n": "alone"}') IS NOT NULL;
CALL pg_temp.work(9, NULL, NULL, NULL);

-- If everything fails, each interval still costs at most one batch, although there are gaps now.
CALL pg_temp.start('{}');
CALL pg_temp.add('down', 5000);
DO $$
DECLARE
	sound boolean;
	probes int;
	started int;
BEGIN
	CALL pg_temp.work(9, sound, probes, started);
	RAISE NOTICE 'probes: %, within their batches: %', probes, started BETWEEN 9 AND 9 * 20;
END $$;

-- A consumer that fails by rolling back gets each trial alone.
CALL pg_temp.start('{}');
CALL pg_temp.add('down', 3000);
CALL pg_temp.add('sound', 1);
CALL pg_temp.add('down', 1);
DO $$
DECLARE
	got text;
BEGIN
	FOR i IN 1..20 LOOP
		SELECT string_agg(fields->>'tenant', ' ') INTO got
			FROM xconsume('brk', 'g', 'c', count => 100);
		EXIT WHEN got = 'sound';
		ROLLBACK;
	END LOOP;
	RAISE NOTICE 'last batch: %', got;
END $$;

-- Its probes find a sound job, too, if it retries at once.
CALL pg_temp.start('{"backoff": ["1ms", "1h"]}');
CALL pg_temp.add('down', 3000);
CALL pg_temp.add('sound', 1);
CALL pg_temp.add('down', 3);
DO $$
DECLARE
	sound boolean;
BEGIN
	FOR i IN 1..100000 LOOP
		SELECT bool_or(fields->>'tenant' = 'sound') INTO sound
		FROM xreadgroup('brk', 'g', 'c', count => 100);
		ROLLBACK;
		EXIT WHEN sound;
	END LOOP;
END $$;
SELECT waiting >= 1800 FROM queues WHERE stream = 'brk';
SELECT state FROM xjobs_range('brk', 'g', 'retrying', '3001-0', '3001-0');

-- A batch handler's jobs fail together.  This one works until it gets nothing, and reports the
-- sizes of its batches.
CREATE PROCEDURE pg_temp.work_together(OUT sizes int[]) LANGUAGE plpgsql AS $$
DECLARE
	got streamid[];
	bad boolean;
BEGIN
	LOOP
		SELECT array_agg(job[1]::streamid), bool_or(job[2] ~ 'down') INTO got, bad
		FROM xtake_text('brk', 'g', 'c', 500, NULL, false, together => true, done => NULL) jobs,
			regexp_matches(jobs, '\u001E(\S+) ([^\u001E]*)', 'g') job;
		EXIT WHEN got IS NULL;
		COMMIT;
		sizes = sizes || cardinality(got);
		PERFORM CASE WHEN bad THEN xnack('brk', 'g', 'FAIL', got) ELSE xack('brk', 'g', got) END;
		COMMIT;
	END LOOP;
END $$;
CREATE TEMP VIEW breaker AS
	SELECT retrying, waiting,
		EXISTS (SELECT FROM stalled WHERE stream = 'brk' AND reason = 'circuit breaker') AS is_open
	FROM queues WHERE stream = 'brk';

-- Two bad jobs fail 1,000 attempts.  The next job succeeds alone, so the breaker stays shut.
CALL pg_temp.start('{}');
CALL pg_temp.add('sound', 499);
CALL pg_temp.add('down', 2);
CALL pg_temp.add('sound', 1500);
CALL pg_temp.work_together(NULL);
TABLE breaker;

-- In an outage, it opens once 16 jobs have also failed alone.  Four trials follow.
CALL pg_temp.start('{}');
CALL pg_temp.add('down', 2000);
CALL pg_temp.work_together(NULL);
TABLE breaker;
SELECT xdrop('brk');
