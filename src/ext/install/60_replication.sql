-- Hot standbys, published streams and followers.

CREATE FUNCTION stream.standby_rows(
    OUT promotable boolean, OUT unloaded_streams bigint, OUT error text)
    RETURNS SETOF record ROWS 1
    AS 'MODULE_PATHNAME', 'stream_standby_rows' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.standby_rows IS 'internal: the row of stream.standby';
GRANT EXECUTE ON FUNCTION stream.standby_rows TO PUBLIC;

-- A standby takes this view as proof that the primary reports its reservations.
CREATE VIEW stream.standby AS SELECT * FROM stream.standby_rows();
COMMENT ON VIEW stream.standby IS
    'On a hot standby, one row that says whether its streams are ready for a failover.';
COMMENT ON COLUMN stream.standby.promotable IS
    'false if the streams could not be loaded after a promotion now';
COMMENT ON COLUMN stream.standby.unloaded_streams IS 'streams that do not fit into stream.memory';
COMMENT ON COLUMN stream.standby.error IS 'why no stream of this database can be read';
GRANT SELECT ON stream.standby TO PUBLIC;

-- Only built-in types, because change data capture tools omit others.  It is not dumped.
CREATE TABLE stream.outbox (
    stream text NOT NULL,
    id text NOT NULL,
    fields json NOT NULL
) USING heap WITH (autovacuum_enabled = false);
COMMENT ON TABLE stream.outbox IS
    'entries of published streams, for logical decoding; emptied by each stream checkpoint';

CREATE FUNCTION stream.receive() RETURNS trigger
    AS 'MODULE_PATHNAME', 'stream_receive' LANGUAGE C;
COMMENT ON FUNCTION stream.receive IS 'internal: adds the entries that a subscription receives';
REVOKE EXECUTE ON FUNCTION stream.receive FROM PUBLIC;

-- Triggers fire in the order of their names, so a user's can change the row first.
CREATE TRIGGER zz_receive BEFORE INSERT ON stream.outbox
    FOR EACH ROW EXECUTE FUNCTION stream.receive();
ALTER TABLE stream.outbox ENABLE REPLICA TRIGGER zz_receive;

-- Not dumped.  follow() writes a row with oid 0, and the first rows received add the subscription.
CREATE TABLE stream.follower (
    subscription oid NOT NULL
) USING heap;
COMMENT ON TABLE stream.follower IS
    'has rows while this database follows another; not to be written by hand';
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
COMMENT ON TABLE stream.encoding IS 'internal: the encoding of this database, for followers';
CREATE TRIGGER guard BEFORE INSERT OR UPDATE OR DELETE ON stream.encoding
    FOR EACH ROW EXECUTE FUNCTION stream.guard();
CREATE TRIGGER guard_truncate BEFORE TRUNCATE ON stream.encoding
    FOR EACH STATEMENT EXECUTE FUNCTION stream.guard();
ALTER TABLE stream.encoding ENABLE ALWAYS TRIGGER guard, ENABLE ALWAYS TRIGGER guard_truncate;

CREATE PROCEDURE stream.follow() LANGUAGE C AS 'MODULE_PATHNAME', 'stream_follow';
COMMENT ON PROCEDURE stream.follow IS
    'Makes this database keep the streams that a subscription delivers.';
REVOKE EXECUTE ON PROCEDURE stream.follow FROM PUBLIC;

CREATE PROCEDURE stream.promote() LANGUAGE C AS 'MODULE_PATHNAME', 'stream_promote';
COMMENT ON PROCEDURE stream.promote IS
    'Checks the copy that a follower has received and opens its streams for use.';
REVOKE EXECUTE ON PROCEDURE stream.promote FROM PUBLIC;
