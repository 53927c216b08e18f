-- xtake_one, and the one statement with which the libraries end a transactional job.
SET search_path = public, stream;
\pset format unaligned
\pset tuples_only on
\set VERBOSITY terse
\set SHOW_ALL_RESULTS off

-- Whether there is more, and the job.  It skips the jobs that rollbacks have made suspects.
CREATE FUNCTION pg_temp.take(key text, grp text = 'g', idle_ms text = NULL) RETURNS text
LANGUAGE sql AS $$
	SELECT left(r, 2) || split_part(r, chr(30), 2) FROM xtake_one(key, grp, 'c', 0, idle_ms) r $$;
CREATE PROCEDURE pg_temp.fill(key text, n int, options jsonb = '{}') LANGUAGE sql AS $$
	SELECT xgroup_declare(key, 'g', options);
	SELECT xadd(key, i || '-0', 'n', '1') FROM generate_series(1, n) i $$;

CREATE TEMP TABLE written(n int UNIQUE DEFERRABLE INITIALLY DEFERRED);
CALL pg_temp.fill('one', 30);
\set job 'BEGIN \\; SELECT pg_temp.take(''one'') \\; SAVEPOINT job'
\set done 'COMMIT /* stream_job */'
\set state 'SELECT (SELECT array_agg(n) FROM written), count(*) FROM xjobs(''one'', ''g'')'

-- The idle timeout lasts as long as the transaction.
BEGIN;
SELECT pg_temp.take('one', 'g', '3600000');
SAVEPOINT job;
INSERT INTO written VALUES (1);
SHOW idle_in_transaction_session_timeout;
:done;
SHOW idle_in_transaction_session_timeout;
SELECT pg_temp.take('one', 'g', 'soon');
:state;

-- Any other commit is refused, also if the comment belongs to another statement of its message.
:job;
COMMIT;
:job;
SELECT /* stream_job */ \; COMMIT \; SELECT /* stream_job */;
:job;
PREPARE TRANSACTION 'job' /* stream_job */;
:state;

-- A swallowed error and a deferred constraint fail inside the savepoint, and leave the guard.
:job;
SELECT 1 / 0;
:done;
ROLLBACK TO job;
INSERT INTO written VALUES (1);
:done;
ROLLBACK TO job;
COMMIT;
:state;

-- It fails in an aborted transaction, in one that the handler has begun, and outside any.
BEGIN \; SELECT pg_temp.take('one') \; SELECT 1 / 0;
:done;
ROLLBACK;
:job;
ROLLBACK AND CHAIN;
INSERT INTO written VALUES (2);
:done;
ROLLBACK;
:done;
:state;

-- It does not vouch for a job that a deferred trigger takes.
CREATE FUNCTION pg_temp.take_another() RETURNS trigger LANGUAGE plpgsql AS $$
	BEGIN PERFORM pg_temp.take('one'); RETURN NULL; END $$;
CREATE CONSTRAINT TRIGGER another AFTER INSERT ON written INITIALLY DEFERRED
	FOR EACH ROW WHEN (NEW.n = 3) EXECUTE FUNCTION pg_temp.take_another();
:job;
INSERT INTO written VALUES (3);
:done;
:state;

-- Any role can send it, beside a tracer's comments and other statements.  The next job is guarded.
CREATE ROLE regress_one;
:job;
INSERT INTO written VALUES (4);
SET LOCAL ROLE regress_one;
SELECT \; /* traced */ :done /* traced */ \; SELECT 'committed';
:job;
COMMIT;
:state;
DROP ROLE regress_one;

-- During a backlog, `more` is a guess, and an empty read takes a transaction id.  That ends it.
\set next 'BEGIN \\; SELECT pg_temp.take(:''key''), pg_current_xact_id_if_assigned() IS NOT NULL; :done'
\set key one-plain
CALL pg_temp.fill(:'key', 3);
SELECT xdel(:'key', '3-0');
:next;
:next;
:next;
:next;

-- The last job of a backlog says so, and a group with a key or limit is never guessed at.
\set key one-whole
CALL pg_temp.fill(:'key', 2);
:next;
:next;
:next;
\set key one-keyed
CALL pg_temp.fill(:'key', 3, '{"fair_key": "n"}');
SELECT xdel(:'key', '3-0');
:next;
:next;
:next;

-- A read without a probe still records the attempts that were rolled back.
\set key one-failing
CALL pg_temp.fill(:'key', 4, '{"backoff": ["1 hour"]}');
:next;
BEGIN \; SELECT id FROM xconsume(:'key', 'g', 'other', 1);
ROLLBACK;
:next;
SELECT id, deliveries FROM xpending(:'key', 'g');

SELECT count(xdrop('one' || n)) FROM unnest('{"", -plain, -whole, -keyed, -failing}'::text[]) n;
