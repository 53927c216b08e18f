
-- The cast from jsonb no longer goes through text.  The cast to jsonb stays WITH INOUT: queries
-- would stop matching existing indexes on (fields::jsonb) if it became a function call.

CREATE FUNCTION stream.streamfields_from_jsonb(jsonb) RETURNS stream.streamfields
    LANGUAGE C IMMUTABLE STRICT PARALLEL SAFE
    AS 'MODULE_PATHNAME', 'stream_streamfields_from_jsonb';
COMMENT ON FUNCTION stream.streamfields_from_jsonb IS 'fields from jsonb';

-- The I/O cast needed no privilege, whatever the database's default privileges are.
GRANT EXECUTE ON FUNCTION stream.streamfields_from_jsonb TO PUBLIC;

DROP CAST (jsonb AS stream.streamfields);
CREATE CAST (jsonb AS stream.streamfields)
    WITH FUNCTION stream.streamfields_from_jsonb(jsonb) AS IMPLICIT;
