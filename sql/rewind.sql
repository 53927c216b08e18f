-- A queue's rewind redrives the pending jobs above its position, so that the replay is exact.
SET search_path = public, stream;
\pset format unaligned
\pset tuples_only on
CREATE ROLE regress_rewind;
GRANT INSERT ON stream.streams TO regress_rewind;
CREATE SCHEMA rewind AUTHORIZATION regress_rewind;
SET search_path = rewind, stream;
SET ROLE regress_rewind;

CREATE PROCEDURE fill(options jsonb, jobs int, keys int DEFAULT 1) LANGUAGE sql AS $$
	SELECT xdrop('s'), xdrop('s-dead');
	SELECT xgroup_declare('s', 'g', options);
	SELECT xadd('s', fields('k', n % keys), n || '-0') FROM generate_series(1, jobs) n $$;
CREATE FUNCTION take(n int DEFAULT 10) RETURNS streamid[]
	RETURN ARRAY(SELECT id FROM xreadgroup('s', 'g', 'c', count => n));
CREATE FUNCTION pel() RETURNS text RETURN (
	SELECT string_agg(concat_ws(' ', id, consumer, deliveries, reason), ', ' ORDER BY id)
	FROM pending WHERE stream = 's');

-- Finishes all ready jobs as a library would, and shows each with its earlier deliveries.
CREATE PROCEDURE drain(INOUT done text DEFAULT NULL) LANGUAGE plpgsql AS $$
DECLARE
	job record;
BEGIN
	LOOP
		SELECT * INTO job FROM xtake('s', 'g', 'c', 1);
		IF job.suspect IS NOT NULL AND job.id IS NULL THEN
			SELECT * INTO job FROM xtake('s', 'g', 'c', 1, job.suspect);
		END IF;
		EXIT WHEN job.id IS NULL;
		done = concat_ws(' ', done, format('%s(%s)', job.id, job.deliveries));
		PERFORM xack('s', 'g', job.id);
		COMMIT;
	END LOOP;
END $$;

-- Running, retrying, snoozed and parked jobs stay pending, without owner, attempts or error.
CALL fill('{"max_deliveries": 3, "backoff": ["1h"]}', 7);
SELECT take(6);
SELECT xnack('s', 'g', 'FAIL', '{1-0,3-0}', reason => 'no'),
	xnack('s', 'g', 'SILENT', '4-0', delay => '1h'), xnack('s', 'g', 'FATAL', '5-0'),
	xack('s', 'g', '6-0');
SELECT take(1), xack('s', 'g', '7-0');
BEGIN;
SELECT xgroup_setid('s', 'g', '0');
SELECT pel();
ROLLBACK;
SELECT pel();
SELECT xgroup_setid('s', 'g', '1-0');
SELECT pel();
SELECT waiting, active, retrying, delayed, dead FROM queues WHERE stream = 's';
CALL drain();
SELECT pel();

-- Each of these options makes a group a queue.  Any other group keeps owners, as in Redis.
CREATE FUNCTION rewound(options jsonb) RETURNS text LANGUAGE plpgsql AS $$
BEGIN
	CALL fill(options, 1);
	PERFORM take(), xgroup_setid('s', 'g', '0');
	RETURN pel();
END $$;
SELECT options, rewound(options) FROM unnest(ARRAY[
	'{"max_deliveries": 5}', '{"backoff": ["1s"]}', '{"order_key": "k"}', '{"max_active": 5}',
	'{"fair_key": "k", "max_active_per_key": 5}',
	'{}', '{"retry": "1h"}', '{"fair_key": "k"}', '{"priority_key": "k"}']::jsonb[]) options;

-- A job that has failed twice does not stop the replay, in a queue or in a plain group.
CALL fill('{"max_deliveries": 10}', 3);
SELECT xack('s', 'g', take(1)), xnack('s', 'g', 'FAIL', take(1), retrycount => 2, reason => 'no');
SELECT xgroup_setid('s', 'g', '0');
CALL drain();
CALL fill('{}', 3);
SELECT xack('s', 'g', take(1)), xnack('s', 'g', 'FAIL', take(1), retrycount => 2, reason => 'no');
SELECT xgroup_setid('s', 'g', '0');
CALL drain();

-- A failed job does not overtake the older jobs of its key, even if a claim or xrun names it.
CALL fill('{"order_key": "k", "backoff": ["1h"]}', 4);
SELECT xack('s', 'g', take(1));
SELECT xack('s', 'g', take(1));
SELECT xnack('s', 'g', 'FAIL', take(1));
SELECT xgroup_setid('s', 'g', '0');
SELECT count(*) FROM xautoclaim('s', 'g', 'other', '1h');
SELECT count(*) FROM xclaim('s', 'g', 'other', '0', '3-0');
SELECT xrun('s', 'g', '3-0');
CALL drain();

