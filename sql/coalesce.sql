-- xcoalesce, the keys of cancelled jobs, and the causes of errors that have details.
SET search_path = public, stream;
\pset format unaligned
\pset tuples_only on
\set VERBOSITY terse

CREATE TEMP VIEW waiting AS
SELECT dedup_key, fields, round(extract(epoch FROM due - now()) / 3600) AS hours
FROM stream.delayed WHERE stream = 'c' ORDER BY id;

-- The first call sets the time and the last the fields, in one transaction or in several.
SELECT xcoalesce('c', '{"n": 1}', 'a', now() + '1h') AS first \gset
SELECT xcoalesce('c', '{"n": 2}', 'a', now() + '2h') = :'first';
SELECT count(DISTINCT xcoalesce('c', jsonb_build_object('n', n), 'b', now() + n * interval '1h'))
FROM generate_series(3, 1000) n;
BEGIN;
SELECT xcoalesce('c', '{"n": "undone"}', 'a', now()) = :'first';
ROLLBACK;
TABLE waiting;

-- An entry that this transaction has changed cannot be appended yet, so it keeps its key.
BEGIN;
UPDATE stream.delayed SET due = now() WHERE id = :'first';
SELECT xcoalesce('c', '{"n": "own row"}', 'a', now() + '5h') = :'first';
TABLE waiting;
ROLLBACK;

-- A cancelled entry leaves its key free.
SELECT xgroup_declare('c', 'g', '{"max_deliveries": 1}');
SELECT xcancel('c', 'g', :'first');
SELECT xcoalesce('c', '{"n": "again"}', 'a', now() + '4h') = :'first';
TABLE waiting;

SELECT xcoalesce('c', NULL, 'a', now());
SELECT xcoalesce('c', '{"n": 1}', NULL, now());
SELECT xcoalesce('c', '{"n": 1}', repeat('k', 513), now());
SELECT xcoalesce('c', '{"n": 1}', 'a', NULL);
SELECT xcoalesce('c', '{"n": 1}', 'a', 'infinity');

-- It replaces fields, so it needs DELETE.
CREATE ROLE regress_producer;
SELECT xgrant('c', 'INSERT', 'regress_producer');
SET ROLE regress_producer;
SELECT xcoalesce('c', '{"n": 1}', 'a', now());
RESET ROLE;

-- xcancel frees the key of a waiting, retrying or dead job, but not of an active or finished one.
SELECT xdeclare('k', '{"idmp_duration": "1h"}'), xgroup_declare('k', 'g', '{"backoff": ["1h"]}');
CREATE TEMP TABLE job AS
SELECT name, xadd_once('k', jsonb_build_object('name', name), name) AS id
FROM unnest('{finished,active,retrying,dead,waiting,untouched}'::text[]) name;
SELECT count(*) FROM xreadgroup('k', 'g', 'c', count => 4);
SELECT xack('k', 'g', id) FROM job WHERE name = 'finished';
SELECT xnack('k', 'g', 'FAIL', id) FROM job WHERE name = 'retrying';
SELECT xnack('k', 'g', 'FATAL', id) FROM job WHERE name = 'dead';
CREATE TEMP VIEW free AS
SELECT string_agg(name, ' ') FROM job WHERE xadd_once('k', '{"n": 2}', name) IS DISTINCT FROM id;
GRANT SELECT ON job TO regress_producer;
SELECT xgrant('k', 'SELECT, UPDATE', 'regress_producer');
BEGIN;
SELECT xcancel('k', 'g', array_agg(id)) FROM job WHERE name <> 'untouched';
TABLE free;
ROLLBACK;
BEGIN;
SELECT xdiscard('k', 'g', array_agg(id)) FROM job;
TABLE free;
ROLLBACK;
TABLE free;
SET ROLE regress_producer;
SELECT xcancel('k', 'g', array_agg(id)) FROM job WHERE name <> 'untouched';
RESET ROLE;
TABLE free;

-- The new jobs have the keys.  One that is added and cancelled in a transaction frees its key too.
SELECT xlen('k');
TABLE free;
SELECT xlen('k');
BEGIN;
SELECT xcancel('k', 'g', xadd_once('k', '{"n": 3}', 'own')) FROM generate_series(1, 2);
COMMIT;
SELECT count(DISTINCT xadd_once('k', '{"n": 3}', 'own')) FROM generate_series(1, 2);
SELECT xlen('k');

-- Thousands at once.  The idempotency keys of other producers stay.
CREATE TEMP TABLE many AS
SELECT n, xadd_once('k', '{"n": 4}', n::text) AS id FROM generate_series(1, 3000) n;
SELECT xadd('k', '{"n": 5}', producer => 'p', iid => 'i') AS plain \gset
SELECT xcancel('k', 'g', array_agg(id) || :'plain'::streamid) FROM many WHERE n % 3 > 0;
SELECT count(*) FROM many WHERE xadd_once('k', '{"n": 4}', n::text) IS DISTINCT FROM id;
SELECT xadd('k', '{"n": 5}', producer => 'p', iid => 'i') = :'plain';
SELECT xcheck('k');

SELECT error_cause(e) FROM unnest(ARRAY[
	E'check failed (SQLSTATE 23514)\nDETAIL:  Failing row contains (north).\nSTACK: bill',
	E'no user 7\nSTACK: find (users.js:1:2)', E'another line\nstays 7']) e;

SELECT xdrop('c'), xdrop('k');
DROP OWNED BY regress_producer;
DROP ROLE regress_producer;
