-- stream.queues counts snoozed jobs by blocks of records, and must agree with the lists of xjobs.
SET search_path = public, stream;
\pset format unaligned
\pset tuples_only on
-- Job n is 1000 - n hours old.
CREATE TEMP TABLE job AS
	SELECT n, xadd('s', fields('n', n),
		(extract(epoch FROM now())::bigint - (1000 - n) * 3600) * 1000 || '-0') AS id
	FROM generate_series(1, 600) n;
CREATE TEMP VIEW counts AS
	SELECT waiting, active, retrying, delayed, dead,
		delayed = (SELECT count(*) FROM xjobs('s', 'g', 'delayed', count => 1000)) AS agrees,
		1000 - round(extract(epoch FROM age) / 3600) AS oldest_job
	FROM queues q(stream, grp, waiting, active, retrying, delayed, dead, age) WHERE stream = 's';
SELECT xgroup_create('s', 'g');
SELECT count(*) FROM xreadgroup('s', 'g', 'c', count => 550);
-- Some have failed before.
SELECT count(*) FROM job, xclaim('s', 'g', 'c', '0', job.id) WHERE n % 3 = 0;
SELECT xnack('s', 'g', 'SILENT', array_agg(id), delay => '1h') FROM job;
TABLE counts;
SELECT xnack('s', 'g', 'FATAL', id) FROM job WHERE n = 450;
SELECT xnack('s', 'g', 'FAIL', id, delay => '1h') FROM job WHERE n = 501;
TABLE counts;
SELECT xrun('s', 'g', id) FROM job WHERE n = 350;
TABLE counts;
BEGIN;
SELECT count(*) FROM job, xclaim('s', 'g', 'c', '0', job.id) WHERE n = 151;
TABLE counts;
ROLLBACK;
TABLE counts;
SELECT xdrop('s');
