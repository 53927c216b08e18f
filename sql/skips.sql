-- A repair skips jobs: its group no longer owes them, and no last_delivered_id moves.
SET search_path = public, stream;
SET client_min_messages = warning;
\set VERBOSITY terse
\pset format unaligned
\pset tuples_only on

CREATE FUNCTION fill(key text, total int) RETURNS bigint LANGUAGE sql AS $$
	SELECT count(xadd(key, fields('n', n, 'p', n % 2), n || '-0')) FROM generate_series(1, total) n $$;
CREATE FUNCTION state(key text) RETURNS SETOF text LANGUAGE sql AS $$
	SELECT format('%s: at %s, read %s, lag %s, pending %s, delivered %s', name, last_delivered_id,
		entries_read, lag, pending, delivered)
	FROM xinfo_groups(key) ORDER BY name $$;
CREATE FUNCTION drain(key text, grp text) RETURNS text LANGUAGE sql AS $$
	SELECT string_agg(fields->>'n', ' ') FROM xconsume(key, grp, 'c', count => 100) $$;

-- entries_read and lag add up to the number of entries, before and after the commit.
SELECT xgroup_declare('s', 'g'), xgroup_declare('s', 'other'), fill('s', 9);
SELECT count(*) FROM unnest('{g,other}'::text[]) grp, xconsume('s', grp, 'c', count => 2);
BEGIN;
SELECT xcancel('s', 'g', '{4-0,7-0}'), xreplace('s', 'g', '5-0', fields('n', 50)) > '9-0';
SELECT state('s');
COMMIT;
SELECT state('s');

-- LASTID passes the backlog that skips have left, as it passes new entries.
BEGIN;
SELECT count(*) FROM xclaim('s', 'other', 'c', '0', '1-0', last_id => '6-0');
SELECT state('s');
SAVEPOINT a;
SELECT drain('s', 'other');
ROLLBACK TO a;
COMMIT;
SELECT state('s');
SELECT drain('s', 'other'), drain('s', 'g');

-- A group that the transaction has destroyed is not one of the others.
BEGIN;
SELECT xgroup_destroy('s', 'other');
SELECT xrun('s', 'g', xadd('s', fields('n', 0)), all_groups => true);
SELECT xschedule('s', fields('n', 0), '2999-01-01') AS delayed \gset
SELECT xcancel('s', 'g', :'delayed');
ROLLBACK;

-- A lowered last id leaves a gap that ends at last_delivered_id.  A skip extends it.
SELECT xgroup_declare('lowered', 'g', '{"priority_key": "p"}'), fill('lowered', 2);
SELECT fields->>'n' FROM xconsume('lowered', 'g', 'c', count => 1);
SELECT xdel('lowered', '2-0');
SELECT xsetid('lowered', '1-0', max_deleted_id => '1-0');
SELECT xadd('lowered', fields('n', n, 'p', 1), n || '-0') FROM generate_series(3, 4) n;
SELECT xcancel('lowered', 'g', '4-0');
SELECT count(*) FROM xcheck();
SELECT drain('lowered', 'g');

-- Gaps whose entries are gone do not hold back an ACKED retention policy.
SELECT xgroup_declare('kept', 'g'), xdeclare('kept', '{"node_max_entries": 1}'), fill('kept', 100);
SELECT xcancel('kept', 'g', array_agg(id)) FROM xrange('kept', stop => '90-0')
WHERE fields->>'p' = '0';
SELECT xdel('kept', array_agg(id)) FROM xrange('kept', stop => '90-0') WHERE fields->>'p' = '1';
SELECT xdeclare('kept', '{"maxlen": 1, "refs": "ACKED"}');
SELECT xadd('kept', fields('n', 101), '101-0');
SELECT xadd('kept', fields('n', 102), '102-0');
SELECT xadd('kept', fields('n', 103), '103-0');
SELECT xadd('kept', fields('n', 104), '104-0');
-- Each append passes EMPTY_GAPS_MAX gaps, so a build with SMALL_BATCH needs more of them.
\getenv small SMALL_BATCH
\if :{?small}
DO $$ BEGIN FOR n IN 105..124 LOOP PERFORM xadd('kept', fields('n', n)); COMMIT; END LOOP; END $$;
\endif
SELECT min(id), count(*), (SELECT missed FROM groups WHERE stream = 'kept')
FROM xrange('kept', stop => '104-0');

-- An export and a copy keep waiting jobs waiting: those below a delivered one, with priority_key,
-- and those below a skipped one.  A payload cannot, and says so.
SELECT xgroup_declare('from', 'priority', '{"priority_key": "p"}'), xgroup_declare('from', 'g'),
	xgroup_declare('from', 'head'), fill('from', 3000);
