
-- Binary I/O for the two types that lacked it, for COPY and subscriptions in binary format.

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

COMMENT ON FUNCTION stream.role_recv IS 'I/O';
COMMENT ON FUNCTION stream.role_send IS 'I/O';
COMMENT ON FUNCTION stream.exactid_recv IS 'I/O';
COMMENT ON FUNCTION stream.exactid_send IS 'I/O';
