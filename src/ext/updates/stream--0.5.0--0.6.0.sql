\echo Use "ALTER EXTENSION stream UPDATE" to load this file. \quit

-- In 0.1.0, ordinary roles could have functions in schema stream.  Keep those out of the lookup.
SET LOCAL search_path = pg_catalog, pg_temp;

CREATE FUNCTION stream.xcoalesce(
    key stream.stream, fields stream.streamfields, dedup_key text, at timestamptz DEFAULT NULL)
    RETURNS stream.streamid
    AS 'MODULE_PATHNAME', 'stream_xcoalesce' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xcoalesce IS
    'Schedules an entry, or replaces the fields of the delayed entry that has its key.';
GRANT EXECUTE ON FUNCTION stream.xcoalesce TO PUBLIC;

CREATE OR REPLACE FUNCTION stream.error_cause(error text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN pg_catalog.regexp_replace(
        pg_catalog.regexp_replace(
            pg_catalog.regexp_replace(error COLLATE pg_catalog."C",
                '\n(DETAIL|HINT|CONTEXT|STACK):.*', ''),
            '[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}|[[:alnum:]._+-]+@[[:alnum:].-]+',
            '#', 'g'),
        '\m(?=\w*\d)'
        '(?!(?<=(?:HTTP|HTTP/\d|HTTP/\d\.\d|status|code|SQLSTATE)[ :=("''[]{1,4})\w{1,5}\M)'
        '\w+([.:/-]\d\w*)*', '#', 'gi');

COMMENT ON COLUMN stream.queues.delayed IS
    'jobs that are scheduled and not yet in the stream, or snoozed before their first attempt';
