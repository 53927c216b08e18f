-- Pauses from inside jobs and by an operator, and a service that repeats its declarations.

CALL subscribe('throttled', 'g');

-- Declaring what is in force writes nothing, and so cannot wait for a transaction or block one.
CREATE PROCEDURE declare_throttled() LANGUAGE sql AS $$
	SELECT xdeclare('throttled', '{"delete_acked": true, "idmp_duration": "10 s"}');
	SELECT xgroup_create('throttled', 'g', mkstream => true, if_not_exists => true);
	SELECT xgroup_declare('throttled', 'g', '{"backoff": ["5 ms"], "order_key": "key"}');
	SELECT xgrant('throttled', 'SELECT', 'pg_monitor');
$$;
CALL declare_throttled();

CREATE TABLE throttling (paused boolean);

CREATE PROCEDURE throttle(paused boolean) LANGUAGE sql AS $$
	SELECT xgroup_declare('throttled', 'g', jsonb_build_object('paused', paused));
	INSERT INTO throttling VALUES (paused);
$$;

-- Workers change the retry policy from inside their jobs, while others are running.
CALL subscribe('retuned', 'g');
CREATE TABLE retunings ();
CREATE PROCEDURE work_and_retune() LANGUAGE plpgsql AS $$
DECLARE
	e record;
BEGIN
	FOR e IN SELECT * FROM xconsume('retuned', 'g', me(), upto(10)) LOOP
		PERFORM settle('retuned', 'g', 'done', e.id, e.fields);
		IF random() < 0.2 THEN
			PERFORM xgroup_declare('retuned', 'g', jsonb_build_object('jitter', upto(9) / 10.0,
				'max_deliveries', 100000 + upto(9), 'backoff', ARRAY[upto(9) || 'ms']));
			INSERT INTO retunings DEFAULT VALUES;
		END IF;
	END LOOP;
END $$;
CREATE VIEW covered.retry_policies_change_inside_jobs AS SELECT FROM retunings;
INSERT INTO action VALUES
	('producer', 1, $$CALL produce('retuned', 10)$$, 'transaction'),
	('consumer', 1, 'CALL work_and_retune()', 'transaction');

CREATE PROCEDURE work_or_pause() LANGUAGE plpgsql AS $$
DECLARE
	e record;
BEGIN
	FOR e IN SELECT * FROM xconsume('throttled', 'g', me(), upto(40)) LOOP
		IF random() < 0.02 THEN
			PERFORM xnack('throttled', 'g', 'SILENT', e.id);
			CALL throttle(true);
		ELSE
			PERFORM settle('throttled', 'g', 'done', e.id, e.fields);
		END IF;
	END LOOP;
END $$;

INSERT INTO action VALUES
	('producer', 1, $$SELECT xadd('throttled', f)
		FROM new_jobs('throttled', batch('throttled', 20, 50)) f$$, 'transaction'),
	('admin', 1, 'CALL throttle(true)', 'transaction'),
	('consumer', 1, 'CALL throttle(false)', 'transaction'),
	('consumer', 2, 'CALL work_or_pause()', 'transaction'),
	('admin', 1, $$DO $do$ BEGIN
		CALL declare_throttled();
		ASSERT pg_current_xact_id_if_assigned() IS NULL, 'an unchanged declaration wrote';
		END $do$ $$, 'autocommit');

CREATE VIEW covered.groups_are_paused_and_resumed AS
	SELECT FROM throttling HAVING count(DISTINCT paused) = 2;
CREATE VIEW checks.pauses_leave_the_policy_alone AS
	SELECT grp FROM stream.groups WHERE stream = 'throttled' AND order_key IS DISTINCT FROM 'key';
