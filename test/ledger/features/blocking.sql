-- Readers that block without a timeout on streams with a steady heartbeat.

-- Each beat is one transaction on all three streams.  Waking the reader of one stream tends to
-- preempt the producer before it has applied its commit to the next.  Whichever process locks
-- that stream first, a background worker included, must then apply it and wake the reader.
SELECT xcreate('beat'), xcreate('tick'), xcfgset('tick', maxlen => 100);
INSERT INTO subscription VALUES ('beat', 'cursor');
CALL subscribe('pulse', 'g');

CREATE INDEX ON outcome (entry) WHERE grp = 'cursor';
CREATE FUNCTION cursor_position() RETURNS streamid RETURN coalesce(
	(SELECT entry FROM outcome WHERE grp = 'cursor' ORDER BY entry DESC LIMIT 1), '0-0');

-- The first beat must end a wait.  A stray signal can rescue a reader that missed it, so the
-- statement timeout is not enough.  Counting beats keeps a slow machine from failing this.
CREATE PROCEDURE assert_woken() LANGUAGE plpgsql AS $$
BEGIN
	ASSERT clock_timestamp() < statement_timestamp() + interval '1 s'
		OR xcount('beat', statement_timestamp()) < 100, 'a reader slept through 100 commits';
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
	CALL assert_woken();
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
	CALL assert_woken();
END $$;

INSERT INTO client VALUES
	('heart', 'produce', 1, 5), ('follower', 'wait', 1, 0), ('group follower', 'wait', 1, 0),
	('watcher', 'wait', 1, 0), ('listener', 'wait', 1, 100);

INSERT INTO action VALUES
	('heart', 1, $$SELECT xadd('tick', '{"a":1}'), xadd('pulse', p), xadd('beat', b)
		FROM new_jobs('pulse', 1) p, new_jobs('beat', 1) b$$, 'autocommit'),
	('follower', 1, 'CALL follow(random() < 0.5)', 'autocommit'),
	('group follower', 1, 'CALL follow_group(random() < 0.5)', 'autocommit'),
	('watcher', 1, $$DO $do$ BEGIN
		PERFORM xread_many('{tick,absent}', '{$,$}', block => '0');
		CALL assert_woken(); END $do$ $$, 'autocommit'),
	('listener', 1, $$SELECT xlisten('beat'); LISTEN "stream.beat"$$, 'notified'),
	('consumer', 1, $$CALL consume('pulse', 'g', 100)$$, 'transaction');

INSERT INTO audit VALUES
	($$SELECT settle('beat', 'cursor', 'done', id, fields) FROM xread('beat', cursor_position())$$);