-- A claim still takes the jobs below the position.
CALL fill('{"max_deliveries": 5}', 3);
SELECT take();
SELECT xgroup_setid('s', 'g', '1-0');
SELECT id FROM xautoclaim('s', 'g', 'other', '0');
CALL drain();

-- The job of a dead worker keeps neither its key nor its slot.
CALL fill('{"fair_key": "k", "max_active_per_key": 1}', 2);
SELECT xack('s', 'g', take());
SELECT take(), xgroup_setid('s', 'g', '0');
CALL drain();
CALL fill('{"max_deliveries": 10}', 2);
SELECT xack('s', 'g', take(1));
SELECT take(), xgroup_setid('s', 'g', '0'), xgroup_declare('s', 'g', '{"max_active": 1}');
CALL drain();
CALL fill('{"order_key": "k"}', 2);
SELECT xack('s', 'g', take());
SELECT take(), xgroup_setid('s', 'g', '0');
CALL drain();

-- Rollbacks are forgotten above the position, but not at it.
CALL fill('{"max_deliveries": 5}', 3);
SELECT xnack('s', 'g', 'SILENT', take(2));
BEGIN;
SELECT take();
ROLLBACK;
SELECT xgroup_setid('s', 'g', '1-0');
CALL drain();

-- A move forward leaves all attempts, and loses no job that a rewind has redriven.
CALL fill('{"max_deliveries": 5}', 4);
BEGIN;
SELECT take();
ROLLBACK;
SELECT xgroup_setid('s', 'g', '2-0');
CALL drain();
CALL fill('{"order_key": "k"}', 4);
SELECT xack('s', 'g', take());
SELECT take(), xgroup_setid('s', 'g', '0');
SELECT xgroup_setid('s', 'g', '3-0');
CALL drain();

-- Cancelled and replaced jobs do not run.  In a plain group, xrun keeps a job's attempts.
CALL fill('{"max_deliveries": 5, "backoff": ["1h"]}', 3);
SELECT xnack('s', 'g', 'FAIL', take()), xgroup_setid('s', 'g', '0');
SELECT xcancel('s', 'g', '1-0'), xreplace('s', 'g', '2-0', '{"k": "new"}') > '3-0';
SELECT fields->>'k' FROM xconsume('s', 'g', 'c');
CALL fill('{}', 3);
SELECT xnack('s', 'g', 'FAIL', take()), xgroup_setid('s', 'g', '0');
SELECT xcancel('s', 'g', '1-0'), xrun('s', 'g', '3-0');
CALL drain();

-- The same in the rewind's transaction, where finished and pending jobs alternate.
CALL fill('{"max_deliveries": 5, "backoff": ["1h"]}', 8);
SELECT cardinality(take()), xack('s', 'g', '1-0', '3-0'), xnack('s', 'g', 'FAIL', '{2-0,4-0}');
BEGIN;
SELECT xgroup_setid('s', 'g', '0');
SELECT xcancel('s', 'g', '{1-0,2-0,3-0,4-0}');
SAVEPOINT trial;
SELECT xcancel('s', 'g', '5-0');
ROLLBACK TO trial;
SELECT xreplace('s', 'g', '6-0', '{"k": "new"}') > '8-0', xrun('s', 'g', '8-0');
SELECT pending, lag FROM xinfo_groups('s');
COMMIT;
SELECT pending, lag FROM xinfo_groups('s');
SELECT CASE WHEN id <= '8-0' THEN id END, fields->>'k' FROM xconsume('s', 'g', 'c');
SELECT pending, lag FROM xinfo_groups('s');
SELECT * FROM xcheck('s');

-- A consumer that seeks to its stored position at each start still buries a job that rolls back.
CALL fill('{"max_deliveries": 2, "dead_letter": "s-dead"}', 1);
DO $$ BEGIN
	FOR n IN 1..3 LOOP
		PERFORM xgroup_setid('s', 'g', '0');
		COMMIT;
		IF EXISTS (SELECT FROM xconsume('s', 'g', 'c')) THEN ROLLBACK; ELSE COMMIT; END IF;
	END LOOP;
END $$;
SELECT xlen('s-dead');

-- It redrives more jobs than a batch has, and those of its own transaction.
CALL fill('{"max_deliveries": 5}', 2500);
SELECT cardinality(take(2400));
BEGIN;
SELECT count(*) FROM xconsume('s', 'g', 'c', count => 50);
SELECT xgroup_setid('s', 'g', '0');
SELECT count(*), count(consumer), max(deliveries) FROM xpending('s', 'g');
COMMIT;
SELECT count(*), count(DISTINCT id), max(deliveries) FROM xconsume('s', 'g', 'c', count => 5000);
SELECT pending, lag FROM xinfo_groups('s');
SELECT * FROM xcheck('s');

SELECT xdrop('s');
RESET ROLE;
SET client_min_messages = warning;
DROP OWNED BY regress_rewind;
DROP ROLE regress_rewind;
