-- No routine lets a caller's temporary types and tables stand in for the catalog's.  A path that
-- does not name pg_temp searches it first.
BEGIN;
SELECT plan(2);

CREATE TEMP VIEW routines AS
SELECT p.oid::regprocedure AS routine, prosecdef, lanname,
    (SELECT setting FROM unnest(proconfig) setting WHERE setting LIKE 'search_path=%') AS path
FROM pg_proc p
JOIN pg_language l ON l.oid = prolang
JOIN pg_depend ON classid = 'pg_proc'::regclass AND objid = p.oid AND deptype = 'e'
JOIN pg_extension e ON e.oid = refobjid AND extname = 'stream';

SELECT is_empty($$SELECT routine FROM routines WHERE path <> 'search_path=pg_catalog, pg_temp'$$,
    'each path that is set ends with pg_temp');
SELECT is_empty($$SELECT routine FROM routines WHERE prosecdef AND lanname <> 'c' AND path IS NULL$$,
    'each SECURITY DEFINER routine with a body sets one');

SELECT finish();
ROLLBACK;
