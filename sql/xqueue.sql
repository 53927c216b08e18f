-- xqueue, as ordinary roles.
SET search_path = public, stream;
\pset format unaligned
\pset tuples_only on
CREATE ROLE regress_queue_app;
CREATE ROLE regress_queue_worker;
GRANT INSERT ON streams TO regress_queue_app;
CREATE FUNCTION pg_temp.show(key text) RETURNS SETOF text LANGUAGE sql AS $$
	SELECT concat_ws(' ', stream, grp, options) FROM stream.options
	WHERE stream IN (key, key || '-dead') ORDER BY stream::text COLLATE "C", grp NULLS FIRST $$;
SET ROLE regress_queue_app;

-- The defaults.  A second call changes nothing, also in the same transaction.
SELECT xqueue('q', 'g'), xqueue('q', 'g');
SELECT pg_temp.show('q');

-- It keeps what an operator has set or reset, and sets what it names.
SELECT xgroup_declare('q', 'g', '{"max_deliveries": 3, "backoff": null, "in_order": true,
	"consumer_ttl": null, "paused": true}'), xdeclare('q', '{"maxage": null}');
SELECT xqueue('q', 'g');
SELECT pg_temp.show('q');
SELECT xqueue('q', 'g', '{"maxlen": 5, "paused": false, "retry": "1h"}');
SELECT pg_temp.show('q');

-- A worker came first.  The stream may be a log, so it gets no default retention.
SELECT xjoin('q-late', 'g', NULL, NULL, worker_defaults()), xadd_json('q-late', '1') IS NOT NULL;
SELECT xqueue('q-late', 'g');
SELECT pg_temp.show('q-late');

-- Nor does an empty one, however it was created.
SELECT xdeclare('q-log', '{"maxage": null}'), xgroup_declare('q-group', 'g');
INSERT INTO streams(stream) VALUES ('q-row');
SELECT xqueue(key, 'g') FROM unnest('{q-log,q-group,q-row,q-dead}'::text[]) key;
SELECT xdeclare('q-same'), xqueue('q-same', 'g');
-- A foreign table creates no stream.
RESET ROLE;
CREATE FOREIGN TABLE "q-table"(n int) SERVER stream;
SET ROLE regress_queue_app;
SELECT xqueue('q-table', 'g');
SELECT stream, maxage, refs FROM streams
WHERE stream IN ('q-log', 'q-group', 'q-row', 'q-dead', 'q-same', 'q-table')
ORDER BY stream::text COLLATE "C";

-- Per-key order waits for open producers, whenever the key is set.
SELECT xqueue('q-keys', 'a', '{"order_key": "k"}'), xqueue('q-keys', 'b'),
	xqueue('q-keys', 'b', '{"order_key": "k"}'),
	xqueue('q-keys', 'c', '{"order_key": "k", "in_order": false}');
SELECT grp, in_order FROM groups WHERE stream = 'q-keys' ORDER BY 1;

-- Bad options create nothing.
SELECT xqueue('q-bad', 'g', '{"refs": "DELREF"}');
\set VERBOSITY terse
SELECT xqueue('q-bad', 'g', '{"max_age": "1d"}');
SELECT xqueue('q-bad', 'g', '{"dead_letter": "q-bad"}');
SELECT xqueue('q-bad', 'g', '[]');
SELECT xqueue('q-bad', NULL);
\set VERBOSITY default
SELECT count(*) FROM streams WHERE stream LIKE 'q-bad%';

-- Retention spares the unfinished and dead jobs of each group, also if a worker has another role.
SELECT xqueue('q-old', 'a'), xqueue('q-old', 'b'),
	xdeclare('q-capped', '{"maxlen": 10, "refs": "DELREF"}');
SELECT xgrant(key, 'UPDATE', 'regress_queue_worker') FROM unnest('{q-old,q-capped}'::text[]) key;
SELECT count(xadd('q-old', now() - interval '8 days', fields('n', n)))
FROM generate_series(1, 2000) n;
SET ROLE regress_queue_worker;
SELECT xqueue('q-old', 'a');
SELECT xqueue('q-capped', 'g');
SELECT xnack('q-old', 'a', 'FATAL', array_agg(id)) FROM xreadgroup('q-old', 'a', 'w', count => 200);
SELECT * FROM xreclaim('q-old', 'a');
SELECT count(*) FROM xconsume('q-old', 'a', 'w', 0);
SET ROLE regress_queue_app;
SELECT xadd_json('q-old', '1') IS NOT NULL;
SELECT count(*) FROM xconsume('q-old', 'b', 'w', 0);
SELECT xadd_json('q-old', '2') IS NOT NULL;
SELECT xlen('q-old') < 200;
SELECT grp, waiting, q.dead, missed FROM queues q JOIN groups USING (stream, grp)
WHERE stream = 'q-old' ORDER BY 1;
SELECT xredrive('q-old', 'a');
SELECT grp, waiting + retrying FROM queues WHERE stream = 'q-old' ORDER BY 1;

-- A superuser's call creates the dead-letter queue for the stream's owner.
RESET ROLE;
SELECT xqueue('q-capped', 'g');
SELECT xexists('q-capped-dead');
SELECT xadd_json('q-capped', '1') IS NOT NULL;
SELECT xnack('q-capped', 'g', 'FATAL', id) FROM xreadgroup('q-capped', 'g', 'w');
SELECT count(*) FROM xreadgroup('q-capped', 'g', 'w');
SELECT owner, length FROM streams WHERE stream = 'q-capped-dead';
SELECT options FROM options WHERE stream = 'q-capped' AND grp IS NULL;

SELECT count(xdrop(stream)) FROM streams WHERE owner::text = 'regress_queue_app';
DROP FOREIGN TABLE "q-table";
DROP OWNED BY regress_queue_app;
DROP ROLE regress_queue_app, regress_queue_worker;
