-- Acknowledgement at commit, ownership checks and consumer expiry.

CALL subscribe('tasks', 'committing');
CALL subscribe('tasks', 'leasing');
SELECT xdeclare('tasks', '{"delete_acked": true}');
SELECT xgroup_declare('tasks', 'committing', '{"order_key": "key", "backoff": ["5 ms"]}');
SELECT xgroup_declare('tasks', 'leasing', '{"retry": "10 ms"}');
SELECT xgroup_declare('tasks', 'committing', '{"consumer_ttl": "1 s"}');

-- There are so many consumer names that they keep expiring and coming back.
CREATE PROCEDURE work_in_transaction() LANGUAGE plpgsql AS $$
DECLARE
	e record;
BEGIN
	FOR e IN SELECT * FROM xconsume('tasks', 'committing', 'c' || upto(20), upto(40)) LOOP
		BEGIN
			PERFORM settle('tasks', 'committing', 'done', e.id, e.fields);
			IF random() < 0.1 THEN
				RAISE 'failed';
			END IF;
		EXCEPTION WHEN raise_exception THEN
			PERFORM xnack('tasks', 'committing', 'FAIL', e.id, reason => sqlerrm);
		END;
	END LOOP;
END $$;

-- Other workers take entries over while this one works through its batch.
CREATE PROCEDURE work_with_lease() LANGUAGE plpgsql AS $$
DECLARE
	e record;
BEGIN
	FOR e IN SELECT * FROM xreadgroup('tasks', 'leasing', me(), count => upto(30)) LOOP
		COMMIT;
		IF random() < 0.1 THEN
			PERFORM xnack_owned('tasks', 'leasing', me(), 'FAIL', e.id);
		ELSIF random() < 0.1 THEN
			PERFORM xextend('tasks', 'leasing', me(), e.id);
		ELSIF xack_owned('tasks', 'leasing', me(), e.id) = 1 THEN
			PERFORM settle('tasks', 'leasing', 'done', e.id, e.fields);
		END IF;
	END LOOP;
END $$;

INSERT INTO action VALUES
	('producer', 1, $$SELECT xadd('tasks', f)
		FROM new_jobs('tasks', batch('tasks', 20, 50)) f$$, 'transaction'),
	('consumer', 2, 'CALL work_in_transaction()', 'transaction'),
	('consumer', 2, 'CALL work_with_lease()', 'autocommit'),
	('admin', 1, $$DO $do$ BEGIN
		ASSERT min(least(waiting, active, retrying, dead)) >= 0 FROM queues;
		PERFORM xjobs('tasks', 'committing'); END $do$ $$, 'autocommit');
