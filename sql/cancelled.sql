-- A group remembers the jobs that it has cancelled.  Replays and rewinds leave them out, and xrun
-- undoes a cancellation.
SET search_path = public, stream;
\pset format unaligned
\pset tuples_only on
CREATE SCHEMA cancelled;
SET search_path = cancelled, stream;

CREATE PROCEDURE fill(jobs int,
	options jsonb DEFAULT '{"max_deliveries": 3, "dead_letter": "s-dead"}') LANGUAGE sql AS $$
	SELECT xdrop('s'), xdrop('s-dead');
	SELECT xgroup_declare('s', 'g', options);
	SELECT count(xadd('s', fields('n', n), n || '-0')) FROM generate_series(1, jobs) n $$;
CREATE FUNCTION drain(grp text DEFAULT 'g', key text DEFAULT 's') RETURNS text
LANGUAGE plpgsql AS $$
DECLARE
	got text;
	every text;
BEGIN
	LOOP
		SELECT string_agg(fields->>'n', ' ') INTO got FROM xconsume(key, grp, 'c', count => 0);
		EXIT WHEN got IS NULL;
		every = concat_ws(' ', every, got);
	END LOOP;
	RETURN every;
END $$;
CREATE FUNCTION cancelled(key text DEFAULT 's', name text DEFAULT 'g') RETURNS text RETURN (
	SELECT string_agg(e.fields->>'n', ' ' ORDER BY e.id) FROM xrange(key) e, xjob(key, e.id) j
	WHERE grp = name AND state = 'cancelled');

-- A cancelled order is not paid, a corrected one is paid once, and no other group gets the
-- correction.
CALL fill(3, '{}');
SELECT xgroup_declare('s', 'books');
SELECT xreplace('s', 'g', '2-0', '{"n": 22}') AS correction, xcancel('s', 'g', '3-0') \gset
SELECT drain(), drain('books'), cancelled(), cancelled('s', 'books');
SELECT xreplay('s', 'g', '-', '+'), xreplay('s', 'books', '-', '+');
SELECT drain(), drain('books');
SELECT xgroup_setid('s', 'g', '0'), xgroup_setid('s', 'books', '0');
SELECT name, lag FROM xinfo_groups('s') ORDER BY 1;
SELECT drain(), drain('books');

-- xrun undoes that in the named group alone, and for good.
SELECT xrun('s', 'g', '3-0', all_groups => true);
SELECT xrun('s', 'g', :'correction', all_groups => true);
SELECT drain(), drain('books'), cancelled(), cancelled('s', 'books');
SELECT xreplay('s', 'g', '-', '+');
SELECT drain();

-- 1 is a dead letter, 2 is parked, 3 is retrying, and 4 to 6 are waiting.  7 is only skipped.
CALL fill(8);
SELECT xnack('s', 'g', 'FATAL', id) FROM xreadgroup('s', 'g', 'c', count => 1);
SELECT dead FROM xreclaim('s', 'g');
SELECT count(*) FROM xreadgroup('s', 'g', 'c', count => 2);
SELECT xnack('s', 'g', 'FATAL', '2-0'), xnack('s', 'g', 'FAIL', '3-0', delay => '1h');
SELECT xdiscard('s', 'g', '{1-0,2-0}'), xcancel('s', 'g', '{3-0,4-0,5-0,6-0}');
SELECT xgroup_setid('s', 'g', '7-0'), drain(), cancelled();

-- A transaction sees its own changes, also in a copy, and a savepoint takes them back.
BEGIN;
SELECT xrun('s', 'g', '{2-0,5-0}'), drain(), cancelled();
SAVEPOINT a;
SELECT xreplay('s', 'g', '8-0'), xcancel('s', 'g', '8-0'), xrun('s', 'g', '4-0'), cancelled();
SELECT xcopy('s', 'copied');
SELECT cancelled('copied');
SELECT xgroup_setid('s', 'g', '0'), drain();
ROLLBACK TO a;
SELECT xgroup_setid('s', 'g', '0'), drain();
COMMIT;

