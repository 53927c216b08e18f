-- An hour in the life of a shop, for the console's test and screenshot.  Order 4711 has a negative
-- amount, so its job is dead.
CREATE TABLE bill(order_id int, amount numeric CHECK (amount > 0), payload jsonb);

CREATE PROCEDURE make_bills(n int DEFAULT 100) LANGUAGE plpgsql AS $$
DECLARE
	o record;
BEGIN
	FOR o IN SELECT * FROM stream.xconsume('orders', 'billing', 'billing-1', count => n) LOOP
		BEGIN
			INSERT INTO bill VALUES ((o.fields->>'order_id')::int, (o.fields->>'amount')::numeric,
				stream.unpack_json(o.fields));
		EXCEPTION WHEN check_violation THEN
			PERFORM stream.xnack('orders', 'billing', 'FAIL', o.id, retrycount => 5,
				delay => '0', reason => sqlerrm);
		END;
	END LOOP;
END $$;

SELECT stream.xgroup_declare('orders', 'billing',
	'{"max_deliveries": 5, "dead_letter": "orders-dead"}');
SELECT stream.xdeclare('orders-dead');
SELECT stream.xgroup_declare('orders', 'shipping'), stream.xgroup_declare('orders', 'analytics');
SELECT stream.xgroup_declare('emails', 'senders', '{"retry": "5 min", "backoff": ["10 min"]}');
SELECT stream.xgroup_declare('webhooks', 'delivery',
	'{"retry": "5 min", "backoff": ["10 min"], "target": "1 min"}');
SELECT stream.xgroup_declare('thumbnails', 'resizers', '{"target": "10s"}');

SELECT setseed(0.5);
SELECT count(stream.xadd('orders', at, stream.pack_json(jsonb_build_object(
	'order_id', 3500 + n,
	'amount', CASE 3500 + n WHEN 4711 THEN -5.10 ELSE round((5 + random() * 200)::numeric, 2) END,
	'currency', 'EUR',
	'customer', jsonb_build_object('id', 20000 + n,
		'country', ('{DE,FR,NO}'::text[])[1 + n % 3])))))
FROM (
	SELECT row_number() OVER (ORDER BY at) AS n, at
	FROM (SELECT now() - interval '59 min' * (u + sin(u * 13) / 26 + sin(u * 5) / 14) AS at
		FROM (SELECT random() AS u FROM generate_series(1, 1800)) r) t
	ORDER BY at) o;

SELECT count(stream.xadd(key, now() - interval '200 ms' * n,
	stream.pack_json(jsonb_build_object('order_id', 5300 - n))))
FROM (VALUES ('emails', 140), ('webhooks', 1260), ('thumbnails', 57)) s(key, total),
	generate_series(total, 1, -1) n;
SELECT count(stream.xadd('emails', stream.pack_json(jsonb_build_object('reminder', 9000 + n)),
	delay => '1 day'))
FROM generate_series(1, 36) n;

CALL make_bills(1800);
SELECT stream.xreclaim('orders', 'billing', '0');
SELECT count(*) FROM stream.xconsume('orders', 'shipping', 'shipping-1', count => 1480);
SELECT count(*) FROM stream.xconsume('orders', 'analytics', 'analytics-1', count => 900);
SELECT stream.xgroup_declare('orders', 'analytics', '{"paused": true}');
SELECT count(*) FROM stream.xreadgroup('emails', 'senders', 'sender-1', count => 16);
SELECT count(stream.xnack('webhooks', 'delivery', 'FAIL', id, reason => '503 Service Unavailable'))
FROM stream.xreadgroup('webhooks', 'delivery', 'delivery-1', count => 23);
SELECT count(*) FROM stream.xreadgroup('webhooks', 'delivery', 'delivery-1', count => 8);
