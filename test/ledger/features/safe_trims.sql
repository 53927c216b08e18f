-- Trimming as Redis programs do, by the last delivered and first pending ids that groups report.
-- Each kind of group has its own stream, or the slowest would protect the jobs of the others.

CREATE TABLE trimmed_queue (queue text, options jsonb);
INSERT INTO trimmed_queue VALUES
	('trimmed:turns', '{"fair_key": "key"}'), ('trimmed:urgent', '{"priority_key": "key"}'),
	('trimmed:ordered', '{"order_key": "key"}'), ('trimmed:early', '{"in_order": false}');

INSERT INTO subscription SELECT queue, 'g' FROM trimmed_queue;
SELECT xgroup_declare(queue, 'g', options) FROM trimmed_queue;

CREATE TABLE safe_trim (queue text, left_waiting boolean);
CREATE TABLE trimmed_repair (kind text);

-- The pending ids are read second, because a job may be delivered between the two reads.
CREATE PROCEDURE trim_finished(queue text) LANGUAGE plpgsql AS $$
DECLARE
	g record;
	first_pending streamid;
BEGIN
	SELECT * INTO g FROM xinfo_groups(queue);
	SELECT min(id) INTO first_pending FROM stream.pending p WHERE p.stream = queue;
	IF xtrim(queue, minid => least(g.last_delivered_id, first_pending)) > 0 THEN
		INSERT INTO safe_trim VALUES (queue, g.lag > 0);
	END IF;
END $$;

-- Repairs one of the newest waiting jobs, so that older ones are passed.
CREATE PROCEDURE repair_trimmed(queue text) LANGUAGE plpgsql AS $$
DECLARE
	j record;
	kind text = ('{run,cancel,replace}'::text[])[upto(3)];
BEGIN
	SELECT * INTO j FROM xjobs(queue, 'g', 'waiting') WHERE fields IS NOT NULL
	ORDER BY id DESC OFFSET upto(3) - 1 LIMIT 1;
	IF NOT FOUND OR NOT may_cancel(queue) THEN
		RETURN;
	ELSIF kind = 'run' THEN
		PERFORM xrun(queue, 'g', j.id) WHERE runnable(queue, j.id);
	ELSIF kind = 'replace' THEN
		PERFORM xreplace(queue, 'g', j.id, f) FROM new_jobs(queue, 1) f;
	ELSIF xcancel(queue, 'g', j.id) = 0 THEN
		RETURN;
	END IF;
	PERFORM settle(queue, 'g', 'cancelled', j.id, j.fields) WHERE kind <> 'run';
	INSERT INTO trimmed_repair VALUES (kind);
END $$;

-- Each action picks its queue, so that this feature takes no more of the load than others.
CREATE FUNCTION any_trimmed() RETURNS text
	RETURN (SELECT queue FROM trimmed_queue ORDER BY random() LIMIT 1);

-- A draining session repeats its action only while that finds jobs.
CREATE FUNCTION busy_trimmed() RETURNS text
	RETURN (SELECT queue FROM trimmed_queue, xinfo_groups(queue)
		ORDER BY lag + pending = 0, random() LIMIT 1);

-- 55000: a consumer has taken the job first.
INSERT INTO action VALUES
	('producer', 3, 'CALL produce(any_trimmed(), 60)', 'transaction', '{}'),
	('consumer', 4, $$CALL consume(busy_trimmed(), 'g', 30, failure_rate => 0.1)$$,
		'transaction', '{}'),
	('consumer', 2, 'CALL trim_finished(any_trimmed())', 'transaction', '{}'),
	('admin', 4, 'CALL repair_trimmed(any_trimmed())', 'transaction', '{55000}');

CREATE VIEW covered.streams_are_trimmed_beside_waiting_jobs AS
	SELECT FROM safe_trim WHERE left_waiting HAVING count(DISTINCT queue) >= 2;

CREATE VIEW covered.trimmed_streams_are_repaired AS
	SELECT FROM trimmed_repair HAVING count(DISTINCT kind) = 3;
