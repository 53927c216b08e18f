-- A repair skips the unused ids around its job, but not one that an open producer has reserved.
SET search_path = public, stream;
\pset format unaligned
\pset tuples_only on
CREATE FUNCTION pg_temp.add(n int) RETURNS streamid LANGUAGE sql AS $$
	SELECT xadd('around', fields('n', n), n || '-0') $$;
CREATE FUNCTION pg_temp.drain() RETURNS SETOF text LANGUAGE sql AS $$
	SELECT format('%s: %s', grp, ARRAY(SELECT id FROM xconsume('around', grp, 'c', count => 100)))
	FROM groups WHERE stream = 'around' ORDER BY grp $$;
SELECT xgroup_declare('around', 'ordered', '{"in_order": true}'),
	xgroup_declare('around', 'unordered', '{"in_order": false}');

-- The reserved id lies between the groups' position and the job.
BEGIN; SELECT pg_temp.add(10); PREPARE TRANSACTION 'below';
SELECT pg_temp.add(20);
SELECT xcancel('around', 'ordered', '20-0'), xrun('around', 'unordered', '20-0');
COMMIT PREPARED 'below';
SELECT pg_temp.drain();

-- It lies between the job and a later one that has been delivered.
BEGIN; SELECT pg_temp.add(30); PREPARE TRANSACTION 'job';
BEGIN; SELECT pg_temp.add(40); PREPARE TRANSACTION 'above';
SELECT pg_temp.add(50);
SELECT pg_temp.drain();
COMMIT PREPARED 'job';
SELECT xcancel('around', grp, '30-0') FROM unnest('{ordered,unordered}'::text[]) grp;
COMMIT PREPARED 'above';
SELECT pg_temp.drain();
SELECT xdrop('around');
