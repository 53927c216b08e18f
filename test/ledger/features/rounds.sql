-- Rounds of retries: the oldest jobs keep coming back until later ones are done.

INSERT INTO subscription VALUES ('rounds', 'plain'), ('rounds', 'fair'), ('rounds', 'urgent');

SELECT xdeclare('rounds', '{"delete_acked": true}');
SELECT xgroup_declare('rounds', grp, '{"backoff": ["1ms"], "retry": "300ms"}' || options)
FROM (VALUES
	('plain', '{}'::jsonb), ('fair', '{"fair_key": "size"}'),
	('urgent', '{"priority_key": "size"}')) g(grp, options);

CREATE TABLE outlasted (grp text);

-- Every fifth job fails while the group has undelivered ones.  It is due again at the next read,
-- and soon alone in its batch, so the later jobs run between the rounds.
CREATE PROCEDURE work_in_rounds(grp text) LANGUAGE plpgsql AS $$
DECLARE
	e record;
BEGIN
	FOR e IN SELECT * FROM xreadgroup('rounds', grp, me(), count => upto(8)) LOOP
		IF (e.fields->>'job')::bigint % 5 = 0 AND
			(SELECT g.lag > 0 FROM xinfo_groups('rounds') g WHERE g.name = work_in_rounds.grp)
		THEN
			ASSERT xnack('rounds', grp, 'FAIL', e.id) = 1, 'xnack found no entry';
		ELSE
			PERFORM xack('rounds', grp, settle('rounds', grp, 'done', e.id, e.fields));
			INSERT INTO outlasted SELECT grp WHERE e.deliveries > 2;
		END IF;
	END LOOP;
END $$;

INSERT INTO action VALUES
	('producer', 1, $$SELECT xadd('rounds', f) FROM new_jobs('rounds', batch('rounds', 15, 0)) f$$);
INSERT INTO action
	SELECT 'consumer', 2, format('CALL work_in_rounds(%L)', grp)
	FROM subscription WHERE queue = 'rounds';

CREATE VIEW covered.jobs_finish_after_rounds_of_retries AS SELECT FROM outlasted;
