-- Workers that run only part of a batch, and the sizes of batches of retries.  A slower machine
-- changes no result.
SET search_path = public, stream;
SET synchronous_commit = off;
\pset format unaligned
\pset tuples_only on
CREATE ROLE regress_hand_back;
GRANT INSERT ON streams TO regress_hand_back;
SET ROLE regress_hand_back;

-- The first `slow` jobs belong to tenant 0, and the rest to the tenants 0 to 4.  By the field
-- `apart`, the slow jobs have a tenant of their own.
CREATE PROCEDURE pg_temp.start(options jsonb, jobs int, slow int = 0) LANGUAGE sql AS $$
	SELECT xdrop('back'), xdrop('back-dead');
	SELECT xqueue('back', 'g', options);
	SELECT xadd('back', fields('n', n, 'slow', n <= slow, 'tenant', (n > slow)::int * n % 5,
		'apart', (n > slow)::int * (1 + n % 4)))
	FROM generate_series(1, jobs) n $$;

-- The work of a slow job: a read that times out.
CREATE FUNCTION pg_temp.work_for(duration interval) RETURNS bigint LANGUAGE sql AS $$
	SELECT count(*) FROM xread('back', '$', block => duration) $$;

CREATE FUNCTION pg_temp.starved() RETURNS text[] LANGUAGE sql AS $$
	SELECT ARRAY(SELECT DISTINCT fields->>'tenant' FROM xjobs('back', 'g')
		WHERE NOT (fields->>'slow')::boolean ORDER BY 1) $$;

-- A worker snoozes the first slow job of its batch, and hands the rest back.  By the time that one
-- slow job has run, the others are due again.
DO $$
DECLARE
	options jsonb;
	how text;
	batch int;
	job record;
	stopped boolean;
	starved text[];
BEGIN
	FOREACH options IN ARRAY ARRAY['{}', '{"fair_key": "tenant"}', '{"order_key": "n"}',
		'{"fair_key": "apart"}', '{"priority_key": "none"}']
	LOOP
		starved = '{}';
		FOREACH how IN ARRAY '{xnack, EXIT}'::text[] LOOP
			FOREACH batch IN ARRAY '{10, 100}'::int[] LOOP
				CALL pg_temp.start(options, 45, 5);
				COMMIT;
				FOR i IN 1..300 LOOP
					stopped = false;
					FOR job IN SELECT * FROM xconsume('back', 'g', 'c', count => batch) LOOP
						IF stopped THEN
							PERFORM xnack('back', 'g', 'SILENT', job.id);
						ELSIF (job.fields->>'slow')::boolean THEN
							PERFORM pg_temp.work_for('3ms');
							PERFORM xnack('back', 'g', 'SILENT', job.id, delay => '2ms');
							stopped = true;
							EXIT WHEN how = 'EXIT';
						END IF;
					END LOOP;
					COMMIT;
					EXIT WHEN pg_temp.starved() = '{}';
				END LOOP;
				IF pg_temp.starved() <> '{}' THEN
					starved = starved || format('%s by %s: %s', how, batch, pg_temp.starved());
				END IF;
			END LOOP;
		END LOOP;
		RAISE NOTICE '%: starved: %', options, starved;
	END LOOP;
END $$;

-- The successes of a busy tenant do not double the batches of another tenant's slow jobs.  That
-- tenant gets past them, however many they are.
DO $$
DECLARE
	job record;
	waits boolean;
	starved int[] = '{}';
