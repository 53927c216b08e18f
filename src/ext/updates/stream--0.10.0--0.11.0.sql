\echo Use "ALTER EXTENSION stream UPDATE" to load this file. \quit

-- In 0.1.0, ordinary roles could have functions in schema stream.  Keep those out of the lookup.
SET LOCAL search_path = pg_catalog, pg_temp;

CREATE FUNCTION stream.xtake_text(
    key text, grp text, consumer text, count bigint, suspects bigint, consume boolean,
    together boolean, done text)
    RETURNS SETOF text
    AS 'MODULE_PATHNAME', 'stream_xtake_text' LANGUAGE C VOLATILE PARALLEL UNSAFE ROWS 4;
COMMENT ON FUNCTION stream.xtake_text IS
    'Acknowledges jobs and delivers the next ones as text, for the worker libraries.';
GRANT EXECUTE ON FUNCTION stream.xtake_text TO PUBLIC;
