-- With DELREF, each limit overtakes a slow, failing group, which must count what it missed.

CALL subscribe('maxlen', 'g', 'once or missed');
CALL subscribe('maxbytes', 'g', 'once or missed');
CALL subscribe('maxage', 'g', 'once or missed');
SELECT xdeclare('maxlen', '{"maxlen": 100, "refs": "DELREF", "node_max_entries": 10}');
SELECT xdeclare('maxbytes', '{"maxbytes": 30000, "refs": "DELREF", "node_max_entries": 10}');
SELECT xdeclare('maxage', '{"maxage": "1 s", "refs": "DELREF"}');

CREATE VIEW limited (queue) AS VALUES ('maxlen'), ('maxbytes'), ('maxage');
SELECT xgroup_declare(queue, 'g', '{"backoff": ["100 ms"]}') FROM limited;

INSERT INTO action
	SELECT 'producer', 1,
		format('SELECT xadd(%1$L, f) FROM new_jobs(%1$L, upto(200), upto(400)) f', queue)
	FROM limited
	UNION ALL
	SELECT 'consumer', 1, format($$CALL consume(%L, 'g', 10, failure_rate => 0.5)$$, queue)
	FROM limited;

INSERT INTO action VALUES
	('producer', 1, $$SELECT xadd('maxlen', f, maxlen => 1000)
		FROM new_jobs('maxlen', upto(5)) f$$),
	('admin', 1, $$SELECT xtrim('maxage', upto(200))$$);

CREATE VIEW covered.each_limit_overtakes_its_group AS
	SELECT FROM stream.groups JOIN limited ON stream = queue HAVING min(missed) > 0;

CREATE VIEW drained.maxage_empties_an_idle_stream AS SELECT id FROM xrange('maxage');

-- Limits are enforced on append, and concurrent appends cannot trim each other's entries.
-- So one more job is added alone.  The stream may then exceed its limit by a node.
INSERT INTO audit VALUES
	($$SELECT settle(q, 'g', 'stored', xadd(q, f), f)
		FROM unnest('{maxlen,maxbytes}'::text[]) q, new_jobs(q, 1) f$$);

CREATE VIEW checks.maxlen_is_enforced AS
	SELECT length FROM stream.streams
	WHERE stream = 'maxlen' AND length NOT BETWEEN least(entries_added, 100) AND 100 + 10;

CREATE VIEW checks.maxbytes_is_enforced AS
	SELECT sum(length(fields->>'payload')) FROM xrange('maxbytes')
	HAVING sum(length(fields->>'payload')) > 30000 + 4096;
