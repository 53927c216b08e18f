-- Dashboard queries over a stream agree with a table that is filled in the same transactions.

CALL subscribe('charted', 'g');
CREATE TABLE charted (id streamid, job bigint);

CREATE PROCEDURE compare_charted() LANGUAGE plpgsql
SET parallel_setup_cost = 0 SET parallel_tuple_cost = 0 SET min_parallel_table_scan_size = 0 AS $$
BEGIN
	ASSERT (SELECT (count(*), min(id), max(id))::text FROM xrange('charted'))
		= (SELECT (count(*), min(id), max(id))::text FROM charted), 'the summary differs';
	ASSERT ARRAY(SELECT sum((fields->>'job')::bigint) FROM xrange('charted')
			GROUP BY floor(extract(epoch FROM id::timestamptz) / 2) ORDER BY 1)
		= ARRAY(SELECT sum(job) FROM charted
			GROUP BY floor(extract(epoch FROM id::timestamptz) / 2) ORDER BY 1),
		'the sums by time differ';
	ASSERT NOT EXISTS (
		SELECT FROM (SELECT * FROM charted ORDER BY job DESC LIMIT 1) t
			LEFT JOIN xrange('charted') s USING (id)
		WHERE job::text IS DISTINCT FROM fields->>'job'), 'a join misses an entry';
END $$;

-- This builds chunks, and from its second call on also reads cached ones.
CREATE PROCEDURE compare_cached() LANGUAGE plpgsql SET stream.test_point = 'small-chunks' AS $$
BEGIN
	ASSERT ARRAY(SELECT (count(*), sum((fields->>'job')::bigint))::text FROM xrange('charted')
			GROUP BY (fields->>'job')::bigint % 5 ORDER BY 1)
		= ARRAY(SELECT (count(*), sum(job))::text FROM charted GROUP BY job % 5 ORDER BY 1),
		'the cached sums differ';
END $$;

-- Searches, which skip the nodes without the job.
CREATE PROCEDURE search_charted() LANGUAGE plpgsql AS $$
DECLARE
	wanted charted = c FROM charted c ORDER BY random() LIMIT 1;
BEGIN
	ASSERT wanted.id IS NOT DISTINCT FROM
		(SELECT id FROM xrange('charted') WHERE (fields->>'job')::bigint = wanted.job),
		'a search by an integer differs';
	ASSERT wanted.id IS NOT DISTINCT FROM
		(SELECT id FROM xrevrange('charted') WHERE fields @> jsonb_build_object('job', wanted.job)),
		'a search by a pattern differs';
	ASSERT wanted.id IS NOT DISTINCT FROM (SELECT id FROM xrange('charted')
		WHERE fields->>'job' = 'none' OR fields->>'job' = wanted.job::text),
		'a search with OR differs';
END $$;

INSERT INTO action VALUES
	('producer', 1, $$INSERT INTO charted
		SELECT xadd('charted', f), (f->>'job')::bigint FROM new_jobs('charted', upto(10)) f$$),
	('consumer', 1, $$CALL consume('charted', 'g', 50)$$),
	('admin', 1, $$CALL compare_cached()$$),
	('admin', 1, $$CALL search_charted()$$),
	('admin', 1, $$CALL compare_charted()$$);
