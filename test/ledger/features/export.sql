-- A queue with options, backoffs and delayed jobs that is replaced by its export while it is in
-- use.  That restarts the counters of its group, so the stream is not named like the queue.

INSERT INTO subscription VALUES ('exported', 'g');
SELECT xdeclare('exported:stream', '{"delete_acked": true}');
SELECT xgroup_declare('exported:stream', 'g', '{"backoff": ["20ms"], "order_key": "key"}');

-- Its waiting jobs lie in gaps, since it takes the keys in turn.
INSERT INTO subscription VALUES ('exported', 'fair');
SELECT xgroup_declare('exported:stream', 'fair', '{"fair_key": "key"}');

CREATE TABLE export_count ();

-- An advisory lock stops the clients.  The background worker goes on appending delayed jobs.
CREATE PROCEDURE export_queue() LANGUAGE plpgsql AS $$
DECLARE
	before text;
BEGIN
	PERFORM pg_advisory_xact_lock(hashtext('exported'), 0);
	before = (SELECT pending FROM xinfo_groups('exported:stream') WHERE name = 'fair');
	PERFORM ximport('exported:stream', xexport('exported:stream'), replace => true);
	ASSERT before = (SELECT pending::text FROM xinfo_groups('exported:stream') WHERE name = 'fair'),
		'an export has made waiting jobs pending';
	INSERT INTO export_count DEFAULT VALUES;
END $$;

CREATE PROCEDURE produce_exported(delay interval) LANGUAGE plpgsql AS $$
BEGIN
	PERFORM pg_advisory_xact_lock_shared(hashtext('exported'), 0);
	PERFORM CASE WHEN delay IS NULL THEN xadd('exported:stream', f)
		ELSE xschedule('exported:stream', f, clock_timestamp() + delay) END
	FROM new_jobs('exported', batch('exported:stream', 10, 100)) f;
END $$;

CREATE PROCEDURE consume_exported(grp text) LANGUAGE plpgsql AS $$
BEGIN
	PERFORM pg_advisory_xact_lock_shared(hashtext('exported'), 0);
	CALL consume('exported', grp, 20, 0.5, 'exported:stream');
END $$;

INSERT INTO action VALUES
	('admin', 1, 'CALL export_queue()', 'autocommit', '{55006}'),
	('producer', 1, $$CALL produce_exported(upto(300) * interval '1 ms')$$, 'autocommit', '{}'),
	('producer', 1, 'CALL produce_exported(NULL)', 'autocommit', '{}'),
	('consumer', 2, $$CALL consume_exported('g')$$, 'autocommit', '{}'),
	('consumer', 1, $$CALL consume_exported('fair')$$, 'autocommit', '{}');

CREATE VIEW covered.streams_are_exported AS SELECT FROM export_count;
CREATE VIEW checks.exports_keep_options AS
	SELECT grp, options FROM stream.options
	WHERE stream = 'exported:stream' AND NOT options ?| '{delete_acked,order_key,fair_key}';
