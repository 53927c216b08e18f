-- xreplay runs the finished and dead jobs of a range or a list again, and changes nothing else.
SET search_path = public, stream;
\pset format unaligned
\pset tuples_only on
CREATE ROLE regress_replay;
CREATE ROLE regress_replay_other;
GRANT INSERT ON stream.streams TO regress_replay;
CREATE SCHEMA replay AUTHORIZATION regress_replay;
SET search_path = replay, stream;
SET ROLE regress_replay;

CREATE PROCEDURE fill(options jsonb, jobs int) LANGUAGE sql AS $$
	SELECT xdrop('s'), xdrop('s-dead');
	SELECT xgroup_declare('s', 'g', options);
	SELECT count(xadd('s', fields('k', n % 2), n || '-0')) FROM generate_series(1, jobs) n $$;
CREATE FUNCTION take(n int DEFAULT 1) RETURNS streamid[]
	RETURN ARRAY(SELECT id FROM xreadgroup('s', 'g', 'c', count => n));
CREATE FUNCTION jobs() RETURNS text RETURN (
	SELECT string_agg(concat_ws(' ', CASE WHEN id < '100-0' THEN id::text ELSE 'appended' END,
		state, deliveries, error), ', ' ORDER BY id) FROM xjobs('s', 'g'));

-- 1 and 2 are finished, 3 and 4 are dead letters, and the original of 4 is gone.  5 is cancelled,
-- 6 is retrying, 7 is active, 8 has no attempt left, and 9 is waiting.
CALL fill('{"max_deliveries": 3, "backoff": ["1h"], "dead_letter": "s-dead"}', 9);
SELECT xgroup_declare('s', 'other', '{"start": "$"}'), xcancel('s', 'g', '5-0'), take(7);
SELECT xack('s', 'g', '1-0', '2-0'), xnack('s', 'g', 'FATAL', '{3-0,4-0}', reason => 'bug');
SELECT dead, xdel('s', '4-0') FROM xreclaim('s', 'g');
SELECT xnack('s', 'g', 'FAIL', '6-0', reason => 'later'), xnack('s', 'g', 'FATAL', '8-0');
BEGIN;
SELECT xreplay('s', 'g', '(2-0', '3');
SELECT jobs();
ROLLBACK;
BEGIN;
SELECT xreplay('s', 'g', '{8-0,4-0,1-0,1-0}');
SELECT jobs();
SELECT xreplay('s', 'g', '{1-0,3-0,5-0,6-0,7-0,9-0,99-0}');
ROLLBACK;
SELECT xreplay('s', 'g', '2-0', '+');
SELECT jobs(), xlen('s-dead');
SELECT name, lag, pending FROM xinfo_groups('s') ORDER BY 1;
SELECT xreplay('s', 'g', '2-0', '+'), xredrive('s', 'g');

-- Ranges can be empty, but not unknown.
SELECT xreplay('s', 'g', '5-0', '1-0');
SELECT xreplay('s', 'g', NULL, '+');
SELECT xreplay('s', 'g', '-', NULL);
SELECT xreplay('s', 'g', '-', '$');
SELECT xreplay('s', 'none', '-', '+');
SELECT xreplay('none', 'g', '-', '+');

-- No ids mean no jobs.
SELECT xreplay('s', 'g', NULL), xreplay('s', 'g', '{}');
SELECT xreplay('s', 'g', '*');
SELECT xreplay('s', 'none', '1-0');

-- It needs UPDATE, and no privilege on the dead-letter queue.
SET ROLE regress_replay_other;
SELECT xreplay('s', 'g', '-', '+');
SET ROLE regress_replay;
SELECT xgrant('s', 'UPDATE', 'regress_replay_other');
SET ROLE regress_replay_other;
SELECT xreplay('s', 'g', '-', '+');
SET ROLE regress_replay;

-- Replayed jobs go before the waiting ones of their key, and one at a time.
CALL fill('{"order_key": "k"}', 6);
SELECT xack('s', 'g', take(2));
SELECT xack('s', 'g', take(2));
SELECT xreplay('s', 'g', '-', '+');
SELECT xnack('s', 'g', 'SILENT', '1-0', delay => '1h');
SELECT id FROM xconsume('s', 'g', 'c');
SELECT id FROM xconsume('s', 'g', 'c');
SELECT id FROM xconsume('s', 'g', 'c');
SELECT id FROM xconsume('s', 'g', 'c');

-- So they do for a read in the replay's own transaction.
CALL fill('{"order_key": "k"}', 6);
SELECT id FROM xconsume('s', 'g', 'c') \g /dev/null
SELECT id FROM xconsume('s', 'g', 'c') \g /dev/null
SELECT id FROM xconsume('s', 'g', 'c');
BEGIN;
SELECT xreplay('s', 'g', '-', '+');
SELECT id FROM xconsume('s', 'g', 'c');
COMMIT;

-- The call says if a part of its range has been trimmed.  xrun points to it.
CALL fill('{"max_deliveries": 5}', 6);
SELECT xack('s', 'g', take(6)), xtrim('s', minid => '3-0');
SELECT xreplay('s', 'g', '2-0', '4-0');
SELECT xreplay('s', 'g', '3-0', '5-0');
SELECT xrun('s', 'g', '6-0');

-- They are due from the call on, however many there are.
CALL fill('{"max_deliveries": 5}', 12000);
SELECT count(*) FROM xconsume('s', 'g', 'c', count => 12000);
SELECT xreplay('s', 'g', '-', '+');
SELECT status, age < '1 hour' FROM health WHERE stream = 's';

-- They take at most an eighth of stream.memory, together with those of earlier calls.
SELECT setting::bigint * 1024 * 1024 / 8 / 174 AS room FROM pg_settings
WHERE name = 'stream.memory' \gset
SELECT count(xadd('s', fields('k', 0), n || '-0')) > 0 FROM generate_series(12001, :room + 1) n;
SELECT xgroup_setid('s', 'g', '$');
DO $$
DECLARE
	detail text;
	hint text;
BEGIN
	PERFORM xreplay('s', 'g', '-', '+');
EXCEPTION WHEN out_of_memory THEN
	GET STACKED DIAGNOSTICS detail = PG_EXCEPTION_DETAIL, hint = PG_EXCEPTION_HINT;
	RAISE NOTICE '%', SQLERRM USING DETAIL = regexp_replace(detail, '\d+', 'N'), HINT = hint;
END $$;
SELECT count(*), count(DISTINCT id) FROM xconsume('s', 'g', 'c', count => 20000);
SELECT * FROM xcheck('s');

SELECT xdrop('s');
RESET ROLE;
SET client_min_messages = warning;
DROP OWNED BY regress_replay, regress_replay_other;
DROP ROLE regress_replay, regress_replay_other;
