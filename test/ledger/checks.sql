-- Checks that apply to the jobs of every feature.

CREATE VIEW drained.every_group_finishes AS
	SELECT stream, grp, lag, pending, parked, in_flight FROM stream.groups
	WHERE NOT paused AND (lag > 0 OR pending > parked OR in_flight > 0);

CREATE VIEW drained.every_delayed_entry_is_added AS
	SELECT stream, count(*), min(due) FROM stream.delayed GROUP BY stream;

CREATE VIEW unsettled AS
	SELECT queue, grp, guarantee, job FROM job j JOIN subscription s USING (queue)
	WHERE NOT EXISTS (SELECT FROM outcome o WHERE o.job = j.job AND o.grp = s.grp);

CREATE VIEW checks.no_job_is_lost AS
	SELECT queue, grp, count(*), min(job) FROM unsettled
	WHERE guarantee <> 'once or missed' GROUP BY queue, grp;

CREATE VIEW checks.no_job_is_repeated AS
	SELECT queue, grp, job, count(*), min(kind), max(kind)
	FROM outcome JOIN subscription USING (queue, grp)
	WHERE guarantee <> 'at least once' GROUP BY queue, grp, job HAVING count(*) > 1;

CREATE VIEW checks.no_uncommitted_job_is_delivered AS
	SELECT * FROM outcome o
	WHERE NOT EXISTS (SELECT FROM job j WHERE j.job = o.job AND j.queue = o.queue);

CREATE VIEW checks.payloads_are_intact AS SELECT * FROM outcome WHERE NOT intact;

CREATE VIEW group_totals AS
	SELECT queue, grp, guarantee, acked, missed, coalesce(done, 0) AS done,
		coalesce(undone, 0) AS undone
	FROM (SELECT stream::text AS queue, grp, acked, missed FROM stream.groups) g
	JOIN subscription USING (queue, grp)
	LEFT JOIN (SELECT queue, grp, count(*) AS done FROM outcome WHERE kind = 'done' GROUP BY 1, 2) d
		USING (queue, grp)
	LEFT JOIN (SELECT queue, grp, count(*) AS undone FROM unsettled GROUP BY 1, 2) u
		USING (queue, grp);

-- A first delivery with noack is done without an acknowledgement.
CREATE VIEW checks.acknowledgements_are_counted AS
	SELECT * FROM group_totals
	WHERE guarantee <> 'once or missed'
		AND (acked > done OR (acked < done AND grp <> 'noack') OR missed <> 0);

-- A job that is trimmed while a consumer's open transaction holds it is still done.  The group
-- counts it as missed rather than acknowledged.
CREATE VIEW checks.missed_jobs_are_counted AS
	SELECT * FROM group_totals
	WHERE guarantee = 'once or missed' AND (acked + missed <> done + undone OR missed < undone);

CREATE VIEW checks.nothing_is_corrupt AS SELECT * FROM xcheck();

CREATE VIEW covered.every_queue_has_jobs AS
	SELECT WHERE NOT EXISTS (SELECT queue FROM subscription EXCEPT SELECT queue FROM job);

-- What the test prints.
CREATE VIEW counts (name, n) AS
	SELECT 'jobs', count(*) FROM job
	UNION ALL SELECT 'delayed jobs', count(*) FROM job WHERE queue = 'delayed'
	UNION ALL SELECT kind, count(*) FROM outcome GROUP BY kind
	UNION ALL SELECT 'missed', coalesce(sum(missed), 0) FROM stream.groups
	UNION ALL SELECT 'dead-lettered', coalesce(sum(dead), 0) FROM stream.groups
	UNION ALL SELECT 'redelivered', coalesce(sum(redelivered), 0) FROM stream.groups;