SELECT count(*) FROM xconsume('from', 'priority', 'c', count => 1000);
SELECT count(*) FROM xreadgroup('from', 'priority', 'c', count => 3);
SELECT count(*) FROM xconsume('from', 'g', 'c', count => 2);
SELECT xcancel('from', 'g', array_agg(id)) FROM xrange('from') WHERE (fields->>'n')::int % 3 = 0;
SELECT xrun('from', 'g', '100-0'), xcancel('from', 'priority', '{5-0,2999-0}'),
	xcancel('from', 'head', '{1-0,2-0}');
SELECT ximport('imported', xexport('from')), xcopy('from', 'copied');
SELECT state(key) FROM unnest('{from,imported,copied}'::text[]) key;
BEGIN;
SELECT ximport('unborn', xexport('from'));
SELECT name, lag, pending FROM xinfo_groups('unborn') ORDER BY name;
SELECT count(*), count(DISTINCT id) FROM xconsume('unborn', 'g', 'c', count => 3000);
COMMIT;
SELECT name, lag, pending FROM xinfo_groups('unborn') ORDER BY name;
\set VERBOSITY default
SELECT length(xdump('from')) > 0;
\set VERBOSITY terse
SELECT grp, count(DISTINCT jobs), min(n)
FROM unnest('{from,imported}'::text[]) key, unnest('{priority,g,head}'::text[]) grp,
	LATERAL (SELECT array_agg(id) jobs, count(*) n FROM xconsume(key, grp, 'c', count => 3000)) taken
GROUP BY grp ORDER BY grp;
SELECT count(*) FROM xcheck();

-- One call for each dead letter.  The transaction indexes the queue, which two groups share, and
-- must still find the letters that it adds later or gets back by a rollback.
SELECT xgroup_declare('many', grp, '{"max_deliveries": 5, "dead_letter": "many-dead"}')
FROM unnest('{g,other}'::text[]) grp;
SELECT fill('many', 600);
CREATE FUNCTION kill(grp text, jobs int) RETURNS bigint LANGUAGE sql AS $$
	SELECT xnack('many', grp, 'FATAL', array_agg(id)) FROM xreadgroup('many', grp, 'c', count => jobs);
	SELECT xreclaim('many', grp, '1 hour', count => jobs);
	SELECT xlen('many-dead') $$;
CREATE FUNCTION discard_each(grp text, first int, last int) RETURNS numeric LANGUAGE sql AS $$
	SELECT sum(xdiscard('many', grp, (n || '-0')::streamid)) FROM generate_series(first, last) n $$;
SELECT kill('g', 400), kill('other', 400);
BEGIN;
SAVEPOINT a;
SELECT xdiscard('many', 'g', '300-0'), discard_each('g', 1, 100);
ROLLBACK TO a;
SELECT discard_each('g', 201, 300);
SAVEPOINT b;
SELECT kill('other', 100), discard_each('other', 391, 410);
ROLLBACK TO b;
SELECT kill('g', 100), discard_each('g', 391, 600);
SELECT sum(xredrive('many', 'g', (n || '-0')::streamid)) FROM generate_series(200, 1, -1) n;
SELECT count(xreplace('many', 'g', id, fields('n', 0))) FROM xjobs_range('many', 'g', 'dead');
COMMIT;
SELECT grp, waiting, retrying, (SELECT count(*) FROM xjobs('many', grp, 'dead'))
FROM queues WHERE stream = 'many' ORDER BY grp;

-- One read for each released job.  Those that a rollback gives back are found again.
CREATE FUNCTION read_each(reads int) RETURNS text LANGUAGE sql AS $$
	SELECT count(DISTINCT id) || ' from ' || min(id)::text || ' to ' || max(id)::text
	FROM generate_series(1, reads) i, xreadgroup('many', 'g', 'c', count => least(i, 1)) $$;
BEGIN;
SELECT read_each(50);
SAVEPOINT a;
SELECT read_each(50);
ROLLBACK TO a;
SELECT read_each(150);
COMMIT;

-- One xadd with maxlen for each row, after a rollback and beside the transaction's own deletions.
SELECT fill('capped', 1000);
BEGIN;
SELECT count(xadd('capped', fields('n', n), maxlen => 1000)) FROM generate_series(1, 300) n;
SAVEPOINT a;
SELECT count(xadd('capped', fields('n', n), maxlen => 1000)) FROM generate_series(1, 300) n;
ROLLBACK TO a;
SELECT xdel('capped', '900-0');
SELECT count(xadd('capped', fields('n', n), maxlen => 1000)) FROM generate_series(1, 200) n;
SELECT min(id), count(*) FROM xrange('capped');
SELECT count(xadd('capped', fields('n', n), maxlen => 1000)) FROM generate_series(1, 900) n;
COMMIT;
SELECT xlen('capped'), (SELECT count(*) FROM xcheck());

SELECT count(xdrop(name)) FROM unnest('{s,lowered,kept,from,imported,copied,unborn,many,many-dead,
	capped}'::text[]) name;
DROP FUNCTION fill, state, drain, kill, discard_each, read_each;
