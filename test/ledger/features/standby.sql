-- Dashboards.  They read on a standby where there is one, and so cannot write to the ledger.

CREATE TABLE logged (id streamid PRIMARY KEY);
SELECT xdeclare('log');

CREATE PROCEDURE write_log() LANGUAGE plpgsql AS $$
BEGIN
	INSERT INTO logged SELECT xadd('log', '{"a":1}') FROM generate_series(1, upto(3));
	PERFORM pg_sleep(0.02) WHERE random() < 0.2;		-- let other writers overtake this one
	IF random() < 0.1 THEN
		ROLLBACK;
	END IF;
END $$;

-- For transactions that may be prepared.  Some then fail to reach the journal, as on a full disk.
CREATE FUNCTION write_log_in_transaction() RETURNS void LANGUAGE sql AS $$
	SELECT set_config('stream.test_point',
		CASE WHEN random() < 0.3 THEN 'error:finish-written' ELSE '' END, false);
	INSERT INTO logged SELECT xadd('log', '{"a":1}') FROM generate_series(1, upto(3));
$$;

-- One statement, and so one snapshot.
CREATE PROCEDURE join_log() LANGUAGE plpgsql AS $$
BEGIN
	ASSERT (SELECT xlen('log') = (SELECT count(*) FROM logged) AND
		array(SELECT id FROM xrevrange('log', count => 200)) =
		array(SELECT id FROM logged ORDER BY id DESC LIMIT 200)),
		'the stream and the table differ';
END $$;

-- The position lives in the session.  Its advisory lock tells the test that it has read on a standby.
CREATE PROCEDURE follow_log() LANGUAGE plpgsql AS $$
DECLARE
	pos streamid = coalesce(nullif(current_setting('ledger.position', true), ''), '0-0');
	seen bigint = coalesce(nullif(current_setting('ledger.seen', true), ''), '0');
BEGIN
	ASSERT seen = (SELECT count(*) FROM logged WHERE id <= pos), 'a cursor has skipped an entry';
	SELECT coalesce(max(id), pos), seen + count(*) INTO pos, seen
	FROM xread('log', pos, block => '50 ms');
	PERFORM set_config('ledger.position', pos::text, false),
		set_config('ledger.seen', seen::text, false);
	PERFORM pg_advisory_lock_shared(hashtext('log'), 0) WHERE seen > 0 AND pg_is_in_recovery();
END $$;

INSERT INTO client VALUES ('logger', 'produce', 2, 40, false), ('dashboard', 'wait', 2, 30, true);

-- 40001 is a recovery conflict, and 72000 follows CALL fold().
--
-- From PostgreSQL 16 on, pg_publication_tables locks each table, so stream.published waits while
-- replay truncates stream.outbox.  If it has pinned a catalog page that replay must prune
-- meanwhile, the conflict is 40P01.
INSERT INTO action VALUES
	('logger', 1, 'CALL write_log()', 'autocommit', '{}'),
	('logger', 3, 'SELECT write_log_in_transaction()', 'transaction', '{}'),
	('dashboard', 4, 'CALL join_log()', 'autocommit', '{40001,72000}'),
	('dashboard', 2, 'BEGIN ISOLATION LEVEL REPEATABLE READ; CALL join_log();
		SELECT pg_sleep(0.05 * upto(4)); CALL join_log(); COMMIT', 'autocommit', '{40001,72000}'),
	('dashboard', 8, 'CALL follow_log()', 'autocommit', '{40001,72000}'),
	('dashboard', 1, 'CALL read_views()', 'autocommit', '{40001,40P01,72000}');
