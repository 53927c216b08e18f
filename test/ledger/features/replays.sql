-- A queue of which recent periods are replayed, while jobs run, fail and are cancelled.  Every
-- success, cancellation and replayed job is counted.  A replay acknowledges its jobs again, so there
-- is no subscription.

SELECT xgroup_declare('replayed', 'g', '{"order_key": "key", "backoff": ["5 ms"],
	"retry": "300 ms", "max_deliveries": 1000}');

-- Consumers that drain a queue go on for as long as they advance this sequence.
CREATE TABLE rerun (seq bigint PRIMARY KEY DEFAULT nextval('outcome_seq_seq'), job bigint);
CREATE TABLE replay (seq bigserial PRIMARY KEY, jobs bigint);
CREATE TABLE not_rerun (seq bigint PRIMARY KEY DEFAULT nextval('outcome_seq_seq'), job bigint);

CREATE PROCEDURE rerun_jobs() LANGUAGE plpgsql AS $$
DECLARE
	e record;
BEGIN
	FOR e IN SELECT * FROM xreadgroup('replayed', 'g', me(), count => upto(30)) LOOP
		IF random() < 0.1 THEN
			PERFORM xnack('replayed', 'g', 'FAIL', e.id, reason => 'failed');
		ELSE
			INSERT INTO rerun (job) VALUES ((e.fields->>'job')::bigint);
			PERFORM xack('replayed', 'g', e.id);
		END IF;
	END LOOP;
END $$;

INSERT INTO action (client, weight, statement, mode) VALUES
	('producer', 1, $$SELECT xadd('replayed', f)
		FROM new_jobs('replayed', batch('replayed', 10, 100)) f$$, 'transaction'),
	('consumer', 3, 'CALL rerun_jobs()', 'transaction'),
	('admin', 1, $$INSERT INTO replay (jobs) SELECT xreplay('replayed', 'g', min(id), max(id))
		FROM xrevrange('replayed', count => 80) HAVING count(*) > 0$$, 'transaction'),
	('admin', 1, $$INSERT INTO replay (jobs) SELECT xreplay('replayed', 'g', array_agg(id))
		FROM xrevrange('replayed', count => 80) WHERE random() < 0.3$$, 'transaction'),
	('admin', 1, $$INSERT INTO not_rerun (job) SELECT (fields->>'job')::bigint
		FROM (SELECT * FROM xrevrange('replayed', count => 20) ORDER BY random() LIMIT 1) e
		WHERE xcancel('replayed', 'g', id) = 1$$, 'transaction');

CREATE VIEW covered.finished_jobs_are_replayed AS SELECT FROM replay WHERE jobs > 0;

CREATE VIEW checks.each_replay_of_a_job_runs_it_once AS
	SELECT * FROM (SELECT count(*) AS added FROM job WHERE queue = 'replayed') j,
		(SELECT coalesce(sum(jobs), 0) AS replayed FROM replay) p,
		(SELECT count(*) AS outcomes, count(DISTINCT job) AS jobs
		 FROM (TABLE rerun UNION ALL TABLE not_rerun) o) r
	WHERE outcomes <> added + replayed OR jobs <> added;

CREATE VIEW checks.no_replay_runs_a_cancelled_job AS
	SELECT job FROM not_rerun c JOIN rerun r USING (job) WHERE r.seq > c.seq;
