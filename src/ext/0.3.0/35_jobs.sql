-- Job queues: acknowledgement at commit, ownership checks, consumer expiry and job states.

CREATE FUNCTION stream.xconsume(
    key stream.stream, grp text, consumer text, count bigint DEFAULT 100,
    block interval DEFAULT NULL, claim interval DEFAULT NULL)
    RETURNS TABLE (key stream.stream, id stream.streamid, fields stream.streamfields,
                   idle interval, deliveries bigint)
    AS 'MODULE_PATHNAME', 'stream_xconsume' LANGUAGE C VOLATILE PARALLEL UNSAFE ROWS 100;
COMMENT ON FUNCTION stream.xconsume IS
    'Reads entries for a consumer and acknowledges them at commit, unless xnack releases them.';

CREATE FUNCTION stream.xextend(key stream.stream, grp text, consumer text, ids stream.streamids)
    RETURNS bigint
    AS 'MODULE_PATHNAME', 'stream_xextend' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xextend IS
    'Restarts the visibility timeout of entries that the consumer still owns.';

CREATE FUNCTION stream.xack_owned(key stream.stream, grp text, consumer text, ids stream.streamids)
    RETURNS bigint
    AS 'MODULE_PATHNAME', 'stream_xack_owned' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xack_owned IS 'Acknowledges entries that the consumer still owns.';

CREATE FUNCTION stream.xnack_owned(
    key stream.stream, grp text, consumer text, mode text, ids stream.streamids,
    delay interval DEFAULT NULL, reason text DEFAULT NULL)
    RETURNS bigint
    AS 'MODULE_PATHNAME', 'stream_xnack_owned' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xnack_owned IS 'Releases entries that the consumer still owns.';

-- Consumer expiry.

CREATE FUNCTION stream.xgroup_set_consumer_ttl(key stream.stream, grp text, ttl interval)
    RETURNS void
    AS 'MODULE_PATHNAME', 'stream_xgroup_set_consumer_ttl' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xgroup_set_consumer_ttl IS
    'Sets the idle time after which consumers without pending entries are deleted.';

CREATE FUNCTION stream.consumer_ttl(key stream.stream, grp text) RETURNS interval
    AS 'MODULE_PATHNAME', 'stream_consumer_ttl' LANGUAGE C STABLE STRICT PARALLEL RESTRICTED;
GRANT EXECUTE ON FUNCTION stream.consumer_ttl TO PUBLIC;
COMMENT ON FUNCTION stream.consumer_ttl IS 'internal: the consumer_ttl column of stream.groups';

CREATE OR REPLACE VIEW stream.groups AS
    SELECT stream, grp, lag, lag_seconds, oldest_undelivered, pending, oldest_idle, released,
           in_flight, consumers, last_delivered_id, entries_read, delivered, redelivered, acked,
           dead, retry, max_deliveries, dead_letter, in_order,
           pg_catalog.make_interval(secs => lag_seconds) AS lag_time,
           failing, parked, missed, paused, backoff, order_key,
           stream.consumer_ttl(stream, grp) AS consumer_ttl
    FROM stream.group_rows();
COMMENT ON COLUMN stream.groups.consumer_ttl IS
    'idle time after which a consumer without pending entries is deleted';

-- Job states.

CREATE FUNCTION stream.queue_rows(
    OUT stream stream.stream, OUT grp text, OUT stream_id bigint, OUT waiting bigint,
    OUT active bigint, OUT retrying bigint, OUT parked bigint, OUT oldest interval,
    OUT paused boolean)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'stream_queue_rows' LANGUAGE C VOLATILE PARALLEL RESTRICTED ROWS 10;
GRANT EXECUTE ON FUNCTION stream.queue_rows TO PUBLIC;
COMMENT ON FUNCTION stream.queue_rows IS 'internal: the rows of stream.queues';

-- This scans the dead-letter stream.  As a separate function it runs only when it is selected.
CREATE FUNCTION stream.dead_letter_count(key stream.stream, grp text) RETURNS bigint
    AS 'MODULE_PATHNAME', 'stream_dead_letter_count' LANGUAGE C STABLE STRICT PARALLEL RESTRICTED;
GRANT EXECUTE ON FUNCTION stream.dead_letter_count TO PUBLIC;
COMMENT ON FUNCTION stream.dead_letter_count IS 'internal: the dead column of stream.queues';

CREATE VIEW stream.queues AS
    SELECT q.stream, q.grp, q.waiting, q.active, q.retrying,
           (SELECT pg_catalog.count(*) FROM stream.delay d
            WHERE d.stream_id OPERATOR(pg_catalog.=) q.stream_id) AS delayed,
           q.parked OPERATOR(pg_catalog.+) stream.dead_letter_count(q.stream, q.grp) AS dead,
           q.oldest, q.paused
    FROM stream.queue_rows() q;
GRANT SELECT ON stream.queues TO PUBLIC;
COMMENT ON VIEW stream.queues IS 'The number of jobs in each state, per consumer group.';
COMMENT ON COLUMN stream.queues.stream IS 'name of the stream';
COMMENT ON COLUMN stream.queues.grp IS 'name of the consumer group';
COMMENT ON COLUMN stream.queues.waiting IS 'jobs that await their first attempt';
COMMENT ON COLUMN stream.queues.active IS 'jobs held by a consumer or by an open transaction';
COMMENT ON COLUMN stream.queues.retrying IS 'jobs that failed and await another attempt';
COMMENT ON COLUMN stream.queues.delayed IS 'jobs that are scheduled and not yet in the stream';
COMMENT ON COLUMN stream.queues.dead IS 'jobs that are parked or in the dead-letter queue';
COMMENT ON COLUMN stream.queues.oldest IS 'age of the oldest waiting, active or retrying job';
COMMENT ON COLUMN stream.queues.paused IS 'whether the group is paused';

CREATE FUNCTION stream.job_rows(key stream.stream, grp text, state text, count bigint)
    RETURNS TABLE (state text, id stream.streamid, fields stream.streamfields, deliveries bigint,
                   consumer text, due timestamptz, error text)
    AS 'MODULE_PATHNAME', 'stream_job_rows' LANGUAGE C VOLATILE PARALLEL RESTRICTED ROWS 100;
GRANT EXECUTE ON FUNCTION stream.job_rows TO PUBLIC;
COMMENT ON FUNCTION stream.job_rows IS 'internal: the rows of xjobs, except delayed jobs';

CREATE FUNCTION stream.xjobs(
    key stream.stream, grp text, state text DEFAULT NULL, count bigint DEFAULT 100)
    RETURNS TABLE (state text, id stream.streamid, fields stream.streamfields, deliveries bigint,
                   consumer text, due timestamptz, error text)
    LANGUAGE sql VOLATILE PARALLEL RESTRICTED ROWS 100 SET search_path = pg_catalog, pg_temp AS $$
    SELECT * FROM stream.job_rows($1, $2, $3, $4)
    UNION ALL
    (SELECT 'delayed', d.id, d.fields, 0, NULL, d.due, NULL
     FROM stream.delayed d
     WHERE coalesce($3, 'delayed') = 'delayed' AND d.stream::text = $1::text COLLATE "C"
     ORDER BY d.due, d.id LIMIT $4) $$;
COMMENT ON FUNCTION stream.xjobs IS 'Lists the jobs of a group by state, with their last error.';
