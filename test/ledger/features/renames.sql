-- A stream that keeps changing its name.  Clients that use a stale name get 42704.

CALL subscribe('renamed', 'g');
SELECT xdeclare('renamed:dead');
SELECT xgroup_declare('renamed', 'g', '{"max_deliveries": 3, "dead_letter": "renamed:dead"}');

CREATE TABLE current_name AS SELECT 'renamed' AS name;
CREATE FUNCTION current_name() RETURNS text RETURN (SELECT name FROM current_name);

CREATE PROCEDURE rename_queue(new_name text) LANGUAGE sql AS $$
	SELECT xrename(name, new_name) FROM current_name WHERE name <> new_name;
	UPDATE current_name SET name = new_name;
	-- Let entries fall due while the rename is uncommitted.
	SELECT pg_sleep(random() / 50);
$$;

CREATE PROCEDURE produce_renamed(delay interval) LANGUAGE plpgsql AS $$
DECLARE
	name text = current_name();
	f streamfields;
BEGIN
	FOR f IN SELECT new_jobs('renamed', batch(name, 20, 100)) LOOP
		IF xadd(name, f, mkstream => false, delay => delay) IS NULL THEN
			RAISE undefined_object;
		END IF;
	END LOOP;
END $$;

INSERT INTO action VALUES
	('admin', 3, $$CALL rename_queue('renamed:' || upto(3))$$),
	('admin', 1, $$SELECT xredrive(current_name(), 'g', count => 10)$$);
INSERT INTO action VALUES
	('producer', 1, $$CALL produce_renamed(NULL)$$, 'transaction', '{42704}'),
	('consumer', 3, $$CALL consume('renamed', 'g', 50, 0.5, current_name())$$,
		'transaction', '{42704}');

INSERT INTO audit VALUES
	($$CALL rename_queue('renamed')$$),
	($$SELECT settle('renamed', 'g', 'dead', id, fields) FROM xrange('renamed:dead')$$);
