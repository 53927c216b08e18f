\echo Use "CREATE EXTENSION stream" to load this file. \quit

-- A schema "stream" that was there before may be open to other roles.  They
-- could add functions that are called in place of ours, by superusers too.

CREATE FUNCTION stream.check_schema() RETURNS void
    LANGUAGE C STRICT AS 'MODULE_PATHNAME', 'stream_check_schema';
SELECT stream.check_schema();
DROP FUNCTION stream.check_schema();

GRANT USAGE ON SCHEMA stream TO PUBLIC;
