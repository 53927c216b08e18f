-- Scheduled entries with deduplication keys, racing with the worker that adds them.

CALL subscribe('scheduled', 'g');

-- A duplicate gets the id of the entry that is waiting.  So of the jobs with one id, the last
-- one that replaced the entry survives, or else the first.
CREATE TABLE scheduled (id streamid, job bigint, replaces boolean, fields streamfields);

CREATE PROCEDURE schedule(replaces boolean) LANGUAGE sql AS $$
	INSERT INTO scheduled
	SELECT xschedule('scheduled', f, clock_timestamp() + upto(100) * interval '1 ms',
			dedup_key => upto(3)::text, replace => replaces),
		(f->>'job')::bigint, replaces, f
	FROM new_jobs('scheduled', 1) f
$$;

INSERT INTO client VALUES ('debouncer', 'produce', 1, 20);

INSERT INTO action VALUES
	('debouncer', 8, 'CALL schedule(random() < 0.5)'),
	('debouncer', 1, $$SELECT xschedule_many('scheduled',
		array(SELECT new_jobs('scheduled', upto(5))), now() + '50 ms')$$),
	('consumer', 1, $$CALL consume('scheduled', 'g', 100)$$);

-- The row may be replaced between the statement's read and its write.
INSERT INTO action (client, weight, statement, allowed_errors) VALUES
	('debouncer', 1, $$UPDATE stream.delayed SET fields = fields::jsonb || '{"edited":1}'
		WHERE stream = 'scheduled' AND dedup_key = '1'$$, '{40001}');

INSERT INTO audit VALUES
	($$SELECT settle('scheduled', 'g', 'cancelled', id, fields) FROM (
			SELECT *, rank() OVER (PARTITION BY id ORDER BY CASE WHEN replaces THEN -job ELSE job END)
			FROM scheduled) s
		WHERE rank > 1$$);

CREATE VIEW covered.duplicate_schedules AS SELECT FROM scheduled GROUP BY id HAVING count(*) > 1;

-- Many sessions ask for one job.  Whichever calls are ignored, a job must follow each commit.
SELECT xgroup_create('reindex', 'g', mkstream => true);
CREATE TABLE changed (change bigserial);
CREATE TABLE indexed (change bigint);

CREATE PROCEDURE change_and_ask() LANGUAGE sql AS $$
	INSERT INTO changed DEFAULT VALUES;
	SELECT xschedule('reindex', '{"all": 1}', clock_timestamp() + '20 ms', dedup_key => 'all');
	SELECT pg_sleep(random() / 50);
$$;

CREATE VIEW drained.every_change_is_followed_by_its_job AS TABLE changed EXCEPT TABLE indexed;

INSERT INTO action VALUES
	('debouncer', 2, 'CALL change_and_ask()', 'transaction'),
	('producer', 1, 'CALL change_and_ask()', 'autocommit'),
	('consumer', 1, $$INSERT INTO indexed SELECT * FROM drained.every_change_is_followed_by_its_job
		WHERE (SELECT count(*) FROM xconsume('reindex', 'g', me(), count => 100)) > 0$$, 'autocommit');
