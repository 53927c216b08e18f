-- What programs can name, one item a line.  releases.pl compares it with the last release.
SET search_path = pg_catalog;
CREATE TEMP VIEW members AS
    SELECT classid, objid FROM pg_depend JOIN pg_extension e ON e.oid = refobjid
    WHERE deptype = 'e' AND extname = 'stream';

-- Functions, types, operators, casts, operator classes, tables, views and servers.
SELECT pg_describe_object(classid, objid, 0) FROM members;

SELECT format('%s: %s', pg_describe_object(classid, objid, 0), detail)
FROM members, LATERAL (
    SELECT format('(%s) returns %s', pg_get_function_arguments(oid), pg_get_function_result(oid))
    FROM pg_proc WHERE (tableoid, oid) = (classid, objid)
    UNION ALL
    SELECT format('column %s %s %s', attnum, attname, atttypid::regtype)
    FROM pg_attribute WHERE classid = 'pg_class'::regclass AND attrelid = objid AND attnum > 0
    UNION ALL
    SELECT format('returns %s', oprresult::regtype)
    FROM pg_operator WHERE (tableoid, oid) = (classid, objid)
    UNION ALL
    SELECT unnest(CASE castcontext WHEN 'i' THEN '{implicit,assignment}'::text[]
                                   WHEN 'a' THEN '{assignment}' END)
    FROM pg_cast WHERE (tableoid, oid) = (classid, objid)) d(detail);

SELECT format('setting %s %s %s', name, vartype, unit) FROM pg_settings WHERE name ~ '^stream\.';
