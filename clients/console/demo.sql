-- A living load for `make console`: three queues that are fed and worked until psql is stopped.
SET client_min_messages = warning;
SET search_path = stream;

SELECT xgroup_declare('emails', 'senders', '{"backoff": ["2s"], "max_deliveries": 5}'),
	xgroup_declare('exports', 'writers', '{"rate": 3}'),
	xgroup_declare('webhooks', 'delivery', '{"fair_key": "customer", "backoff": ["5s"],
		"max_deliveries": 2, "dead_letter": "webhooks-dead"}'),
	xdeclare('webhooks-dead', '{"maxlen": 1000}');
SELECT xdeclare(key, '{"delete_acked": true}') FROM unnest('{emails,exports,webhooks}'::text[]) key;

CREATE FUNCTION pg_temp.produce(queue text, mean float8) RETURNS void LANGUAGE sql AS $$
	SELECT count(xadd(queue, pack_json(jsonb_build_object(
		'order_id', floor(random() * 90000) + 10000,
		'customer', ('{acme,globex,initech,umbrella}'::text[])[1 + floor(4 * random() ^ 3)]))))
	FROM generate_series(1, round(2 * mean * random())::int)
$$;

CREATE FUNCTION pg_temp.work(queue text, grp text, jobs int, failure_rate float8) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
	job record;
	worker text = grp || '-' || 1 + floor(random() * 3);
BEGIN
	FOR job IN SELECT * FROM xconsume(queue, grp, worker, count => jobs) LOOP
		CONTINUE WHEN random() >= failure_rate;
		PERFORM xnack(queue, grp, 'FAIL', job.id, reason => CASE WHEN random() < 0.7
			THEN format('HTTP 503 for order %s', job.fields->>'order_id')
			ELSE format('timed out after %s ms', 5000 + floor(random() * 99)) END);
	END LOOP;
END $$;

-- Arrivals rise and fall every seven minutes, so that backlogs grow and drain.
SELECT pg_temp.produce('emails', 5 + 3 * wave), pg_temp.produce('exports', 1.2 + wave),
	pg_temp.produce('webhooks', 2 + 2 * wave),
	pg_temp.work('emails', 'senders', 20, 0.01), pg_temp.work('exports', 'writers', 5, 0),
	pg_temp.work('webhooks', 'delivery', 4, 0.15)
FROM sin(extract(epoch FROM now())::float8 / 67) wave \watch 0.5
