-- xdump, xrestore and xcopy.  test/t/redis_payload.pl exchanges payloads with Redis.
SET search_path = public, stream;
\set VERBOSITY terse
\pset format unaligned
\pset tuples_only on

CREATE FUNCTION contents(key text) RETURNS SETOF text LANGUAGE sql AS $$
	SELECT 'entries ' || array(SELECT id || fields::text FROM xrange(key))::text
	UNION ALL
	SELECT format('last %s deleted %s added %s', i->>'last-generated-id',
		i->>'max-deleted-entry-id', i->>'entries-added') FROM xinfo_stream(key) i
	UNION ALL
	SELECT format('group %s at %s lag %s consumers %s pending %s', name, last_delivered_id, lag,
		array(SELECT c.name FROM xinfo_consumers(key, g.name) c),
		array(SELECT format('%s:%s:%s', id, consumer, deliveries) FROM xpending(key, g.name)))
	FROM xinfo_groups(key) g
$$;
CREATE FUNCTION same(a text, b text) RETURNS boolean
	RETURN array(SELECT contents(a)) = array(SELECT contents(b));

SELECT xdump('missing'), xcopy('missing', 'copy');

-- An empty stream, in each format.
SELECT xdeclare('src');
SELECT v, xdump('src', v) FROM unnest('{5,6.2.14,7.0,7.2,8.4,8.6,8.8,8.10,valkey}'::text[]) v;
SELECT xdump('src', '4.0');
SELECT xdump('src', 'latest');

-- Pending entries: owned, released, and deleted before, between and after the others.
SELECT count(xadd('src', fields('n', n), n || '-0')) FROM generate_series(1, 8) n;
SELECT xgroup_create('src', 'g'), xgroup_create('src', '', '$'), xgroup_create('src', 'far', '99-0');
SELECT count(*) FROM xreadgroup('src', 'g', 'a', count => 3);
SELECT count(*) FROM xreadgroup('src', 'g', '', count => 5);
SELECT xack('src', 'g', '2-0'), xnack('src', 'g', 'FAIL', '5-0'),
	xgroup_createconsumer('src', 'g', 'idle');
SELECT count(*) FROM xclaim('src', 'g', 'a', '0', '6-0', idle => '100 days', retrycount => 7);
SELECT count(*) FROM xdelex('src', '{1-0,4-0,8-0}', 'KEEPREF');
SELECT xsetid('src', '20-0', 30);
SELECT contents('src');

BEGIN;
SELECT xrestore('dst', xdump('src'));
SELECT same('src', 'dst'), xdump('src') = xdump('dst');
COMMIT;
SELECT same('src', 'dst'), xdump('src') = xdump('dst');
SELECT id, date_trunc('day', justify_hours(idle)) FROM xpending('dst', 'g', min_idle => '1 day')
WHERE consumer IS NOT NULL;
SELECT id, deliveries FROM xreadgroup('dst', 'g', 'b');
SELECT xrestore('dst', xdump('src', '7.2'), replace => true);
SELECT contents('dst');
SELECT xrestore('dst', xdump('src', '6.2'), replace => true);
SELECT contents('dst') OFFSET 1 LIMIT 1;

-- A dump has the transaction's own changes.
BEGIN;
SELECT xadd('src', '{"own":1}', '21-0'), xdel('src', '3-0'), xack('src', 'g', '7-0'),
	xgroup_create('src', 'own'), xgroup_destroy('src', 'far');
SELECT count(*) FROM xreadgroup('src', 'own', 'a', count => 2);
SELECT xrestore('dst', xdump('src'), replace => true), same('src', 'dst');
SELECT xcopy('dst', 'copy'), same('src', 'copy');
ROLLBACK;
SELECT xexists('copy');

-- Errors leave the old stream in place.
SELECT xrestore('dst', xdump('src'));
SELECT xrestore('dst', NULL);
SELECT xcopy('src', 'src');
\set VERBOSITY default
\set SHOW_CONTEXT never
CREATE FUNCTION unsigned(body bytea) RETURNS bytea RETURN body || '\x0e000000000000000000';
CREATE FUNCTION problem(payload bytea) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
	detail text;
BEGIN
	PERFORM xrestore('dst', payload, replace => true);
	RAISE invalid_binary_representation USING DETAIL = 'valid';
EXCEPTION WHEN invalid_binary_representation THEN
	GET STACKED DIAGNOSTICS detail = PG_EXCEPTION_DETAIL;
	RETURN detail;
END $$;
SELECT xrestore('dst', 'x', replace => true);
\set VERBOSITY terse
SELECT problem(set_byte(xdump('src'), 30, 255));
SELECT problem(unsigned(body)) FROM unnest(ARRAY[
	'\x0f0000000000', '\x000568656c6c6f', '\x0f000000000000', '\x0f00010000', '\x0f0001010000',
	'\x0f8100ffffffffffffff', '\x0f000000000101ff00000000', '\x0f0000000001010000000000',
	'\x0f0000000002016700000000016700000000']::bytea[]) body;
