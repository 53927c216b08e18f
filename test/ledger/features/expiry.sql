-- A stream per job with a short time to live.  Consumers race the deadline with xpersist, and a
-- stream that they have saved must stay.  Chat streams expire and start anew all the time.

CREATE TABLE expiring (job bigserial, saved boolean NOT NULL DEFAULT false);
CREATE TABLE expiry_result (saved boolean, intact boolean);

-- Some live long enough to be saved on a slow machine too.
CREATE PROCEDURE start_expiring() LANGUAGE sql AS $$
	WITH j AS (INSERT INTO expiring DEFAULT VALUES RETURNING job)
	SELECT xadd('expiring:' || job, fields('job', job)),
		xexpire('expiring:' || job, upto(CASE job % 4 WHEN 0 THEN 4000 ELSE 400 END) * interval '1 ms')
	FROM j
$$;

CREATE PROCEDURE visit_expiring() LANGUAGE plpgsql AS $$
DECLARE
	e expiring;
	key text;
	-- Where the consumers have fallen behind, only the newest streams can still be saved.
	direction int = CASE WHEN random() < 0.3 THEN -1 ELSE 1 END;
BEGIN
	SELECT * INTO e FROM expiring ORDER BY saved DESC, job * direction LIMIT 1
	FOR UPDATE SKIP LOCKED;
	key = 'expiring:' || e.job;
	IF NOT FOUND THEN
		RETURN;
	ELSIF e.saved THEN
		INSERT INTO expiry_result VALUES (true, xlen(key) = 1 AND xdrop(key));
	ELSIF xpersist(key) THEN
		UPDATE expiring SET saved = true WHERE job = e.job;
		PERFORM pg_sleep(random() / 50);
		RETURN;
	ELSE
		INSERT INTO expiry_result VALUES (false, NOT xexists(key));
	END IF;
	DELETE FROM expiring WHERE job = e.job;
END $$;

CREATE PROCEDURE chat(key text) LANGUAGE plpgsql AS $$
DECLARE
	id streamid = xadd(key, '{"text": "hello"}');
BEGIN
	PERFORM pg_sleep(random() / 100);
	ASSERT xcount(key, id, id) = 1, 'a stream expired under its producer';
	ASSERT xexpire(key, (20 + upto(50)) * interval '1 ms'), 'xexpire found no stream';
END $$;

INSERT INTO action VALUES
	('producer', 1, 'CALL start_expiring()'),
	('consumer', 2, 'CALL visit_expiring()');
INSERT INTO action VALUES ('producer', 1, $$CALL chat('expiring:chat')$$, 'autocommit');

CREATE VIEW covered.streams_are_saved_from_expiry AS SELECT FROM expiry_result WHERE saved;
CREATE VIEW drained.expired_streams_are_dropped AS
	SELECT name FROM stream.catalog WHERE name LIKE 'expiring:%';
CREATE VIEW checks.persist_decides_whether_a_stream_stays AS
	SELECT * FROM expiry_result WHERE NOT intact;