BEGIN
	FOR slow IN 1..6 LOOP
		CALL pg_temp.start('{"fair_key": "tenant"}', slow, slow);
		PERFORM xadd('back', fields('tenant', (n > 1)::int)) FROM generate_series(1, 2000) n;
		COMMIT;
		waits = true;
		FOR i IN 1..200 LOOP
			FOR job IN SELECT * FROM xconsume('back', 'g', 'c', count => 20) LOOP
				IF (job.fields->>'slow')::boolean THEN
					PERFORM xnack('back', 'g', 'SILENT', job.id, delay => '1ms');
					PERFORM pg_temp.work_for('3ms');
					EXIT;
				END IF;
				waits = waits AND job.fields->>'tenant' <> '0';
			END LOOP;
			COMMIT;
			EXIT WHEN NOT waits;
		END LOOP;
		IF waits THEN
			starved = starved || slow;
		END IF;
	END LOOP;
	RAISE NOTICE 'starved behind so many slow jobs: %', starved;
END $$;

-- Reads of 1000, whose jobs are snoozed for good.  For each letter, one job succeeds (s), is handed
-- back (h), both (b) or neither (-).  Returns the size of each batch.
CREATE PROCEDURE pg_temp.read(steps text, INOUT sizes int[] = '{}') LANGUAGE plpgsql AS $$
DECLARE
	step text;
	ids streamid[];
BEGIN
	FOREACH step IN ARRAY string_to_array(steps, NULL) LOOP
		ids = ARRAY(SELECT id FROM xreadgroup('back', 'g', 'c', count => 1000));
		sizes = sizes || cardinality(ids);
		PERFORM xack('back', 'g', ids[2]) WHERE step = 'b';
		PERFORM xack('back', 'g', ids[1]) WHERE step = 's';
		PERFORM xnack('back', 'g', 'SILENT', ids[1]) WHERE step IN ('h', 'b');
		PERFORM xnack('back', 'g', 'SILENT', ids, delay => '1h');
		COMMIT;
	END LOOP;
END $$;

CREATE PROCEDURE pg_temp.snooze_all() LANGUAGE plpgsql AS $$
BEGIN
	PERFORM xnack('back', 'g', 'SILENT', array_agg(id), delay => '2ms')
	FROM xreadgroup('back', 'g', 'c', count => 0);
	COMMIT;
	PERFORM pg_temp.work_for('4ms');
END $$;

-- Batches of woken jobs halve after a hand-back, and otherwise double after a success.
CALL pg_temp.start('{}', 6000);
CALL pg_temp.snooze_all();
CALL pg_temp.read('-hhbb--hhhhhhhh--sssssssssss');

-- New jobs come in full batches meanwhile.
CALL pg_temp.start('{}', 2000);
CALL pg_temp.snooze_all();
SELECT count(xadd('back', fields('n', n))) FROM generate_series(1, 3000) n;
CALL pg_temp.read('hhh');
SELECT xack('back', 'g', array_agg(id)) FROM xpending('back', 'g') WHERE id > (
	SELECT id FROM xrange('back') LIMIT 1);
CALL pg_temp.read('--');

-- A group forgets its hand-backs once no job can come back.
SELECT xack('back', 'g', array_agg(id)) > 0 FROM xpending('back', 'g');
CALL pg_temp.snooze_all();
CALL pg_temp.read('-');

-- A new job that fills up the last batch of a round waits behind its slow retries.  The new jobs'
-- time does not begin with it, or those retries would use all of that time.
CREATE FUNCTION pg_temp.run_two(slow_for interval) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
	job record;
	ran text = '';
BEGIN
	FOR job IN SELECT * FROM xconsume('back', 'g', 'c', count => 2) LOOP
		IF (job.fields->>'slow')::boolean THEN
			PERFORM pg_temp.work_for(slow_for), xnack('back', 'g', 'SILENT', job.id, delay => '1ms');
			ran = ran || ' slow';
		ELSE
			ran = ran || ' new';
		END IF;
	END LOOP;
	RETURN ran;
END $$;
DO $$
DECLARE
	options jsonb;
	slow_for interval;
	ran text;
