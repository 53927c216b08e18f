-- stream.health.  Open transactions, restarts and random queues are in test/t/health.pl.
SET search_path = public, stream;
CREATE TEMP VIEW verdict AS
	SELECT substr(stream, 3) AS queue, status, reason, date_trunc('hour', age) AS age, target
	FROM health WHERE stream LIKE 'h-%' ORDER BY 1;

-- A queue with one job of this age.
CREATE PROCEDURE pg_temp.queue(name text, age interval, options jsonb DEFAULT '{}') AS $$
	SELECT xgroup_declare('h-' || name, 'g', options);
	SELECT xadd('h-' || name, now() - age, '{"k": 1}');
$$ LANGUAGE sql;
CREATE PROCEDURE pg_temp.attempt(name text, mode text, delay interval DEFAULT NULL) AS $$
	SELECT xnack('h-' || name, 'g', mode, id, delay => delay)
	FROM xreadgroup('h-' || name, 'g', 'c', count => 1);
$$ LANGUAGE sql;
CREATE PROCEDURE pg_temp.clear() AS $$
	SELECT xdrop(stream) FROM streams WHERE stream LIKE 'h-%';
$$ LANGUAGE sql;

-- The age decides, and a known cause only names the reason.
SELECT xgroup_declare('h-empty', 'g');
CALL pg_temp.queue('cron', '4 min');
CALL pg_temp.queue('daily', '6 h', '{"target": "1 day"}');
CALL pg_temp.queue('unread', '6 min');
CALL pg_temp.queue('paused', '6 h', '{"paused": true}');
SELECT xgroup_declare('h-future', 'g'), xadd('h-future', '{"k": 1}', '99999999999999-0');
CALL pg_temp.queue('behind', '6 h');
SELECT count(*) FROM xreadgroup('h-behind', 'g', 'c');
CALL pg_temp.queue('rate', '6 h', '{"rate": 1, "rate_period": "1 day"}');
SELECT xadd('h-rate', now() - interval '5 h', '{"k": 1}') IS NOT NULL;
SELECT count(*) FROM xconsume('h-rate', 'g', 'c');
TABLE verdict;
SELECT detail FROM health WHERE stream = 'h-behind';
CALL pg_temp.clear();

-- A heartbeat does not hide a handler that hangs.
SELECT xgroup_declare('h-hung', 'g') AND count(xadd('h-hung', now() - interval '3 h', '{"k": 1}')) = 2
	AS filled FROM generate_series(1, 2) \gset
SELECT id AS hung FROM xreadgroup('h-hung', 'g', 'c', count => 1) \gset
SELECT count(*) FROM xclaim('h-hung', 'g', 'other', '0', ARRAY[:'hung']::streamid[], idle => '2 h');
SELECT xextend('h-hung', 'g', 'other', :'hung');
SELECT xextend('h-hung', 'g', 'other', :'hung');
SELECT reason, replace(detail, :'hung', 'ID') AS detail FROM health WHERE stream = 'h-hung';
SELECT date_trunc('hour', held_for('h-hung', 'g', id)) FROM xrange('h-hung');
CALL pg_temp.clear();

