-- stream.throughput, stream.progress, and the reason "failing" of stream.stalled.
-- The reasons that take a minute are in test/console.
\pset format unaligned
\pset tuples_only on
SET search_path = public, stream;
-- Sums, since a minute can end at any point.
CREATE TEMP VIEW counted AS
	SELECT grp, sum(added) AS added, sum(finished) AS finished, sum(failed) AS failed,
		sum(dead) AS dead
	FROM throughput WHERE stream = 'tp' GROUP BY grp ORDER BY grp;
CREATE TEMP VIEW why AS
	SELECT reason, detail FROM stalled WHERE stream = 'tp' AND grp = 'g' ORDER BY 1;

-- A stream without groups has a row.  What is rolled back does not count.
SELECT count(xadd('tp', now() - interval '10 min', fields('n', n))) FROM generate_series(1, 20) n;
BEGIN;
SELECT xadd('tp', fields('n', 0)) IS NOT NULL;
ROLLBACK;
TABLE counted;

-- Each way to finish a job, also when that deletes it.
SELECT xgroup_declare('tp', 'g', '{"max_deliveries": 2, "dead_letter": "tp-dead"}'),
	xdeclare('tp', '{"delete_acked": true}');
SELECT count(*) FROM xconsume('tp', 'g', 'w', count => 3);
SELECT count(*) FROM xreadgroup('tp', 'g', 'w', count => 2, noack => true);
SELECT array_agg(id) AS ids FROM xreadgroup('tp', 'g', 'w', count => 4) \gset
SELECT xack('tp', 'g', :'ids'::streamid[]);
TABLE counted;
SELECT bool_and(latency BETWEEN '10 min' AND '12 min'),
	bool_and(minute = date_trunc('minute', minute))
FROM throughput WHERE stream = 'tp';

-- A heartbeat and a silent release are no failures.  A release, a rollback and a timeout are.
SELECT array_agg(id) AS ids FROM xreadgroup('tp', 'g', 'w', count => 2) \gset
SELECT xextend('tp', 'g', 'w', :'ids'::streamid[]), xnack('tp', 'g', 'SILENT', :'ids'::streamid[]);
TABLE counted;
SELECT xnack('tp', 'g', 'FAIL', array_agg(id)) FROM xreadgroup('tp', 'g', 'w', count => 2);
TABLE counted;
BEGIN;
SELECT count(*) FROM xreadgroup('tp', 'g', 'w', count => 1);
ROLLBACK;
TABLE counted;
SELECT xcancel('tp', 'g', :'ids'::streamid[]);
SELECT id AS id FROM xreadgroup('tp', 'g', 'w', count => 1) \gset
SELECT count(*) FROM xclaim('tp', 'g', 'v', '0', :'id');
TABLE counted;
TABLE why;

-- The fifth failure in a row is reported, until a job succeeds.  A job dies only once.
SELECT xnack('tp', 'g', 'FAIL', :'id');
TABLE why;
SELECT count(*) FROM xconsume('tp', 'g', 'w', count => 1);
TABLE why;
TABLE counted;
SELECT finished, failed, dead, failed_in_a_row, latency_seconds / finished BETWEEN 600 AND 720,
	last_finished >= last_failed, now() - last_received < '1 min'
FROM progress WHERE stream = 'tp';
SELECT recent_finished, recent_failed FROM progress WHERE stream = 'tp';

-- A new group of the same name starts at zero.
SELECT xgroup_destroy('tp', 'g'), xgroup_declare('tp', 'g');
TABLE counted;

-- Retention that removes unfinished jobs leaves its time.
SELECT last_missed FROM progress WHERE stream = 'tp';
SELECT xtrim('tp', 1);
SELECT now() - last_missed < '1 min' FROM progress WHERE stream = 'tp';

CREATE ROLE regress_throughput;
SET ROLE regress_throughput;
SELECT (SELECT count(*) FROM throughput), (SELECT count(*) FROM progress);
RESET ROLE;
DROP ROLE regress_throughput;
SELECT xdrop('tp'), xdrop('tp-dead');
