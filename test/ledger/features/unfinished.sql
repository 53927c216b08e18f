-- Limits and trims that name no refs would empty this queue, but must lose no job of
-- either group.  One parks or snoozes some of its jobs, which must not keep the others
-- in the stream.

INSERT INTO subscription VALUES ('spared', 'parks'), ('spared', 'fails');
SELECT xgroup_declare('spared', 'parks'), xgroup_declare('spared', 'fails', '{"backoff": ["5ms"]}');
SELECT xdeclare('spared', '{"maxlen": 20, "maxage": "1 s", "node_max_entries": 5}');

INSERT INTO action VALUES
	('producer', 1, $$CALL produce('spared', 50)$$),
	('producer', 1, $$SELECT xadd('spared', f, maxlen => 3)
		FROM new_jobs('spared', batch('spared', 5)) f$$),
	('consumer', 1, $$CALL consume('spared', 'fails', 100, failure_rate => 0.5)$$),
	('consumer', 1, $$SELECT CASE WHEN (fields->>'job')::bigint % 20 = 0
		THEN xnack('spared', 'parks', 'FATAL', id)
		WHEN (fields->>'job')::bigint % 20 = 7 AND id::timestamptz > now() - interval '2 s'
		THEN xnack('spared', 'parks', 'SILENT', id, delay => '2 s')
		ELSE xack('spared', 'parks', settle('spared', 'parks', 'done', id, fields)) END
		FROM xreadgroup('spared', 'parks', me(), count => 100)$$),
	('admin', 1, $$SELECT xtrim('spared', upto(10))$$);

INSERT INTO audit VALUES ($$SELECT settle('spared', 'parks', 'dead', id, fields)
	FROM xrange('spared') WHERE id IN (SELECT id FROM xpending('spared', 'parks', count => 100000))$$);

CREATE VIEW covered.jobs_are_parked_beside_retention AS
	SELECT FROM stream.groups WHERE stream = 'spared' AND parked > 0;

CREATE VIEW drained.retention_leaves_only_parked_jobs AS
	SELECT xlen('spared'), parked FROM stream.groups
	WHERE stream = 'spared' AND grp = 'parks' AND xlen('spared') > parked;
