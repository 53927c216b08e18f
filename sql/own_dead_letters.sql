-- A stream that is renamed to the name of its dead-letter queue does not feed on its dead jobs.
SET search_path = public, stream;
\pset format unaligned
\pset tuples_only on
SELECT xgroup_declare('jobs', 'g', '{"max_deliveries": 1, "dead_letter": "failed"}'),
	xadd('jobs', '{"n": 1}', '1-0');
SELECT xrename('jobs', 'failed');
SELECT xnack('failed', 'g', 'FAIL', id) FROM xreadgroup('failed', 'g', 'c');
SELECT count(*) FROM xreadgroup('failed', 'g', 'c');
SELECT xlen('failed'), parked FROM groups WHERE stream = 'failed';
SELECT * FROM xreclaim('failed', 'g');

-- The job moves once the group has another dead-letter queue.
SELECT xgroup_declare('failed', 'g', '{"dead_letter": "given up"}');
SELECT * FROM xreclaim('failed', 'g');
SELECT fields->>'dead-id' FROM xrange('given up');
SELECT xdrop('failed'), xdrop('given up');
