-- Per-key FIFO order, with failures, backoff and abandoned entries.

CALL subscribe('ordered', 'g');
SELECT xgroup_declare('ordered', 'g',
	'{"order_key": "key", "backoff": ["5 ms", "20 ms"], "retry": "300 ms"}');
SELECT xdeclare('ordered', '{"maxlen": 100, "refs": "ACKED"}');

INSERT INTO action VALUES
	('producer', 2, $$CALL produce('ordered', 30)$$),
	('consumer', 4, $$CALL consume('ordered', 'g', 30, failure_rate => 0.3)$$),
	('admin', 1, $$SELECT FROM xreadgroup('ordered', 'g', 'gone', count => 2)$$);

CREATE VIEW checks.jobs_of_a_key_are_done_in_order AS
	SELECT * FROM (
		SELECT job, entry, lag(entry) OVER (PARTITION BY queue, key_of(job) ORDER BY seq) previous
		FROM outcome WHERE queue IN ('ordered', 'row_jobs')) o
	WHERE entry <= previous;

CREATE VIEW checks.ordered_jobs_have_their_key AS
	SELECT * FROM stream.order_keys WHERE stream IN ('ordered', 'row_jobs') AND without_key > 0;

-- Jobs that lack the key share one.  Here they are those of the keys 0 to 3.
CALL subscribe('keyless', 'g');
SELECT xgroup_declare('keyless', 'g',
	'{"order_key": "key", "backoff": ["5 ms"], "retry": "300 ms"}');

INSERT INTO action VALUES
	('producer', 1, $$
		SELECT xadd('keyless', fields('job', f->>'job', 'size', f->>'size',
			'payload', f->>'payload',
			CASE WHEN (f->>'key')::int <= 3 THEN 'other' ELSE 'key' END, f->>'key'))
		FROM new_jobs('keyless', batch('keyless', 30, max_lag => 100)) f$$),
	('consumer', 2, $$CALL consume('keyless', 'g', 30, failure_rate => 0.3)$$);

CREATE VIEW checks.jobs_without_the_key_are_done_in_order AS
	SELECT * FROM (
		SELECT job, entry, lag(entry) OVER (ORDER BY seq) previous
		FROM outcome WHERE queue = 'keyless' AND key_of(job) <= 3) o
	WHERE entry <= previous;
