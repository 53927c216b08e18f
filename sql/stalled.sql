-- stream.stalled.  Open transactions are in test/specs/stalled.spec.
SET search_path = public, stream;
CREATE TEMP VIEW why AS
	SELECT grp, reason, detail, pid = pg_backend_pid() AS own_pid FROM stalled
	WHERE stream = 'stall' ORDER BY grp, reason;

-- Without jobs nothing is stalled.
SELECT xgroup_declare('stall', 'g', '{"paused": true, "order_key": "k"}');
SELECT * FROM why;

SELECT count(xadd('stall', fields('k', k), n || '-0'))
FROM unnest('{a,b,a,b}'::text[]) WITH ORDINALITY t(k, n);
SELECT * FROM why;
SELECT bool_and(oldest > '50 years') AS aged, count(until) FROM stalled WHERE stream = 'stall';

-- A key is held by a pending, a released or an in-flight entry, but not by a parked one.
SELECT xgroup_declare('stall', 'g', '{"paused": false}');
SELECT id FROM xreadgroup('stall', 'g', 'c', count => 1);
SELECT * FROM why;
SELECT id FROM xreadgroup('stall', 'g', 'c', count => 1);
SELECT * FROM why;
SELECT xnack('stall', 'g', 'FAIL', '{1-0}'::streamid[], delay => '1 h');
SELECT * FROM why;
SELECT xnack('stall', 'g', 'FATAL', '{1-0}'::streamid[]);
SELECT * FROM why;
BEGIN;
SELECT id FROM xreadgroup('stall', 'g', 'c', count => 1);
SELECT * FROM why;
ROLLBACK;

SELECT xgroup_destroy('stall', 'g');

-- A job that has timed out waits too.
SELECT xgroup_declare('stall', 'timeout', '{"retry": "1h"}');
SELECT count(*) FROM xreadgroup('stall', 'timeout', 'c');
SELECT xgroup_declare('stall', 'timeout', '{"paused": true}');
SELECT * FROM why;
SELECT count(*) FROM xclaim('stall', 'timeout', 'c', '0', '{1-0}'::streamid[], idle => '2 h');
SELECT * FROM why;
SELECT xgroup_destroy('stall', 'timeout');

-- A job that is never taken back is reported while others move, until its next heartbeat.
SELECT xgroup_declare('stall', 'kept');
SELECT count(*) FROM xreadgroup('stall', 'kept', 'c', count => 2);
SELECT count(*) FROM xclaim('stall', 'kept', 'c', '0', '{1-0}'::streamid[], idle => '2 h');
SELECT reason, regexp_replace(detail, '\d{4}', 'N') AS detail, oldest
FROM stalled WHERE stream = 'stall';
SELECT xextend('stall', 'kept', 'c', '1-0');
SELECT * FROM why;
SELECT xgroup_destroy('stall', 'kept');

-- The circuit breaker, until a job succeeds.
SELECT xgroup_declare('stall', 'outage', '{"backoff": ["1h"]}');
SELECT count(xadd('stall', fields('n', n), n || '-0')) FROM generate_series(5, 1010) n;
SELECT count(*) FROM xreadgroup('stall', 'outage', 'c', count => 1001);
SELECT xnack('stall', 'outage', 'FAIL', array_agg((n || '-0')::streamid))
FROM generate_series(2, 1001) n;
SELECT * FROM why;
SELECT xack('stall', 'outage', '1-0');
SELECT * FROM why;

-- It shows what stream.queues shows.
SELECT xgroup_declare('stall', 'outage', '{"paused": true}');
CREATE ROLE regress_stalled;
SET ROLE regress_stalled;
SELECT count(*) FROM stalled WHERE stream = 'stall';
RESET ROLE;
SELECT xgrant('stall', 'SELECT', 'regress_stalled');
SET ROLE regress_stalled;
SELECT reason FROM stalled WHERE stream = 'stall';
RESET ROLE;
SELECT xdrop('stall');
DROP ROLE regress_stalled;
