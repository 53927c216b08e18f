-- Finding out why jobs fail, and repairing those that no consumer holds.

CREATE FUNCTION stream.xfailures(key stream.stream, grp text, id stream.streamid DEFAULT NULL)
    RETURNS TABLE (state text, id stream.streamid, error text, failed_at timestamptz)
    AS 'MODULE_PATHNAME', 'stream_xfailures' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.xfailures IS
    'Lists a group''s retrying and dead jobs with the error and time of their last failure.';

-- A status code is the one number that tells causes apart, so it is kept.  Escape strings do not
-- depend on standard_conforming_strings.
CREATE FUNCTION stream.error_cause(error text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN pg_catalog.regexp_replace(
        pg_catalog.regexp_replace(
            pg_catalog.regexp_replace(error COLLATE pg_catalog."C",
                E'\\n(DETAIL|HINT|CONTEXT|STACK):.*', ''),
            '[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}|[[:alnum:]._+-]+@[[:alnum:].-]+',
            '#', 'g'),
        E'\\m(?=\\w*\\d)'
        '(?!(?<=(?:HTTP|HTTP/\\d|HTTP/\\d\\.\\d|status|code|SQLSTATE)[ :=("''[]{1,4})\\w{1,5}\\M)'
        '\\w+([.:/-]\\d\\w*)*', '#', 'gi');
COMMENT ON FUNCTION stream.error_cause IS
    'Masks the numbers, ids and addresses in an error message, for grouping.';

CREATE FUNCTION stream.xrun(
    key stream.stream, grp text, ids stream.streamids, all_groups boolean DEFAULT false)
    RETURNS bigint
    AS 'MODULE_PATHNAME', 'stream_xrun' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xrun IS
    'Makes waiting, retrying, delayed or dead jobs due now and returns how many.';

CREATE FUNCTION stream.xcancel(
    key stream.stream, grp text, ids stream.streamids, all_groups boolean DEFAULT false)
    RETURNS bigint
    AS 'MODULE_PATHNAME', 'stream_xcancel' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xcancel IS
    'Cancels waiting, retrying, delayed or dead jobs and returns how many.';
