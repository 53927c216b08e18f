-- Times of entries, retention by the calendar, and what stream.streams shows of them.
SET search_path = public, stream;
SET IntervalStyle = postgres;

-- maxage covers the same months from any date, with a few days to spare at most
SELECT xdeclare('ages');
CREATE TEMP TABLE ages (months int, maxage interval);
DO $$
BEGIN
	FOR n IN 1..100 LOOP
		PERFORM xdeclare('ages', jsonb_build_object('maxage', make_interval(months => n)));
		COMMIT;
		INSERT INTO ages SELECT n, maxage FROM streams WHERE stream = 'ages';
	END LOOP;
END $$;
SET timezone = 'Europe/Berlin';
SELECT min(spare), max(spare)
FROM ages, generate_series(timestamptz '2028-01-01 12:00', '2032-01-01', '1 day') t,
	justify_hours(maxage - (t - (t - make_interval(months => months)))) spare;
SET timezone = 'UTC';
SELECT * FROM ages WHERE months IN (1, 6, 12, 84);
SELECT xdeclare('ages', '{"maxage": "-1 month"}');
SELECT count(xadd('ages', now() - interval '7 years' + make_interval(days => n), fields('n', n)))
FROM unnest('{-3,1,30}'::int[]) n;
SELECT xdeclare('ages', '{"maxage": "7 years"}');
CALL upkeep();
SELECT fields FROM xrange('ages');

-- every form refuses a time that no id can hold
CREATE FOREIGN TABLE dated (at timestamptz, n int) SERVER stream;
CREATE TEMP TABLE forms (form text, sql text);
INSERT INTO forms VALUES
	('id', $$SELECT xadd('dated', fields('n', 1), id => timestamptz %L)$$),
	('id as date', $$SELECT xadd('dated', fields('n', 1), id => date %L)$$),
	('pairs', $$SELECT xadd('dated', %L, 'n', '1')$$),
	('INSERT', $$INSERT INTO dated VALUES (%L, 1)$$),
	('at', $$SELECT xadd('dated', timestamptz %L, fields('n', 1))$$),
	('xschedule', $$SELECT xschedule('dated', fields('n', 1), %L)$$);
CREATE FUNCTION pg_temp.attempt(sql text, at text) RETURNS text LANGUAGE plpgsql AS $$
BEGIN
	EXECUTE format(sql, at);
	RAISE 'undo';
EXCEPTION
	WHEN raise_exception THEN RETURN 'ok';
	WHEN OTHERS THEN RETURN SQLSTATE;
END $$;
SELECT form, pg_temp.attempt(sql, '-infinity') AS "-infinity",
	pg_temp.attempt(sql, '1969-12-31 23:59:59.9999') AS "1969",
	pg_temp.attempt(sql, '1970-01-01') AS "1970", pg_temp.attempt(sql, 'infinity') AS infinity
FROM forms;
COPY dated FROM stdin;
1960-05-22	1
\.
-- they remain valid bounds
SELECT xcount('ages', '1960-05-22', 'infinity');

-- a time that is over a minute ahead is refused, however it arrives
INSERT INTO dated VALUES (now(), 1);
SELECT clock_ahead FROM streams WHERE stream = 'dated';
SELECT xgroup_create('dated', 'g');
INSERT INTO dated VALUES ('2962-01-01', 2), ('2962-01-02', 3);
\set VERBOSITY terse
COPY dated FROM stdin;
2962-01-03	4
2962-01-04	5
\.
SELECT xadd('dated', fields('n', 6), id => timestamptz '2962-01-05');
SELECT xadd('dated', '2962-01-06', 'n', '7');
SELECT xadd('dated', timestamptz '2962-01-06', fields('n', 7));
SELECT xadd('nearly', clock_timestamp() + interval '30 seconds', fields('n', 1)) IS NOT NULL;

-- so is such an id, but only where retention reads it as a time
SELECT xdeclare('nearly', '{"maxage": "30 days"}');
SELECT xadd('nearly', fields('n', 2), '31304966400000-*');
SELECT xadd('nearly', fields('n', 2), '31304966400000-1');
SELECT xadd_many('nearly', ARRAY[fields('n', 2)], '{31304966400000-1}');
SELECT count(xadd('dated', fields('n', n), '31304966400000-*')) FROM generate_series(2, 7) n;
SELECT xcopy('dated', 'nearly', replace => true), xdeclare('nearly', '{"maxage": "30 days"}');
SELECT xcopy('nearly', 'copied'), xlen('copied'), xdrop('copied'), xdrop('nearly');
INSERT INTO dated (n) VALUES (8);
SELECT (now() + clock_ahead + '1 hour')::date = '2962-01-06' AS shown
FROM streams WHERE stream = 'dated';
-- now() is not silently turned into that time
SELECT pg_temp.attempt('INSERT INTO dated VALUES (%L, 1)', now()::text);

-- the repair: set the entries aside, lower the last id, and add them again
SELECT count(*) FROM xreadgroup('dated', 'g', 'c', count => 3);
CREATE TABLE misdated AS SELECT * FROM xrange('dated') WHERE id > now();
SELECT xdel('dated', array_agg(id)) FROM misdated;
SELECT xsetid('dated', now()::streamid, max_deleted_id => now()::streamid);
SELECT count(xadd('dated', fields)) FROM (SELECT fields FROM misdated ORDER BY id) m;
SELECT length, clock_ahead FROM streams WHERE stream = 'dated';
SELECT string_agg(fields->>'n', ' ') FROM xreadgroup('dated', 'g', 'c');

-- the retention policy
SELECT xdeclare('ages',
	'{"maxlen": 5, "maxage": "36 hours", "maxbytes": 100000, "refs": "ACKED",
	"delete_acked": true}');
SELECT stream, maxlen, maxage, maxbytes, refs, delete_acked
FROM streams WHERE stream IN ('ages', 'dated') ORDER BY 1;

-- disk_bytes is within 5 % of what is stored, also after a trim
CREATE TEMP VIEW disk AS
	SELECT stream, disk_bytes BETWEEN 0.95 * stored AND 1.05 * stored AS close, stored > 1e5 AS large
	FROM streams s, LATERAL (
		SELECT sum(pg_column_size(r.bytes)) AS stored
		FROM (SELECT stream_id, bytes FROM shelf UNION ALL SELECT stream_id, bytes FROM state) r
		WHERE r.stream_id = s.stream_id) t
	WHERE stream IN ('bulky', 'dated') ORDER BY 1;
SELECT count(xadd('bulky', fields('n', repeat(md5(n::text), 3)))) FROM generate_series(1, 20000) n;
CALL fold();
TABLE disk;
SELECT xtrim('bulky', 10000);
CALL fold();
TABLE disk;

-- It does not count the rows that were deleted behind a parked job.
SELECT xgroup_declare('bulky', 'g'), xdeclare('bulky', '{"refs": "ACKED"}');
SELECT xnack('bulky', 'g', 'FATAL', id) FROM xreadgroup('bulky', 'g', 'c', count => 1);
SELECT count(*) FROM xconsume('bulky', 'g', 'c', count => 0);
SELECT xtrim('bulky', 4000) > 5000 AS trimmed;
CALL fold();
-- A row in which a batch of tombstones ends is deleted by the next checkpoint.
SELECT xadd('bulky', fields('n', 0)) IS NOT NULL AS added;
CALL fold();
TABLE disk;

DROP VIEW disk;
DROP TABLE misdated;
DROP FOREIGN TABLE dated;
SELECT xdrop('ages'), xdrop('dated'), xdrop('bulky');
