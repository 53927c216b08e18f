\echo Use "ALTER EXTENSION stream UPDATE" to load this file. \quit

-- In 0.1.0, ordinary roles could have functions in schema stream.  Keep those out of the lookup.
SET LOCAL search_path = pg_catalog, pg_temp;