-- A job counts from when it is due again, also once it is active.
CALL pg_temp.queue('snoozed', '6 h');
CALL pg_temp.attempt('snoozed', 'SILENT', '1 day');
CALL pg_temp.queue('snoozed after failures', '6 h');
CALL pg_temp.attempt('snoozed after failures', 'FAIL');
CALL pg_temp.attempt('snoozed after failures', 'FAIL');
CALL pg_temp.attempt('snoozed after failures', 'SILENT', '1 day');
CALL pg_temp.queue('backs off', '6 h', '{"backoff": ["1h"]}');
CALL pg_temp.attempt('backs off', 'FAIL');
CALL pg_temp.queue('rolled back', '6 h', '{"backoff": ["1h"]}');
BEGIN;
SELECT count(*) FROM xconsume('h-rolled back', 'g', 'c');
ROLLBACK;
CALL pg_temp.queue('handed back', '6 h');
CALL pg_temp.attempt('handed back', 'SILENT');
CALL pg_temp.queue('woken', '6 h');
CALL pg_temp.attempt('woken', 'SILENT', '1 ms');
SELECT count(*) FROM xreadgroup('h-woken', 'g', 'c', block => '1 min');
CALL pg_temp.queue('failing', '6 h');
CALL pg_temp.attempt('failing', 'FAIL');
CALL pg_temp.attempt('failing', 'FAIL', '1 h');
TABLE verdict;
SELECT DISTINCT ON (stream) stream, jobs FROM backlog WHERE stream LIKE 'h-%'
ORDER BY stream, minute DESC;
CALL pg_temp.clear();

-- A job that is snoozed after failures is delayed in every view, until it is due or fails again.
CREATE TEMP VIEW counts AS
	SELECT substr(stream, 3) AS queue, waiting, retrying, delayed, oldest IS NOT NULL AS has_oldest,
		failing, (SELECT jobs FROM backlog b WHERE b.stream = q.stream ORDER BY minute DESC LIMIT 1),
		ARRAY(SELECT state FROM xjobs(stream, 'g')) AS states,
		(SELECT count(*) FROM xjobs_range(stream, 'g', 'delayed')) AS listed,
		ARRAY(SELECT reason FROM stalled s WHERE s.stream = q.stream) AS stalls
	FROM queues q JOIN groups USING (stream, grp) WHERE stream LIKE 'h-%' ORDER BY 1;
CALL pg_temp.queue('polls', '6 h');
CALL pg_temp.attempt('polls', 'FAIL');
BEGIN;
SELECT xnack('h-polls', 'g', 'SILENT', id, delay => '1 day') FROM xconsume('h-polls', 'g', 'c');
TABLE counts;
COMMIT;
SELECT xleave('h-polls', 'g', 'c');
CALL pg_temp.queue('again', '6 h');
CALL pg_temp.attempt('again', 'FAIL');
CALL pg_temp.attempt('again', 'SILENT', '1 day');
TABLE counts;
SELECT xrun('h-polls', 'g', array_agg(id)) FROM xrange('h-polls');
SELECT xnack('h-again', 'g', 'FAIL', id, delay => '1 day') FROM xrange('h-again');
TABLE counts;
CALL pg_temp.clear();

-- Neither a short snooze nor a serialization failure hides a job that keeps failing.
CALL pg_temp.queue('naps', '6 h', '{"target": "1 h"}');
CALL pg_temp.attempt('naps', 'FAIL');
CALL pg_temp.attempt('naps', 'FAIL');
CALL pg_temp.attempt('naps', 'SILENT', '30 min');
CALL pg_temp.queue('relapses', '6 h');
CALL pg_temp.attempt('relapses', 'FAIL');
CALL pg_temp.attempt('relapses', 'SILENT', '1 ms');
SELECT xnack('h-relapses', 'g', 'FAIL', id, delay => '1 h')
FROM xreadgroup('h-relapses', 'g', 'c', block => '1 min');
CALL pg_temp.queue('conflicts', '6 h', '{"target": "100 ms"}');
CALL pg_temp.attempt('conflicts', 'FAIL');
CALL pg_temp.attempt('conflicts', 'FAIL');
DO $$ BEGIN FOR i IN 1..8 LOOP
	PERFORM xfail('h-conflicts', 'g', 'c', id, 'conflict', conflict => true)
	FROM xreadgroup('h-conflicts', 'g', 'c', block => '1 min');
	COMMIT;
END LOOP; END $$;
SELECT xgroup_declare('h-conflicts', 'g', '{"target": "1 h"}');
SELECT queue, status, reason, failing FROM verdict JOIN counts USING (queue);
CALL pg_temp.clear();

