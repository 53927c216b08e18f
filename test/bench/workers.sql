-- The statements of the table queues in workers.sh and fleet.sh, whose workers find each by the
-- name in the comment before it.

-- bare: a queue without attempts, retries or timeouts.
CREATE TABLE job(id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, payload json);

-- take: its transaction commits after the handlers.
DELETE FROM job WHERE ctid = ANY(ARRAY(
	SELECT ctid FROM job ORDER BY id LIMIT :batch FOR UPDATE SKIP LOCKED))
RETURNING payload;

-- fair: a queue with attempts, a lease and backoff.
CREATE TABLE job(id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, payload json,
	run_at timestamptz NOT NULL DEFAULT now(), attempts int NOT NULL DEFAULT 0, error text);
CREATE INDEX ON job(run_at);

-- finish_and_lease: one round trip and one flush for a batch.
-- A lease can lock a row that another loop has just leased.  Two loops would deadlock if they then
-- deleted their finished jobs, so the count makes the deletion come first.
WITH done AS (DELETE FROM job WHERE id = ANY($1::bigint[]) RETURNING 1)
UPDATE job SET run_at = now() + '1 minute', attempts = attempts + 1 WHERE ctid = ANY(ARRAY(
	SELECT ctid FROM job WHERE run_at <= now() AND (SELECT count(*) FROM done) >= 0
	ORDER BY run_at LIMIT :batch FOR UPDATE SKIP LOCKED))
RETURNING id, attempts, payload;

-- lease: for jobs that each finish in their own transaction.
UPDATE job SET run_at = now() + '1 minute', attempts = attempts + 1 WHERE ctid = ANY(ARRAY(
	SELECT ctid FROM job WHERE run_at <= now() ORDER BY run_at LIMIT :batch FOR UPDATE SKIP LOCKED))
RETURNING id, attempts, payload;

-- finish: deletes nothing if the lease has been lost.
DELETE FROM job WHERE id = $1 AND attempts = $2;

-- fail: the tenth attempt is the last.
UPDATE job SET error = $3, run_at = CASE WHEN attempts < 10
	THEN now() + interval '1s' * 3 ^ attempts ELSE 'infinity' END
WHERE id = $1 AND attempts = $2;

-- name_queues: lets the fair table hold many queues.
ALTER TABLE job ADD queue text;
DROP INDEX job_run_at_idx;
CREATE INDEX ON job(queue, run_at);

-- add_to_queue: the notification names the queue.
INSERT INTO job(queue, payload) VALUES ($1, $2) RETURNING pg_notify('job', queue);

-- finish_all: for a worker that expects no further job.
DELETE FROM job WHERE id = ANY($1::bigint[]);
