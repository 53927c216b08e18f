-- Managing groups.

CREATE FUNCTION stream.xgroup_setid(
    key stream.stream, grp text, pos stream.streampos, entries_read bigint DEFAULT NULL)
    RETURNS void
    AS 'MODULE_PATHNAME', 'stream_xgroup_setid' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xgroup_setid IS 'Moves a group''s cursor forward or back.';

CREATE FUNCTION stream.xgroup_destroy(key stream.stream, grp text)
    RETURNS boolean
    AS 'MODULE_PATHNAME', 'stream_xgroup_destroy' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xgroup_destroy IS 'Deletes a group and returns whether it existed.';

CREATE FUNCTION stream.xgroup_createconsumer(key stream.stream, grp text, consumer text)
    RETURNS boolean
    AS 'MODULE_PATHNAME', 'stream_xgroup_createconsumer' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xgroup_createconsumer IS
    'Creates a consumer and returns whether it is new.';

CREATE FUNCTION stream.xgroup_delconsumer(
    key stream.stream, grp text, consumer text, release boolean DEFAULT true)
    RETURNS bigint
    AS 'MODULE_PATHNAME', 'stream_xgroup_delconsumer' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xgroup_delconsumer IS
    'Deletes a consumer and returns how many entries it had pending.';

CREATE FUNCTION stream.xinfo_groups(key stream.stream)
    RETURNS TABLE (name text, consumers bigint, pending bigint, last_delivered_id stream.streamid,
                   entries_read bigint, lag bigint, released bigint, in_flight bigint,
                   in_order boolean, retry interval, max_deliveries bigint, dead_letter stream.stream,
                   delivered bigint, redelivered bigint, acked bigint, dead bigint)
    AS 'MODULE_PATHNAME', 'stream_xinfo_groups' LANGUAGE C VOLATILE PARALLEL RESTRICTED ROWS 10;
COMMENT ON FUNCTION stream.xinfo_groups IS 'Returns the state and counters of a stream''s groups.';

CREATE FUNCTION stream.xinfo_consumers(key stream.stream, grp text)
    RETURNS TABLE (name text, pending bigint, idle interval, inactive interval)
    AS 'MODULE_PATHNAME', 'stream_xinfo_consumers' LANGUAGE C VOLATILE PARALLEL RESTRICTED ROWS 10;
COMMENT ON FUNCTION stream.xinfo_consumers IS 'Returns the consumers of a group.';

CREATE FUNCTION stream.xgroup_keys(key stream.stream, grp text, count bigint DEFAULT 20)
    RETURNS TABLE (key text, waiting bigint, active bigint, retrying bigint, exact boolean)
    AS 'MODULE_PATHNAME', 'stream_xgroup_keys' LANGUAGE C VOLATILE PARALLEL RESTRICTED ROWS 20;
COMMENT ON FUNCTION stream.xgroup_keys IS
    'Lists the values of a group''s key that have the most unfinished jobs.';
