-- What a repair skips stays skipped after a move forward, and it warns before it displaces jobs.
SET search_path = public, stream;
SET client_min_messages = warning;
\set VERBOSITY terse
\pset format unaligned
\pset tuples_only on

CREATE FUNCTION fill(key text, first int, last int) RETURNS bigint LANGUAGE sql AS $$
	SELECT count(xadd(key, fields('n', n, 'p', n % 2), n || '-0'))
	FROM generate_series(first, last) n $$;
CREATE FUNCTION state(key text) RETURNS SETOF text LANGUAGE sql AS $$
	SELECT format('%s: at %s, lag %s', name, last_delivered_id, lag)
	FROM xinfo_groups(key) ORDER BY name $$;
CREATE FUNCTION drain(key text, grp text) RETURNS text LANGUAGE sql AS $$
	SELECT string_agg(fields->>'n', ' ') FROM xconsume(key, grp, 'c', count => 100) $$;

-- `keyed` has taken 4 and still waits for 3.  Neither it nor `plain` is to get the replacement.
SELECT xgroup_declare('s', 'g'), xgroup_declare('s', 'plain'),
	xgroup_declare('s', 'keyed', '{"order_key": "p"}'), fill('s', 1, 9);
SELECT count(*) FROM xreadgroup('s', 'keyed', 'c', count => 1);
SELECT xack('s', 'keyed', id) FROM xreadgroup('s', 'keyed', 'c', count => 1);
SELECT xack('s', 'keyed', id) FROM xreadgroup('s', 'keyed', 'c', count => 1);
SELECT xack('s', 'keyed', '1-0');
SELECT xreplace('s', 'g', '2-0', fields('n', 20)) > '9-0', xcancel('s', 'plain', '{7-0}');
BEGIN;
SELECT xgroup_setid('s', 'plain', '5-0'), xgroup_setid('s', 'keyed', '5-0');
SELECT state('s');
SAVEPOINT a;
SELECT drain('s', 'plain'), drain('s', 'keyed');
ROLLBACK TO a;
COMMIT;
SELECT state('s');
SELECT drain('s', 'plain'), drain('s', 'keyed');

-- The same within one transaction.  A move back delivers every entry again.
BEGIN;
SELECT xgroup_setid('s', 'plain', '2-0');
SELECT xcancel('s', 'plain', '{4-0,8-0}');
SELECT xgroup_setid('s', 'plain', '5-0');
SAVEPOINT a;
SELECT drain('s', 'plain');
ROLLBACK TO a;
COMMIT;
SELECT drain('s', 'plain');

-- 600 dead letters whose originals are gone, and 900 waiting jobs.
CREATE PROCEDURE crowd(queue text, limits jsonb) LANGUAGE plpgsql AS $$
BEGIN
	PERFORM xgroup_declare(queue, 'g', jsonb_build_object('dead_letter', queue || '-dead',
			'max_deliveries', 2)),
		xgroup_declare(queue, 'other'), fill(queue, 1, 600);
	COMMIT;
	PERFORM xnack(queue, 'g', 'FATAL', array_agg(id)) FROM xreadgroup(queue, 'g', 'c', count => 0);
	PERFORM xreclaim(queue, 'g', '0', count => 1000);
	PERFORM count(*) FROM xconsume(queue, 'other', 'c', count => 0);
	COMMIT;
	PERFORM xtrim(queue, 0), fill(queue, 1001, 1900), xdeclare(queue, limits);
END $$;
CREATE FUNCTION lags(key text) RETURNS text LANGUAGE sql AS $$
	SELECT string_agg(format('%s: lag %s, missed %s', grp, lag, missed), '; ' ORDER BY grp)
	FROM groups WHERE stream = key::stream $$;

CALL crowd('len', '{"maxlen": 1000}');
SELECT xredrive('len', 'g', count => 100);
SELECT lags('len');

-- One warning in a transaction, which may still roll back.
BEGIN;
SELECT xredrive('len', 'g', count => 1);
SELECT xredrive('len', 'g');
ROLLBACK;
BEGIN;
SELECT count(xreplace('len', 'g', (n || '-0')::streamid, fields('n', 0)))
FROM generate_series(1501, 1800) n;
ROLLBACK;
SELECT lags('len'), xlen('len-dead');
SELECT count(*) FROM unnest('{g,other}'::text[]) grp, xconsume('len', grp, 'c', count => 500);
SELECT xredrive('len', 'g');
SELECT lags('len');

CALL crowd('bytes', '{"maxbytes": 20000}');
SELECT xredrive('bytes', 'g', count => 10);
SELECT lags('bytes');
SELECT xredrive('bytes', 'g');

CALL crowd('spared', '{"maxlen": 1000, "refs": "ACKED"}');
SELECT xredrive('spared', 'g');
SELECT lags('spared'), (SELECT count(*) FROM xcheck());

SELECT count(xdrop(name))
FROM unnest('{s,len,len-dead,bytes,bytes-dead,spared,spared-dead}'::text[]) name;
DROP ROUTINE fill, state, drain, crowd, lags;
