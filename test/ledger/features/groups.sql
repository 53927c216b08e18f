-- Several ways to add, fan-out with delete_acked, and consumers that abandon their entries.

CALL subscribe('fanout', 'prompt');
CALL subscribe('fanout', 'careless');
SELECT xdeclare('fanout', '{"delete_acked": true}');
SELECT xgroup_declare('fanout', 'careless', '{"retry": "300 ms", "in_order": false}');

INSERT INTO action VALUES
	('producer', 2, $$CALL produce('fanout', 30)$$),
	('producer', 1, $$SELECT xadd_many('fanout',
		array(SELECT new_jobs('fanout', 1 + batch('fanout', 50))))$$),
	('producer', 1, $$INSERT INTO stream.append (key, fields)
		SELECT 'fanout', new_jobs('fanout', batch('fanout', 10))$$),
	-- The second add of each job is a duplicate.
	('producer', 1, $$SELECT xadd('fanout', f, producer => me(), iid => f->>'job')
		FROM new_jobs('fanout', batch('fanout', 5)) f, generate_series(1, 2)$$),
	('consumer', 2, $$CALL consume('fanout', 'prompt', 100)$$),
	('consumer', 2, $$CALL consume('fanout', 'careless', 100)$$),
	('admin', 2, $$SELECT FROM xreadgroup('fanout', 'careless', 'gone', count => upto(20))$$),
	('admin', 1, $$SELECT xgroup_delconsumer('fanout', 'careless', 'gone')$$),
	('consumer', 1, $$SELECT xack('fanout', 'careless',
			settle('fanout', 'careless', 'done', id, fields))
		FROM xautoclaim('fanout', 'careless', me(), '100 ms')$$);

CREATE VIEW drained.acknowledged_entries_are_deleted AS SELECT id FROM xrange('fanout');
