-- Jobs that come back in every way: failed, snoozed, interrupted, redriven or claimed.

INSERT INTO subscription VALUES ('returning', 'fair'), ('returning', 'urgent'), ('claimed', 'g');

SELECT xdeclare(queue, '{"delete_acked": true}') FROM unnest('{returning,claimed}'::text[]) queue;
SELECT xgroup_declare('returning', 'fair', '{"fair_key": "key", "retry": "200ms"}');
SELECT xgroup_declare('returning', 'urgent', '{"priority_key": "key", "retry": "200ms"}');
SELECT xgroup_declare('claimed', 'g', '{"order_key": "key"}');

CREATE TABLE came_back (way text NOT NULL);

-- As a worker library reads.  A job that it leaves pending times out, as after a crash.
CREATE PROCEDURE take_returning(grp text, suspects int) LANGUAGE plpgsql AS $$
DECLARE
	e record;
	luck float;
BEGIN
	FOR e IN SELECT * FROM xtake('returning', grp, me(), upto(20), suspects) WHERE id IS NOT NULL
	LOOP
		luck = CASE WHEN (e.fields->>'job')::bigint % 3 = 0 THEN random() ELSE 1 END;
		IF suspects > 0 THEN
			INSERT INTO came_back VALUES ('suspect');
		END IF;
		IF luck < 0.1 THEN
			PERFORM xnack('returning', grp, 'FAIL', e.id, reason => 'failed');
		ELSIF luck < 0.2 THEN
			PERFORM xnack('returning', grp, 'SILENT', e.id, delay => '100ms');
			INSERT INTO came_back SELECT j.state FROM xjob('returning', e.id) j
			WHERE j.grp = take_returning.grp;
		ELSIF luck > 0.5 OR suspects > 0 THEN
			PERFORM xack('returning', grp, settle('returning', grp, 'done', e.id, e.fields));
		END IF;
	END LOOP;
END $$;

CREATE PROCEDURE kill_some() LANGUAGE sql AS $$
	SELECT CASE WHEN random() < 0.5 THEN xnack('claimed', 'g', 'FATAL', id)
		ELSE xack('claimed', 'g', settle('claimed', 'g', 'done', id, fields)) END
	FROM xreadgroup('claimed', 'g', me(), count => upto(40))
$$;

-- Starts anywhere among the dead and the redriven jobs.
CREATE PROCEDURE claim_some() LANGUAGE plpgsql AS $$
DECLARE
	start streamid = (SELECT id FROM xpending('claimed', 'g') ORDER BY random() LIMIT 1);
	jobs bigint;
	keys bigint;
BEGIN
	SELECT sum(xack('claimed', 'g', settle('claimed', 'g', 'done', id, fields))),
		count(DISTINCT fields->>'key')
	INTO jobs, keys FROM xautoclaim('claimed', 'g', me(), '1h', coalesce(start, '0-0'), upto(40));
	ASSERT coalesce(jobs, 0) = keys, 'a claim has started two jobs of one order_key';
	INSERT INTO came_back SELECT 'claimed' WHERE keys > 0;
END $$;

CREATE PROCEDURE check_due_index() LANGUAGE plpgsql AS $$
BEGIN
	ASSERT NOT EXISTS (SELECT FROM xcheck('returning') UNION ALL SELECT FROM xcheck('claimed')),
		'xcheck finds a problem while jobs are retried';
END $$;

INSERT INTO action VALUES
	('producer', 1, $$CALL produce('returning', 40)$$),
	('producer', 1, $$CALL produce('claimed', 60)$$),
	('consumer', 2, $$CALL take_returning('fair', (ARRAY[NULL, 0, 1000])[upto(3)])$$),
	('consumer', 2, $$CALL take_returning('urgent', (ARRAY[NULL, 0, 1000])[upto(3)])$$),
	('consumer', 1, $$CALL consume('returning', (ARRAY['fair', 'urgent'])[upto(2)], 60)$$),
	('consumer', 2, $$CALL kill_some()$$),
	('consumer', 2, $$CALL claim_some()$$);
INSERT INTO action VALUES
	('admin', 1, $$SELECT xredrive('claimed', 'g')$$, 'autocommit'),
	('admin', 1, $$CALL check_due_index()$$, 'autocommit');

CREATE VIEW covered.jobs_come_back_in_every_way AS
	SELECT FROM came_back WHERE way IN ('suspect', 'delayed', 'claimed')
	HAVING count(DISTINCT way) = 3;