BEGIN
	FOREACH options IN ARRAY ARRAY['{}', '{"fair_key": "none"}'] LOOP
		CALL pg_temp.start(options, 3, 3);
		CALL pg_temp.snooze_all();
		PERFORM xadd('back', fields('slow', false)) FROM generate_series(1, 10);
		COMMIT;
		ran = '';
		FOREACH slow_for IN ARRAY '{3ms, 200ms, 3ms}'::interval[] LOOP
			ran = ran || pg_temp.run_two(slow_for);
			COMMIT;
		END LOOP;
		RAISE NOTICE '%:%', options, ran;
	END LOOP;
END $$;

-- New jobs that are taken and handed back have not run, so they keep their place before the next
-- round.  This worker runs only the slow jobs of its batch.  Returns whether there were none.
CREATE PROCEDURE pg_temp.run_slow(how text, batch int, INOUT only_new boolean = NULL)
LANGUAGE plpgsql AS $$
BEGIN
	WITH jobs AS MATERIALIZED (
		SELECT id, (fields->>'slow')::boolean AS slow
		FROM xreadgroup('back', 'g', 'c', count => batch) ORDER BY id)
	SELECT NOT bool_or(slow), sum(CASE WHEN NOT slow THEN xnack('back', 'g', 'SILENT', id)
		ELSE xnack('back', 'g', how, id, delay => '1ms',
			retrycount => CASE how WHEN 'FAIL' THEN 2 END) END)
	INTO only_new FROM jobs;
	COMMIT;
	PERFORM pg_temp.work_for('3ms');
END $$;

-- Lists the situations in which the new jobs went first.  They may do so for as long as they have
-- waited, so a run that outlasts `waited` proves nothing, and is repeated with a longer wait.
CREATE PROCEDURE pg_temp.compete(options jsonb, how text, waited interval, INOUT went_first text[])
LANGUAGE plpgsql AS $$
DECLARE
	held streamid[];
	ends timestamptz;
	only_new boolean;
BEGIN
	CALL pg_temp.start(options, 6, 2);
	COMMIT;
	CALL pg_temp.run_slow(how, 100, only_new);

	-- They are in the batch of the round's retries, and then wait.
	CALL pg_temp.run_slow(how, 100, only_new);
	PERFORM pg_temp.work_for(waited);
	ends = clock_timestamp() + waited;
	CALL pg_temp.run_slow(how, 1, only_new);
	went_first = ARRAY[CASE WHEN only_new THEN 'behind retries' END];

	-- During their time, one batch takes them all and has room for more.
	CALL pg_temp.run_slow(how, 100, only_new);
	CALL pg_temp.run_slow(how, 1, only_new);
	went_first = went_first || CASE WHEN only_new THEN 'short batch' END;

	-- A second worker takes a retry while the first holds them all.
	held = ARRAY(SELECT id FROM xreadgroup('back', 'g', 'other', count => 4));
	COMMIT;
	CALL pg_temp.run_slow(how, 1, only_new);
	PERFORM xnack('back', 'g', 'SILENT', held);
	COMMIT;
	CALL pg_temp.run_slow(how, 1, only_new);
	went_first = went_first || CASE WHEN only_new THEN 'two workers' END;

	IF clock_timestamp() > ends THEN
		ASSERT waited < '1 minute';
		CALL pg_temp.compete(options, how, 2 * waited, went_first);
	END IF;
END $$;
DO $$
DECLARE
	options jsonb;
	how text;
	went_first text[];
BEGIN
	FOREACH options IN ARRAY ARRAY['{}', '{"fair_key": "none"}', '{"order_key": "n"}',
		'{"priority_key": "none"}']
	LOOP
		FOREACH how IN ARRAY '{SILENT, FAIL}'::text[] LOOP
			CALL pg_temp.compete(options, how, '100ms', went_first);
			RAISE NOTICE '% %: %', options, how, went_first;
		END LOOP;
	END LOOP;
END $$;

-- A job that has failed and is then always handed back does not keep the round from ending.
CALL pg_temp.start('{}', 2, 1);
SELECT xnack('back', 'g', 'FAIL', id, delay => '0') FROM xreadgroup('back', 'g', 'c', count => 2);
DO $$
DECLARE
	only_new boolean;
	retries int = 0;
