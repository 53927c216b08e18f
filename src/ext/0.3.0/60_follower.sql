-- Following another database by logical replication.

-- A revoke deletes a row.  To apply that, a subscriber needs its old values and equality on them.
CREATE FUNCTION stream.role_eq(stream.role, stream.role) RETURNS boolean
    LANGUAGE internal IMMUTABLE STRICT PARALLEL SAFE AS 'oideq';
CREATE FUNCTION stream.role_hash(stream.role) RETURNS integer
    LANGUAGE internal IMMUTABLE STRICT PARALLEL SAFE AS 'hashoid';
CREATE OPERATOR stream.= (
    LEFTARG = stream.role, RIGHTARG = stream.role, FUNCTION = stream.role_eq,
    COMMUTATOR = OPERATOR(stream.=), RESTRICT = eqsel, JOIN = eqjoinsel, HASHES
);
CREATE OPERATOR CLASS stream.role_ops DEFAULT FOR TYPE stream.role USING hash AS
    OPERATOR 1 stream.=,
    FUNCTION 1 stream.role_hash(stream.role);
ALTER TABLE stream.privilege REPLICA IDENTITY FULL;
ALTER TABLE stream.default_privilege REPLICA IDENTITY FULL;

-- Not dumped.  follow() writes a row with oid 0, and the first rows received add the subscription.
CREATE TABLE stream.follower (
    subscription oid NOT NULL
) USING heap;
CREATE TRIGGER guard BEFORE INSERT OR UPDATE OR DELETE ON stream.follower
    FOR EACH ROW EXECUTE FUNCTION stream.guard();
CREATE TRIGGER guard_truncate BEFORE TRUNCATE ON stream.follower
    FOR EACH STATEMENT EXECUTE FUNCTION stream.guard();
ALTER TABLE stream.follower ENABLE ALWAYS TRIGGER guard, ENABLE ALWAYS TRIGGER guard_truncate;

-- Entries are replicated as bytes, so a follower compares this with its own encoding.  The row is
-- written unlogged: decoding it would stop the subscribers that lack the table.
CREATE UNLOGGED TABLE stream.encoding (
    name name NOT NULL
) USING heap;
INSERT INTO stream.encoding VALUES (pg_catalog.getdatabaseencoding());
ALTER TABLE stream.encoding SET LOGGED;
CREATE TRIGGER guard BEFORE INSERT OR UPDATE OR DELETE ON stream.encoding
    FOR EACH ROW EXECUTE FUNCTION stream.guard();
CREATE TRIGGER guard_truncate BEFORE TRUNCATE ON stream.encoding
    FOR EACH STATEMENT EXECUTE FUNCTION stream.guard();
ALTER TABLE stream.encoding ENABLE ALWAYS TRIGGER guard, ENABLE ALWAYS TRIGGER guard_truncate;

CREATE PROCEDURE stream.follow() LANGUAGE C AS 'MODULE_PATHNAME', 'stream_follow';
CREATE PROCEDURE stream.promote() LANGUAGE C AS 'MODULE_PATHNAME', 'stream_promote';
REVOKE EXECUTE ON PROCEDURE stream.follow(), stream.promote() FROM PUBLIC;

COMMENT ON FUNCTION stream.role_eq IS 'implementation of = operator';
COMMENT ON FUNCTION stream.role_hash IS 'hash';
COMMENT ON OPERATOR stream.= (stream.role, stream.role) IS 'equal';
COMMENT ON TABLE stream.follower IS
    'has rows while this database follows another; not to be written by hand';
COMMENT ON TABLE stream.encoding IS 'internal: the encoding of this database, for followers';
COMMENT ON PROCEDURE stream.follow() IS
    'Makes this database keep the streams that a subscription delivers.';
COMMENT ON PROCEDURE stream.promote() IS
    'Checks the copy that a follower has received and opens its streams for use.';
