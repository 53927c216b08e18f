-- The Redis port.  Redis clients send passwords in the clear, so each role is admitted explicitly.

CREATE PROCEDURE stream.redis_serve()
    AS 'MODULE_PATHNAME', 'stream_redis_serve' LANGUAGE C;
REVOKE EXECUTE ON PROCEDURE stream.redis_serve() FROM PUBLIC;
COMMENT ON PROCEDURE stream.redis_serve IS
    'Serves a client of the Redis port. EXECUTE on it lets a role log in there.';
