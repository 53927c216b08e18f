-- order_key with nested members, and the view stream.order_keys.
SET search_path = public, stream;
CREATE FUNCTION given(grp text) RETURNS text LANGUAGE sql AS
	$$ SELECT string_agg(id::text, ' ') FROM xreadgroup('s', grp, 'c') $$;
SELECT count(xadd('s', pack_json(j::jsonb), n || '-0')) FROM (VALUES
	(1, '{"customer": {"id": 7}, "items": [{"sku": "a"}]}'),
	(2, '{"customer": {"a": {"id": 9}, "id": 7}, "items": [{"sku": "b"}, {"sku": "a"}]}'),
	(3, '{"customer": {"id": 8}, "items": [{"sku": "a"}]}'),
	-- A string and a number with the same text are the same key.
	(4, '{"customer": {"id": "8"}, "items": []}'),
	-- A field named like the whole path takes precedence.
	(5, '{"customer.id": 9, "customer": {"id": 7}}'),
	(6, '{"customer.id": 9}'),
	-- These have no key, so they wait for each other.
	(7, '{"customer": {"id": null}}'),
	(8, '{"customer": {"id": null}}'),
	(9, '{"customer": 7}'),
	(10, '{"customer": "{\"id"}')) v(n, j);
SELECT count(xgroup_declare('s', k, jsonb_build_object('order_key', k)))
FROM unnest('{customer.id,items.0.sku,client.id}'::text[]) k WHERE xgroup_create('s', k);
SELECT xgroup_create('s', 'unordered');
SELECT given('customer.id');
SELECT given('items.0.sku');
SELECT given('client.id');
SELECT grp, order_key, with_key, without_key, throttled FROM order_keys WHERE stream = 's';
SELECT xack('s', 'customer.id', '{1-0,3-0,5-0}');
SELECT given('customer.id');

-- The counts belong to the current key, and need the privilege to read the stream.
BEGIN;
SELECT xgroup_declare('s', 'client.id', '{"order_key": "customer"}');
SELECT order_key, with_key, without_key FROM order_keys WHERE grp = 'client.id';
COMMIT;
CREATE ROLE regress_order_keys;
SET ROLE regress_order_keys;
SELECT count(*) FROM stream.order_keys WHERE stream = 's';
RESET ROLE;
DROP ROLE regress_order_keys;
SELECT xdrop('s');
DROP FUNCTION given;
