\echo Use "ALTER EXTENSION stream UPDATE" to load this file. \quit

-- In 0.1.0, ordinary roles could have functions in schema stream.  Keep those out of the lookup.
SET LOCAL search_path = pg_catalog, pg_temp;

-- @> now finds more, so name the objects that have stored or checked its results.  A function that
-- uses it is followed only if the server records its dependencies.
DO $$
DECLARE
    object text;
    hint text;
BEGIN
    FOR object, hint IN
        WITH RECURSIVE users(classid, objid) AS (
            SELECT 'pg_proc'::regclass::oid,
                'stream.fields_contain(stream.legacy_fields, jsonb)'::regprocedure::oid
            UNION
            SELECT d.classid, d.objid
            FROM users u JOIN pg_depend d ON (d.refclassid, d.refobjid) = (u.classid, u.objid)
            WHERE u.classid IN ('pg_proc'::regclass, 'pg_operator'::regclass))
        SELECT coalesce(pg_describe_object('pg_class'::regclass, a.adrelid, a.adnum),
                        pg_describe_object(classid, objid, 0)),
            CASE WHEN c.relkind IN ('i', 'I')
                    THEN format('To rebuild it, run: REINDEX INDEX %s', objid::regclass)
                WHEN c.relkind = 'p' THEN 'Reload its rows, which may be in the wrong partitions.'
                ELSE 'Drop it and add it again.' END
        FROM users
        LEFT JOIN pg_class c ON (c.tableoid, c.oid) = (classid, objid)
        LEFT JOIN pg_attrdef a ON (a.tableoid, a.oid) = (classid, objid)
        LEFT JOIN pg_attribute ON (attrelid, attnum) = (a.adrelid, a.adnum)
        WHERE classid IN ('pg_class'::regclass, 'pg_constraint'::regclass) OR attgenerated = 's'
        ORDER BY 1
    LOOP
        RAISE WARNING '% uses @> on stream fields and must be rebuilt', object
            USING DETAIL = 'The operator now also matches fields without a recorded JSON type.',
                HINT = hint;
    END LOOP;
END $$;
