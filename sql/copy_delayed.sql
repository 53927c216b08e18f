-- xcopy copies delayed entries, in their order and with their keys.
SET search_path = public, stream;
SELECT count(xschedule('reminders', fields('n', n), '2900-01-01')) FROM generate_series(1, 250) n;
SELECT xschedule('reminders', fields('n', 0), '2899-01-01', 'order 7') IS NOT NULL AS scheduled;
CREATE TEMP VIEW waiting AS
	SELECT count(*), max(dedup_key) AS key,
		array_agg((fields->>'n')::int ORDER BY due, id) = ARRAY(SELECT generate_series(0, 250))
			AS in_order
	FROM delayed WHERE stream = 'reminders';
BEGIN;
SELECT xcopy('reminders', 'copy');
TABLE waiting;
SELECT xdrop('reminders');
SELECT xrename('copy', 'reminders');
COMMIT;
SELECT xschedule('reminders', fields('n', -1), '2899-01-01', 'order 7') IS NOT NULL AS ignored;
TABLE waiting;

-- A replaced stream keeps none of its own.
SELECT xschedule('copy', fields('n', -2), '2900-01-01') IS NOT NULL AS scheduled;
SELECT xcopy('reminders', 'copy', replace => true);
SELECT count(*) FROM delayed WHERE stream = 'copy';
SELECT xdrop('reminders'), xdrop('copy');

-- The recipe of docs/limits.md keeps the grants and publish, and publishes nothing again.
CREATE ROLE regress_copy;
SELECT FROM xadd('events', '{"n": "1"}'), xgrant('events', 'SELECT, INSERT', 'regress_copy');
SELECT FROM xgrant('events', 'SELECT', '-'), xdeclare('events', '{"publish": true}');
SELECT FROM pg_stat_force_next_flush();
SELECT pg_stat_get_tuples_inserted('outbox'::regclass) AS before \gset
BEGIN;
SELECT xcopy('events', 'copy');
SELECT xgrant('copy', privileges, grantee) FROM grants WHERE stream = 'events';
SELECT xdeclare('copy', jsonb_build_object('publish', publish)) FROM streams WHERE stream = 'events';
SELECT xdrop('events');
SELECT xrename('copy', 'events');
COMMIT;
SELECT publish, grantee, privileges FROM streams JOIN grants USING (stream) ORDER BY grantee::text;
SELECT FROM xadd('events', '{"n": "2"}'), pg_stat_force_next_flush();
SELECT pg_stat_get_tuples_inserted('outbox'::regclass) - :before AS published;
SELECT xdrop('events');
DROP ROLE regress_copy;
