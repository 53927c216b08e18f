\echo Use "ALTER EXTENSION stream UPDATE" to load this file. \quit

-- In 0.1.0, ordinary roles could have functions in schema stream.  Keep those out of the lookup.
SET LOCAL search_path = pg_catalog, pg_temp;

CREATE FUNCTION stream.last_saved(key stream.stream) RETURNS stream.streamid
    AS 'MODULE_PATHNAME', 'stream_last_saved' LANGUAGE C STABLE STRICT PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.last_saved IS 'internal: the id up to which entries are checkpointed';
GRANT EXECUTE ON FUNCTION stream.last_saved TO PUBLIC;

-- disk_bytes no longer counts the rows that were deleted behind a parked job, and does count a last
-- row that is partly trimmed.
CREATE OR REPLACE VIEW stream.streams AS
    SELECT s.*,
        (SELECT COALESCE(pg_catalog.sum(pg_catalog.pg_column_size(t.bytes)), 0)
         FROM stream.state t WHERE t.stream_id = s.stream_id) +
        (SELECT COALESCE(size, 0) + COALESCE(CASE
                WHEN size IS NOT NULL OR s.first_id <= stream.last_saved(s.stream) THEN
                    (SELECT COALESCE(((start - f.bytes_before)::float8 * ratio *
                                LEAST(1, GREATEST(0, s.length - (newest - oldest))::float8 /
                                         GREATEST(1, oldest - f.before)::float8))::bigint,
                            CASE WHEN f.id < s.first_id THEN pg_catalog.pg_column_size(f.bytes) END)
                     FROM stream.shelf f
                     WHERE f.stream_id = s.stream_id AND f.id <= s.first_id
                     ORDER BY f.id DESC LIMIT 1) END, 0)
         FROM (SELECT pg_catalog.sum(size) AS size, pg_catalog.min(bytes_before) AS start,
                      pg_catalog.min(before) AS oldest, pg_catalog.max(before) AS newest,
                      (pg_catalog.sum(size) FILTER (WHERE raw IS NOT NULL))::float8 /
                          NULLIF(pg_catalog.sum(raw)::float8, 0::float8) AS ratio
               FROM (SELECT pg_catalog.pg_column_size(f.bytes) AS size, f.before, f.bytes_before,
                            pg_catalog.lag(f.bytes_before) OVER (ORDER BY f.id DESC) -
                                f.bytes_before AS raw
                     FROM stream.shelf f WHERE f.stream_id = s.stream_id AND f.id >= s.first_id
                     ORDER BY f.id DESC LIMIT 32) recent) sample)
        AS disk_bytes
    FROM stream.stream_details() s;

-- Views and indexes depend on a cast's function, if any, and not on the cast.
CREATE FUNCTION stream.streamfields_from_json(json) RETURNS stream.streamfields
    LANGUAGE C IMMUTABLE STRICT PARALLEL SAFE
    AS 'MODULE_PATHNAME', 'stream_streamfields_from_json';
COMMENT ON FUNCTION stream.streamfields_from_json IS 'fields from json';
GRANT EXECUTE ON FUNCTION stream.streamfields_from_json TO PUBLIC;
DROP CAST (json AS stream.streamfields);
CREATE CAST (json AS stream.streamfields)
    WITH FUNCTION stream.streamfields_from_json(json) AS IMPLICIT;

DROP CAST (stream.streamfields AS jsonb);
CREATE CAST (stream.streamfields AS jsonb)
    WITH FUNCTION stream.streamfields_to_jsonb(stream.streamfields) AS ASSIGNMENT;

-- Non-stream keys have one name space for all roles.
CREATE INDEX redis_keys_name ON stream.redis_keys (key, tag, owner, origin);
DO $$
DECLARE
    names text[] := ARRAY(
        SELECT encode(key, 'escape') FROM stream.redis_keys
        WHERE tag = '' AND owner::text IN (SELECT rolname FROM pg_roles)
            AND (expires_ms IS NULL OR expires_ms > extract(epoch FROM now()) * 1000)
        GROUP BY key HAVING count(DISTINCT owner::text) > 1 ORDER BY key LIMIT 20);
BEGIN
    IF names <> '{}' THEN
        RAISE WARNING 'several roles have non-stream keys with these names: %',
            array_to_string(names, ', ')
            USING DETAIL = 'Each keeps its key until that is deleted or expires, and then gets '
                    'NOPERM for the name. At most 20 names are listed.',
                HINT = 'Give separate applications different names. Let logins that share keys '
                    'work as one role with ALTER ROLE ... SET role.';
    END IF;
END $$;

COMMENT ON FUNCTION stream.xreplay(stream.stream, text, stream.streampos, stream.streampos) IS
    'Runs a group''s finished and dead jobs again and returns how many.';
CREATE FUNCTION stream.xreplay(key stream.stream, grp text, ids stream.streamids) RETURNS bigint
    AS 'MODULE_PATHNAME', 'stream_xreplay_ids' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xreplay(stream.stream, text, stream.streamids) IS
    'Runs a group''s finished and dead jobs again and returns how many.';
GRANT EXECUTE ON FUNCTION stream.xreplay(stream.stream, text, stream.streamids) TO PUBLIC;

CREATE FUNCTION stream.retry(delay interval, reason text DEFAULT NULL) RETURNS void
    AS 'MODULE_PATHNAME', 'stream_retry' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.retry IS
    'Ends a handler with a failure, and retries its job after the delay.';
GRANT EXECUTE ON FUNCTION stream.retry TO PUBLIC;

CREATE FUNCTION stream.xskip(key stream.stream, grp text, id stream.streamid) RETURNS boolean
    AS 'MODULE_PATHNAME', 'stream_xskip' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xskip IS 'Finishes a waiting or retrying job without delivering it.';
GRANT EXECUTE ON FUNCTION stream.xskip TO PUBLIC;

COMMENT ON COLUMN stream.order_keys.without_key IS
    'deliveries of new entries that lacked the key, or whose priority was no number';

CREATE FUNCTION stream.xadd(key stream.stream, fields text) RETURNS stream.streamid
    AS 'MODULE_PATHNAME', 'stream_xadd_short' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xadd(stream.stream, text) IS
    'Appends an entry to a stream and returns its id.';
GRANT EXECUTE ON FUNCTION stream.xadd(stream.stream, text) TO PUBLIC;

CREATE FUNCTION stream.xadd_text(key text, message text, due text, job_key text, mode text)
    RETURNS text
    AS 'MODULE_PATHNAME', 'stream_xadd_text_options' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xadd_text(text, text, text, text, text) IS
    'Appends a JSON message to an existing stream and returns its id, for the worker libraries.';
GRANT EXECUTE ON FUNCTION stream.xadd_text(text, text, text, text, text) TO PUBLIC;

CREATE FUNCTION stream.xtake_one(key text, grp text, consumer text, suspects bigint, idle_ms text)
    RETURNS text
    AS 'MODULE_PATHNAME', 'stream_xtake_one' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xtake_one IS
    'Delivers one job that the commit acknowledges, for the worker libraries.';
GRANT EXECUTE ON FUNCTION stream.xtake_one TO PUBLIC;

CREATE FUNCTION stream.lacks_token(key stream.stream, grp text, id stream.streamid) RETURNS boolean
    AS 'MODULE_PATHNAME', 'stream_lacks_token' LANGUAGE C VOLATILE STRICT PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.lacks_token IS 'internal: whether a job''s tenant has used its rate';
GRANT EXECUTE ON FUNCTION stream.lacks_token TO PUBLIC;
