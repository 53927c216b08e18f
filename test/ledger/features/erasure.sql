-- A queue whose finished jobs are deleted and erased while it is in use.  Failed jobs stay behind,
-- so that rows have both live and deleted entries.

CALL subscribe('erased', 'g');
SELECT xgroup_declare('erased', 'g', '{"backoff": ["20ms"]}');

CREATE TABLE erasure (job bigint);

CREATE PROCEDURE erase_finished() LANGUAGE plpgsql AS $$
DECLARE
	jobs bigint[];
BEGIN
	PERFORM set_config('lock_timeout', '3s', false);
	SELECT array_agg(job) INTO jobs FROM (
		SELECT job, entry FROM outcome WHERE queue = 'erased' AND random() < 0.5
		ORDER BY seq DESC LIMIT 20) o
	WHERE xdel('erased', entry) >= 0;
	CALL stream.compact('erased');
	ASSERT NOT EXISTS (
		WITH stored AS MATERIALIZED (
			SELECT bytes FROM stream.catalog c, LATERAL (
				SELECT contents(bytes) AS bytes FROM stream.shelf WHERE stream_id = c.id
				UNION ALL SELECT bytes FROM stream.state WHERE stream_id = c.id) r
			WHERE c.name = 'erased')
		SELECT FROM unnest(jobs) job, stored WHERE position(payload(job, 20)::bytea IN bytes) > 0),
		'a deleted job is still stored';
	INSERT INTO erasure SELECT unnest(jobs);
END $$;

-- Any Redis client can add a value that is too deep for the server's parser.
SELECT xadd('erased:deep', fields('customer', repeat('[', 30000)));

CREATE TABLE deep_erasure ();

CREATE PROCEDURE erase_beside_deep() LANGUAGE plpgsql AS $$
BEGIN
	PERFORM set_config('lock_timeout', '3s', false);
	PERFORM xadd('erased:deep', '{"customer": {"name": "Ada"}}');
	COMMIT;
	CALL stream.erase('erased:deep', '{customer,name}', 'Ada');
	ASSERT xlen('erased:deep') = 1, 'only the deep entry stays';
	INSERT INTO deep_erasure DEFAULT VALUES;
END $$;

-- The one call that finds a job wherever it is.
CREATE PROCEDURE erase_one() LANGUAGE plpgsql AS $$
DECLARE
	finished text = (SELECT max(job) FROM outcome WHERE queue = 'erased');
BEGIN
	PERFORM set_config('lock_timeout', '3s', false);
	IF finished IS NOT NULL THEN
		CALL stream.erase('erased', '{job}', finished);
		ASSERT NOT EXISTS (SELECT FROM xrange('erased') WHERE fields->>'job' = finished),
			'an erased job is still there';
	END IF;
END $$;

INSERT INTO client VALUES ('eraser', 'produce', 1, 1500);
INSERT INTO action VALUES
	('producer', 1, $$CALL produce('erased', 30)$$, 'transaction', '{}'),
	('consumer', 1, $$CALL consume('erased', 'g', 30, 0.5)$$, 'transaction', '{}'),
	('eraser', 1, 'CALL erase_one()', 'autocommit', '{55P03}'),
	('eraser', 1, 'CALL erase_beside_deep()', 'autocommit', '{55P03}'),
	('eraser', 2, 'CALL erase_finished()', 'autocommit', '{55P03}');

CREATE VIEW covered.jobs_are_erased AS SELECT FROM erasure;
CREATE VIEW covered.erased_beside_deep_json AS SELECT FROM deep_erasure;
CREATE VIEW covered.both_kinds_of_rows AS
	SELECT FROM stream.shelf HAVING count(DISTINCT is_block(bytes)) = 2;