-- Copies and exports keep the record.  The payload of Redis cannot, and a new group starts afresh.
SELECT xcopy('s', 'copied'), ximport('imported', xexport('s'));
SELECT cancelled(), cancelled('copied'), cancelled('imported');
SELECT xdump('s') IS NOT NULL;
SELECT xgroup_destroy('s', 'g'), xgroup_declare('s', 'g'), cancelled(), drain();

-- An id that is used again belongs to another job, even to a discarded letter of that id.
CALL fill(4);
SELECT xnack('s', 'g', 'FATAL', id) FROM xreadgroup('s', 'g', 'c', count => 1);
SELECT dead, xcancel('s', 'g', '{2-0,3-0,4-0}') FROM xreclaim('s', 'g');
SELECT xdel('s', '{1-0,2-0,3-0,4-0}');
SELECT xsetid('s', '0-1', max_deleted_id => '0-1');
SELECT count(xadd('s', fields('n', 10 * n), n || '-0')) FROM generate_series(1, 4) n;
SELECT drain(), xdiscard('s', 'g', '1-0'), cancelled();

-- A rewind redrives dead letters, so a hard cap spares them after a move forward.
CALL fill(300);
SELECT FROM xdeclare('s', '{"maxlen": 500, "refs": "DELREF"}');
SELECT sum(xnack('s', 'g', 'FATAL', id)) FROM xreadgroup('s', 'g', 'c', count => 5);
SELECT count(*) FROM xconsume('s', 'g', 'c', count => 0);
SELECT FROM xreclaim('s', 'g');
SELECT xlen('s-dead');
SELECT xgroup_setid('s', 'g', '0');
SELECT xgroup_setid('s', 'g', '$');
SELECT count(xadd('s', fields('n', n), n || '-0')) FROM generate_series(301, 750) n;
SELECT left(drain(), 17), xlen('s-dead');

-- A revived job keeps its place in its key, also where tenants take turns.  The second time, the
-- index still lists the older jobs, which have been cancelled or deleted.
CREATE FUNCTION next_job() RETURNS text
	RETURN (SELECT string_agg(fields->>'n', ' ') FROM xconsume('s', 'g', 'c', count => 1));
SELECT FROM xdrop('s');
SELECT FROM xgroup_declare('s', 'g', '{"order_key": "k", "fair_key": "t"}');
SELECT count(xadd('s', fields('n', n, 'k', 'a', 't', 'x'), n || '-0')) FROM generate_series(1, 9) n;
SELECT xcancel('s', 'g', '{2-0,4-0}');
SELECT xrun('s', 'g', '{2-0,4-0}');
SELECT 'SELECT next_job()' FROM generate_series(1, 4) \gexec
SELECT xcancel('s', 'g', '{5-0,7-0}'), xdel('s', '6-0');
SELECT xrun('s', 'g', '7-0');
SELECT 'SELECT next_job()' FROM generate_series(1, 3) \gexec

-- A group keeps 100,000 ranges, and refuses to replay the jobs of those that it has forgotten.
CALL fill(200006, '{}');
SELECT xcancel('s', 'g', array_agg((n || '-0')::streamid)) FROM generate_series(2, 200004, 2) n;
SELECT xgroup_setid('s', 'g', '$');
SELECT string_agg(state, ' ') FROM generate_series(3, 6) n, xjob('s', (n || '-0')::streamid);
SELECT xreplay('s', 'g', '-', '9-0');
SELECT xreplay('s', 'g', '{3-0,9-0}');
SELECT xgroup_setid('s', 'g', '3-0');
SELECT xreplay('s', 'g', '(4-0', '9-0'), drain();
SELECT ximport('imported', xexport('s'), replace => true);
SELECT xreplay('imported', 'g', '4-0');
SELECT xgroup_setid('imported', 'g', '4-0');
SELECT lag FROM xinfo_groups('imported');

-- That ends when their entries have gone.
SELECT xtrim('s', minid => '5-0');
SELECT xreplay('s', 'g', '-', '9-0');

SELECT xdrop('s'), xdrop('s-dead'), xdrop('copied'), xdrop('imported');
SET client_min_messages = warning;
DROP SCHEMA cancelled CASCADE;
