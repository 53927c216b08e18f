-- The endpoints, the queue, and the function that announces an event.  See docs/guides/webhooks.md.
CREATE TABLE IF NOT EXISTS endpoint(
	id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
	tenant text NOT NULL,
	url text NOT NULL,
	secret text NOT NULL,
	enabled boolean NOT NULL DEFAULT true,
	UNIQUE (tenant, url));

SELECT stream.xqueue('webhooks', 'senders', '{
	"order_key": "endpoint", "fair_key": "tenant",
	"rate_per_key": 10, "burst_per_key": 20, "max_active_per_key": 5,
	"jitter": 0.2}');
SELECT stream.xdeclare('webhooks', '{"idmp_duration": "1 hour"}');

-- The body is kept as text, so that the sender rounds none of its numbers.
CREATE OR REPLACE FUNCTION send_event(tenant text, event text, body jsonb)
RETURNS bigint LANGUAGE sql AS $$
	SELECT count(stream.xadd_once('webhooks',
		stream.fields('endpoint', e.id, 'tenant', e.tenant, 'event', event, 'body', body::text),
		job_key => e.id || ':' || event))
	FROM endpoint e WHERE e.tenant = send_event.tenant AND e.enabled
$$;
