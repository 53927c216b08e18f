-- Settings of the database that affect the extension.  This part follows all that create relations.

CREATE FUNCTION stream.check_publications() RETURNS void
    LANGUAGE C AS 'MODULE_PATHNAME', 'stream_check_publications';
SELECT stream.check_publications();
DROP FUNCTION stream.check_publications();

-- ALTER DEFAULT PRIVILEGES applies to our relations too.  Access to the internal tables bypasses
-- the privileges of streams, and a trigger on one of our views would run as whoever writes to it.
-- Such grants are revoked on the relations that this transaction created.  On older relations they
-- may be deliberate, as for a backup role, so an update only reports them.
DO $$
DECLARE
    command text;
    is_new boolean;
    remaining text;
BEGIN
    FOR command, is_new IN
        SELECT DISTINCT pg_catalog.format('REVOKE %s ON stream.%I FROM %s;',
                   CASE c.relkind WHEN 'v' THEN 'TRIGGER' ELSE 'ALL' END, c.relname,
                   CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END),
               d.xmin = e.xmin
        FROM pg_catalog.pg_extension e
        JOIN pg_catalog.pg_depend d ON d.refobjid = e.oid AND d.deptype = 'e'
        JOIN pg_catalog.pg_class c ON c.oid = d.objid AND c.tableoid = d.classid,
            pg_catalog.aclexplode(c.relacl) a
        WHERE e.extname = 'stream' AND a.grantee <> c.relowner
            AND (c.relkind <> 'v' OR a.privilege_type = 'TRIGGER')
            AND (c.relname, a.grantee::regrole::text, a.privilege_type)
                <> ('delay_id', 'pg_database_owner', 'SELECT')
        ORDER BY 1
    LOOP
        IF is_new THEN
            EXECUTE command;
        ELSE
            remaining := pg_catalog.concat_ws(' ', remaining, command);
        END IF;
    END LOOP;
    IF remaining IS NOT NULL THEN
        RAISE WARNING 'grants on relations of extension "stream" bypass the privileges of streams'
            USING HINT = 'Unless they are intended, run: ' || remaining;
    END IF;
END $$;
