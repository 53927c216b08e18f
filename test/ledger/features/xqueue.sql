-- Two queues on one stream, which every client may declare again at any time.  Their retention
-- would remove each entry at once, but must spare the unfinished and the dead jobs.

INSERT INTO subscription VALUES ('queued', 'a'), ('queued', 'b');
SELECT xqueue('queued', grp, '{"maxage": "1ms", "node_max_entries": 5, "backoff": ["5ms"],
	"max_deliveries": 3}') FROM unnest('{a,b}'::text[]) grp;

INSERT INTO action VALUES
	('producer', 1, $$SELECT xadd_json('queued', f::jsonb)
		FROM new_jobs('queued', batch('queued', 20)) f$$),
	('consumer', 1, $$CALL consume('queued', 'a', 50, failure_rate => 0.5)$$),
	('consumer', 1, $$SELECT CASE WHEN random() < 0.2 THEN xnack('queued', 'b', 'FATAL', id)
		ELSE xack('queued', 'b', settle('queued', 'b', 'done', id, fields)) END
		FROM xreadgroup('queued', 'b', me(), count => 50)$$),
	('admin', 1, $$SELECT xqueue('queued', 'a'), xqueue('queued', 'b')$$);

INSERT INTO audit VALUES ($$SELECT settle('queued', grp, 'dead', id, fields)
	FROM unnest('{a,b}'::text[]) grp, xjobs_range('queued', grp, 'dead')$$);

CREATE VIEW covered.a_queue_has_dead_jobs AS SELECT WHERE xlen('queued-dead') > 0;
CREATE VIEW checks.xqueue_keeps_the_options AS
	SELECT * FROM stream.groups WHERE stream = 'queued' AND max_deliveries <> 3;

-- A queue that reports the dead jobs gets no default maxage that could remove them.
SELECT xdrop('queued-dead'), xqueue('queued-dead', 'alerts');
INSERT INTO action VALUES
	('admin', 1, $$SELECT xqueue('queued-dead', 'alerts')$$),
	('consumer', 1, $$SELECT xack('queued-dead', 'alerts', id)
		FROM xreadgroup('queued-dead', 'alerts', me(), count => 1000)$$);
CREATE VIEW checks.dead_jobs_have_no_default_maxage AS
	SELECT * FROM stream.streams WHERE stream = 'queued-dead' AND length > 0 AND maxage IS NOT NULL;

-- Nor does a log that was declared before its queue.
SELECT xdeclare('queued:log');
INSERT INTO action VALUES ('admin', 1, $$SELECT xqueue('queued:log', 'g')$$);
CREATE VIEW checks.a_declared_log_has_no_default_maxage AS
	SELECT * FROM stream.streams WHERE stream = 'queued:log' AND maxage IS NOT NULL;
