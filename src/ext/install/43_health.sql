-- One verdict for each queue.

CREATE FUNCTION stream.health_rows(
    OUT stream stream.stream, OUT grp text, OUT status text, OUT reason text, OUT detail text,
    OUT age interval, OUT target interval)
    RETURNS SETOF record ROWS 10
    AS 'MODULE_PATHNAME', 'stream_health_rows' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.health_rows IS 'internal: the rows of stream.health';
GRANT EXECUTE ON FUNCTION stream.health_rows TO PUBLIC;

CREATE VIEW stream.health AS SELECT * FROM stream.health_rows();
COMMENT ON VIEW stream.health IS 'Whether each consumer group is healthy, and if not, why.';
COMMENT ON COLUMN stream.health.stream IS 'name of the stream';
COMMENT ON COLUMN stream.health.grp IS
    'name of the consumer group; NULL if the stream is unusable or has none';
COMMENT ON COLUMN stream.health.status IS 'ok, warning, critical or unknown';
COMMENT ON COLUMN stream.health.reason IS 'the cause, such as falling behind; NULL if it is ok';
COMMENT ON COLUMN stream.health.detail IS 'a description for people';
COMMENT ON COLUMN stream.health.age IS 'how long the oldest unfinished job has been due';
COMMENT ON COLUMN stream.health.target IS 'the age beyond which the group is late';
GRANT SELECT ON stream.health TO PUBLIC;

CREATE FUNCTION stream.held_for(key stream.stream, grp text, id stream.streamid) RETURNS interval
    AS 'MODULE_PATHNAME', 'stream_held_for' LANGUAGE C VOLATILE STRICT PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.held_for IS 'internal: the time since a job was delivered';
GRANT EXECUTE ON FUNCTION stream.held_for TO PUBLIC;

CREATE FUNCTION stream.lacks_token(key stream.stream, grp text, id stream.streamid) RETURNS boolean
    AS 'MODULE_PATHNAME', 'stream_lacks_token' LANGUAGE C VOLATILE STRICT PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.lacks_token IS 'internal: whether a job''s tenant has used its rate';
GRANT EXECUTE ON FUNCTION stream.lacks_token TO PUBLIC;
