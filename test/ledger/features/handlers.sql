-- Handlers that the server runs, one for single jobs and one for arrays, beside CALL work().

CALL subscribe('handled', 'each');
CALL subscribe('handled', 'array');
SELECT xgroup_declare('handled', g, '{"backoff": ["10ms"]}') FROM unnest('{each,array}'::text[]) g;

CREATE FUNCTION handle_job(j stream.job) RETURNS void
LANGUAGE plpgsql SET search_path = public, stream AS $$
BEGIN
	PERFORM settle('handled', j.grp, 'done', j.id, j.fields);
	IF (j.fields->>'job')::bigint % 11 = 0 AND random() < 0.5 THEN
		PERFORM snooze('5ms');
	ELSIF (j.fields->>'job')::bigint % 13 = 0 AND j.attempt < 3 THEN
		PERFORM retry('5ms');
	END IF;
END $$;

CREATE FUNCTION handle_jobs(jobs stream.job[]) RETURNS void LANGUAGE sql AS $$
	SELECT public.handle_job(j) FROM unnest(jobs) j
$$;

-- A row that is left from another job would settle that job twice.
CALL subscribe('staged', 'g');
CREATE FUNCTION handle_staged(j stream.job) RETURNS void
LANGUAGE plpgsql SET search_path = public, stream SET client_min_messages = warning AS $$
BEGIN
	CREATE TEMP TABLE IF NOT EXISTS staging (id streamid, fields streamfields)
		ON COMMIT DELETE ROWS;
	INSERT INTO staging VALUES (j.id, j.fields);
	PERFORM settle('staged', 'g', 'done', id, fields) FROM staging;
END $$;

SELECT xhandle('staged', 'g', 'handle_staged');
SELECT xhandle('handled', 'each', 'handle_job', '{"workers": 2}'),
	xhandle('handled', 'array', 'handle_jobs');

CREATE VIEW covered.handlers_have_run AS
	SELECT FROM outcome WHERE queue = 'handled' AND grp = 'array' LIMIT 1;

-- The writes of a job that has asked for a retry count twice unless they are rolled back.
CREATE VIEW covered.handlers_have_retried AS
	SELECT FROM outcome WHERE queue = 'handled' AND job % 13 = 0 LIMIT 1;

-- Restored dumps and promoted followers need the second action.
INSERT INTO action VALUES
	('producer', 1, $$CALL produce('handled', 20)$$, 'transaction'),
	('producer', 1, $$CALL produce('staged', 3)$$, 'transaction'),
	('consumer', 1, $$SELECT xhandle(stream, grp, handler::regproc, options) FROM handlers
		WHERE state = 'off'$$, 'autocommit'),
	('consumer', 1, $$CALL stream.work('handled', 'each', 'handle_job',
		CASE WHEN random() < 0.8 THEN '{"batch": 100}'::jsonb END)$$, 'autocommit');
