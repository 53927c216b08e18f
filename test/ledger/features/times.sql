-- Concurrent writers that date their entries now() overtake each other, and none may fail.

CALL subscribe('dated', 'g');

INSERT INTO action VALUES
	('producer', 1, $$SELECT xadd('dated', now(), f) FROM new_jobs('dated', upto(10)) f$$),
	('consumer', 1, $$CALL consume('dated', 'g', 50)$$);

CREATE VIEW checks.now_does_not_advance_the_clock AS
	SELECT clock_ahead FROM stream.streams WHERE stream = 'dated' AND clock_ahead > '1 s';
