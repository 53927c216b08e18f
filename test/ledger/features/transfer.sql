-- A queue that is replaced by its own copy, or by its restored payload, while it is in use.
-- That restarts the counters of its group, so the stream is not named like the queue.

INSERT INTO subscription VALUES ('moved', 'g');
SELECT xgroup_create('moved:stream', 'g', mkstream => true);

CREATE PROCEDURE move_queue(by_payload boolean) LANGUAGE plpgsql AS $$
BEGIN
	PERFORM xrename('moved:stream', 'moved:old');
	PERFORM xtrim('moved:old', 0, refs => 'ACKED');
	IF by_payload THEN
		PERFORM xrestore('moved:stream', xdump('moved:old'));
	ELSE
		ASSERT xcopy('moved:old', 'moved:stream'), 'xcopy found no stream';
	END IF;
	PERFORM xdrop('moved:old');
END $$;

INSERT INTO action VALUES
	('admin', 1, 'CALL move_queue(true)', 'autocommit', '{}'),
	('admin', 1, 'CALL move_queue(false)', 'autocommit', '{}'),
	('admin', 1, $$SELECT length(xdump('moved:stream'))$$, 'transaction', '{}'),
	('producer', 1, $$SELECT xadd('moved:stream', f)
		FROM new_jobs('moved', batch('moved:stream', 20, 100)) f$$, 'transaction', '{}'),
	('consumer', 2, $$CALL consume('moved', 'g', 20, 0.5, 'moved:stream')$$,
		'transaction', '{42704}');
