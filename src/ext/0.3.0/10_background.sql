-- Delayed entries: scheduling for a time, deduplication, and deletion with their stream.

ALTER TABLE stream.delay ADD COLUMN dedup_key text COLLATE "C";
CREATE UNIQUE INDEX delay_dedup ON stream.delay (dedup_key, stream_id) WHERE dedup_key IS NOT NULL;
CREATE INDEX delay_stream ON stream.delay (stream_id);

CREATE FUNCTION stream.xschedule(
    key stream.stream, fields stream.streamfields, at timestamptz,
    dedup_key text DEFAULT NULL, replace boolean DEFAULT false, mkstream boolean DEFAULT true)
    RETURNS stream.streamid
    AS 'MODULE_PATHNAME', 'stream_xschedule' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xschedule IS 'Schedules an entry for a time.';

CREATE FUNCTION stream.xschedule_many(
    key stream.stream, entries stream.streamfields[], at timestamptz,
    dedup_keys text[] DEFAULT NULL, replace boolean DEFAULT false, mkstream boolean DEFAULT true)
    RETURNS SETOF stream.streamid
    AS 'MODULE_PATHNAME', 'stream_xschedule_many' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xschedule_many IS 'Schedules a batch of entries for a time.';

-- Not a join with stream.catalog, which lacks what the transaction has created or renamed.
CREATE FUNCTION stream.delayed_stream(stream_id bigint) RETURNS stream.stream
    AS 'MODULE_PATHNAME', 'stream_delayed_stream' LANGUAGE C STABLE STRICT PARALLEL RESTRICTED;
GRANT EXECUTE ON FUNCTION stream.delayed_stream TO PUBLIC;
COMMENT ON FUNCTION stream.delayed_stream IS 'internal: the stream column of stream.delayed';

CREATE OR REPLACE VIEW stream.delayed WITH (security_barrier) AS
    SELECT stream.delayed_stream(d.stream_id) COLLATE "C" AS stream, d.id, d.due, d.fields,
           d.dedup_key
    FROM stream.delay d
    WHERE stream.delayed_stream(d.stream_id) IS NOT NULL;
COMMENT ON COLUMN stream.delayed.dedup_key IS 'at most one entry of a stream waits with this key';

-- An entry can be rescheduled for -infinity, from which no interval can be computed.
CREATE OR REPLACE VIEW stream.overdue AS
    SELECT count(*) AS entries, now() - min(greatest(due, 'epoch')) AS since
    FROM stream.delay WHERE due < now();

-- Background work.

CREATE FUNCTION stream.tasks_rows(
    OUT datid oid, OUT task text, OUT state text, OUT pid integer, OUT due timestamptz,
    OUT late interval, OUT failures integer, OUT error text)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'stream_tasks_rows' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
GRANT EXECUTE ON FUNCTION stream.tasks_rows TO PUBLIC;
COMMENT ON FUNCTION stream.tasks_rows IS 'internal: the rows of stream.tasks';

CREATE VIEW stream.tasks AS
    SELECT d.datname AS database, t.task, t.state, t.pid, t.due, t.late, t.failures, t.error
    FROM stream.tasks_rows() t
    LEFT JOIN pg_catalog.pg_database d ON d.oid OPERATOR(pg_catalog.=) t.datid;
GRANT SELECT ON stream.tasks TO PUBLIC;
COMMENT ON VIEW stream.tasks IS 'Background tasks that are scheduled, waiting, running or failing.';
COMMENT ON COLUMN stream.tasks.database IS 'members of pg_monitor see all databases';
COMMENT ON COLUMN stream.tasks.task IS 'load, checkpoint, retention, delayed, notify, prepared or replay';
COMMENT ON COLUMN stream.tasks.state IS 'scheduled, waiting (for a worker), running or failing';
COMMENT ON COLUMN stream.tasks.pid IS 'the background worker that is running it';
COMMENT ON COLUMN stream.tasks.due IS 'when it is to run; NULL if it is not retried';
COMMENT ON COLUMN stream.tasks.late IS 'time since it became due, or began to fail';
COMMENT ON COLUMN stream.tasks.failures IS 'consecutive runs that failed or skipped a stream';
COMMENT ON COLUMN stream.tasks.error IS 'the last error; shown to members of pg_monitor';

