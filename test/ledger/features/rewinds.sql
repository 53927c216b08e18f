-- A projection whose latest part is rebuilt again and again, beside running, failing and dead
-- consumers, and cancellations.  A replay acknowledges its jobs again, so this queue has no
-- subscription.

SELECT xgroup_declare('projected', 'g',
	'{"order_key": "key", "backoff": ["5 ms", "100 ms"], "retry": "300 ms"}');

-- Consumers that drain a queue go on for as long as they advance this sequence.
CREATE TABLE projection (
	seq bigint PRIMARY KEY DEFAULT nextval('outcome_seq_seq'), job bigint, entry streamid
);
CREATE TABLE rewind (seq bigserial PRIMARY KEY, redriven bigint);
CREATE TABLE not_projected (job bigint PRIMARY KEY);

CREATE PROCEDURE project() LANGUAGE plpgsql AS $$
DECLARE
	e record;
BEGIN
	FOR e IN SELECT * FROM xreadgroup('projected', 'g', me(), count => upto(30)) LOOP
		IF random() < 0.2 THEN
			PERFORM xnack('projected', 'g', 'FAIL', e.id, reason => 'failed');
		ELSE
			INSERT INTO projection (job, entry) VALUES ((e.fields->>'job')::bigint, e.id);
			PERFORM xack('projected', 'g', e.id);
		END IF;
	END LOOP;
END $$;

-- The move skips no job, because last_delivered_id stays below those that are waiting.
CREATE PROCEDURE rebuild() LANGUAGE plpgsql AS $$
DECLARE
	pos streamid = coalesce((SELECT id FROM xrevrange('projected') OFFSET 50 LIMIT 1), '0-0');
BEGIN
	pos = least(pos, (SELECT last_delivered_id FROM xinfo_groups('projected')));
	PERFORM xgroup_setid('projected', 'g', pos);
	DELETE FROM projection WHERE entry > pos;
	INSERT INTO rewind (redriven) SELECT count(*) FROM xpending('projected', 'g') WHERE id > pos;
END $$;

INSERT INTO action (client, weight, statement, mode) VALUES
	('producer', 1, $$SELECT xadd('projected', f)
		FROM new_jobs('projected', batch('projected', 10, 100)) f$$, 'transaction'),
	('consumer', 3, 'CALL project()', 'transaction'),
	('admin', 1, $$SELECT FROM xreadgroup('projected', 'g', 'gone', count => 2)$$, 'transaction'),
	('admin', 1, $$INSERT INTO not_projected SELECT (fields->>'job')::bigint
		FROM (SELECT * FROM xrevrange('projected', count => 20) ORDER BY random() LIMIT 1) e
		WHERE xcancel('projected', 'g', id) = 1$$, 'transaction'),
	('admin', 1, 'CALL rebuild()', 'autocommit');

CREATE VIEW covered.a_rewind_meets_pending_jobs AS SELECT FROM rewind WHERE redriven > 0;

CREATE VIEW checks.a_rebuilt_projection_has_each_job_once AS
	SELECT job, count(seq)
	FROM (SELECT job FROM job WHERE queue = 'projected' EXCEPT TABLE not_projected) j
	FULL JOIN projection USING (job)
	GROUP BY job HAVING count(seq) <> 1 OR count(j.job) <> 1;

CREATE VIEW checks.a_replay_keeps_the_order_of_each_key AS
	SELECT * FROM (
		SELECT job, entry, lag(entry) OVER (PARTITION BY key_of(job) ORDER BY seq) AS previous
		FROM projection) p
	WHERE entry <= previous;
