\echo Use "ALTER EXTENSION stream UPDATE" to load this file. \quit

-- In 0.1.0, ordinary roles could have functions in schema stream.  Keep those out of the lookup.
SET LOCAL search_path = pg_catalog, pg_temp;

CREATE OR REPLACE FUNCTION stream.xjobs(
    key stream.stream, grp text, state text DEFAULT NULL, count bigint DEFAULT NULL)
    RETURNS TABLE (state text, id stream.streamid, fields stream.streamfields, deliveries bigint,
                   consumer text, due timestamptz, error text)
    AS 'MODULE_PATHNAME', 'stream_xjobs' LANGUAGE C VOLATILE PARALLEL RESTRICTED ROWS 100;
