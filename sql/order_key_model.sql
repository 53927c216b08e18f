-- With order_key, every read returns exactly what a model predicts, whatever the backlog.
SET search_path = public, stream;
CREATE TABLE model (id streamid PRIMARY KEY, lane int, state text DEFAULT 'new');
CREATE SEQUENCE model_id;

CREATE PROCEDURE model_add(n int, keys int) LANGUAGE sql AS $$
	INSERT INTO model
	SELECT xadd('s', CASE WHEN k IS NULL THEN fields('other', 1) ELSE fields('k', k) END,
			format('%s-%s', i / 3 * 2 + 1, i % 3)::streampos), coalesce(hashtext(k) & 4095, -1)
	FROM (SELECT nextval('model_id') i,
			CASE WHEN random() > 0.1 THEN floor(random() ^ 3 * keys)::text END k
		FROM generate_series(1, n)) e $$;

-- After a rollback a read may be shorter than requested, but it must not skip anything.
CREATE PROCEDURE model_read(n int, exact bool) LANGUAGE plpgsql AS $$
DECLARE
	-- A read may pass a key whose last acknowledgement is not applied yet.  xpending waits for that.
	pending bigint := (SELECT count(*) FROM xpending('s', 'g', count => 1));
	got streamid[] := ARRAY(SELECT id FROM xreadgroup('s', 'g', 'c', count => n));
	expected streamid[] := ARRAY(
		SELECT id FROM (SELECT *, rank() OVER (PARTITION BY lane ORDER BY id) FROM model) m
		WHERE state = 'new' AND rank = 1 ORDER BY id
		LIMIT CASE WHEN exact THEN n ELSE greatest(cardinality(got), 1) END);
BEGIN
	ASSERT got = expected, format('got %s, expected %s', got, expected);
	UPDATE model SET state = 'out' WHERE id = ANY (got);
END $$;

CREATE FUNCTION model_pick(s text, share float) RETURNS streamid[] LANGUAGE sql AS $$
	SELECT ARRAY(SELECT id FROM (SELECT id FROM model WHERE state = s ORDER BY id OFFSET 0) m
		WHERE random() < share) $$;

CREATE PROCEDURE model_step(keys int, rollbacks bool) LANGUAGE plpgsql AS $$
DECLARE
	action int := floor(random() * 20);
	ids streamid[];
BEGIN
	IF action < 6 THEN
		ids := model_pick('out', 0.7);
		PERFORM xack('s', 'g', ids);
	ELSIF action = 6 THEN
		ids := model_pick('new', 0.03) || model_pick('out', 0.2);
		PERFORM xdelex('s', ids, 'DELREF');
	ELSIF action = 7 THEN
		ids := ARRAY(SELECT id FROM model ORDER BY id LIMIT 4);
		SET client_min_messages = error;	-- it warns of redriven jobs
		PERFORM xtrim('s', minid => ids[4]::text::streampos, refs => 'DELREF') WHERE ids[4] IS NOT NULL;
		RESET client_min_messages;
		ids := CASE WHEN ids[4] IS NOT NULL THEN ids[:3] END;
	ELSIF action = 8 THEN
		ids := model_pick('out', 0.4);
		PERFORM xnack('s', 'g', 'FAIL', ids);
		UPDATE model SET state = 'new' WHERE id = ANY (ids);
		RETURN;
	ELSIF action = 9 AND rollbacks THEN
		BEGIN
			CALL model_read(10, false);
			RAISE division_by_zero;
		EXCEPTION WHEN division_by_zero THEN
		END;
	ELSE
		IF action < 13 THEN
			CALL model_add(20, keys);
		END IF;
		FOR i IN 1 .. 1 + action % 2 LOOP
			CALL model_read(1 + (random() * 20)::int, NOT rollbacks);
		END LOOP;
	END IF;
	DELETE FROM model WHERE id = ANY (ids);
END $$;

-- Park all entries and redrive them.  The group learns its lanes 'before' or 'after' that.
CREATE PROCEDURE model_redrive(learn text) LANGUAGE plpgsql AS $$
BEGIN
	PERFORM xgroup_declare('s', 'g', '{"order_key": null, "max_deliveries": 1000}');
	PERFORM xnack('s', 'g', 'FATAL', array_agg(id)) FROM xreadgroup('s', 'g', 'c', count => 0);
	COMMIT;
	WHILE (SELECT parked < pending FROM stream.groups WHERE stream = 's') LOOP
		PERFORM xreadgroup('s', 'g', 'c');
		COMMIT;
	END LOOP;
	PERFORM xgroup_declare('s', 'g', '{"order_key": "k", "max_deliveries": null}');
	COMMIT;
	IF learn = 'before' THEN
		CALL model_add(1, 1);
		DELETE FROM model WHERE id = (SELECT id FROM xconsume('s', 'g', 'c'));
		COMMIT;
	END IF;
	ASSERT xredrive('s', 'g') = (SELECT count(*) FROM model);
END $$;

CREATE PROCEDURE model_run(keys int, in_order bool, rollbacks bool, redrive text = NULL)
LANGUAGE plpgsql AS $$
BEGIN
	PERFORM xgroup_create('s', 'g', mkstream => true, in_order => in_order),
		xgroup_declare('s', 'g', '{"order_key": "k"}');
	CALL model_add(300, keys);
	IF redrive IS NOT NULL THEN
		CALL model_redrive(redrive);
	END IF;
	FOR i IN 1 .. 200 LOOP
		COMMIT;
		CALL model_step(keys, rollbacks);
	END LOOP;
	COMMIT;
	WHILE EXISTS (TABLE model) LOOP
		CALL model_read(100, NOT rollbacks);
		DELETE FROM model WHERE CASE WHEN state = 'out' THEN xack('s', 'g', id) = 1 END;
		COMMIT;
	END LOOP;
	CALL model_read(1, true);
	ASSERT (SELECT lag + pending = 0 FROM stream.groups WHERE stream = 's');
	ASSERT NOT EXISTS (SELECT FROM xcheck());
	PERFORM xdrop('s');
END $$;

SELECT setseed(0.25);
CALL model_run(5, true, false);
CALL model_run(60, true, true);
CALL model_run(20, false, false);
CALL model_run(5, false, true);
CALL model_run(5, true, false, 'before');
CALL model_run(5, true, true, 'after');
CALL model_run(30, false, true, 'before');
CALL model_run(30, false, false, 'after');
DROP ROUTINE model_run, model_redrive, model_step, model_pick, model_read, model_add;
DROP TABLE model;
DROP SEQUENCE model_id;