-- A job that has timed out is not held, and a late retry is blamed on the failures.
CALL pg_temp.queue('died', '6 h', '{"retry": "1 min"}');
SELECT count(*) FROM xreadgroup('h-died', 'g', 'c') r,
	xclaim('h-died', 'g', 'other', '0', ARRAY[r.id], idle => '2 h');
CALL pg_temp.queue('tenant', '6 h');
CALL pg_temp.attempt('tenant', 'FAIL');
CALL pg_temp.attempt('tenant', 'FAIL', '1 day');
SELECT xadd('h-tenant', now() - interval '5 h', '{"k": 1}') IS NOT NULL;
CALL pg_temp.attempt('tenant', 'FAIL');
SELECT reason <> 'hung handler' FROM health WHERE stream = 'h-died';
SELECT reason FROM health WHERE stream = 'h-tenant';
CALL pg_temp.clear();
CALL pg_temp.queue('almost', '5 h 59 min');
CALL pg_temp.attempt('almost', 'SILENT');
SELECT detail FROM health WHERE stream = 'h-almost';
CALL pg_temp.clear();

-- Of the overdue delayed jobs, the first decides.  Nobody can append them before the commit.
SELECT xgroup_declare('h-overdue', 'g');
BEGIN;
SELECT count(xschedule('h-overdue', fields('hours', n), now() + interval '1 day'))
FROM unnest('{2,6,1}'::int[]) n;
UPDATE delayed SET due = now() - (fields->>'hours')::int * interval '1 h'
WHERE stream = 'h-overdue';
TABLE verdict;
ROLLBACK;
CALL pg_temp.clear();

-- Dead jobs count until they are redriven, which starts their time again.
CALL pg_temp.queue('parked', '6 h');
CALL pg_temp.attempt('parked', 'FATAL');
CALL pg_temp.queue('letter', '6 h', '{"max_deliveries": 1, "dead_letter": "h-dlq"}');
CALL pg_temp.attempt('letter', 'FAIL');
SELECT count(*) FROM xreadgroup('h-letter', 'g', 'c');
TABLE verdict;
SELECT xredrive('h-parked', 'g'), xredrive('h-letter', 'g');
TABLE verdict;
CALL pg_temp.clear();

-- Retention loses jobs; a purge does not, and does not hide an earlier loss.
CALL pg_temp.queue('purged', '6 h');
SELECT xtrim('h-purged', 0);
CALL pg_temp.queue('lost', '6 h');
SELECT xadd('h-lost', '{"k": 2}', maxlen => 1) IS NOT NULL;
SELECT xtrim('h-lost', 0);
CALL pg_temp.queue('trimmed by age', '6 h');
SELECT xtrim('h-trimmed by age', minid => now() - interval '1 h');
CALL pg_temp.queue('trimmed by length', '6 h');
SELECT xadd('h-trimmed by length', '{"k": 2}') IS NOT NULL;
SELECT xtrim('h-trimmed by length', 1);
CALL pg_temp.queue('deleted', '6 h');
CREATE FOREIGN TABLE health_jobs(id streamid) SERVER stream OPTIONS (stream 'h-deleted');
DELETE FROM health_jobs;
DROP FOREIGN TABLE health_jobs;
TABLE verdict;
CALL pg_temp.clear();

-- A queue that only snoozes is not ok, until a job finishes.  One snooze of each job is no fault.
CALL pg_temp.queue('dozes', '0', '{"target": "20 ms"}');
CALL pg_temp.attempt('dozes', 'SILENT', '50 ms');
CALL pg_temp.queue('reminds', '0', '{"target": "20 ms"}');
CALL pg_temp.attempt('reminds', 'SILENT', '1 day');
SELECT xnack('h-dozes', 'g', 'SILENT', id, delay => '1 day')
FROM xreadgroup('h-dozes', 'g', 'c', block => '1 min');
SELECT xadd('h-reminds', '{"k": 1}', '99999999999999-0');	-- young however slowly this runs
CALL pg_temp.attempt('reminds', 'SILENT', '1 day');
SELECT queue, status, reason FROM verdict;
CALL pg_temp.queue('dozes', '0');
SELECT count(*) FROM xconsume('h-dozes', 'g', 'c');
SELECT queue, status, reason FROM verdict;
CALL pg_temp.clear();

