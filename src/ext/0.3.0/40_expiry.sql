-- Streams that expire.

CREATE FUNCTION stream.xexpire(key stream.stream, ttl interval, condition text DEFAULT NULL)
    RETURNS boolean
    AS 'MODULE_PATHNAME', 'stream_xexpire' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xexpire IS 'Sets the time to live of a stream.';

CREATE FUNCTION stream.xexpireat(key stream.stream, at timestamptz, condition text DEFAULT NULL)
    RETURNS boolean
    AS 'MODULE_PATHNAME', 'stream_xexpireat' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xexpireat IS 'Sets the time at which a stream expires.';

CREATE FUNCTION stream.xpersist(key stream.stream) RETURNS boolean
    AS 'MODULE_PATHNAME', 'stream_xpersist' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xpersist IS 'Removes the time to live of a stream.';

CREATE FUNCTION stream.xttl(key stream.stream) RETURNS interval
    AS 'MODULE_PATHNAME', 'stream_xttl' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.xttl IS 'Returns the remaining time to live of a stream.';
