-- The calls of the console's "Retry all" and of its stream page.  declarations.sql pauses and
-- resumes, and repair.sql corrects and discards.

CALL subscribe('console', 'g');
SELECT xdeclare('console:dead');
SELECT xgroup_declare('console', 'g', '{"max_deliveries": 2, "dead_letter": "console:dead"}');

CREATE TABLE bulk_retry (jobs bigint);

-- One transaction counts the dead jobs, and a later one retries those that are still dead.
CREATE PROCEDURE retry_all() LANGUAGE plpgsql AS $$
DECLARE
	ids streamid[] = (		-- NULL if there are none
		SELECT array_agg(id) FROM (SELECT id FROM xjobs_range('console', 'g', 'dead') LIMIT 20) j);
	retried bigint;
BEGIN
	COMMIT;
	retried = xredrive('console', 'g', ids, all_groups => random() < 0.5);
	ASSERT retried <= coalesce(cardinality(ids), 0), 'xredrive took jobs that were not confirmed';
	INSERT INTO bulk_retry VALUES (retried);
END $$;

-- In one snapshot, a bar of the chart agrees with the list below it.
CREATE PROCEDURE show_stream() LANGUAGE plpgsql AS $$
BEGIN
	ASSERT (SELECT count(*) = 0 OR count(*) = xcount('console', min(id), max(id))
		FROM xrevrange('console', count => 25)), 'xcount disagrees with xrevrange';
END $$;

INSERT INTO action VALUES
	('producer', 1, $$CALL produce('console', 10)$$, 'transaction'),
	('consumer', 1, $$CALL consume('console', 'g', 30, failure_rate => 0.9)$$, 'transaction'),
	('admin', 1, 'CALL retry_all()', 'autocommit'),
	('admin', 1, 'CALL show_stream()', 'autocommit');

INSERT INTO audit VALUES
	($$SELECT settle('console', 'g', 'dead', id, fields) FROM xjobs_range('console', 'g', 'dead')$$);

CREATE VIEW covered.confirmed_jobs_are_retried AS SELECT FROM bulk_retry WHERE jobs > 0;
