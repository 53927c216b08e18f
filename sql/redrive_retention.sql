-- A redriven dead letter outlasts its original, which the retention policy is about to remove.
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
SELECT xredrive('s', 'g');
SELECT produce(900);
SELECT outcome();

-- The other group has had the originals, so it gets no copy.
CALL kill_oldest('{"maxlen": 1000}', 1000);
SELECT sum(xrun('s', 'g', id, all_groups => true)) FROM xjobs_range('s', 'g', 'dead') WHERE id < '5-0';
SELECT produce(900);
SELECT outcome();

CALL kill_oldest('{"maxbytes": 100000}', 400);
SELECT xredrive('s', 'g', all_groups => true);
SELECT produce(200);
SELECT produce(1);
SELECT outcome();

-- A shorter maxage stands for the passing of two hours.
CALL kill_oldest('{"maxage": "24 hours"}', 20, ms_ago('23 hours'));
SELECT xredrive('s', 'g');
SELECT xdeclare('s', '{"maxage": "22 hours"}');
SELECT produce(200);
SELECT produce(1);
SELECT outcome();

-- A job keeps its id where retention spares it, or is far from reaching it.
CALL kill_oldest('{"maxlen": 1000, "refs": "ACKED"}', 1000);
SELECT xredrive('s', 'g'), xlen('s');
SELECT produce(2000);
SELECT outcome();
CALL kill_oldest('{"maxlen": 1000, "maxbytes": 1000000, "maxage": "24 hours"}', 100, ms_ago('2 hours'));
SELECT xredrive('s', 'g'), xlen('s');
SELECT produce(900);
SELECT outcome();

-- Two letters of one original are one job.  Copying an original needs no INSERT, whoever can write
-- to the dead-letter queue; a letter without an original does.
CALL kill_oldest('{"maxlen": 100}', 20);
CREATE ROLE regress_redriver;
SELECT xgrant('s', 'SELECT, UPDATE', 'regress_redriver'), xgrant('dead', 'INSERT', 'regress_redriver');
SELECT count(xadd('dead', fields)) FROM xrange('dead', count => 1);
SELECT xdel('s', '11-0');
SET ROLE regress_redriver;
SELECT xredrive('s', 'g', '{2-0,3-0}');
SELECT xredrive('s', 'g', '{11-0}');
RESET ROLE;
SELECT outcome();

SELECT count(*) FROM xcheck();
SELECT xdrop('s'), xdrop('dead');
DROP ROLE regress_redriver;
DROP ROUTINE kill_oldest, produce, ms_ago, outcome;
