-- Readers that block without a timeout on streams with a steady heartbeat.

-- Each beat is one transaction on all three streams.  Waking the reader of one stream tends to
-- preempt the producer before it has applied its commit to the next.  Whichever process locks
-- that stream first, a background worker included, must then apply it and wake the reader.
SELECT xdeclare('beat'), xdeclare('tick', '{"maxlen": 100}');
INSERT INTO subscription VALUES ('beat', 'cursor');
CALL subscribe('pulse', 'g');

CREATE INDEX ON outcome (entry) WHERE grp = 'cursor';
CREATE FUNCTION cursor_position() RETURNS streamid RETURN coalesce(
	(SELECT entry FROM outcome WHERE grp = 'cursor' ORDER BY entry DESC LIMIT 1), '0-0');

CREATE PROCEDURE beat() LANGUAGE sql AS $$
	SELECT xadd('tick', '{"a":1}'), xadd('pulse', p), xadd('beat', b)
	FROM new_jobs('pulse', 1) p, new_jobs('beat', 1) b
$$;

-- Only the kernel can tell a process that sleeps from one that is waiting for a CPU.
CREATE FUNCTION is_running(pid int) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
	RETURN pg_read_file(format('/proc/%s/stat', pid)) !~ '\) S ';
EXCEPTION WHEN undefined_file OR internal_error THEN
	RETURN NULL;	-- it has exited
END $$;

CREATE VIEW sleeping_read AS
	SELECT concat_ws(' ', application_name, pid, query_start) AS name FROM pg_stat_activity
	WHERE CASE WHEN datname = current_database() AND wait_event_type = 'Extension'
		AND application_name ~ '(follower|watcher)/' THEN NOT is_running(pid) END;

-- The first beat must end a wait.  A stray signal can rescue a reader that missed it, so the
-- statement timeout is not enough.  But a consumer may take a beat from the group's reader, and a
-- process that has been running ever since the first beat may be about to send the wake-up.
CREATE PROCEDURE beat_until_woken() LANGUAGE plpgsql AS $$
DECLARE
	asleep text[] = array(TABLE sleeping_read);
	running int[];
	beats int = 0;
BEGIN
	LOOP
		CALL beat();
		COMMIT;
		beats = beats + 1;
		asleep = array(TABLE sleeping_read INTERSECT SELECT unnest(asleep));
		EXIT WHEN asleep = '{}';
		ASSERT beats < 50 OR running <> '{}', format('%s slept through %s commits', asleep, beats);
		running = array(SELECT pid FROM pg_stat_activity
			WHERE pid <> pg_backend_pid() AND (beats = 1 OR pid = ANY (running)) AND is_running(pid));
		PERFORM pg_sleep(0.005);
	END LOOP;
END $$;

CREATE PROCEDURE follow(wait_first boolean) LANGUAGE plpgsql AS $$
DECLARE
	ready boolean;
	pos streamid;
BEGIN
	IF wait_first THEN
		CALL xwait('beat', cursor_position(), NULL, ready, pos);
	END IF;
	PERFORM settle('beat', 'cursor', 'done', id, fields)
	FROM xread('beat', cursor_position(), block => '0');
END $$;

CREATE PROCEDURE follow_group(wait_first boolean) LANGUAGE plpgsql AS $$
DECLARE
	ready boolean;
BEGIN
	IF wait_first THEN
		CALL xwaitgroup('pulse', 'g', NULL, ready);
	END IF;
	PERFORM xack('pulse', 'g', settle('pulse', 'g', 'done', id, fields))
	FROM xreadgroup('pulse', 'g', me(), block => '0');
END $$;

INSERT INTO client VALUES
	('heart', 'produce', 1, 5), ('follower', 'wait', 1, 0), ('group follower', 'wait', 1, 0),
	('watcher', 'wait', 1, 0), ('listener', 'wait', 1, 100);

INSERT INTO action VALUES
	('heart', 25, 'CALL beat()', 'autocommit'),
	('heart', 1, 'CALL beat_until_woken()', 'autocommit'),
	('follower', 1, 'CALL follow(random() < 0.5)', 'autocommit'),
	('group follower', 1, 'CALL follow_group(random() < 0.5)', 'autocommit'),
	('watcher', 1, $$SELECT FROM xread_many('{tick,absent}', '{$,$}', block => '0')$$, 'autocommit'),
	('listener', 1, $$SELECT xlisten('beat'); LISTEN "stream.beat"$$, 'notified'),
	('listener', 2, $$SELECT xunlisten('beat'); UNLISTEN *; LISTEN "stream.beat"$$, 'notified'),
	('consumer', 1, $$CALL consume('pulse', 'g', 100)$$, 'transaction');

INSERT INTO audit VALUES
	($$SELECT settle('beat', 'cursor', 'done', id, fields) FROM xread('beat', cursor_position())$$);
