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
ALTER TABLE stream.outbox ALTER COLUMN fields SET STATISTICS 0;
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
-- Other small numbers are flags: see src/load/follower.c.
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

-- See src/load/identity.h.  A subscription's role may lack privileges on the tables.
CREATE FUNCTION stream.stored_identity() RETURNS bytea
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
    AS 'SELECT bytes FROM stream.state WHERE stream_id = -3';
COMMENT ON FUNCTION stream.stored_identity IS
    'internal: tells a subscriber whether its streams are a copy of these';
GRANT EXECUTE ON FUNCTION stream.stored_identity TO PUBLIC;

CREATE PROCEDURE stream.follow() LANGUAGE C AS 'MODULE_PATHNAME', 'stream_follow';
COMMENT ON PROCEDURE stream.follow IS
    'Makes this database keep the streams that a subscription delivers.';
REVOKE EXECUTE ON PROCEDURE stream.follow FROM PUBLIC;

CREATE PROCEDURE stream.promote() LANGUAGE C AS 'MODULE_PATHNAME', 'stream_promote';
COMMENT ON PROCEDURE stream.promote IS
    'Checks the copy that a logical replica has received and opens its streams for use.';
REVOKE EXECUTE ON PROCEDURE stream.promote FROM PUBLIC;

CREATE PROCEDURE stream.force_promote() LANGUAGE C AS 'MODULE_PATHNAME', 'stream_force_promote';
COMMENT ON PROCEDURE stream.force_promote IS
    'Promotes a logical replica without asking its publisher whether changes are missing.';
REVOKE EXECUTE ON PROCEDURE stream.force_promote FROM PUBLIC;

-- Not dumped, but followers receive it: see src/heap/fence_table.h.
CREATE TABLE stream.fence (
    end_lsn pg_lsn NOT NULL
) USING heap;
COMMENT ON TABLE stream.fence IS
    'has rows while this database, or its publisher, is fenced; not to be written by hand';
CREATE TRIGGER guard BEFORE INSERT OR UPDATE OR DELETE ON stream.fence
    FOR EACH ROW EXECUTE FUNCTION stream.guard();
CREATE TRIGGER guard_truncate BEFORE TRUNCATE ON stream.fence
    FOR EACH STATEMENT EXECUTE FUNCTION stream.guard();
ALTER TABLE stream.fence REPLICA IDENTITY FULL,
    ENABLE ALWAYS TRIGGER guard, ENABLE ALWAYS TRIGGER guard_truncate;

CREATE PROCEDURE stream.fence() LANGUAGE C AS 'MODULE_PATHNAME', 'stream_fence';
COMMENT ON PROCEDURE stream.fence IS
    'Refuses all further changes to the streams of this database, for a switchover.';
REVOKE EXECUTE ON PROCEDURE stream.fence FROM PUBLIC;

CREATE PROCEDURE stream.unfence() LANGUAGE C AS 'MODULE_PATHNAME', 'stream_unfence';
COMMENT ON PROCEDURE stream.unfence IS 'Allows changes to streams again.';
REVOKE EXECUTE ON PROCEDURE stream.unfence FROM PUBLIC;

CREATE FUNCTION stream.last_change(OUT lsn pg_lsn, OUT fenced boolean)
    AS 'MODULE_PATHNAME', 'stream_last_change' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.last_change IS
    'Returns the WAL position that a replica must reach, and whether this database is fenced.';
GRANT EXECUTE ON FUNCTION stream.last_change TO PUBLIC;

CREATE FUNCTION stream.following_rows(OUT subid oid, OUT applied_lsn pg_lsn)
    RETURNS SETOF record ROWS 1
    AS 'MODULE_PATHNAME', 'stream_following_rows' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.following_rows IS 'internal: the row of stream.following';
GRANT EXECUTE ON FUNCTION stream.following_rows TO PUBLIC;

CREATE VIEW stream.following AS
    SELECT s.subname AS subscription,
           CASE WHEN flag.stale THEN 'stale'
                WHEN s.oid IS NULL THEN 'unsubscribed' WHEN NOT s.subenabled THEN 'disabled'
                WHEN w.pid IS NULL THEN 'stopped' WHEN t.copied < t.total THEN 'copying'
                ELSE 'streaming' END AS state,
           t.total AS tables, t.copied AS tables_copied, f.applied_lsn, w.last_message,
           (t.total > 0 AND t.copied = t.total OR flag.detached) AND NOT flag.stale
               AND NOT flag.behind
               AND EXISTS (SELECT FROM stream.fence WHERE end_lsn <> '0/0') AS ready
    FROM stream.following_rows() f
    LEFT JOIN pg_catalog.pg_subscription s ON s.oid = f.subid,
    (SELECT pg_catalog.bool_or(subscription = 2) AS stale,
            pg_catalog.bool_or(subscription = 3) AS detached,
            pg_catalog.bool_or(subscription = 4) AS behind FROM stream.follower) flag,
    LATERAL (SELECT pg_catalog.count(*) AS total,
                    pg_catalog.count(*) FILTER (WHERE srsubstate = 'r') AS copied
             FROM pg_catalog.pg_subscription_rel WHERE srsubid = f.subid) t,
    LATERAL (SELECT pg_catalog.min(pid) AS pid,
                    pg_catalog.max(last_msg_receipt_time) AS last_message
             FROM pg_catalog.pg_stat_subscription WHERE subid = f.subid AND relid IS NULL) w;
COMMENT ON VIEW stream.following IS 'On a logical replica, one row that says how far it has come.';
COMMENT ON COLUMN stream.following.subscription IS 'the subscription that delivers the streams';
COMMENT ON COLUMN stream.following.state IS
    'unsubscribed, copying, streaming, disabled, stale, or stopped (see the server log)';
