-- Delayed entries that are cancelled, rescheduled, or added while consumers commit rapidly.

CALL subscribe('delayed', 'g');
SELECT xdeclare('delayed', '{"delete_acked": true}');

CREATE PROCEDURE consume_rapidly() LANGUAGE plpgsql AS $$
BEGIN
	FOR i IN 1..200 LOOP
		PERFORM xack('delayed', 'g', settle('delayed', 'g', 'done', id, fields))
		FROM xreadgroup('delayed', 'g', me(), count => 2, block => '100 ms');
		EXIT WHEN NOT FOUND;
		COMMIT;
	END LOOP;
END $$;

-- An entry that is about to fall due, so that changing it races with the background worker.
CREATE FUNCTION some_delayed() RETURNS streamid LANGUAGE sql AS $$
	SELECT id FROM stream.delayed WHERE stream = 'delayed' ORDER BY due OFFSET upto(200) LIMIT 1
$$;

INSERT INTO client VALUES ('scheduler', 'produce', 1, 250), ('rapid', 'consume', 1, 5);

-- On a slow machine, the scheduler could outrun the background worker.
INSERT INTO action VALUES
	('scheduler', 1, $$SELECT count(CASE upto(2)
			WHEN 1 THEN xadd('delayed', f, delay => upto(500) * interval '1 ms')
			ELSE xadd_json('delayed', f::jsonb, delay => upto(500) * interval '1 ms') END)
		FROM new_jobs('delayed', (SELECT batch('delayed', 1000, 5000) * (entries < 5000)::int
			FROM stream.overdue)) f$$),
	('consumer', 1, $$CALL consume('delayed', 'g', 500)$$);
INSERT INTO action (client, weight, statement, allowed_errors) VALUES
	('admin', 2, $$WITH d AS (
			DELETE FROM stream.delayed WHERE stream = 'delayed' AND id = (SELECT some_delayed())
			RETURNING id, fields)
		SELECT settle('delayed', 'g', 'cancelled', id, fields) FROM d$$, '{40001}'),
	('admin', 1, $$UPDATE stream.delayed SET due = clock_timestamp() + upto(300) * interval '1 ms'
		WHERE stream = 'delayed' AND id = (SELECT some_delayed())$$, '{40001}');
INSERT INTO action VALUES ('rapid', 1, 'CALL consume_rapidly()', 'autocommit');

-- Delayed entries follow their stream through a rename (see renames.sql).
INSERT INTO action VALUES
	('producer', 1, $$CALL produce_renamed(upto(100) * interval '1 ms')$$,
		'transaction', '{42704}');

CREATE VIEW covered.cancellations AS SELECT FROM outcome WHERE kind = 'cancelled';
