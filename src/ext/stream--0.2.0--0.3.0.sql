-- From 0.2.0 to 0.3.0: what only an update needs.  The comments and the parts in
-- src/ext/0.3.0 follow, as they do in the install script.

-- In 0.1.0, ordinary roles could have functions in schema stream.  Keep those out of the lookup.
SET LOCAL search_path = pg_catalog, pg_temp;

-- The update script that 0.2.0 shipped recorded the administrator's privileges on these functions
-- as the initial ones, so pg_dump omitted them.
CREATE FUNCTION stream.forget_initial_privileges(oid) RETURNS void
    AS 'MODULE_PATHNAME', 'stream_forget_initial_privileges' LANGUAGE C STRICT;
SELECT stream.forget_initial_privileges(oid) FROM pg_proc
WHERE pronamespace = 'stream'::regnamespace
    AND prosrc IN ('stream_xadd', 'stream_xcfgset', 'stream_xgroup_set', 'stream_xnack');
DROP FUNCTION stream.forget_initial_privileges(oid);

