-- The Redis port.  Redis clients send passwords in the clear, so each role is admitted explicitly.

CREATE PROCEDURE stream.redis_serve()
    AS 'MODULE_PATHNAME', 'stream_redis_serve' LANGUAGE C;
COMMENT ON PROCEDURE stream.redis_serve IS
    'Serves a client of the Redis port. EXECUTE on it lets a role log in there.';
REVOKE EXECUTE ON PROCEDURE stream.redis_serve FROM PUBLIC;

-- ALTER DEFAULT PRIVILEGES must not admit anyone either.
DO $$
DECLARE
    grantee pg_catalog.regrole;
BEGIN
    FOR grantee IN
        SELECT a.grantee FROM pg_catalog.pg_proc p, pg_catalog.aclexplode(p.proacl) a
        WHERE p.oid OPERATOR(pg_catalog.=) 'stream.redis_serve'::pg_catalog.regproc
          AND a.grantee OPERATOR(pg_catalog.<>) p.proowner
    LOOP
        EXECUTE pg_catalog.format('REVOKE ALL ON PROCEDURE stream.redis_serve() FROM %s', grantee);
    END LOOP;
END $$;
