-- Views of the work that has been done since startup.

CREATE FUNCTION stream.throughput_rows(
    OUT stream stream.stream, OUT grp text, OUT minute timestamptz, OUT added bigint,
    OUT finished bigint, OUT failed bigint, OUT dead bigint, OUT latency interval)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'stream_throughput_rows' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.throughput_rows IS 'internal: the rows of stream.throughput';
GRANT EXECUTE ON FUNCTION stream.throughput_rows TO PUBLIC;

CREATE VIEW stream.throughput AS SELECT * FROM stream.throughput_rows();
COMMENT ON VIEW stream.throughput IS
    'One row per group and minute of the last hour in which something happened.';
COMMENT ON COLUMN stream.throughput.stream IS 'name of the stream';
COMMENT ON COLUMN stream.throughput.grp IS
    'name of the consumer group; NULL if the stream has none';
COMMENT ON COLUMN stream.throughput.minute IS 'start of the minute';
COMMENT ON COLUMN stream.throughput.added IS 'entries appended to the stream';
COMMENT ON COLUMN stream.throughput.finished IS 'jobs acknowledged';
COMMENT ON COLUMN stream.throughput.failed IS 'attempts released, rolled back or timed out';
COMMENT ON COLUMN stream.throughput.dead IS 'jobs parked or moved to the dead-letter queue';
COMMENT ON COLUMN stream.throughput.latency IS
    'mean time from the append of the finished jobs to their acknowledgement';
GRANT SELECT ON stream.throughput TO PUBLIC;

CREATE FUNCTION stream.progress_rows(
    OUT stream stream.stream, OUT grp text, OUT finished bigint, OUT failed bigint,
    OUT dead bigint, OUT latency_seconds double precision, OUT failed_in_a_row bigint,
    OUT recent_finished bigint, OUT recent_failed bigint,
    OUT last_read timestamptz, OUT last_received timestamptz, OUT last_finished timestamptz,
    OUT last_failed timestamptz, OUT last_missed timestamptz)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'stream_progress_rows' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.progress_rows IS 'internal: the rows of stream.progress';
GRANT EXECUTE ON FUNCTION stream.progress_rows TO PUBLIC;

CREATE VIEW stream.progress AS SELECT * FROM stream.progress_rows();
COMMENT ON VIEW stream.progress IS 'Running totals since startup, and when each group last moved.';
COMMENT ON COLUMN stream.progress.stream IS 'name of the stream';
COMMENT ON COLUMN stream.progress.grp IS 'name of the consumer group';
COMMENT ON COLUMN stream.progress.finished IS 'jobs acknowledged';
COMMENT ON COLUMN stream.progress.failed IS 'attempts released, rolled back or timed out';
COMMENT ON COLUMN stream.progress.dead IS 'jobs parked or moved to the dead-letter queue';
COMMENT ON COLUMN stream.progress.latency_seconds IS
    'time from append to acknowledgement, summed over the finished jobs';
COMMENT ON COLUMN stream.progress.failed_in_a_row IS 'failed attempts since the last finished job';
COMMENT ON COLUMN stream.progress.recent_finished IS
    'jobs acknowledged in the current minute and the five before it';
COMMENT ON COLUMN stream.progress.recent_failed IS 'attempts that failed in that time';
COMMENT ON COLUMN stream.progress.last_read IS
    'when a consumer last read, waited or sent a heartbeat';
COMMENT ON COLUMN stream.progress.last_received IS 'when a consumer last received a job';
COMMENT ON COLUMN stream.progress.last_finished IS 'when a job was last acknowledged';
COMMENT ON COLUMN stream.progress.last_failed IS 'when an attempt last failed';
COMMENT ON COLUMN stream.progress.last_missed IS 'when a trim last removed an unfinished job';
GRANT SELECT ON stream.progress TO PUBLIC;

CREATE FUNCTION stream.backlog_rows(
    OUT stream stream.stream, OUT grp text, OUT minute timestamptz, OUT jobs bigint)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'stream_backlog_rows' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.backlog_rows IS 'internal: the rows of stream.backlog';
GRANT EXECUTE ON FUNCTION stream.backlog_rows TO PUBLIC;

CREATE VIEW stream.backlog AS SELECT * FROM stream.backlog_rows();
COMMENT ON VIEW stream.backlog IS 'The backlog of each group in each minute of the last hour.';
COMMENT ON COLUMN stream.backlog.stream IS 'name of the stream';
COMMENT ON COLUMN stream.backlog.grp IS 'name of the consumer group';
COMMENT ON COLUMN stream.backlog.minute IS 'start of the minute';
COMMENT ON COLUMN stream.backlog.jobs IS 'waiting, active and retrying jobs at its end, or now';
GRANT SELECT ON stream.backlog TO PUBLIC;
