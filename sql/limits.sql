-- A stream that keeps only what groups need, and one that stays small by itself.
SET search_path = public, stream;
SET client_min_messages = warning;
\set VERBOSITY terse
CREATE FUNCTION tell(key text) RETURNS TABLE (grp text, lag bigint, pending bigint, missed bigint) LANGUAGE sql AS
	$$ SELECT grp, lag, pending, missed FROM stream.groups WHERE stream = key ORDER BY grp $$;
CREATE FUNCTION add(key text, lo int, hi int) RETURNS bigint LANGUAGE plpgsql AS $$
BEGIN
	FOR n IN lo..hi LOOP
		PERFORM xadd(key, fields('n', n), n || '-0');
	END LOOP;
	RETURN xlen(key);
END $$;

-- Done means gone: with the acknowledgement after which no group needs it.
SELECT xdeclare('s', '{"delete_acked": true, "node_max_entries": 4}');
SELECT add('s', 1, 10), xgroup_create('s', 'a'), xgroup_create('s', 'b');
SELECT count(*) FROM xreadgroup('s', 'a', 'c', count => 6);
SELECT xack('s', 'a', '{1-0,2-0,3-0}');
SELECT xlen('s');
SELECT count(*) FROM xreadgroup('s', 'b', 'c', count => 2, noack => true);
SELECT id FROM xrange('s', count => 1);
-- until the commit it shows
BEGIN;
SELECT count(*) FROM xreadgroup('s', 'b', 'c', count => 1);
SELECT xack('s', 'b', '3-0'), xlen('s');
ROLLBACK;
SELECT xlen('s'), * FROM tell('s');
-- a failed one is needed, a parked one too
SELECT xnack('s', 'a', 'FATAL', '4-0'), xgroup_declare('s', 'a', '{"max_deliveries": 3}');
SELECT id FROM xreadgroup('s', 'b', 'c', noack => true, count => 100);
SELECT id FROM xreadgroup('s', 'a', 'c', noack => true, count => 100);
SELECT id FROM xrange('s');
SELECT xack('s', 'a', '{4-0,5-0,6-0}');
SELECT xlen('s'), * FROM tell('s');
-- what is saved, too
SELECT add('s', 11, 30);
CALL fold();
SELECT xack('s', 'a', array_agg(id)) FROM xreadgroup('s', 'a', 'c');
SELECT xack('s', 'b', array_agg(id)) FROM xreadgroup('s', 'b', 'c', count => 13);
SELECT xlen('s');
SELECT id FROM xrange('s', count => 1);
CALL fold();
SELECT count(*) FROM xreadgroup('s', 'b', 'c', noack => true, count => 100);
SELECT xlen('s'), (SELECT count(*) FROM xcheck('s')) AS damage;
-- a group made later gets what is left; without groups nothing goes
SELECT xgroup_destroy('s', 'a'), xgroup_destroy('s', 'b'), add('s', 31, 33);
SELECT xdrop('s');

-- Limits: each add keeps them, as far as whole nodes go, and needs no DELETE.
CREATE ROLE adder;
SELECT xdeclare('l', '{"maxlen": 10, "refs": "DELREF", "node_max_entries": 5}'),
	xgrant('l', 'INSERT', 'adder');
SELECT xgroup_create('l', 'slow'), add('l', 1, 12);
SET ROLE adder;
SELECT xadd('l', fields('n', 13), '13-0');
RESET ROLE;
SELECT xlen('l'), * FROM tell('l');
SELECT count(*) FROM xreadgroup('l', 'slow', 'c', count => 2);
SELECT count(add('l', n, n)) FROM generate_series(14, 30) n;
SELECT add('l', 31, 31), add('l', 32, 32);
-- added = acked + pending + lag + missed
SELECT delivered, lag, missed, acked + pending + lag + missed AS added, pending FROM stream.groups WHERE stream = 'l';
-- not past what a group needs
SELECT xdeclare('l', '{"refs": "ACKED"}');
SELECT add('l', n, n) > 10 AS more FROM generate_series(33, 60) n ORDER BY n DESC LIMIT 1;
SELECT missed, xlen('l') = lag + pending AS all_there FROM stream.groups WHERE stream = 'l';
SELECT xack('l', 'slow', array_agg(id)) FROM xreadgroup('l', 'slow', 'c', count => 20);
SELECT add('l', 61, 61);
SELECT xlen('l'), * FROM tell('l');
-- a parked entry holds nothing back
SELECT xgroup_declare('l', 'slow', '{"max_deliveries": 1}');
SELECT id FROM xreadgroup('l', 'slow', 'c');
SELECT count(*) FROM xnack('l', 'slow', 'FAIL', ARRAY(SELECT id FROM xpending('l', 'slow'))::streamids);
SELECT count(*) FROM xreadgroup('l', 'slow', 'c', noack => true, count => 100);
SELECT parked > 0 AS parked FROM stream.groups WHERE stream = 'l';
SELECT xgroup_setid('l', 'slow', '$'), add('l', 62, 62);
SELECT add('l', 63, 63), xlen('l') <= 15 AS small, parked FROM stream.groups WHERE stream = 'l';
SELECT xdrop('l');

-- where nobody adds, a job does it
SELECT xdeclare('l', '{"node_max_entries": 2}');
SELECT add('l', 1, 20);
SELECT xdeclare('l', '{"maxlen": 4, "delete_acked": true, "refs": "DELREF"}'),
	xgroup_create('l', 'g'), xgroup_create('l', 'gone');
CALL upkeep();
SELECT xlen('l');
SELECT count(*) FROM xreadgroup('l', 'g', 'c', count => 2, noack => true);
SELECT xgroup_destroy('l', 'gone');
CALL upkeep();
SELECT xlen('l'), xdrop('l');

-- by age and by bytes
SELECT xdeclare('l', '{"maxage": "1 hour", "node_max_entries": 2}');
SELECT xadd('l', now() - n * interval '10 min', fields('n', n)) IS NOT NULL AS added FROM generate_series(12, 1, -1) n;
SELECT xadd('l', fields('n', 0)) IS NOT NULL AS added;
SELECT xlen('l') BETWEEN 6 AND 8 AS an_hour;
SELECT xdeclare('l',
	'{"maxage": null, "maxbytes": 20000, "node_max_bytes": 1000, "node_max_entries": 100}');
SELECT count(*) FROM (SELECT xadd('l', fields('v', repeat('x', 100))) FROM generate_series(1, 1000)) x;
SELECT xadd('l', fields('n', 1)) IS NOT NULL AS added;
SELECT xadd('l', fields('n', 1)) IS NOT NULL AS added, xlen('l') BETWEEN 150 AND 250 AS twenty_kb;
SELECT xdeclare('l', '{"maxage": "1 day", "delete_acked": true}');
SELECT key, value FROM jsonb_each(xinfo_stream('l')) WHERE key ~ '^max|^refs|^del' ORDER BY key COLLATE "C";
SELECT xdeclare('l', '{"maxlen": -1}');
SELECT xdeclare('l', '{"refs": "KEEPREF"}');
SELECT xdrop('l');
DROP ROLE adder;
DROP FUNCTION tell, add;