BEGIN
	FOR i IN 1..12 LOOP
		CALL pg_temp.run_slow('SILENT', 100, only_new);
		retries = retries + (NOT only_new)::int;
	END LOOP;
	RAISE NOTICE 'the other job is still retried: %', retries >= 6;
END $$;

-- A suspect uses its tenant's turn.  One tenant has only jobs that crash their worker.
CALL pg_temp.start('{"fair_key": "slow", "backoff": null, "max_deliveries": 1000}', 3, 3);
DO $$
DECLARE
	job record;
	done int = 0;
BEGIN
	FOR i IN 1..40 LOOP
		IF i = 11 THEN
			PERFORM xadd('back', fields('slow', false)) FROM generate_series(1, 15);
			COMMIT;
		END IF;
		SELECT * INTO job FROM xtake('back', 'g', 'c', 1, consume => true);
		IF job.id IS NULL THEN
			COMMIT;
			SELECT * INTO job FROM xtake('back', 'g', 'c', 1, job.suspect, true);
		END IF;
		IF (job.fields->>'slow')::boolean THEN
			ROLLBACK;
		ELSE
			done = done + 1;
			COMMIT;
		END IF;
	END LOOP;
	RAISE NOTICE 'the other tenant has run % of the last 30 jobs', done;
END $$;

-- After an outage, the batches of second retries grow, up to a quarter of a handler's `batch`.
RESET ROLE;
CREATE TABLE handled(xact xid8);
CREATE FUNCTION handle_one(job stream.job) RETURNS void LANGUAGE sql AS $$
	INSERT INTO handled VALUES (pg_current_xact_id()) $$;
DO $$
BEGIN
	CALL pg_temp.start('{"backoff": ["2ms"]}', 400);
	COMMIT;
	WHILE EXISTS (SELECT FROM xjobs('back', 'g') WHERE deliveries < 2) LOOP
		PERFORM xnack('back', 'g', 'FAIL', array_agg(id), retrycount => 2, reason => 'down')
		FROM xreadgroup('back', 'g', 'c', count => 0);
		COMMIT;
	END LOOP;
	PERFORM pg_temp.work_for('4ms');
END $$;
CALL work('back', 'g', 'handle_one', '{"batch": 100}');
SELECT max(count) BETWEEN 4 AND 25 FROM (SELECT count(*) FROM handled GROUP BY xact) batches;

-- An array handler that fails slowly hands its whole batch back, and asks for half as many jobs.
-- Those must begin with the same tenant, or the bad job is never alone.  After 12 failures, more
-- than halving needs, the job stops failing, so that the test ends either way.
CREATE SEQUENCE failures;
CREATE FUNCTION handle_many(jobs stream.job[]) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
	IF EXISTS (SELECT FROM unnest(jobs) WHERE fields->>'n' = '0') THEN
		PERFORM pg_temp.work_for('55ms');
		ASSERT nextval('failures') > 12;
	END IF;
END $$;
SET client_min_messages = error;
SELECT $$CALL pg_temp.start('{"fair_key": "tenant", "backoff": ["1h"]}', 0)$$,
	format($$SELECT count(xadd('back', fields('n', n, 'tenant', n %% %s)))
		FROM generate_series(0, 299) n$$, tenants),
	$$ALTER SEQUENCE failures RESTART$$,
	$$CALL work('back', 'g', 'handle_many')$$,
	$$SELECT fields->>'n', state, deliveries FROM xjobs('back', 'g')$$
FROM unnest('{3, 7}'::int[]) tenants \gexec
RESET client_min_messages;

SELECT xdrop('back'), xdrop('back-dead');
DROP TABLE handled;
DROP SEQUENCE failures;
DROP FUNCTION handle_one, handle_many;
DROP OWNED BY regress_hand_back;
DROP ROLE regress_hand_back;
