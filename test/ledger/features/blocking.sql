-- Readers that block without a timeout on a stream with a steady heartbeat.

-- A long pending list makes each checkpoint hold the stream's lock for a while.  Commits that
-- arrive meanwhile are applied by the background worker, which must then wake the readers.
SELECT xgroup_create('beat', 'ballast', mkstream => true);
SELECT count(xadd('beat', '{"ballast":1}')) FROM generate_series(1, 10000);
SELECT count(*) FROM xreadgroup('beat', 'ballast', 'c', count => 0);
SELECT xgroup_set('beat', 'ballast', paused => true);

SELECT xgroup_create('beat', 'g', '$');
INSERT INTO subscription VALUES ('beat', 'g'), ('beat', 'cursor');
CREATE INDEX ON outcome (entry) WHERE grp = 'cursor';
CREATE TABLE first_position AS SELECT xtail('beat') AS id;
CREATE FUNCTION cursor_position() RETURNS streamid RETURN coalesce(
	(SELECT entry FROM outcome WHERE grp = 'cursor' ORDER BY entry DESC LIMIT 1),
	(SELECT id FROM first_position));

-- The first beat must end a wait.  A stray signal can rescue a reader that missed it, so the
-- statement timeout is not enough.  Counting beats keeps a slow machine from failing this.
CREATE PROCEDURE assert_woken() LANGUAGE plpgsql AS $$
BEGIN
	ASSERT clock_timestamp() < statement_timestamp() + interval '2 s'
		OR xcount('beat', statement_timestamp()) < 200, 'a reader slept through 200 commits';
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
		CALL xwaitgroup('beat', 'g', NULL, ready);
	END IF;
	PERFORM xack('beat', 'g', settle('beat', 'g', 'done', id, fields))
	FROM xreadgroup('beat', 'g', me(), block => '0');
	CALL assert_woken();
END $$;

INSERT INTO client VALUES
	('heart', 'produce', 1, 5), ('follower', 'wait', 1, 0), ('group follower', 'wait', 1, 0),
	('listener', 'wait', 1, 100);

INSERT INTO action VALUES
	('heart', 1, $$SELECT xadd('beat', f) FROM new_jobs('beat', 1) f$$, 'autocommit'),
	('follower', 1, 'CALL follow(random() < 0.5)', 'autocommit'),
	('group follower', 1, 'CALL follow_group(random() < 0.5)', 'autocommit'),
	('listener', 1, $$SELECT xlisten('beat'); LISTEN "stream.beat"$$, 'notified'),
	('consumer', 1, $$CALL consume('beat', 'g', 100)$$, 'transaction');

INSERT INTO audit VALUES
	($$SELECT settle('beat', 'cursor', 'done', id, fields) FROM xread('beat', cursor_position())$$);
