-- What fails comes back with fewer others, at last alone, and after a pause.  Reads pass
-- over what waits, and write it down when they hand out something.
SET search_path = public, stream;
SET client_min_messages = warning;
CREATE FUNCTION given(key text, n bigint DEFAULT 8, noack boolean DEFAULT false) RETURNS text LANGUAGE sql AS
	$$ SELECT coalesce(string_agg(format('%s(%s)', id, deliveries), ' '), 'nothing') FROM xreadgroup(key, 'g', 'c', count => n, noack => noack) $$;
CREATE FUNCTION waits(key text) RETURNS text LANGUAGE sql AS $$
	SELECT coalesce(string_agg(format('%s:%s:%s%s', id, consumer, deliveries, CASE WHEN due > now() + interval '1 min' THEN ' waits' END), ', ' ORDER BY id), 'nothing')
	FROM stream.pending WHERE stream = key $$;
CREATE FUNCTION tell(key text) RETURNS TABLE (lag bigint, pending bigint, released bigint, failing bigint) LANGUAGE sql AS
	$$ SELECT lag, pending, released, failing FROM stream.groups WHERE stream = key $$;
CREATE PROCEDURE fail(key text, n bigint DEFAULT 8) LANGUAGE plpgsql AS $$
BEGIN
	RAISE NOTICE '%', given(key, n);
	RAISE EXCEPTION 'no';
EXCEPTION WHEN raise_exception THEN
END $$;

SELECT count(xadd('s', fields('n', n), n || '-0')) FROM generate_series(1, 12) n;
SELECT xgroup_create('s', 'g');
SET client_min_messages = notice;
-- without pauses the order stays strict
CALL fail('s'); CALL fail('s'); CALL fail('s'); CALL fail('s');
SELECT * FROM tell('s');
SELECT waits('s');
SELECT given('s'), given('s'), given('s');
SELECT xack('s', 'g', VARIADIC ARRAY(SELECT id::text::streamids FROM xpending('s', 'g'))), waits('s');

-- with pauses what failed waits, and the others do not
SELECT xgroup_setid('s', 'g', '0'), xgroup_declare('s', 'g', '{"backoff": ["1 hour"]}');
SELECT backoff, paused FROM stream.groups WHERE stream = 's';
CALL fail('s', 2);
SELECT * FROM tell('s');
SELECT waits('s');
-- a read that is rolled back leaves them as they were
BEGIN;
SELECT given('s', 2), waits('s');
ROLLBACK;
SELECT * FROM tell('s');
SELECT waits('s');
SELECT given('s', 3), waits('s');
SELECT * FROM tell('s');
-- nothing to hand out: nothing is written
CALL fail('s');
SELECT given('s'), waits('s');
-- time goes by: a nack says when an entry is free
SELECT xnack('s', 'g', 'SILENT', '{1-0,2-0,3-0,4-0}', force => true), given('s', noack => true), waits('s');
SELECT xdrop('s');

-- the pauses are those of so many failures; what is pending already fails, too
SELECT count(xadd('s', fields('n', n), n || '-0')) FROM generate_series(1, 6) n;
SELECT xgroup_create('s', 'g'), xgroup_declare('s', 'g', '{"backoff": ["0 s", "0 s", "1 hour"]}');
CALL fail('s', 1); CALL fail('s', 1);
SELECT given('s', 1), xnack('s', 'g', 'FAIL', '1-0', delay => '0'), waits('s');
CALL fail('s', 1);
SELECT waits('s'), given('s', 2), waits('s');
SELECT * FROM tell('s');
SELECT given('s', 1), waits('s');
-- a group set back hands out all of it again
SELECT xgroup_setid('s', 'g', '0'), given('s', 4);
SELECT waits('s');

-- who has a part of them in a subtransaction
BEGIN;
SAVEPOINT a;
SELECT given('s', 2);
ROLLBACK TO a;
SELECT waits('s');
SELECT given('s', 1), waits('s');
COMMIT;
SELECT waits('s');
SELECT * FROM tell('s');

-- a group that pauses hands out nothing
SELECT xadd('s', '{"n":7}', '7-0'), xgroup_declare('s', 'g', '{"paused": true}'),
	xgroup_declare('s', 'g', '{"backoff": null}');
SELECT given('s'), (SELECT count(*) FROM xreadgroup('s', 'g', 'c', claim => '0', block => '1 ms')) AS claimed;
SELECT lag, paused, backoff FROM stream.groups WHERE stream = 's';
SELECT xgroup_declare('s', 'g', '{"paused": false}'), given('s');

-- what is done does not fail, should a transaction set the group back and fail itself
SELECT count(xack('s', 'g', id::text::streamids)) > 0 AS acked FROM stream.pending WHERE stream = 's';
BEGIN;
SELECT xgroup_setid('s', 'g', '0'), given('s') <> 'nothing' AS given;
ROLLBACK;
SELECT * FROM tell('s');
-- what a consumer had pending fails no more when it is gone
SELECT xgroup_setid('s', 'g', '0'), given('s') <> 'nothing' AS given;
BEGIN;
SELECT count(*) > 0 AS again FROM xreadgroup('s', 'g', 'c', '0');
ROLLBACK;
SELECT failing, (SELECT max(deliveries) FROM xpending('s', 'g')) AS deliveries FROM stream.groups WHERE stream = 's';
SELECT xgroup_delconsumer('s', 'g', 'c', release => false) > 0 AS had, waits('s');
SELECT * FROM tell('s');

SELECT xgroup_declare('s', 'g', '{"backoff": ["-1 s"]}');
SELECT xgroup_declare('s', 'g', '{"backoff": [null]}');
SELECT xgroup_declare('s', 'g', jsonb_build_object('backoff', array_fill('1 s'::interval, '{17}')));
SELECT xdrop('s');

-- several streams in one call: what has failed is alone among all of them
SELECT xadd(k, fields('n', n), n || '-0') FROM unnest('{u,v}'::text[]) k, generate_series(1, 3) n;
SELECT xgroup_create(k, 'g'),
	xgroup_declare(k, 'g', '{"max_deliveries": 3}') FROM unnest('{u,v}'::text[]) k;
BEGIN; SELECT key, id, deliveries FROM xreadgroup_many('{u,v}', 'g', 'c', count => 2); ROLLBACK;
BEGIN; SELECT key, id, deliveries FROM xreadgroup_many('{u,v}', 'g', 'c', count => 2); ROLLBACK;
SELECT key, id, deliveries FROM xreadgroup_many('{u,v}', 'g', 'c', count => 2);
SELECT key, id, deliveries FROM xreadgroup_many('{u,v}', 'g', 'c', count => 2);
SELECT key, id, deliveries FROM xreadgroup_many('{u,v}', 'g', 'c', count => 2);
SELECT xdrop(k) FROM unnest('{u,v}'::text[]) k;
DROP FUNCTION given, waits, tell;
DROP PROCEDURE fail;
