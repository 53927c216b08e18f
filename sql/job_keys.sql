-- xadd_once: a key holds whether or not either entry is delayed.
SET search_path = public, stream;
\pset format unaligned
\pset tuples_only on
\set VERBOSITY terse

-- A repetition returns the first id.
SELECT a, b, xadd_once('j', fields('n', a || ' first'), a || b, now() + a::interval) =
	xadd_once('j', fields('n', 'repeated'), a || b, now() + b::interval)
FROM unnest('{0s,1h}'::text[]) a, unnest('{0s,1h}'::text[]) b ORDER BY a, b;
SELECT count(xadd_once('j', fields('n', 'repeated'), a || b, now() + c::interval))
FROM unnest('{0s,1h}'::text[]) a, unnest('{0s,1h}'::text[]) b, unnest('{NULL,1h}'::text[]) c;
SELECT fields->>'n' FROM xrange('j');
SELECT fields->>'n', dedup_key FROM delayed WHERE stream = 'j' ORDER BY 2;

-- replace changes the delayed entry, or schedules one after the earlier has been appended.
SELECT count(xadd_once('j', fields('n', k || ' ' || n), k, now() + '1h', replace => true))
FROM unnest('{0s0s,1h1h}'::text[]) k, generate_series(1, 2) n;

-- Due entries are all appended, and take their keys along.
BEGIN;
UPDATE delayed SET due = now() WHERE stream = 'j';
SELECT count(*) FROM add_due();
COMMIT;
SELECT fields->>'n' FROM xrange('j') ORDER BY 1;
SELECT k, (SELECT fields->>'n' FROM xrange('j') WHERE id = again)
FROM unnest('{0s0s,1h0s,1h1h}'::text[]) k,
	xadd_once('j', fields('n', 'repeated'), k, now() + '1h') again ORDER BY k;

-- A rollback and a cancellation free the key.  xschedule has keys of its own.
BEGIN;
SELECT xadd_once('k', fields('n', 'undone'), 'k') IS NOT NULL;
ROLLBACK;
SELECT xadd_once('k', fields('n', 'cancelled'), 'k', now() + '1h') IS NOT NULL;
DELETE FROM delayed WHERE stream = 'k';
SELECT xschedule('k', fields('n', 'other'), now() + '1h', 'k') IS NOT NULL;
SELECT xadd_once('k', fields('n', 'kept'), 'k') IS NOT NULL;
SELECT fields->>'n' FROM xrange('k');

-- A transaction finds each of many keys of its own, also after a rollback to a savepoint.
SELECT xgroup_declare('many', 'g'), xgroup_declare('many', 'h');
BEGIN;
CREATE TEMP TABLE added AS
SELECT n, xadd_once('many', fields('n', n), 'k' || n) AS id FROM generate_series(1, 2000) n;
SAVEPOINT a;
SELECT sum(xcancel('many', 'g', id)), count(xadd_once('many', fields('n', n), 'undone' || n))
FROM added;
ROLLBACK TO a;
SELECT sum(xcancel('many', 'g', id)) FROM added WHERE n % 4 = 0;
SELECT count(*), bool_and(n % 4 = 0) FROM added
WHERE xadd_once('many', fields('n', n), 'k' || n) IS DISTINCT FROM id;

-- The keys have new jobs by now, so they stay taken.
SELECT sum(xcancel('many', 'h', id)) FROM added WHERE n % 4 = 0;
COMMIT;
SELECT count(xadd_once('many', fields('n', n), 'k' || n)) FROM added;
SELECT xlen('many');
SELECT xdrop('many');

-- Bad input.
SELECT xadd_once('k', fields('n', '1'), '');
SELECT xadd_once('k', fields('n', '1'), NULL);
SELECT xadd_once('k', NULL, 'k');
SELECT xadd_once('k', fields('n', '1'), repeat('k', 501));
SELECT xadd_once('k', fields('n', '1'), 'k', 'infinity');
SELECT xadd_once('k', fields('n', '1'), 'k', replace => true);
CREATE ROLE regress_stranger;
SET ROLE regress_stranger;
SELECT xadd_once('k', fields('n', '1'), 'k');
RESET ROLE;
DROP ROLE regress_stranger;

SELECT * FROM xcheck();
SELECT xdrop('j'), xdrop('k');
