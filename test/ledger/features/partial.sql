-- Consumers that use only part of a batch, and workers that are stopped while they wait.

CALL subscribe('parcels', 'acking');
CALL subscribe('parcels', 'noack');
SELECT xdeclare('parcels', '{"delete_acked": true}');
SELECT xgroup_declare('parcels', 'acking', '{"order_key": "key"}');

-- The condition keeps a LIMIT from reducing the batch.
CREATE FUNCTION parcel_query(grp text) RETURNS text RETURN format(
	'SELECT id, fields FROM %s WHERE deliveries >= 0', CASE grp
		WHEN 'acking' THEN $$xconsume('parcels', 'acking', me(), 20)$$
		ELSE $$xreadgroup('parcels', 'noack', me(), count => 20, noack => true)$$ END);
CREATE FUNCTION parcel_group() RETURNS text
	RETURN CASE WHEN random() < 0.5 THEN 'acking' ELSE 'noack' END;

CREATE PROCEDURE take_some(grp text) LANGUAGE plpgsql AS $$
DECLARE
	c refcursor;
	e record;
BEGIN
	FOR e IN EXECUTE parcel_query(grp) || ' LIMIT ' || upto(20) LOOP
		PERFORM settle('parcels', grp, 'done', e.id, e.fields);
		EXIT WHEN random() < 0.1;
	END LOOP;

	-- A rollback undoes the whole delivery at the first fetch, and later only that fetch.
	OPEN c FOR EXECUTE parcel_query(grp);
	FOR i IN 1 .. upto(20) LOOP
		BEGIN
			FETCH c INTO e;
			EXIT WHEN NOT FOUND;
			PERFORM settle('parcels', grp, 'done', e.id, e.fields);
			IF random() < 0.1 THEN
				RAISE 'failed';
			END IF;
		EXCEPTION WHEN raise_exception THEN
			NULL;
		END;
	END LOOP;
	IF random() < 0.5 THEN
		CLOSE c;
	END IF;
END $$;

CREATE PROCEDURE commit_in_loop(grp text) LANGUAGE plpgsql AS $$
DECLARE
	e record;
BEGIN
	FOR e IN EXECUTE parcel_query(grp) LOOP
		PERFORM settle('parcels', grp, 'done', e.id, e.fields);
		IF random() < 0.1 THEN
			COMMIT;
		ELSIF random() < 0.02 THEN
			ROLLBACK;
		END IF;
	END LOOP;
END $$;

-- The group has no retry, so only the loop itself can give back the rest of its batch.
CREATE TABLE loops_that_failed ();
CREATE PROCEDURE fail_after_commit(grp text) LANGUAGE plpgsql AS $$
DECLARE
	e record;
BEGIN
	FOR e IN EXECUTE parcel_query(grp) LOOP
		PERFORM settle('parcels', grp, 'done', e.id, e.fields);
		IF random() < 0.2 THEN
			INSERT INTO loops_that_failed DEFAULT VALUES;
			COMMIT;
			RAISE 'failed';
		END IF;
	END LOOP;
END $$;
CREATE VIEW covered.loops_fail_after_a_commit AS SELECT FROM loops_that_failed;
INSERT INTO action VALUES
	('consumer', 1, 'CALL fail_after_commit(parcel_group())', 'autocommit', '{P0001}');

-- One session starts a worker, drops its connection while it waits, and then adds a job.
CALL subscribe('doorbell', 'g');
CREATE TABLE rung_after_stop (worker text, job bigint);
CREATE TABLE answered (worker text, job bigint);

CREATE PROCEDURE answer(block interval) LANGUAGE sql AS $$
	INSERT INTO answered SELECT me(), (fields->>'job')::bigint
	FROM xconsume('doorbell', 'g', 'c', 1, block)
	WHERE settle('doorbell', 'g', 'done', id, fields) IS NOT NULL
$$;

CREATE PROCEDURE after_abandoning(worker text) LANGUAGE sql AS $$
	INSERT INTO rung_after_stop SELECT worker, (f->>'job')::bigint FROM new_jobs('doorbell', 1) f
	WHERE xadd('doorbell', f) IS NOT NULL
$$;

CREATE VIEW covered.stopped_workers AS SELECT FROM rung_after_stop;
CREATE VIEW checks.a_stopped_worker_takes_no_job AS
	SELECT * FROM rung_after_stop JOIN answered USING (worker, job);

INSERT INTO client VALUES ('deployer', 'produce', 1, 300);
INSERT INTO action VALUES
	('producer', 1, $$SELECT xadd('parcels', f)
		FROM new_jobs('parcels', batch('parcels', 20, 50)) f$$, 'transaction'),
	('consumer', 1, 'CALL take_some(parcel_group())', 'transaction'),
	('consumer', 1, 'CALL commit_in_loop(parcel_group())', 'autocommit'),
	('deployer', 1, $$CALL answer('0')$$, 'abandoned'),
	('consumer', 1, 'CALL answer(NULL)', 'autocommit');
