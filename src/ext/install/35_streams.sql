-- Managing streams.

CREATE FUNCTION stream.xdeclare(key stream.stream, options jsonb DEFAULT '{}') RETURNS boolean
    AS 'MODULE_PATHNAME', 'stream_xdeclare' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xdeclare IS 'Creates a stream if it is missing, and sets its options.';

CREATE FUNCTION stream.xdrop(key stream.stream)
    RETURNS boolean
    AS 'MODULE_PATHNAME', 'stream_xdrop' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xdrop IS
    'Drops a stream with its entries and groups, and returns whether it existed.';

CREATE FUNCTION stream.xrename(key stream.stream, newkey stream.stream)
    RETURNS void
    AS 'MODULE_PATHNAME', 'stream_xrename' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xrename IS 'Renames a stream, provided that the new name is free.';

CREATE FUNCTION stream.xexpire(key stream.stream, ttl interval, condition text DEFAULT NULL)
    RETURNS boolean
    AS 'MODULE_PATHNAME', 'stream_xexpire' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xexpire IS 'Sets the time to live of a stream.';

CREATE FUNCTION stream.xexpireat(key stream.stream, at timestamptz, condition text DEFAULT NULL)
    RETURNS boolean
    AS 'MODULE_PATHNAME', 'stream_xexpireat' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xexpireat IS 'Sets the time at which a stream expires.';

CREATE FUNCTION stream.xttl(key stream.stream) RETURNS interval
    AS 'MODULE_PATHNAME', 'stream_xttl' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.xttl IS 'Returns the remaining time to live of a stream.';

CREATE FUNCTION stream.xpersist(key stream.stream) RETURNS boolean
    AS 'MODULE_PATHNAME', 'stream_xpersist' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xpersist IS 'Removes the time to live of a stream.';

CREATE FUNCTION stream.xexport(key stream.stream) RETURNS bytea
    AS 'MODULE_PATHNAME', 'stream_xexport' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.xexport IS
    'Serializes a stream with its groups, options and delayed entries.';

CREATE FUNCTION stream.ximport(key stream.stream, export bytea, replace boolean DEFAULT false)
    RETURNS void
    AS 'MODULE_PATHNAME', 'stream_ximport' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.ximport IS 'Creates a stream from the result of xexport.';

CREATE FUNCTION stream.xdump(key stream.stream, version text DEFAULT '8.8') RETURNS bytea
    AS 'MODULE_PATHNAME', 'stream_xdump' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.xdump IS
    'Serializes a stream and its groups in the format of Redis.';

CREATE FUNCTION stream.xrestore(
    key stream.stream, payload bytea, replace boolean DEFAULT false, ttl interval DEFAULT NULL)
    RETURNS void
    AS 'MODULE_PATHNAME', 'stream_xrestore' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xrestore IS
    'Creates a stream from the result of xdump or DUMP.';

CREATE FUNCTION stream.xcopy(key stream.stream, newkey stream.stream, replace boolean DEFAULT false)
    RETURNS boolean
    AS 'MODULE_PATHNAME', 'stream_xcopy' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xcopy IS 'Copies a stream with its groups and settings.';

CREATE FUNCTION stream.xsetid(
    key stream.stream, last_id stream.streamid, entries_added bigint DEFAULT NULL,
    max_deleted_id stream.streamid DEFAULT NULL)
    RETURNS void
    AS 'MODULE_PATHNAME', 'stream_xsetid' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xsetid IS 'Sets a stream''s last id and, optionally, its counters.';

CREATE FUNCTION stream.xinfo_stream(key stream.stream) RETURNS jsonb
    AS 'MODULE_PATHNAME', 'stream_xinfo_stream' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.xinfo_stream IS 'Returns a stream''s state and settings as JSON.';

CREATE FUNCTION stream.xinfo_stream_full(key stream.stream, count bigint DEFAULT 10) RETURNS jsonb
    AS 'MODULE_PATHNAME', 'stream_xinfo_stream_full' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.xinfo_stream_full IS
    'Returns a stream''s state as JSON, with entries, groups, consumers and PELs.';

CREATE FUNCTION stream.xcheck(key stream.stream DEFAULT NULL)
    RETURNS TABLE (key stream.stream, place text, problem text)
    AS 'MODULE_PATHNAME', 'stream_xcheck' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xcheck IS
    'Checks one or all streams for corruption and returns a row per problem.';

CREATE PROCEDURE stream.fold()
    AS 'MODULE_PATHNAME', 'stream_fold' LANGUAGE C;
COMMENT ON PROCEDURE stream.fold IS 'Checkpoints all changed streams now.';
REVOKE EXECUTE ON PROCEDURE stream.fold FROM PUBLIC;
