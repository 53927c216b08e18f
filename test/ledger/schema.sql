-- The ledger, and the building blocks of the workload.
--
-- To add a feature, write a file in features/ that
--	* creates its queues with subscribe(),
--	* inserts its statements into the table action,
--	* creates views in the schemas below for whatever else must hold.
-- Its jobs are then covered by the checks in checks.sql, including after kills and restores.

CREATE EXTENSION stream;

CREATE SCHEMA covered;		-- each view must return a row before the load stops
CREATE SCHEMA drained;		-- each view must become empty once the producers have stopped
CREATE SCHEMA checks;		-- each view must be empty after that; its name is the test's name

-- A kind of long-lived session.  The stages stop in order.
CREATE TABLE client (
	name text PRIMARY KEY,
	stage text NOT NULL CHECK (stage IN ('wait', 'produce', 'consume')),
	sessions int NOT NULL,
	pause_ms int NOT NULL,		-- mean think time
	prefers_standby boolean NOT NULL DEFAULT false
);
INSERT INTO client VALUES
	('producer', 'produce', 2, 20), ('admin', 'produce', 1, 25), ('consumer', 'consume', 3, 10);

-- Each session keeps running randomly chosen actions of its client.  The modes are:
--	transaction	any isolation level, sometimes prepared, or rolled back wholly or to a savepoint
--	autocommit	the statement alone, so that it may block or commit
--	notified	the same, and then the session waits for a notification
--	abandoned	another connection runs it and is closed if it waits; CALL after_abandoning follows
--	redis		the statement names a method of redis_clients.py
--	library		library_workers.py keeps the worker libraries running
CREATE TABLE action (
	client text NOT NULL REFERENCES client,
	weight int NOT NULL,
	statement text NOT NULL,
	mode text NOT NULL DEFAULT 'transaction'
		CHECK (mode IN ('transaction', 'autocommit', 'notified', 'abandoned', 'redis', 'library')),
	allowed_errors text[] NOT NULL DEFAULT '{}'		-- SQLSTATEs; any other fails the test
);

-- Statements that run once before the checks, to record the jobs that remain in streams.
CREATE TABLE audit (statement text NOT NULL);

-- No delayed entry is added while a database is fenced.  This is when that last ended.
CREATE TABLE outage (ended timestamptz PRIMARY KEY);
INSERT INTO outage VALUES ('-infinity');

-- Every subscription of a queue must account for each of its jobs.
CREATE TABLE subscription (
	queue text,
	grp text,
	guarantee text NOT NULL DEFAULT 'exactly once'
		CHECK (guarantee IN ('exactly once', 'at least once', 'once or missed')),
	PRIMARY KEY (queue, grp)
);

-- The ledger.  Its rows are written in the same transactions as the stream operations.
CREATE TABLE job (job bigserial, queue text NOT NULL, size int NOT NULL);
CREATE TABLE outcome (
	queue text NOT NULL,
	grp text NOT NULL,
	job bigint NOT NULL,
	kind text NOT NULL CHECK (kind IN ('done', 'dead', 'cancelled', 'stored')),
	entry streamid,
	intact boolean NOT NULL,
	seq bigserial
);

CREATE FUNCTION upto(n int) RETURNS int RETURN 1 + floor(random() * n);
CREATE FUNCTION me() RETURNS text RETURN current_setting('application_name');
CREATE FUNCTION key_of(job bigint) RETURNS int IMMUTABLE RETURN job % 37;
CREATE FUNCTION payload(job bigint, size int) RETURNS text IMMUTABLE
	RETURN rpad('', size, job::text || '.');

CREATE PROCEDURE subscribe(queue text, grp text, guarantee text DEFAULT 'exactly once')
LANGUAGE sql AS $$
	INSERT INTO subscription VALUES (queue, grp, guarantee);
	SELECT xgroup_create(queue, grp, mkstream => true);
$$;

-- Enters n jobs in the ledger and returns their fields.  The caller must add all of them.
CREATE FUNCTION new_jobs(queue text, n int, size int DEFAULT 20) RETURNS SETOF streamfields
LANGUAGE sql AS $$
	INSERT INTO job (queue, size) SELECT $1, $3 FROM generate_series(1, n)
	RETURNING fields('job', job, 'key', key_of(job), 'size', size, 'payload', payload(job, size))
$$;

-- A random batch size, or 0 while the consumers are far behind.  This bounds the time to drain.
CREATE FUNCTION batch(key text, max_size int, max_lag int DEFAULT 500) RETURNS int
LANGUAGE sql AS $$
	SELECT CASE WHEN max(lag) > max_lag THEN 0 ELSE upto(max_size) END FROM xinfo_groups(key)
$$;

CREATE PROCEDURE produce(queue text, max_size int) LANGUAGE sql AS $$
	SELECT xadd(queue, f) FROM new_jobs(queue, batch(queue, max_size)) f
$$;

-- Enters a job's outcome in the ledger and returns the id of its entry.
CREATE FUNCTION settle(queue text, grp text, kind text, id streamid, f streamfields)
RETURNS streamid LANGUAGE plpgsql AS $$
DECLARE
	job bigint = f->>'job';
BEGIN
	INSERT INTO outcome VALUES
		(queue, grp, job, kind, id, f->>'payload' = payload(job, (f->>'size')::int));
	RETURN id;
END $$;

-- Reads, records and acknowledges a batch.  Every fifth job fails with the given probability.
-- key is the stream, if it is not named like the queue.
CREATE PROCEDURE consume(queue text, grp text, max_size int, failure_rate float DEFAULT 0,
	key text DEFAULT NULL)
LANGUAGE plpgsql AS $$
DECLARE
	source text = coalesce(key, queue);
	e record;
	done streamid[] = '{}';
BEGIN
	FOR e IN SELECT * FROM xreadgroup(source, grp, me(), count => upto(max_size)) LOOP
		IF failure_rate > 0 AND (e.fields->>'job')::bigint % 5 = 0 AND random() < failure_rate THEN
			ASSERT xnack(source, grp, 'FAIL', e.id, reason => 'failed') = 1, 'xnack found no entry';
		ELSE
			done = array_append(done, settle(queue, grp, 'done', e.id, e.fields));
		END IF;
	END LOOP;
	ASSERT xack(source, grp, done) = cardinality(done), 'xack did not find every entry';
END $$;

-- xrun would revive a job that has been cancelled since it was listed.  So a queue's cancellations
-- share a lock, which a transaction needs for itself before it runs jobs.
CREATE FUNCTION may_cancel(queue text) RETURNS boolean
	RETURN pg_try_advisory_xact_lock_shared(hashtext('cancel'), hashtext(queue));
CREATE FUNCTION runnable(queue text, id streamid) RETURNS boolean
	RETURN CASE WHEN pg_try_advisory_xact_lock(hashtext('cancel'), hashtext(queue))
		THEN (SELECT state <> 'cancelled' FROM xjob(queue, id) WHERE grp = 'g') END;
