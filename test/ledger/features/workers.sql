-- The worker libraries, which library_workers.py runs: Node, and Python with threads and asyncio.
-- They compete for the jobs of the same groups.  Some jobs fail on their first attempt, and some
-- fail to serialize.

-- This group has no backoff, so a failed job gets the default one, a second.
CALL subscribe('library', 'transactional');

-- A handler's effect is a row here.  A failover can lose that, unlike a real external effect.
SELECT current_database() <> 'failover' AS external \gset
\if :external
CALL subscribe('library', 'external');
CALL subscribe('library', 'batches');		-- for batch handlers
SELECT xgroup_declare('library', grp, '{"retry": "2s", "backoff": ["10ms"]}')
FROM unnest('{external,batches}'::text[]) grp;
\endif

CREATE TABLE library_done (grp text, job bigint, worker text, PRIMARY KEY (grp, job));

-- A failure rolls the handler's writes back, so its message says who failed and when.  A job has
-- that message only if the library's xnack has committed; after a kill it is rightly retried at once.
CREATE TABLE library_retry (id streamid, worker text, waited interval);
CREATE PROCEDURE note_retry(id streamid) LANGUAGE sql AS $$
	INSERT INTO library_retry
	SELECT $1, failure[1], clock_timestamp() - to_timestamp(failure[2]::float)
	FROM xjob('library', $1), regexp_match(error, 'a planned failure in (\w+) at ([\d.]+)') failure
	WHERE grp = 'transactional' AND failure IS NOT NULL
$$;

-- A job's deferred trigger fires with that job's settings, also in a batch.
CREATE TABLE library_audit (job bigint, setting text);
CREATE FUNCTION audit_library_job() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
	INSERT INTO library_audit VALUES (NEW.job, current_setting('ledger.job', true));
	RETURN NULL;
END $$;
CREATE CONSTRAINT TRIGGER audit AFTER INSERT ON library_done INITIALLY DEFERRED
	FOR EACH ROW EXECUTE FUNCTION audit_library_job();
CREATE VIEW checks.deferred_triggers_have_their_settings AS
	SELECT job, job::text AS setting FROM library_done EXCEPT ALL TABLE library_audit;

-- Only a handler outside a transaction may repeat a job.
CREATE PROCEDURE library_handle(grp text, worker text, id streamid, f streamfields, attempt int)
LANGUAGE plpgsql AS $$
BEGIN
	PERFORM set_config('ledger.job', f->>'job', true);
	INSERT INTO library_done VALUES (grp, (f->>'job')::bigint, worker) ON CONFLICT DO NOTHING;
	IF FOUND OR grp = 'transactional' THEN
		PERFORM settle('library', grp, 'done', id, f);
	END IF;
	IF grp = 'transactional' AND random() < 0.03 THEN
		RAISE serialization_failure;
	ELSIF attempt = 1 AND (f->>'job')::bigint % 5 = 0 THEN
		RAISE 'a planned failure in % at %', worker, extract(epoch FROM clock_timestamp());
	ELSIF attempt > 1 AND grp = 'transactional' THEN
		CALL note_retry(id);
	END IF;
END $$;

CREATE VIEW covered.library_workers AS
	SELECT FROM library_done HAVING count(DISTINCT (grp, worker)) =
		3 * (SELECT count(*) FROM subscription WHERE queue = 'library');
CREATE VIEW covered.both_libraries_back_off AS
	SELECT FROM library_retry HAVING count(DISTINCT worker = 'node') = 2;

-- Groups keep time in whole milliseconds, on a clock of their own.
CREATE VIEW checks.libraries_back_off_where_the_group_does_not AS
	SELECT * FROM library_retry WHERE waited < '900 ms';

CREATE VIEW checks.add_creates_no_stream AS SELECT WHERE xexists('misspelt library');

-- The Node worker also runs a schedule.
SELECT xdeclare('periodic'), xdeclare('periodic:periodic:second');
CREATE VIEW covered.periodic_jobs AS SELECT WHERE xlen('periodic') > 1;
CREATE VIEW checks.no_slot_is_repeated AS
	SELECT fields->>'slot' AS slot FROM xrange('periodic') GROUP BY 1 HAVING count(*) > 1;
CREATE VIEW checks.the_next_slot_is_stored AS
	SELECT fields FROM xrange('periodic:periodic:second')
	WHERE ((fields->>'next')::bigint > (fields->>'last')::bigint) IS NOT TRUE;

INSERT INTO client VALUES ('library', 'consume', 1, 10);
INSERT INTO action VALUES ('producer', 1,
	$$SELECT xadd('library', f) FROM new_jobs('library', batch('library', 8, 50)) f$$);
INSERT INTO action VALUES ('producer', 1, 'produce', 'library');
INSERT INTO action VALUES ('library', 1, 'supervise', 'library');

-- Node takes nearly all of a trickle, so the others get a backlog until each has had its share.
INSERT INTO client VALUES ('library_feeder', 'produce', 1, 500);
INSERT INTO action VALUES ('library_feeder', 1, $$SELECT xadd('library', f)
	FROM new_jobs('library', (SELECT CASE WHEN EXISTS (TABLE covered.library_workers)
		AND EXISTS (TABLE covered.both_libraries_back_off) THEN 0
		ELSE batch('library', 30, 50) END)) f$$, 'autocommit');