-- Whatever a changed byte makes of a payload, it is refused or restored.
SELECT count(problem(unsigned(set_byte(body, i, b)))) = 3 * length(body)
FROM substr(xdump('src'), 1, length(xdump('src')) - 10) body,
	generate_series(0, length(body) - 1) i, unnest('{0,127,255}'::int[]) b GROUP BY body;
SELECT xlen('dst');

-- Idempotency keys survive.
SELECT xdeclare('idmp', '{"idmp_duration": "1 hour", "idmp_maxsize": 7}');
CREATE TABLE first AS SELECT n, xadd('idmp', fields('n', n), producer => 'p' || n % 2, iid => n::text)
FROM generate_series(1, 5) n;
CREATE FUNCTION duplicates(key text) RETURNS bigint RETURN (SELECT count(*) FROM first
	WHERE xadd = xadd(key, fields('n', n), producer => 'p' || n % 2, iid => n::text));
SELECT xrestore('dst', xdump('idmp'), replace => true), duplicates('dst');
SELECT duplicates('dst'), i->>'idmp-duration', i->>'idmp-maxsize' FROM xinfo_stream('dst') i;
SELECT xcopy('idmp', 'copy'), xcopy('copy', 'dst', replace => true), duplicates('dst');

-- A copy has the settings and policies; a delayed retry stays delayed.
SELECT xdeclare('src', '{"maxlen": 50, "refs": "ACKED", "node_max_entries": 3}');
SELECT xgroup_declare('src', 'g',
	'{"retry": "200 days", "max_deliveries": 9, "dead_letter": "dead", "backoff": ["1s"],
	"order_key": "n"}');
SELECT xnack('src', 'g', 'FAIL', '5-0', delay => '1 day');
SELECT xcopy('src', 'copy'), xcopy('src', 'copy', replace => true);
SELECT same('src', 'copy'), maxlen, refs, node_max_entries FROM streams WHERE stream = 'copy';
SELECT retry, max_deliveries, dead_letter, backoff, order_key FROM groups
WHERE stream = 'copy' AND grp = 'g';
SELECT count(*) FROM xreadgroup('copy', 'g', 'b');
SELECT xcopy('src', 'dead');

-- Many pending entries of alternating consumers.
SELECT count(xadd('many', fields('n', n))) FROM generate_series(1, 3000) n;
SELECT xgroup_create('many', 'g');
SELECT count(*) FROM generate_series(1, 1000) n, xreadgroup('many', 'g', 'c' || n % 7, count => 2);
SELECT xrestore('dst', xdump('many'), replace => true);
SELECT xdump('dst') = xdump('many'), pending FROM xpending_summary('dst', 'g');

-- Privileges.  A replaced stream keeps its owner and grants, and gets no default ones.
CREATE ROLE regress_transfer;
SELECT xdump('src') AS payload \gset
SET ROLE regress_transfer;
SELECT xdump('src');
SELECT xrestore('new', :'payload');
RESET ROLE;
SELECT xgrant('src', 'ALL', 'regress_transfer');
GRANT INSERT ON streams TO regress_transfer;
SET ROLE regress_transfer;
SELECT xrestore('src', :'payload', replace => true);
SELECT xcopy('dst', 'new');
SELECT xcopy('src', 'new'), xgrant('new', 'SELECT', 'pg_monitor');
RESET ROLE;
SELECT xgrant_default('INSERT', 'pg_signal_backend');
SELECT xrestore('new', :'payload', replace => true), xcopy('src', 'new', replace => true);
SELECT owner, grantee, privileges FROM streams JOIN grants USING (stream) WHERE stream = 'new';
SELECT xrevoke_default('INSERT', 'pg_signal_backend');

-- An entry that was released with FATAL stays dead, although the payload has only its count.
SELECT xadd('refunds', '1-0', 'amount', '900'), xadd('refunds', '2-0', 'amount', '5');
SELECT xgroup_create('refunds', 'payers', '0');
SELECT count(*) FROM xreadgroup('refunds', 'payers', 'first', count => 2);
SELECT xnack('refunds', 'payers', 'FATAL', '1-0'), xnack('refunds', 'payers', 'FAIL', '2-0');
SELECT xrestore('moved', xdump('refunds'));
SELECT id FROM xreadgroup('moved', 'payers', 'second', count => 10);
SELECT xdrop('refunds'), xdrop('moved');

SELECT count(*) FROM xcheck();
SELECT count(xdrop(key)) FROM unnest('{src,dst,copy,idmp,many,new}'::text[]) key;
DROP TABLE first CASCADE;
DROP FUNCTION same, contents, problem, unsigned;
REVOKE INSERT ON streams FROM regress_transfer;
DROP ROLE regress_transfer;
