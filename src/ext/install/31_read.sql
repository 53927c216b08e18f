-- Reading and notifications.  Reads are volatile, since a transaction's own changes show at once.

CREATE FUNCTION stream.xrange_support(internal) RETURNS internal
    AS 'MODULE_PATHNAME', 'stream_xrange_support' LANGUAGE C STRICT;
COMMENT ON FUNCTION stream.xrange_support IS 'planner support for xrange';

CREATE FUNCTION stream.xrevrange_support(internal) RETURNS internal
    AS 'MODULE_PATHNAME', 'stream_xrevrange_support' LANGUAGE C STRICT;
COMMENT ON FUNCTION stream.xrevrange_support IS 'planner support for xrevrange';

CREATE FUNCTION stream.xrange(
    key stream.stream, start stream.streampos DEFAULT '-', stop stream.streampos DEFAULT '+',
    count bigint DEFAULT NULL)
    RETURNS TABLE (id stream.streamid, fields stream.streamfields)
    AS 'MODULE_PATHNAME', 'stream_xrange' LANGUAGE C VOLATILE PARALLEL RESTRICTED
    SUPPORT stream.xrange_support;
COMMENT ON FUNCTION stream.xrange IS 'Returns the entries between two positions, oldest first.';

CREATE FUNCTION stream.xrevrange(
    key stream.stream, stop stream.streampos DEFAULT '+', start stream.streampos DEFAULT '-',
    count bigint DEFAULT NULL)
    RETURNS TABLE (id stream.streamid, fields stream.streamfields)
    AS 'MODULE_PATHNAME', 'stream_xrevrange' LANGUAGE C VOLATILE PARALLEL RESTRICTED
    SUPPORT stream.xrevrange_support;
COMMENT ON FUNCTION stream.xrevrange IS 'Returns the entries between two positions, newest first.';

CREATE FUNCTION stream.xread(
    key stream.stream, after stream.streampos, count bigint DEFAULT NULL,
    block interval DEFAULT NULL)
    RETURNS TABLE (key stream.stream, id stream.streamid, fields stream.streamfields)
    AS 'MODULE_PATHNAME', 'stream_xread' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xread IS
    'Returns the entries after a position, stopping before any uncommitted id.';

CREATE FUNCTION stream.xread_many(
    keys text[], after stream.streampos[], count bigint DEFAULT NULL,
    block interval DEFAULT NULL, maxcount bigint DEFAULT NULL)
    RETURNS TABLE (key stream.stream, id stream.streamid, fields stream.streamfields)
    AS 'MODULE_PATHNAME', 'stream_xread_many' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xread_many IS 'Reads several streams, in list order.';

CREATE FUNCTION stream.xread_bounded(
    keys text[], after stream.streampos[], count bigint DEFAULT NULL,
    block interval DEFAULT NULL, maxcount bigint DEFAULT NULL, maxsize bigint DEFAULT NULL)
    RETURNS TABLE (key stream.stream, id stream.streamid, fields stream.streamfields)
    AS 'MODULE_PATHNAME', 'stream_xread_bounded' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xread_bounded IS 'Reads several streams, up to a total size in bytes.';

CREATE PROCEDURE stream.xwait(
    key stream.stream, after stream.streampos, timeout interval DEFAULT NULL,
    INOUT ready boolean DEFAULT NULL, INOUT pos stream.streamid DEFAULT NULL)
    AS 'MODULE_PATHNAME', 'stream_xwait' LANGUAGE C;
COMMENT ON PROCEDURE stream.xwait IS
    'Waits for an entry after a position, without holding a snapshot.';

CREATE FUNCTION stream.xlen(key stream.stream) RETURNS bigint
    AS 'MODULE_PATHNAME', 'stream_xlen' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.xlen IS 'Returns the number of entries in a stream.';

CREATE FUNCTION stream.xcount(
    key stream.stream, start stream.streampos DEFAULT '-', stop stream.streampos DEFAULT '+')
    RETURNS bigint
    AS 'MODULE_PATHNAME', 'stream_xcount' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.xcount IS 'Returns the number of entries between two positions.';

CREATE FUNCTION stream.xtail(key stream.stream) RETURNS stream.streamid
    AS 'MODULE_PATHNAME', 'stream_xtail' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.xtail IS 'Returns the id that $ currently stands for.';

CREATE FUNCTION stream.xexists(key stream.stream) RETURNS boolean
    AS 'MODULE_PATHNAME', 'stream_xexists' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.xexists IS 'Returns whether a stream exists.';

CREATE FUNCTION stream.xlisten(key stream.stream) RETURNS void
    AS 'MODULE_PATHNAME', 'stream_xlisten' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xlisten IS
    'Enables a stream''s notifications; this session must also LISTEN on the channel "stream.KEY".';

CREATE FUNCTION stream.xunlisten(key stream.stream) RETURNS void
    AS 'MODULE_PATHNAME', 'stream_xunlisten' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xunlisten IS
    'Disables notifications of a stream''s new entries for this session.';

CREATE FUNCTION stream.channel(key stream.stream) RETURNS text
    AS 'MODULE_PATHNAME', 'stream_channel' LANGUAGE C IMMUTABLE PARALLEL SAFE;
COMMENT ON FUNCTION stream.channel IS 'Returns the name of a stream''s notification channel.';
