
-- Binary I/O for the types created without it, for COPY and subscriptions in binary format.

CREATE FUNCTION stream.role_recv(internal) RETURNS stream.role
    LANGUAGE C STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'stream_role_recv';
CREATE FUNCTION stream.role_send(stream.role) RETURNS bytea
    LANGUAGE C STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'stream_role_send';
ALTER TYPE stream.role SET (RECEIVE = stream.role_recv, SEND = stream.role_send);

CREATE FUNCTION stream.exactid_recv(internal) RETURNS stream.exactid
    LANGUAGE C IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'stream_streamid_recv';
CREATE FUNCTION stream.exactid_send(stream.exactid) RETURNS bytea
    LANGUAGE C IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'stream_streamid_send';
ALTER TYPE stream.exactid SET (RECEIVE = stream.exactid_recv, SEND = stream.exactid_send);

CREATE FUNCTION stream.legacy_fields_recv(internal) RETURNS stream.legacy_fields
    LANGUAGE C IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'stream_streamfields_recv';
CREATE FUNCTION stream.legacy_fields_send(stream.legacy_fields) RETURNS bytea
    LANGUAGE C IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'stream_streamfields_send';
ALTER TYPE stream.legacy_fields
    SET (RECEIVE = stream.legacy_fields_recv, SEND = stream.legacy_fields_send);

CREATE FUNCTION stream.legacy_text_send(stream.legacy_text) RETURNS bytea
    LANGUAGE internal STABLE STRICT PARALLEL SAFE AS 'textsend';
ALTER TYPE stream.legacy_text SET (SEND = stream.legacy_text_send);

COMMENT ON FUNCTION stream.role_recv IS 'I/O';
COMMENT ON FUNCTION stream.role_send IS 'I/O';
COMMENT ON FUNCTION stream.exactid_recv IS 'I/O';
COMMENT ON FUNCTION stream.exactid_send IS 'I/O';
COMMENT ON FUNCTION stream.legacy_fields_recv IS 'I/O';
COMMENT ON FUNCTION stream.legacy_fields_send IS 'I/O';
COMMENT ON FUNCTION stream.legacy_text_send IS 'I/O';
