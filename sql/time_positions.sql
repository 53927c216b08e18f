-- Each call that takes a time as its start gets the entries that xrange gets from that time.
SET search_path = public, stream;
CREATE ROLE regress_replayer;
GRANT INSERT ON streams TO regress_replayer;
SET ROLE regress_replayer;

-- Two entries in each of three milliseconds around midnight, waiting in one group and pending in
-- another.
SELECT count(xadd('meter', timestamptz '2020-03-02 00:00+00' + (n / 2 - 1) * interval '1ms',
	fields('n', n))) FROM generate_series(0, 5) n;
SELECT xgroup_declare('meter', 'waiting'), xgroup_declare('meter', 'held'),
	xgroup_declare('meter', 'done'), xgroup_declare('meter', 'fair', '{"fair_key": "n"}');
SELECT count(*) FROM xreadgroup('meter', 'held', 'c');
SELECT count(*) FROM unnest('{done, fair}'::text[]) grp, xconsume('meter', grp, 'c', count => 100);

-- Makes the call, counts the rows of `source`, and undoes both.
CREATE FUNCTION pg_temp.rows_after(call text, source text, t timestamptz, OUT n int)
LANGUAGE plpgsql AS $$
BEGIN
	EXECUTE 'SELECT ' || call USING t, jsonb_build_object('start', t);
	EXECUTE 'SELECT count(*) FROM ' || source INTO n USING t;
	RAISE no_data_found;
EXCEPTION WHEN no_data_found THEN
END $$;

\set new 'xreadgroup(''meter'', ''new'', ''c'')'
SELECT coalesce(nullif(call, ''), source) AS call, ARRAY(
	SELECT pg_temp.rows_after(call, source, t)
	FROM unnest('{-infinity, epoch, 2020-03-02 00:00+00, 2020-03-02 00:00:00.0009+00,
		2020-03-02 00:00:00.001+00, 2020-03-03}'::timestamptz[]) t) AS entries
FROM (VALUES
	('', $$xrange('meter', $1)$$),
	('', $$xrevrange('meter', '+', $1)$$),
	('', $$generate_series(1, xcount('meter', $1))$$),
	('', $$xjobs_range('meter', 'waiting', 'waiting', $1)$$),
	('', $$xpending('meter', 'held', $1)$$),
	('', $$xautoclaim('meter', 'held', 'd', '0', $1) WHERE id IS NOT NULL$$),
	('', $$xreadgroup('meter', 'held', 'c', $1)$$),
	('', $$xreadgroup_many('{meter}', 'held', 'c', ARRAY[$1::streampos])$$),
	($$xtrim('meter', minid => $1)$$, $$xrange('meter')$$),
	($$xadd('meter', '{"n": 6}', minid => $1)$$, $$xrange('meter', '-', '2020-04-01')$$),
	($$xgroup_create('meter', 'new', $1)$$, :'new'),
	($$xgroup_declare('meter', 'new', $2)$$, :'new'),
	($$xqueue('meter', 'new', $2 || '{"maxage": null}')$$, :'new'),
	($$xjoin('meter', 'new', 'c', '{}', $2)$$, :'new'),
	($$xgroup_setid('meter', 'waiting', $1)$$, $$xreadgroup('meter', 'waiting', 'c')$$),
	($$xgroup_setid('meter', 'done', $1)$$, $$xreadgroup('meter', 'done', 'c')$$),
	($$xgroup_setid('meter', 'fair', $1)$$,
		$$generate_series(1, 6) n, xreadgroup('meter', 'fair', 'c' || n)$$)) c(call, source);

-- An id, a bare number and any position of xread still mean "after".  The sequence number of a
-- cursor fits into a signed integer.  The last two forms are those of the libraries.
SELECT count(xgroup_declare('meter', start, jsonb_build_object('start', start)))
FROM unnest('{1583107200000, 1583107200000-0, 2020-03-02T00:00:00.000Z,
	2020-03-02T01:00:00+01:00}'::text[]) start;
SELECT grp, last_delivered_id, lag, missed, (SELECT count(*) FROM xread('meter', grp)) AS xread
FROM groups WHERE stream = 'meter' AND grp ~ '^\d' ORDER BY grp COLLATE "C";

-- xread and xwait include a time, unless it is exclusive.
SELECT count(xadd('noon', timestamptz '2026-01-01 12:00+00', fields('n', n))) FROM generate_series(1, 2) n;
SELECT xadd('noon', timestamptz '2026-01-01 12:00:00.001+00', fields('n', 3));
SELECT after, ARRAY(SELECT fields->>'n' FROM xread('noon', after)) AS n
FROM unnest('{2026-01-01T12:00Z, (2026-01-01T12:00Z, 1767268800000}'::text[]) after;
CALL xwait('noon', '2026-01-01T12:00:00.001Z', '1 ms');
CALL xwait('noon', '(2026-01-01T12:00:00.001Z', '1 ms');
SELECT xdrop('noon');

-- A time far ahead warns, but only if the group is set to it.
SELECT xgroup_declare('meter', 'ahead', '{"start": "2999-01-01 00:00+00"}');
SELECT xgroup_declare('meter', 'ahead', '{"start": "2999-01-01 00:00+00"}');
\set VERBOSITY terse
SELECT FROM xgroup_setid('meter', 'ahead', now() + interval '30 minutes');
SELECT FROM xgroup_setid('meter', 'ahead', timestamptz 'infinity');
SELECT FROM xgroup_setid('meter', 'ahead', now() + interval '59 seconds');
SELECT FROM xgroup_setid('meter', 'ahead', '9000000000000-0');

SELECT xdrop('meter');
RESET ROLE;
DROP OWNED BY regress_replayer;
DROP ROLE regress_replayer;
