-- What a repair skips stays skipped after a move forward, and what it appends displaces no job.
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
	PERFORM xtrim(queue, 0), fill(queue, 1001, 1900),
		xdeclare(queue, limits || '{"refs": "DELREF"}');
END $$;
CREATE FUNCTION lags(key text) RETURNS text LANGUAGE sql AS $$
	SELECT string_agg(format('%s: lag %s, missed %s', grp, lag, missed), '; ' ORDER BY grp)
	FROM groups WHERE stream = key::stream $$;

-- One statement for each job, and so one trim that removes whole nodes.
CREATE PROCEDURE produce(queue text, jobs int) LANGUAGE plpgsql AS $$
BEGIN
	FOR n IN 1..jobs LOOP
		PERFORM xadd(queue, fields('n', 2000 + n, 'p', 0));
		COMMIT;
	END LOOP;
END $$;
SET synchronous_commit = off;

-- The copies do not count, neither at once nor when others append.
CALL crowd('len', '{"maxlen": 1000}');
BEGIN;
SELECT xredrive('len', 'g');
ROLLBACK;
BEGIN;
SAVEPOINT a;
SELECT xredrive('len', 'g', count => 50);
ROLLBACK TO a;
SELECT xredrive('len', 'g', count => 400);
COMMIT;
SELECT sum(xrun('len', 'g', id)) FROM xjobs_range('len', 'g', 'dead');
SELECT count(xreplace('len', 'g', (n || '-0')::streamid, fields('n', 0)))
FROM generate_series(1501, 1800) n;
CALL produce('len', 100);
SELECT lags('len'), xlen('len'), xlen('len-dead');

-- A copy of the stream has the same room.
SELECT xcopy('len', 'copy');
SELECT count(xadd('copy', fields('n', n))) FROM generate_series(1, 150) n;
SELECT lags('copy');
SELECT ximport('imported', xexport('len'));
SELECT count(xadd('imported', fields('n', n))) FROM generate_series(1, 150) n;
SELECT lags('imported') = lags('copy');
SELECT xdrop('imported');

-- New jobs still push out old ones, and the room ends with the last copy.
SELECT count(xadd('len', fields('n', n))) FROM generate_series(1, 150) n;
SELECT lags('len'), xlen('len');
CALL produce('len', 2000);
SELECT xlen('len') BETWEEN 1000 AND 1100;

-- Finished jobs get no room, so repairs alone do not make a drained stream grow.
CALL crowd('drained', '{"maxlen": 1000}');
SELECT xredrive('drained', 'g');
SELECT count(*) FROM unnest('{g,other}'::text[]) grp, xconsume('drained', grp, 'c', count => 0);
CALL produce('drained', 1);
SELECT lags('drained'), xlen('drained') BETWEEN 1000 AND 1100;

-- A repair does not remove what the producers have left above the limit.
CALL crowd('over', '{"maxlen": 1000}');
CALL produce('over', 150);
SELECT xredrive('over', 'g', count => 510);
SELECT lags('over');

CALL crowd('bytes', '{"maxbytes": 20000}');
SELECT xredrive('bytes', 'g');
CALL produce('bytes', 10);
SELECT lags('bytes');
SELECT count(xadd('bytes', fields('n', n, 'pad', repeat('x', 1000)))) FROM generate_series(1, 99) n;
CALL produce('bytes', 2);
SELECT xlen('bytes') < 30;

-- Replacing one group's dead jobs leaves those of another, even with "DELREF".
CREATE PROCEDURE park(queue text, limits jsonb) LANGUAGE plpgsql AS $$
BEGIN
	PERFORM xgroup_declare(queue, 'g'), xgroup_declare(queue, 'other'), xdeclare(queue, limits),
		fill(queue, 1, 1000);
	COMMIT;
	PERFORM xnack(queue, grp, 'FATAL', array_agg(id))
	FROM unnest('{g,other}'::text[]) grp, xreadgroup(queue, grp, 'c', count => 0) GROUP BY grp;
	COMMIT;
	PERFORM xreplace(queue, 'g', (n || '-0')::streamid, fields('n', 0))
	FROM generate_series(601, 1000) n;
END $$;
CALL park('parked', '{"maxlen": 1000, "refs": "DELREF"}');
CALL park('spared', '{"maxlen": 1000, "refs": "ACKED"}');
SELECT stream, grp, dead, waiting FROM queues WHERE stream IN ('parked', 'spared') ORDER BY 1, 2;

-- The room also ends after the last id was lowered.
SELECT count(xdel('parked', id)) FROM xrange('parked', '1001-0');
SELECT xsetid('parked', last_id, max_deleted_id => '1-0') FROM streams WHERE stream = 'parked';
SELECT xsetid('parked', '1000-0');
SELECT fill('parked', 1001, 3000);
SELECT fill('parked', 3001, 3200);
SELECT xlen('parked') <= 1100, (SELECT count(*) FROM xcheck());

SELECT count(xdrop(name || suffix))
FROM unnest('{s,len,copy,drained,over,bytes,parked,spared}'::text[]) name,
	unnest('{"",-dead}'::text[]) suffix;
DROP ROUTINE fill, state, drain, crowd, lags, produce, park;
