-- Reads with a size limit.  They have their own names because an overload with one more optional
-- argument would make every call of xread_many and xreadgroup_many ambiguous.

CREATE FUNCTION stream.xread_bounded(
    keys text[], after stream.streampos[], count bigint DEFAULT NULL,
    block interval DEFAULT NULL, maxcount bigint DEFAULT NULL, maxsize bigint DEFAULT NULL)
    RETURNS TABLE (key stream.stream, id stream.streamid, fields stream.streamfields)
    AS 'MODULE_PATHNAME', 'stream_xread_bounded' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xread_bounded IS
    'Reads several streams, up to a total size in bytes.';

CREATE FUNCTION stream.xreadgroup_bounded(
    keys text[], grp text, consumer text, pos stream.streampos[] DEFAULT NULL,
    count bigint DEFAULT 100, block interval DEFAULT NULL, noack boolean DEFAULT false,
    claim interval DEFAULT NULL, maxcount bigint DEFAULT NULL, maxsize bigint DEFAULT NULL)
    RETURNS TABLE (key stream.stream, id stream.streamid, fields stream.streamfields,
                   idle interval, deliveries bigint)
    AS 'MODULE_PATHNAME', 'stream_xreadgroup_bounded' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xreadgroup_bounded IS
    'Delivers entries from several streams to a consumer, up to a total size in bytes.';
