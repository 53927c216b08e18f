-- Whole streams: payloads in the format of Redis, and copies.

CREATE FUNCTION stream.xdump(key stream.stream, version text DEFAULT '8.8') RETURNS bytea
    AS 'MODULE_PATHNAME', 'stream_xdump' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.xdump IS 'Serializes a stream and its groups in the format of Redis.';

CREATE FUNCTION stream.xrestore(
    key stream.stream, payload bytea, replace boolean DEFAULT false, ttl interval DEFAULT NULL)
    RETURNS void
    AS 'MODULE_PATHNAME', 'stream_xrestore' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xrestore IS 'Creates a stream from the result of xdump or DUMP.';

CREATE FUNCTION stream.xcopy(key stream.stream, newkey stream.stream, replace boolean DEFAULT false)
    RETURNS boolean
    AS 'MODULE_PATHNAME', 'stream_xcopy' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xcopy IS 'Copies a stream with its groups and settings.';