-- Without a backoff, the verdict on a failing job names that remedy.
CALL pg_temp.queue('spins', '6 h');
CALL pg_temp.attempt('spins', 'FAIL');
CALL pg_temp.attempt('spins', 'FAIL');
SELECT reason, detail ~ '"backoff"' AS advises FROM health WHERE stream = 'h-spins';
CALL pg_temp.queue('spins', '0', '{"backoff": ["1s"]}');
SELECT reason, detail ~ '"backoff"' AS advises FROM health WHERE stream = 'h-spins';
CALL pg_temp.clear();

-- Retention that waits for a group which does not exist.
SELECT xdeclare('h-acked', '{"maxlen": 9, "refs": "ACKED"}'), xdeclare('h-log', '{"maxlen": 9}'),
	xdeclare('h-deletes', '{"delete_acked": true}');
TABLE verdict;
SELECT xqueue('h-acked', 'g'), xqueue('h-deletes', 'g');
TABLE verdict;
CALL pg_temp.clear();

-- The option.
SELECT xgroup_declare('h-option', 'g', '{"target": "90s"}');
SELECT options FROM options WHERE stream = 'h-option' AND grp = 'g';
SELECT xgroup_declare('h-option', 'g', '{"target": "0s"}');
SELECT xgroup_declare('h-option', 'g', '{"target": "9000 years"}');
SELECT xgroup_declare('h-option', 'g', '{"target": null}');
SELECT options FROM options WHERE stream = 'h-option' AND grp = 'g';

-- A role sees only the streams that it can read.
CREATE ROLE regress_health;
GRANT SELECT ON verdict TO regress_health;
SET ROLE regress_health;
TABLE verdict;
-- If that leaves no group, one row says so.
SELECT * FROM health;
SELECT count(*) FROM health WHERE stream = 'h-option';
RESET ROLE;
SELECT xgrant('h-option', 'SELECT', 'regress_health');
SET ROLE regress_health;
SELECT DISTINCT stream FROM health;
RESET ROLE;
DROP OWNED BY regress_health;
CALL pg_temp.clear();
-- Without any group, nothing is hidden.
SELECT xdeclare('h-log');
SET ROLE regress_health;
SELECT count(*) FROM health;
RESET ROLE;
DROP ROLE regress_health;
CALL pg_temp.clear();

-- A rate stays the reason between two reads, although a token is there by then.
CALL pg_temp.queue('rate', '6 h', '{"rate": 1, "rate_period": "200ms"}');
CALL pg_temp.queue('tenant rate', '6 h',
	'{"fair_key": "k", "rate_per_key": 1, "rate_period": "200ms"}');
SELECT count(xadd(key, now() - interval '5 h', '{"k": 1}'))
FROM unnest('{h-rate,h-tenant rate}'::text[]) key, generate_series(1, 20);
CREATE PROCEDURE pg_temp.use_rate(key text) LANGUAGE plpgsql AS $$
BEGIN
	PERFORM xconsume(key, 'g', 'c', block => '1min');
	WHILE EXISTS (SELECT FROM xconsume(key, 'g', 'c')) LOOP
	END LOOP;
END $$;
CALL pg_temp.use_rate('h-rate');
CALL pg_temp.use_rate('h-tenant rate');
CALL xwaitgroup('h-rate', 'g', '1min');
CALL xwaitgroup('h-tenant rate', 'g', '1min');
SELECT queue, reason FROM verdict;
SELECT stream, reason, until FROM stalled WHERE stream LIKE 'h-%' ORDER BY 1;
CALL pg_temp.clear();
