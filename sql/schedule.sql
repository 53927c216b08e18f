-- Scheduling for a time, deduplication, updates and locks of delayed entries.
SET search_path = public, stream;
\set VERBOSITY terse
CREATE TEMP VIEW waiting AS
	SELECT stream, extract(year FROM due) AS year, fields, dedup_key FROM delayed ORDER BY id;

-- a key keeps the first entry, or replaces it; it is per stream
SELECT xschedule('mail', '{"n":1}', '2901-06-01', 'ada') AS first \gset
SELECT xschedule('mail', '{"n":2}', '2902-06-01', 'ada') = :'first' AS same;
SELECT xschedule('sms', '{"n":3}', '2903-06-01', 'ada') = :'first' AS same;
TABLE waiting;
SELECT xschedule('mail', '{"n":4}', '2904-06-01', 'ada', replace => true) = :'first' AS same;
SELECT count(*), count(DISTINCT id) FROM xschedule_many('mail',
	ARRAY[fields('n', 5), fields('n', 6), fields('n', 7)], '2905-06-01', '{bob,NULL,bob}') id;
TABLE waiting;
SELECT xschedule('none', '{"n":1}', '2901-06-01', mkstream => false);
SELECT xschedule('mail', '{"n":1}', '2901-06-01', replace => true);
SELECT xschedule('mail', '{"n":1}', 'infinity');
SELECT xschedule('mail', '{"n":1}', NULL);
SELECT xschedule('mail', '{"n":1}', '2901-06-01', repeat('k', 513));
SELECT xschedule_many('mail', ARRAY[fields('n', 1)], '2901-06-01', '{a,b}');

-- an update takes effect or is refused
UPDATE delayed SET fields = '{"n":8}' WHERE dedup_key = 'bob';
UPDATE delayed SET stream = 'sms' WHERE dedup_key = 'bob';
UPDATE delayed SET id = '0-0' WHERE dedup_key = 'bob';
UPDATE delayed SET dedup_key = NULL WHERE dedup_key = 'bob';
UPDATE delayed SET fields = NULL WHERE dedup_key = 'bob';
SET session_replication_role = replica;
DELETE FROM delayed WHERE dedup_key IS NULL;
RESET session_replication_role;
TABLE waiting;

-- a transaction sees the streams that it creates, renames and drops
BEGIN;
SELECT xschedule('new', '{"n":9}', '2909-06-01') IS NOT NULL AS waits;
SELECT xdrop('sms'), xrename('mail', 'sms');
TABLE waiting;
UPDATE delayed SET due = '-infinity';
SELECT entries, since > '50 years' AS long_ago FROM overdue;
SELECT add_due(), xlen('new'), xlen('sms');
ROLLBACK;

-- a delay follows the calendar, and may be over already
BEGIN;
SELECT xadd('year', '{"n":1}', delay => '1 year') IS NOT NULL AS waits;
SELECT due BETWEEN now() + '1 year' AND clock_timestamp() + '1 year' AS exact
FROM delayed WHERE stream = 'year';
ROLLBACK;
SELECT xadd('past', '{"n":1}', delay => '-5 ms') IS NOT NULL AS waits;
SELECT fields FROM xread('past', '0', block => '50 s');

-- an idempotent producer adds once, while the entry waits and after it has arrived
BEGIN;
SELECT count(DISTINCT xadd('once', fields('n', n), delay => '0', producer => 'p', iid => 'i'))
FROM generate_series(1, 2) n;
CALL upkeep();
SELECT xadd('once', '{"n":3}', delay => '0', producer => 'p', iid => 'i') IS NOT NULL AS waits;
CALL upkeep();
SELECT fields FROM xrange('once');
ROLLBACK;

-- privileges
CREATE ROLE regress_scheduler;
SELECT xgrant('mail', 'SELECT, INSERT', 'regress_scheduler'),
	xgrant('sms', 'SELECT, DELETE', 'regress_scheduler');
SET ROLE regress_scheduler;
SELECT xschedule('mail', '{"n":1}', '2901-06-01', 'ada', replace => true);
UPDATE delayed SET fields = '{"n":1}' WHERE stream = 'sms';
-- only entries that the role may reschedule can be locked
SELECT stream FROM delayed ORDER BY id;
SELECT stream FROM delayed FOR UPDATE;
SELECT stream FROM delayed FOR KEY SHARE;
CREATE TEMP VIEW indirect AS SELECT (SELECT count(*) FROM delayed);
BEGIN; LOCK delayed; ROLLBACK;
BEGIN; LOCK indirect IN SHARE MODE NOWAIT; ROLLBACK;
DROP VIEW indirect;
RESET ROLE;
BEGIN;
REVOKE EXECUTE ON ALL FUNCTIONS IN SCHEMA stream FROM PUBLIC;
GRANT EXECUTE ON FUNCTION xschedule TO PUBLIC;
SET ROLE regress_scheduler;
SELECT xschedule('mail', '{"n":1}', '2901-06-01');
ROLLBACK;
BEGIN;
REVOKE EXECUTE ON FUNCTION xadd_many FROM PUBLIC;
SET ROLE regress_scheduler;
SELECT xschedule_many('mail', ARRAY[fields('n', 1)], '2901-06-01');
ROLLBACK;

-- the rows are deleted with their stream
SELECT xdrop('mail'), xdrop('sms'), xdrop('past');
SELECT count(*) FROM stream.delay;
DROP ROLE regress_scheduler;
