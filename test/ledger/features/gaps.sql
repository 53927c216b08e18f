-- ACKED retention on a group that passes open producers.  It must lose no job while maintenance
-- closes gaps, and must end with an empty stream.

INSERT INTO subscription VALUES ('passing', 'g');
SELECT xdeclare('passing', '{"maxage": "1s", "refs": "ACKED"}'),
	xgroup_declare('passing', 'g', '{"in_order": false}');

INSERT INTO action VALUES
	('producer', 2, $$CALL produce('passing', 20)$$, 'transaction', '{}'),
	('consumer', 2, $$CALL consume('passing', 'g', 30)$$, 'transaction', '{}');

CREATE VIEW drained.finished_jobs_pass_empty_gaps AS SELECT id FROM xrange('passing', count => 1);
