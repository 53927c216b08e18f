-- The queues of the steady-state test: the manual's declarations, with shorter durations.

CREATE TABLE job(n serial PRIMARY KEY, queue text, kind text, tenant int);
CREATE TABLE done(n int, batch int);
CREATE TABLE outage(queue text);
CREATE TABLE contention();

-- Every kind of worker calls this.  A slow job stands for a locked row or a dead host.  A contended
-- one fails slowly to serialize, for as long as the table `contention` has a row.
CREATE FUNCTION perform(job jsonb, batch int DEFAULT 1) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
	IF job->>'kind' = 'slow' THEN
		PERFORM pg_sleep(0.06);
	END IF;
	IF job->>'kind' = 'contended' AND EXISTS (TABLE contention) THEN
		PERFORM pg_sleep(0.03);
		RAISE serialization_failure;
	END IF;
	IF job->>'kind' IN ('bad', 'slow') OR job->>'queue' IN (TABLE outage) THEN
		RAISE 'job % has failed', job->>'n';
	END IF;
	INSERT INTO done VALUES ((job->>'n')::int, batch);
END $$;

CREATE FUNCTION handle_one(job stream.job) RETURNS void LANGUAGE sql AS $$
	SELECT perform(stream.unpack_json(job.fields)) $$;
CREATE FUNCTION handle_many(jobs stream.job[]) RETURNS void LANGUAGE sql AS $$
	SELECT perform(stream.unpack_json(fields), cardinality(jobs)) FROM unnest(jobs) $$;

-- It snoozes a contended job.  The queue's name says how it hands the rest of the batch back.
CREATE PROCEDURE work_batch(queue text) LANGUAGE plpgsql AS $$
DECLARE
	job record;
	stopped boolean = false;
BEGIN
	FOR job IN SELECT * FROM stream.xconsume(queue, 'g', 'worker', count => 20) LOOP
		IF stopped THEN
			PERFORM stream.xnack(queue, 'g', 'SILENT', job.id);
			CONTINUE;
		END IF;
		BEGIN
			PERFORM perform(stream.unpack_json(job.fields));
		EXCEPTION WHEN serialization_failure THEN
			PERFORM stream.xnack(queue, 'g', 'SILENT', job.id, delay => '20ms');
			stopped = true;
		END;
		EXIT WHEN stopped AND queue = 'sql-exit';
	END LOOP;
END $$;

CREATE FUNCTION declare_queue(name text, options jsonb DEFAULT '{}') RETURNS boolean
RETURN stream.xqueue(name, 'g', '{"backoff": ["20ms"], "max_deliveries": 3, "maxage": "100ms",
	"consumer_ttl": "1s", "idmp_duration": "1s"}' || options);

-- The README, the rollup guide, and a handler that keeps each key's order.
SELECT declare_queue('handler'), stream.xhandle('handler', 'g', 'handle_one');
SELECT declare_queue('rollup', '{"maxage": null, "delete_acked": true}'),
	stream.xhandle('rollup', 'g', 'handle_many', '{"batch": 50}');
CREATE TRIGGER changes AFTER INSERT ON job FOR EACH ROW WHEN (NEW.queue = 'rollup')
	EXECUTE FUNCTION stream.xcapture('rollup', 'json');
SELECT declare_queue('ordered', '{"order_key": "tenant"}'),
	stream.xhandle('ordered', 'g', 'handle_one');

-- An array handler that serves several tenants.
SELECT declare_queue('tenants', '{"fair_key": "tenant"}'),
	stream.xhandle('tenants', 'g', 'handle_many');

-- The tutorial, the webhook guide, a Redis worker, and a worker in SQL.
SELECT declare_queue('python');
SELECT declare_queue('node', '{"fair_key": "tenant", "max_active_per_key": 5, "jitter": 0.2}');
SELECT declare_queue('port');
SELECT declare_queue('sql');

-- The libraries' batch handlers.
SELECT declare_queue('python-many'), declare_queue('node-many', '{"fair_key": "tenant"}');
SELECT declare_queue('node-split'), declare_queue('python-split', '{"fair_key": "tenant"}');
CREATE PROCEDURE perform_many(jobs jsonb) LANGUAGE sql AS $$
	SELECT count(perform(job, jsonb_array_length(jobs))) FROM jsonb_array_elements(jobs) job $$;

-- Batch handlers whose provider throttles every second call.
SELECT declare_queue('node-throttled'), declare_queue('python-throttled');

-- Batch workers that stop at a contended job.
SELECT declare_queue('sql-xnack'), declare_queue('sql-exit', '{"fair_key": "tenant"}');
SELECT declare_queue('python-batch'), declare_queue('node-batch', '{"fair_key": "tenant"}');

-- A queue that is rewound below its pending jobs.
SELECT declare_queue('rewound', '{"order_key": "tenant"}');

-- Queues that cancel scattered jobs.  The second has a group that keeps them for a while.
SELECT declare_queue('cancelling');
SELECT declare_queue('cancelling-acked', '{"maxage": null, "delete_acked": true}'),
	stream.xgroup_declare('cancelling-acked', 'slow');

-- A limited stream whose groups fall behind, and park jobs.
SELECT stream.xdeclare('parking', '{"maxage": "100ms"}'), stream.xgroup_declare('parking', 'g'),
	stream.xgroup_declare('parking', 'slow');

-- A log for dashboards and one for slow commits, which no group reads.
SELECT stream.xdeclare('log', '{"maxage": "100ms"}');
SELECT stream.xdeclare('audit', '{"maxage": "100ms"}');

-- Adds jobs to each queue, a third of them with a key and some with a delay.  Without a kind, 1 %
-- are bad.  Slow jobs get tenants of their own, since they may block their key.
CREATE PROCEDURE produce(queues text[], count int, kind text, tenant int) LANGUAGE sql AS $$
	WITH new AS (
		INSERT INTO job(queue, kind, tenant)
		SELECT q, coalesce($3, CASE WHEN i % 100 = 7 THEN 'bad' ELSE 'sound' END),
			coalesce($4, CASE WHEN $3 = 'slow' THEN -i ELSE i % 20 END)
		FROM unnest(queues) q, generate_series(1, count) i RETURNING *)
	SELECT CASE
		WHEN n % 3 = 0 THEN stream.xadd_once(queue, stream.pack_json(to_jsonb(new)), n::text)
		WHEN n % 20 = 1 AND $3 IS NULL
			THEN stream.xadd(queue, stream.pack_json(to_jsonb(new)), delay => '30ms')
		ELSE stream.xadd_json(queue, to_jsonb(new)) END
	FROM new WHERE queue <> 'rollup'
$$;

CREATE VIEW undone AS
	SELECT * FROM job WHERE kind = 'sound' AND NOT EXISTS (SELECT FROM done WHERE n = job.n);
