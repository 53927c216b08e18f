-- More data than stream.memory holds: a deep backlog, and many small streams.

-- One slow consumer reads so little that it keeps segments cached after they have been deleted.
CALL subscribe('archive', 'g');
SELECT xdeclare('archive', '{"delete_acked": true}');
SELECT count(xadd('archive', f)) FROM new_jobs('archive', 3000, 100) f;

INSERT INTO client VALUES ('archivist', 'consume', 1, 30);
INSERT INTO action VALUES
	('producer', 1, $$SELECT count(xadd('archive', f))
		FROM new_jobs('archive', batch('archive', 500, 3000), 100) f$$),
	('archivist', 5, $$CALL consume('archive', 'g', 30)$$),
	('archivist', 1, $$SELECT xinfo_stream('archive')$$);

CALL subscribe('backlog', 'g');
SELECT xdeclare('backlog', '{"delete_acked": true}');
SELECT count(xadd('backlog', f)) FROM new_jobs('backlog', 3000, 1000) f;

-- The consumers work on evicted entries, whose segments each checkpoint then deletes.
INSERT INTO action VALUES
	('producer', 4, $$SELECT count(xadd('backlog', f))
		FROM new_jobs('backlog', batch('backlog', 300, 6000), 500 + upto(1000)) f$$),
	('producer', 1, $$SELECT xadd('backlog', f) FROM new_jobs('backlog', 1, upto(50000)) f$$),
	('consumer', 2, $$CALL consume('backlog', 'g', 100)$$),
	('admin', 1, $$SELECT count(fields) FROM xrange('backlog', count => upto(500))$$);

-- A group that lives for one transaction takes entries that the other group is deleting.
CREATE PROCEDURE peek(queue text, name text) LANGUAGE sql AS $$
	SELECT xgroup_create(queue, name, '0');
	SELECT count(*) FROM xreadgroup(queue, name, 'c', count => 50, noack => true);
	SELECT xgroup_destroy(queue, name);
$$;
INSERT INTO action VALUES ('admin', 1, $$CALL peek('backlog', 'peek' || pg_current_xact_id())$$);

CREATE VIEW covered.entries_are_evicted AS
	SELECT FROM stream.streams WHERE stream = 'backlog' AND bytes < 500 * length;

-- A stream per user, which nobody reads until it is dropped.
INSERT INTO subscription VALUES ('inbox', 'owner');

CREATE PROCEDURE fill_inbox(n int) LANGUAGE sql AS $$
	SELECT pg_advisory_xact_lock_shared(n);
	SELECT xadd('inbox:' || n, f) FROM new_jobs('inbox', upto(10), 300) f;
$$;

CREATE PROCEDURE drop_inbox(n int) LANGUAGE sql AS $$
	SELECT pg_advisory_xact_lock(n);
	SELECT settle('inbox', 'owner', 'done', id, fields) FROM xrange('inbox:' || n);
	SELECT xdrop('inbox:' || n);
$$;

INSERT INTO action VALUES
	('producer', 3, 'CALL fill_inbox(upto(300))', 'transaction'),
	('admin', 2, 'CALL drop_inbox(upto(300))', 'autocommit');

INSERT INTO audit VALUES
	($$SELECT settle('inbox', 'owner', 'stored', id, fields)
		FROM generate_series(1, 300) n, xrange('inbox:' || n)$$);