COMMENT ON COLUMN stream.following.tables IS 'tables in the subscription';
COMMENT ON COLUMN stream.following.tables_copied IS 'those whose initial copy has finished';
COMMENT ON COLUMN stream.following.applied_lsn IS
    'end of the last applied transaction in the publisher''s WAL';
COMMENT ON COLUMN stream.following.last_message IS 'when the publisher was last heard from';
COMMENT ON COLUMN stream.following.ready IS
    'the publisher is fenced, and all its changes to streams have arrived';
GRANT SELECT ON stream.following TO PUBLIC;

CREATE VIEW stream.subscriptions AS
    SELECT s.subname AS subscription, s.subenabled AS enabled,
           NOT EXISTS (SELECT FROM stream.following f WHERE f.state <> 'stale') AS discards
    FROM pg_catalog.pg_subscription s
    WHERE EXISTS (SELECT FROM pg_catalog.pg_subscription_rel r
                  JOIN pg_catalog.pg_class c ON c.oid = r.srrelid
                  JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
                  WHERE r.srsubid = s.oid AND n.nspname = 'stream' AND c.relname <> 'outbox');
COMMENT ON VIEW stream.subscriptions IS
    'One row per subscription that receives the tables in which its publisher stores streams.';
COMMENT ON COLUMN stream.subscriptions.subscription IS 'subscription name';
COMMENT ON COLUMN stream.subscriptions.enabled IS 'whether it is enabled';
COMMENT ON COLUMN stream.subscriptions.discards IS
    'true if it discards those rows, because this database does not follow';
GRANT SELECT ON stream.subscriptions TO PUBLIC;

CREATE FUNCTION stream.filter_admits(publication oid, name text) RETURNS boolean
    AS 'MODULE_PATHNAME', 'stream_filter_admits' LANGUAGE C STABLE STRICT PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.filter_admits IS 'internal: applies a row filter for stream.published';
GRANT EXECUTE ON FUNCTION stream.filter_admits TO PUBLIC;

CREATE VIEW stream.published AS
    WITH carrier AS MATERIALIZED (
        SELECT p.oid, p.pubname, t.rowfilter
        FROM pg_catalog.pg_publication p JOIN pg_catalog.pg_publication_tables t USING (pubname)
        WHERE p.pubinsert AND t.schemaname = 'stream' AND t.tablename = 'outbox'),
    -- A slot does not record what it is for.  The command of a connected reader does.
    slot AS MATERIALIZED (
        SELECT slot_name, plugin, query ~ '^START_REPLICATION' AS connected,
               pg_catalog.regexp_split_to_array(pg_catalog.btrim(pg_catalog.substring(
                   query, 'publication_names"? +''([^'']*)'''), ' "'), '[ "]*,[ "]*') AS reads
        FROM pg_catalog.pg_replication_slots
        LEFT JOIN pg_catalog.pg_stat_activity ON pid = active_pid AND backend_type = 'walsender'
        WHERE database = pg_catalog.current_database() AND wal_status IS DISTINCT FROM 'lost'
            AND (pg_catalog.substring(query, 'add-tables"? +''([^'']*)''')
                 ~ 'outbox|[*]') IS NOT FALSE)
    SELECT s.stream, c.publications, r.slots,
           CASE WHEN pg_catalog.cardinality(c.publications) = 0
                     AND NOT EXISTS (SELECT FROM slot WHERE plugin <> 'pgoutput')
                    THEN 'no publication'
                WHEN pg_catalog.cardinality(r.slots) = 0 THEN 'no slot'
                WHEN pg_catalog.cardinality(c.publications) > 0 AND NOT r.known
                    AND r.idle <= u.unread
                    THEN 'no known slot' END AS problem
    FROM stream.streams s,
    LATERAL (SELECT ARRAY(SELECT pubname FROM carrier
                          WHERE rowfilter IS NULL OR stream.filter_admits(oid, s.stream::text)
                          ORDER BY 1) AS publications) c,
    LATERAL (SELECT coalesce(pg_catalog.array_agg(slot_name ORDER BY slot_name), '{}') AS slots,
                    pg_catalog.count(*) FILTER (
                        WHERE reads IS NOT NULL OR connected AND plugin <> 'pgoutput') > 0 AS known,
                    pg_catalog.count(*) FILTER (WHERE reads IS NULL AND plugin = 'pgoutput') AS idle
             FROM slot
             WHERE reads IS NULL OR EXISTS (
                 SELECT FROM pg_catalog.unnest(reads) name
                 WHERE ARRAY[name, pg_catalog.lower(name)]::name[] && c.publications)) r,
    -- Each other publication that no connected reader asks for can account for one idle slot.
    LATERAL (SELECT pg_catalog.count(*) AS unread FROM pg_catalog.pg_publication
             WHERE pubname <> ALL (c.publications) AND NOT EXISTS (
                 SELECT FROM slot, pg_catalog.unnest(reads) name
                 WHERE pubname IN (name, pg_catalog.lower(name)))) u
    WHERE s.publish;
COMMENT ON VIEW stream.published IS 'One row per published stream.';
COMMENT ON COLUMN stream.published.stream IS 'stream name';
COMMENT ON COLUMN stream.published.publications IS 'publications that carry its entries';
COMMENT ON COLUMN stream.published.slots IS
    'usable logical slots of this database, without those whose reader asks for other tables';
COMMENT ON COLUMN stream.published.problem IS
    'why its entries reach nobody: no publication, no slot or no known slot; otherwise NULL';
GRANT SELECT ON stream.published TO PUBLIC;
