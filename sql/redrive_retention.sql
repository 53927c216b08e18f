-- A dead letter is redriven in place, with a warning if retention may soon remove its original.
SET search_path = public, stream;
SET client_min_messages = warning;
\set VERBOSITY terse
\pset format unaligned
\pset tuples_only on

-- The oldest ten jobs die in "g", and both groups finish the others.  The ids begin at `first_ms`.
CREATE PROCEDURE kill_oldest(limits jsonb, jobs int, first_ms bigint DEFAULT 1)
LANGUAGE plpgsql AS $$
BEGIN
	PERFORM xdrop('s'), xdrop('dead');
	COMMIT;
	PERFORM xgroup_declare('s', 'g', '{"max_deliveries": 2, "dead_letter": "dead"}'),
		xgroup_declare('s', 'other');
	PERFORM xadd('s', fields('n', n, 'pad', repeat('x', 200)), (first_ms + n || '-0')::streamid)
	FROM generate_series(1, jobs) n;
	COMMIT;
	PERFORM xnack('s', 'g', 'FATAL', array_agg(id)) FROM xreadgroup('s', 'g', 'c', count => 10);
	PERFORM xreclaim('s', 'g', '0');
	PERFORM count(*) FROM unnest('{g,other}'::text[]) grp, xconsume('s', grp, 'c', count => 0);
	PERFORM xdeclare('s', limits);
END $$;
CREATE FUNCTION produce(jobs int) RETURNS bigint RETURN (
	SELECT count(xadd('s', fields('n', 0, 'pad', repeat('x', 200)))) FROM generate_series(1, jobs));
CREATE FUNCTION ms_ago(age interval) RETURNS bigint RETURN extract(epoch FROM now() - age) * 1000;
CREATE FUNCTION outcome() RETURNS SETOF text LANGUAGE sql AS $$
	SELECT format('%s: missed %s, gets %s', grp, missed, ARRAY(
		SELECT fields->>'n' FROM xconsume('s', grp, 'c', count => 0) WHERE fields->>'n' <> '0'))
	FROM groups WHERE stream = 's' ORDER BY grp $$;

CALL kill_oldest('{"maxlen": 1000}', 1000);
SELECT xredrive('s', 'g'), xlen('s');
SELECT outcome();
CALL kill_oldest('{"maxlen": 1000}', 950);
SELECT xrun('s', 'g', '2-0');
CALL kill_oldest('{"maxbytes": 100000}', 430);
SELECT xredrive('s', 'g');
CALL kill_oldest('{"maxage": "24 hours"}', 20, ms_ago('23 hours'));
SELECT xredrive('s', 'g');

-- No warning: retention spares the jobs, or is far from reaching them, or they are appended.
CALL kill_oldest('{"maxlen": 1000, "refs": "ACKED"}', 1000);
SELECT xredrive('s', 'g'), xlen('s');
SELECT produce(2000);
SELECT outcome();
CALL kill_oldest('{"maxlen": 1000, "maxbytes": 1000000, "maxage": "24 hours"}', 800,
	ms_ago('20 hours'));
SELECT xredrive('s', 'g'), xlen('s');
SELECT produce(200);
SELECT outcome();
CALL kill_oldest('{"maxlen": 1000}', 1000);
SELECT xtrim('s', maxlen => 990);
SELECT xredrive('s', 'g');
SELECT produce(900);
SELECT outcome();

SELECT count(*) FROM xcheck();
SELECT xdrop('s'), xdrop('dead');
DROP ROUTINE kill_oldest, produce, ms_ago, outcome;
