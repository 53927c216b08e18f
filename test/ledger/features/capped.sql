-- Redrives in a stream that is capped just above one batch.  The next batch must push out neither
-- the jobs that were redriven in place, nor, because of those that were appended, any others.

CALL subscribe('capped', 'g');
SELECT xdeclare('capped', '{"refs": "DELREF"}'), xdeclare('capped:dead');
SELECT xgroup_declare('capped', 'g', '{"max_deliveries": 2, "dead_letter": "capped:dead"}');

CREATE TABLE capped_turn (appends boolean, excess bigint);
INSERT INTO capped_turn VALUES (true, 0);

-- One batch follows each redrive, and the next redrive waits until the group has finished.
CREATE PROCEDURE redrive_or_append() LANGUAGE plpgsql AS $$
DECLARE
	appending boolean;
BEGIN
	SELECT appends INTO appending FROM capped_turn FOR UPDATE SKIP LOCKED;
	IF appending THEN
		PERFORM xadd('capped', f, maxlen => 21) FROM new_jobs('capped', 20) f;
		UPDATE capped_turn SET appends = false, excess = greatest(excess, xlen('capped') - 21);
	ELSIF FOUND AND (SELECT lag = 0 AND pending = 0 FROM xinfo_groups('capped')) THEN
		PERFORM xredrive('capped', 'g');
		UPDATE capped_turn SET appends = true;
	END IF;
END $$;

INSERT INTO action (client, weight, statement, allowed_errors) VALUES
	('producer', 6, 'CALL redrive_or_append()', '{40001}'),
	('consumer', 3, $$SELECT CASE WHEN random() < 0.3 THEN xnack('capped', 'g', 'FATAL', id)
		ELSE xack('capped', 'g', settle('capped', 'g', 'done', id, fields)) END
		FROM xreadgroup('capped', 'g', me(), count => 50)$$, '{}');

INSERT INTO audit VALUES
	($$SELECT settle('capped', 'g', 'dead', id, fields) FROM xrange('capped:dead')$$);

CREATE VIEW covered.maxlen_gives_way_to_redriven_jobs AS SELECT FROM capped_turn WHERE excess > 0;
