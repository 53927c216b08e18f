-- Backoff, parking, dead-letter queues and redrive.

-- These entries stay in their stream, so a redrive releases them to one group.
CALL subscribe('retried', 'parking');
CALL subscribe('retried', 'moving');
SELECT xdeclare('retried:dead');
SELECT xgroup_declare('retried', 'parking', '{"backoff": ["5 ms", "50 ms"], "max_deliveries": 3}');
SELECT xgroup_declare('retried', 'moving',
	'{"backoff": ["10 ms"], "max_deliveries": 3, "dead_letter": "retried:dead"}');

-- These are deleted.  A redrive adds them again, and then the other group also gets them again.
CALL subscribe('redriven', 'moving');
CALL subscribe('redriven', 'bystander', 'at least once');
SELECT xdeclare('redriven:dead'), xdeclare('redriven', '{"delete_acked": true}');
SELECT xgroup_declare('redriven', 'moving',
	'{"max_deliveries": 2, "dead_letter": "redriven:dead"}');

INSERT INTO action VALUES
	('producer', 1, $$SELECT xadd('retried', f)
		FROM new_jobs('retried', batch('retried', 20, 50)) f$$),
	('producer', 1, $$SELECT xadd('redriven', f)
		FROM new_jobs('redriven', batch('redriven', 20, 50)) f$$),
	('consumer', 2, $$CALL consume('retried', 'parking', 30, failure_rate => 0.7)$$),
	('consumer', 2, $$CALL consume('retried', 'moving', 30, failure_rate => 0.7)$$),
	('consumer', 2, $$CALL consume('redriven', 'moving', 30, failure_rate => 0.7)$$),
	('consumer', 1, $$CALL consume('redriven', 'bystander', 20)$$),
	('admin', 1, $$SELECT xnack('retried', 'parking', 'FATAL', id)
		FROM xreadgroup('retried', 'parking', me(), count => 1)$$),
	('admin', 1, $$SELECT FROM xreclaim('retried', 'moving', '1 s')$$);

CREATE TABLE redrive (queue text, grp text, entries bigint);
INSERT INTO action
	SELECT 'admin', 2, format('INSERT INTO redrive
		VALUES (%1$L, %2$L, xredrive(%1$L, %2$L, count => upto(10)))', queue, grp)
	FROM subscription WHERE queue IN ('retried', 'redriven') AND grp <> 'bystander';

INSERT INTO audit VALUES
	($$SELECT settle(q, 'moving', 'dead', id, fields)
		FROM unnest('{retried,redriven}'::text[]) q, xrange(q || ':dead')$$),
	($$SELECT settle('retried', 'parking', 'dead', id, fields)
		FROM xpending('retried', 'parking') JOIN xrange('retried') USING (id)$$);

CREATE VIEW covered.each_kind_of_redrive AS
	SELECT FROM redrive WHERE entries > 0 HAVING count(DISTINCT (queue, grp)) = 3;

CREATE VIEW drained.failed_entries_reach_the_dead_letter_queue AS
	SELECT stream, grp, parked FROM stream.groups WHERE dead_letter IS NOT NULL AND parked > 0;
