-- Concurrent writers that date their entries now() overtake each other, and none may fail.

CALL subscribe('dated', 'g');

INSERT INTO action VALUES
	('producer', 1, $$SELECT xadd('dated', now(), f) FROM new_jobs('dated', upto(10)) f$$),
	('consumer', 1, $$CALL consume('dated', 'g', 50)$$);

-- These must be refused.  The first would advance the clock, and the second would lose its job.
CREATE PROCEDURE be_refused(command text, state text) LANGUAGE plpgsql AS $$
BEGIN
	EXECUTE command;
	RAISE 'not refused: %', command;
EXCEPTION WHEN invalid_parameter_value OR feature_not_supported THEN
	ASSERT SQLSTATE = state, SQLERRM;
END $$;

INSERT INTO action VALUES
	('producer', 1, $a$CALL be_refused(
		$$SELECT xadd('dated', now() + '1 hour', f) FROM new_jobs('dated', 1) f$$, '22023')$a$),
	('producer', 1, $a$CALL be_refused($$WITH job AS (SELECT * FROM new_jobs('dated', 1) f),
			unread AS (SELECT xadd('dated', f) FROM job)
		SELECT count(*) FROM job$$, '0A000')$a$);

CREATE VIEW checks.now_does_not_advance_the_clock AS
	SELECT clock_ahead FROM stream.streams WHERE stream = 'dated' AND clock_ahead > '1 s';
