-- Tenants that take turns, with limits for each or beside order_key, and priorities.

INSERT INTO subscription VALUES
	('tenants', 'turns'), ('tenants', 'capped'), ('tenants', 'urgent'), ('tenants_fifo', 'g'),
	('tenants_fifo', 'two'), ('tenants_fifo', 'rated');

SELECT xdeclare('tenants', '{"maxlen": 100, "refs": "ACKED"}');
-- stream.queues counts a job as active while a read records its backoff, so capped has none.
SELECT xgroup_declare('tenants', grp, '{"backoff": ["5ms", "20ms"], "retry": "300ms"}' || options)
FROM (VALUES
	('turns', '{"fair_key": "key", "in_order": false}'::jsonb),
	('capped', '{"fair_key": "size", "max_active_per_key": 4, "backoff": null}'),
	('urgent', '{"priority_key": "key"}')) g(grp, options);

SELECT xdeclare('tenants_fifo', '{"delete_acked": true}');
SELECT xgroup_declare('tenants_fifo', 'g',
	'{"fair_key": "key", "order_key": "key", "backoff": ["5ms"], "retry": "300ms"}');
SELECT xgroup_declare('tenants_fifo', grp,
	'{"fair_key": "size", "order_key": "key", "backoff": ["5ms"], "retry": "300ms"}' || options)
FROM (VALUES
	('two', '{"max_active_per_key": 20}'::jsonb),
	('rated', '{"rate_per_key": 2000, "burst_per_key": 10}')) g(grp, options);

-- Where fair_key is size, that stands for a job's tenant.  Tenant 1 adds most of the jobs.
CREATE PROCEDURE produce_for_tenant(tenant int) LANGUAGE sql AS $$
	SELECT xadd('tenants', f)
	FROM new_jobs('tenants', batch('tenants', CASE tenant WHEN 1 THEN 40 ELSE 4 END, 100), tenant) f
$$;

CREATE TABLE capped_read (most_active bigint);

-- Only the group's total can be read at one moment, so each tenant's is checked within the batch.
CREATE PROCEDURE work_capped() LANGUAGE plpgsql AS $$
DECLARE
	most bigint;
BEGIN
	SELECT max(n) INTO most FROM (
		SELECT count(settle('tenants', 'capped', 'done', id, fields)) n
		FROM xconsume('tenants', 'capped', me(), upto(30)) GROUP BY fields->>'size') k;
	ASSERT coalesce(most, 0) <= 4, 'a batch exceeds max_active_per_key';
	ASSERT (SELECT active <= 3 * 4 FROM stream.queues WHERE stream = 'tenants' AND grp = 'capped'),
		'more jobs are active than the three tenants may have together';
	IF most IS NOT NULL THEN
		INSERT INTO capped_read VALUES (most);
	END IF;
END $$;

-- The group keeps its index and its busy keys.
CREATE PROCEDURE change_retry(queue text, grp text) LANGUAGE sql AS $$
	SELECT xgroup_declare(queue, grp, jsonb_build_object('retry', (300 + upto(9)) || 'ms'))
$$;

INSERT INTO action VALUES
	('producer', 2, $$CALL produce_for_tenant(upto(3))$$),
	('producer', 1, $$SELECT xadd('tenants_fifo', f)
		FROM new_jobs('tenants_fifo', batch('tenants_fifo', 30), upto(3)) f$$),
	('consumer', 2, $$CALL consume('tenants', 'turns', 30, failure_rate => 0.3)$$),
	('consumer', 2, $$CALL consume('tenants', 'urgent', 30, failure_rate => 0.3)$$),
	('consumer', 2, $$CALL consume('tenants_fifo', 'g', 30, failure_rate => 0.3)$$),
	('consumer', 2, $$CALL consume('tenants_fifo', 'two', 30, failure_rate => 0.3)$$),
	('consumer', 2, $$CALL consume('tenants_fifo', 'rated', 30, failure_rate => 0.3)$$),
	('consumer', 1, $$CALL consume('tenants', 'capped', 30, failure_rate => 0.3)$$),
	('consumer', 3, $$CALL work_capped()$$),
	('admin', 1, $$SELECT FROM xreadgroup('tenants', 'capped', 'gone', count => 2)$$),
	('admin', 1, $$CALL change_retry('tenants', 'capped')$$),
	('admin', 1, $$CALL change_retry('tenants_fifo', 'g')$$),
	('admin', 1, $$SELECT xgroup_declare('tenants_fifo', 'rated',
		jsonb_build_object('rate_per_key', 1000 * upto(3)))$$),
	('admin', 1, $$SELECT FROM xgroup_keys('tenants', 'turns')$$);

CREATE VIEW covered.tenants_reach_their_limit AS SELECT FROM capped_read WHERE most_active = 4;

CREATE VIEW covered.jobs_overtake_by_turn_and_priority AS
	SELECT FROM (
		SELECT grp, entry < lag(entry) OVER (PARTITION BY grp ORDER BY seq) AS overtaken
		FROM outcome WHERE queue = 'tenants' AND grp <> 'capped') o
	WHERE overtaken HAVING count(DISTINCT grp) = 2;

CREATE VIEW checks.turns_keep_the_order_of_each_key AS
	SELECT * FROM (
		SELECT job, entry, lag(entry) OVER (PARTITION BY grp, key_of(job) ORDER BY seq) previous
		FROM outcome WHERE queue = 'tenants_fifo') o
	WHERE entry <= previous;
