-- The worker libraries, which library_workers.py runs: Node, and Python with threads and asyncio.
-- They compete for the jobs of the same groups.  Some jobs fail on their first attempt.

CALL subscribe('library', 'transactional');
SELECT xgroup_declare('library', 'transactional', '{"backoff": ["10ms"]}');

-- A handler's effect is a row here.  A failover can lose that, unlike a real external effect.
SELECT current_database() <> 'failover' AS external \gset
\if :external
CALL subscribe('library', 'external');
SELECT xgroup_declare('library', 'external', '{"retry": "2s", "backoff": ["10ms"]}');
\endif

CREATE TABLE library_done (grp text, job bigint, worker text, PRIMARY KEY (grp, job));

-- Only the external mode may repeat a job.
CREATE PROCEDURE library_handle(grp text, worker text, id streamid, f streamfields, attempt int)
LANGUAGE plpgsql AS $$
BEGIN
	INSERT INTO library_done VALUES (grp, (f->>'job')::bigint, worker) ON CONFLICT DO NOTHING;
	IF FOUND OR grp = 'transactional' THEN
		PERFORM settle('library', grp, 'done', id, f);
	END IF;
	IF attempt = 1 AND (f->>'job')::bigint % 11 = 0 THEN
		RAISE 'a planned failure';
	END IF;
END $$;

CREATE VIEW covered.library_workers AS
	SELECT FROM library_done HAVING count(DISTINCT (grp, worker)) =
		3 * (SELECT count(*) FROM subscription WHERE queue = 'library');

INSERT INTO client VALUES ('library', 'consume', 1, 10);
INSERT INTO action VALUES ('producer', 1,
	$$SELECT xadd('library', f) FROM new_jobs('library', batch('library', 8, 50)) f$$);
INSERT INTO action VALUES ('library', 1, 'supervise', 'library');
