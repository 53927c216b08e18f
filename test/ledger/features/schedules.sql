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
	('debouncer', 1, $$UPDATE stream.delayed SET fields = fields::jsonb || '{"edited":1}'
		WHERE stream = 'scheduled' AND dedup_key = '1'$$),
	('consumer', 1, $$CALL consume('scheduled', 'g', 100)$$);

INSERT INTO audit VALUES
	($$SELECT settle('scheduled', 'g', 'cancelled', id, fields) FROM (
			SELECT *, rank() OVER (PARTITION BY id ORDER BY CASE WHEN replaces THEN -job ELSE job END)
			FROM scheduled) s
		WHERE rank > 1$$);

CREATE VIEW covered.duplicate_schedules AS SELECT FROM scheduled GROUP BY id HAVING count(*) > 1;
