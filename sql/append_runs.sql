-- A batch reserves its ids in runs, and has the effect of appending its entries one by one.
\pset format unaligned
\pset tuples_only on
SET search_path = public, stream;
CREATE FUNCTION pg_temp.numbered(n int) RETURNS streamfields[] LANGUAGE sql
	RETURN ARRAY(SELECT fields('n', i) FROM generate_series(1, n) i);

-- A run ends where the sequence number does, and the batch where the ids do.
SELECT xadd('run-edge', '{"n": 0}', '99999999999999-18446744073709551613');
SELECT xadd_many('run-edge', pg_temp.numbered(4));
SELECT xadd('run-edge', '{"n": 0}', '18446744073709551615-18446744073709551613');
\set VERBOSITY sqlstate
SELECT xadd_many('run-edge', pg_temp.numbered(3));
SELECT xlen('run-edge');

-- Duplicates of committed entries, and within the batch, get the earlier id.
SELECT xadd('run-keys', '{"n": 0}', '99999999999999-0');
SELECT xadd('run-keys', '{"n": 0}', producer => 'p', iid => 'old');
SELECT xadd_many('run-keys', pg_temp.numbered(7), producer => 'p', iids => '{a,b,old,c,b,d,d}');
SELECT string_agg(fields->>'n', ' '), xinfo_stream('run-keys')->>'iids-duplicates'
FROM xrange('run-keys');

-- A rollback gives back all keys and ids of a run.
BEGIN;
SAVEPOINT s;
SELECT count(*) FROM xadd_many('run-keys', pg_temp.numbered(2500), producer => 'q');
ROLLBACK TO s;
SELECT count(DISTINCT id) FROM xadd_many('run-keys', pg_temp.numbered(2500), producer => 'q') id;
COMMIT;
SELECT xlen('run-keys'), count(*) FROM xread('run-keys', '0', count => 0);

-- Retention is enforced whichever entry of a run begins a node.
SELECT xdeclare('run-limit', '{"maxlen": 120}');
SELECT count(*) FROM xadd_many('run-limit', pg_temp.numbered(950));
SELECT xlen('run-limit') BETWEEN 120 AND 220;

-- Due entries keep their order around a job with a key, which is added by itself.
BEGIN;
SELECT count(*) FROM xschedule_many('run-due', pg_temp.numbered(3), now() + '1 day');
SELECT xadd_once('run-due', '{"n": 4}', 'key', now() + '2 days') IS NULL;
SELECT xadd('run-due', '{"n": 5}', producer => 'p', delay => '3 days') IS NULL;
SELECT xadd('run-due', '{"n": 6}', delay => '4 days') IS NULL;
UPDATE delayed SET due = due - interval '5 days' WHERE stream = 'run-due';
CALL upkeep();
COMMIT;
SELECT string_agg(fields->>'n', ' ') FROM xrange('run-due');
SELECT xdrop('run-edge'), xdrop('run-keys'), xdrop('run-limit'), xdrop('run-due');
