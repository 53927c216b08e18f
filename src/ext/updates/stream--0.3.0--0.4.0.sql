\echo Use "ALTER EXTENSION stream UPDATE" to load this file. \quit

-- In 0.1.0, ordinary roles could have functions in schema stream.  Keep those out of the lookup.
SET LOCAL search_path = pg_catalog, pg_temp;

CREATE FUNCTION stream.pack_text(message json) RETURNS stream.streamfields
    LANGUAGE C IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'stream_pack_text';
COMMENT ON FUNCTION stream.pack_text IS 'Converts JSON text to fields, keeping its types.';

CREATE FUNCTION stream.unpack_text(fields stream.streamfields, null_on_error boolean DEFAULT false)
    RETURNS json
    LANGUAGE C IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'stream_unpack_text';
COMMENT ON FUNCTION stream.unpack_text IS 'Returns a packed message as JSON text.';

CREATE FUNCTION stream.xdeclare(key stream.stream, options jsonb DEFAULT '{}') RETURNS boolean
    AS 'MODULE_PATHNAME', 'stream_xdeclare' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xdeclare IS 'Creates a stream if it is missing, and sets its options.';

CREATE FUNCTION stream.xgroup_declare(key stream.stream, grp text, options jsonb DEFAULT '{}')
    RETURNS boolean
    AS 'MODULE_PATHNAME', 'stream_xgroup_declare' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xgroup_declare IS
    'Creates a consumer group and its stream if they are missing, and sets the group''s options.';

CREATE FUNCTION stream.stalled_rows(
    OUT stream stream.stream, OUT grp text, OUT reason text, OUT detail text, OUT pid integer,
    OUT until timestamptz, OUT oldest interval)
    RETURNS SETOF record ROWS 10
    AS 'MODULE_PATHNAME', 'stream_stalled_rows' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.stalled_rows IS 'internal: the rows of stream.stalled';
GRANT EXECUTE ON FUNCTION stream.stalled_rows TO PUBLIC;

CREATE VIEW stream.stalled AS SELECT * FROM stream.stalled_rows();
COMMENT ON VIEW stream.stalled IS 'One row per group and reason why its waiting jobs do not move.';
COMMENT ON COLUMN stream.stalled.stream IS 'name of the stream';
COMMENT ON COLUMN stream.stalled.grp IS 'name of the consumer group';
COMMENT ON COLUMN stream.stalled.reason IS
    'paused, no consumer, open transaction, circuit breaker, blocked key, rate or max_active';
COMMENT ON COLUMN stream.stalled.detail IS 'a description for people';
COMMENT ON COLUMN stream.stalled.pid IS 'the session whose transaction the jobs wait for';
COMMENT ON COLUMN stream.stalled.until IS 'when a timed pause or the wait for the rate ends';
COMMENT ON COLUMN stream.stalled.oldest IS 'age of the oldest waiting, active or retrying job';
GRANT SELECT ON stream.stalled TO PUBLIC;

CREATE FUNCTION stream.option_rows(OUT stream stream.stream, OUT grp text, OUT options jsonb)
    RETURNS SETOF record ROWS 100
    AS 'MODULE_PATHNAME', 'stream_option_rows' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.option_rows IS 'internal: the rows of stream.options';
GRANT EXECUTE ON FUNCTION stream.option_rows TO PUBLIC;

CREATE VIEW stream.options AS SELECT * FROM stream.option_rows();
COMMENT ON VIEW stream.options IS
    'The options of each stream and group, as xdeclare and xgroup_declare take them.';
COMMENT ON COLUMN stream.options.stream IS 'name of the stream';
COMMENT ON COLUMN stream.options.grp IS 'name of the consumer group; NULL in the stream''s own row';
COMMENT ON COLUMN stream.options.options IS 'the options that differ from their defaults';
GRANT SELECT ON stream.options TO PUBLIC;

-- Lets #>> use the indexes that were created for it before 0.3.0.
CREATE FUNCTION stream.fields_path_support(internal) RETURNS internal
    AS 'MODULE_PATHNAME', 'stream_fields_path_support' LANGUAGE C STRICT;
COMMENT ON FUNCTION stream.fields_path_support IS 'planner support for #>>';
ALTER FUNCTION stream.nestedfields_path_text SUPPORT stream.fields_path_support;

-- Indexes of 0.2.0 whose expressions mean something else when a query writes them today.
DO $$
DECLARE
    i record;
BEGIN
    FOR i IN
        SELECT x.indexrelid::regclass AS name, d.repaired,
               d.repaired <> d.definition AS through_json
        FROM pg_index x JOIN pg_class c ON c.oid = x.indexrelid AND NOT c.relispartition,
            LATERAL (SELECT string_agg(regexp_replace(quote_ident(attname), '\W', '\\\&', 'g'), '|')
                     FROM pg_attribute WHERE attrelid = x.indrelid
                         AND atttypid = 'stream.streamfields'::regtype) a(columns),
            LATERAL (SELECT def, regexp_replace(def, '\((' || coalesce(a.columns, '(?!)') ||
                         ')\)::json (?=(->|#>) |#>> ''\{([^}]*,|-?\d+\}))', '\1 ', 'g')
                     FROM replace(pg_get_indexdef(x.indexrelid), ' ON ONLY ', ' ON ') def
                    ) d(definition, repaired)
        WHERE (x.indexprs IS NOT NULL OR x.indpred IS NOT NULL)
            AND (d.repaired <> d.definition OR concat(x.indexprs, x.indpred) ~ format(
                'COERCEVIAIO :arg \{VAR [^}]*:vartype %s [^}]*\} :resulttype %s ',
                'jsonb'::regtype::oid, 'stream.streamfields'::regtype::oid))
        ORDER BY x.indexrelid::regclass::text
    LOOP
        RAISE WARNING 'index % may no longer match its queries', i.name USING
            DETAIL = CASE WHEN i.through_json
                THEN 'Without a cast to json, ->, #> and #>> descend into nested values of fields.'
                ELSE 'The cast from jsonb to streamfields is now a function call.' END,
            HINT = format('To recreate it, run: DROP INDEX %s; %s;', i.name, i.repaired);
    END LOOP;
END $$;

-- Tables that end with the columns which a view had in 0.2.0, such as histories of that view.
DO $$
DECLARE
    t record;
BEGIN
    FOR t IN
        WITH old(view, columns) AS (
            VALUES ('stream.streams'::regclass, 13), ('stream.groups', 27), ('stream.delayed', 4),
                ('stream.activity', 13)),
        views AS (
            SELECT view, array_agg(attname ORDER BY attnum) FILTER (WHERE attnum <= columns) AS names,
                string_agg(format('ADD %I %s', attname, format_type(atttypid, atttypmod)), ', '
                           ORDER BY attnum) FILTER (WHERE attnum > columns) AS additions
            FROM old JOIN pg_attribute ON attrelid = view AND attnum > 0 GROUP BY view),
        tables AS (
            SELECT c.oid::regclass AS name, array_agg(attname ORDER BY attnum) AS names
            FROM pg_class c JOIN pg_attribute ON attrelid = c.oid AND attnum > 0 AND NOT attisdropped
            WHERE relkind IN ('r', 'p') AND NOT relispartition GROUP BY c.oid)
        SELECT name, view, additions FROM tables JOIN views
            ON views.names = tables.names[cardinality(tables.names) - cardinality(views.names) + 1:]
        ORDER BY name::text
    LOOP
        RAISE WARNING 'table % lacks the columns that view % gained in 0.3.0', t.name, t.view USING
            DETAIL = 'INSERT ... SELECT * from the view no longer fits the table.',
            HINT = format('To add them, run: ALTER TABLE %s %s;', t.name, t.additions);
    END LOOP;
END $$;

-- Dumps on a standby.

ALTER TABLE stream.default_privilege SET (vacuum_truncate = off);
ALTER TABLE stream.delay SET (vacuum_truncate = off);

-- Stands for the journal tables in a dump, and stays empty: see src/load/journal_dump.h.
CREATE TABLE stream.journal_dump (
    num bigint,
    piece_set bigint NOT NULL,
    piece integer NOT NULL,
    crc integer,
    bytes bytea NOT NULL,
    journal smallint NOT NULL CHECK (journal BETWEEN 0 AND 1)
) USING heap WITH (vacuum_truncate = off);
COMMENT ON TABLE stream.journal_dump IS 'internal: stands for the journal tables in a dump';
CREATE TRIGGER guard BEFORE INSERT OR UPDATE OR DELETE ON stream.journal_dump
    FOR EACH ROW EXECUTE FUNCTION stream.guard();
CREATE TRIGGER guard_truncate BEFORE TRUNCATE ON stream.journal_dump
    FOR EACH STATEMENT EXECUTE FUNCTION stream.guard();
ALTER TABLE stream.journal_dump ENABLE ALWAYS TRIGGER guard, ENABLE ALWAYS TRIGGER guard_truncate;

CREATE FUNCTION stream.journal_rows(
    generation_0 integer, generation_1 integer,
    OUT num bigint, OUT piece_set bigint, OUT piece integer, OUT crc integer, OUT bytes bytea,
    OUT journal smallint)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'stream_journal_rows' LANGUAGE C STABLE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.journal_rows IS 'internal: the rows of the journal that a dump needs';
GRANT EXECUTE ON FUNCTION stream.journal_rows TO PUBLIC;

SELECT pg_catalog.pg_extension_config_dump('stream.journal_dump', $$
    UNION ALL SELECT * FROM stream.journal_rows(
        (SELECT max(piece) FROM stream.state WHERE stream_id = -1),
        (SELECT max(piece) FROM stream.state WHERE stream_id = -2))$$);

-- The only command that takes a table out of dumps is ALTER EXTENSION DROP, and adding the table
-- again would hide its grants from pg_dump.
UPDATE pg_catalog.pg_extension SET (extconfig, extcondition) = (
    SELECT pg_catalog.array_agg(relation ORDER BY n), pg_catalog.array_agg(condition ORDER BY n)
    FROM ROWS FROM (pg_catalog.unnest(extconfig), pg_catalog.unnest(extcondition))
        WITH ORDINALITY AS c (relation, condition, n)
    WHERE relation NOT IN ('stream.journal_0'::regclass::oid, 'stream.journal_1'::regclass::oid))
WHERE extname = 'stream';

-- Switchovers, and views of logical replication.

CREATE PROCEDURE stream.force_promote() LANGUAGE C AS 'MODULE_PATHNAME', 'stream_force_promote';
COMMENT ON PROCEDURE stream.force_promote IS
    'Promotes a follower without asking its publisher whether changes are missing.';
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
    'Returns the WAL position that a follower must reach, and whether this database is fenced.';
GRANT EXECUTE ON FUNCTION stream.last_change TO PUBLIC;

CREATE FUNCTION stream.following_rows(OUT subid oid, OUT applied_lsn pg_lsn)
    RETURNS SETOF record ROWS 1
    AS 'MODULE_PATHNAME', 'stream_following_rows' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.following_rows IS 'internal: the row of stream.following';
GRANT EXECUTE ON FUNCTION stream.following_rows TO PUBLIC;

CREATE VIEW stream.following AS
    SELECT s.subname AS subscription,
           CASE WHEN s.oid IS NULL THEN 'unsubscribed' WHEN NOT s.subenabled THEN 'disabled'
                WHEN w.pid IS NULL THEN 'stopped' WHEN t.copied < t.total THEN 'copying'
                ELSE 'streaming' END AS state,
           t.total AS tables, t.copied AS tables_copied, f.applied_lsn, w.last_message,
           t.total > 0 AND t.copied = t.total
               AND EXISTS (SELECT FROM stream.fence WHERE end_lsn <> '0/0') AS ready
    FROM stream.following_rows() f
    LEFT JOIN pg_catalog.pg_subscription s ON s.oid = f.subid,
    LATERAL (SELECT pg_catalog.count(*) AS total,
                    pg_catalog.count(*) FILTER (WHERE srsubstate = 'r') AS copied
             FROM pg_catalog.pg_subscription_rel WHERE srsubid = f.subid) t,
    LATERAL (SELECT pg_catalog.min(pid) AS pid,
                    pg_catalog.max(last_msg_receipt_time) AS last_message
             FROM pg_catalog.pg_stat_subscription WHERE subid = f.subid AND relid IS NULL) w;
COMMENT ON VIEW stream.following IS 'On a follower, one row that says how far it has come.';
COMMENT ON COLUMN stream.following.subscription IS 'the subscription that delivers the streams';
COMMENT ON COLUMN stream.following.state IS
    'unsubscribed, copying, streaming, disabled, or stopped (see the server log)';
COMMENT ON COLUMN stream.following.tables IS 'tables in the subscription';
COMMENT ON COLUMN stream.following.tables_copied IS 'those whose initial copy has finished';
COMMENT ON COLUMN stream.following.applied_lsn IS
    'end of the last applied transaction in the publisher''s WAL';
COMMENT ON COLUMN stream.following.last_message IS 'when the publisher was last heard from';
COMMENT ON COLUMN stream.following.ready IS
    'the publisher is fenced, and all its changes to streams have arrived';
GRANT SELECT ON stream.following TO PUBLIC;

CREATE FUNCTION stream.filter_admits(publication oid, name text) RETURNS boolean
    AS 'MODULE_PATHNAME', 'stream_filter_admits' LANGUAGE C STABLE STRICT PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.filter_admits IS 'internal: applies a row filter for stream.published';
GRANT EXECUTE ON FUNCTION stream.filter_admits TO PUBLIC;

CREATE VIEW stream.published AS
    WITH carrier AS MATERIALIZED (
        SELECT p.oid, p.pubname, t.rowfilter
        FROM pg_catalog.pg_publication p JOIN pg_catalog.pg_publication_tables t USING (pubname)
        WHERE p.pubinsert AND t.schemaname = 'stream' AND t.tablename = 'outbox'),
    slot AS MATERIALIZED (
        SELECT slot_name, plugin FROM pg_catalog.pg_replication_slots
        WHERE database = pg_catalog.current_database() AND wal_status IS DISTINCT FROM 'lost')
    SELECT s.stream, c.publications, ARRAY(SELECT slot_name FROM slot ORDER BY 1) AS slots,
           CASE WHEN pg_catalog.cardinality(c.publications) = 0
                     AND NOT EXISTS (SELECT FROM slot WHERE plugin <> 'pgoutput')
                    THEN 'no publication'
                WHEN NOT EXISTS (SELECT FROM slot) THEN 'no slot' END AS problem
    FROM stream.streams s,
    LATERAL (SELECT ARRAY(SELECT pubname FROM carrier
                          WHERE rowfilter IS NULL OR stream.filter_admits(oid, s.stream::text)
                          ORDER BY 1) AS publications) c
    WHERE s.publish;
COMMENT ON VIEW stream.published IS 'One row per published stream.';
COMMENT ON COLUMN stream.published.stream IS 'stream name';
COMMENT ON COLUMN stream.published.publications IS 'publications that carry its entries';
COMMENT ON COLUMN stream.published.slots IS 'usable logical replication slots of this database';
COMMENT ON COLUMN stream.published.problem IS
    'why its entries reach nobody: no publication, or no slot; otherwise NULL';
GRANT SELECT ON stream.published TO PUBLIC;

-- Finding and repairing jobs.

CREATE OR REPLACE FUNCTION stream.xjobs(
    key stream.stream, grp text, state text DEFAULT NULL, count bigint DEFAULT 100)
    RETURNS TABLE (state text, id stream.streamid, fields stream.streamfields, deliveries bigint,
                   consumer text, due timestamptz, error text)
    AS 'MODULE_PATHNAME', 'stream_xjobs' LANGUAGE C VOLATILE PARALLEL RESTRICTED ROWS 100;

CREATE FUNCTION stream.xjobs_range(
    key stream.stream, grp text, state text, start stream.streampos DEFAULT '-',
    stop stream.streampos DEFAULT '+', count bigint DEFAULT NULL)
    RETURNS TABLE (state text, id stream.streamid, fields stream.streamfields, deliveries bigint,
                   consumer text, due timestamptz, error text)
    AS 'MODULE_PATHNAME', 'stream_xjobs_range' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.xjobs_range IS
    'Lists a group''s jobs in one state between two positions, in id order.';

CREATE FUNCTION stream.xjob(key stream.stream, id stream.streamid)
    RETURNS TABLE (grp text, state text, fields stream.streamfields, deliveries bigint,
                   consumer text, due timestamptz, error text)
    AS 'MODULE_PATHNAME', 'stream_xjob' LANGUAGE C VOLATILE PARALLEL RESTRICTED ROWS 10;
COMMENT ON FUNCTION stream.xjob IS 'Returns the state of one job in each group of its stream.';

CREATE FUNCTION stream.xdiscard(key stream.stream, grp text, ids stream.streamids) RETURNS bigint
    AS 'MODULE_PATHNAME', 'stream_xdiscard' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xdiscard IS 'Discards dead jobs of a group and returns how many.';

CREATE FUNCTION stream.xreplace(
    key stream.stream, grp text, id stream.streamid, fields stream.streamfields,
    all_groups boolean DEFAULT false)
    RETURNS stream.streamid
    AS 'MODULE_PATHNAME', 'stream_xreplace' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xreplace IS
    'Discards a dead job, appends a corrected entry and returns its id.';

-- Side keys: strings, hashes and sorted sets.  Their indexes need an order of roles.

CREATE FUNCTION stream.role_lt(stream.role, stream.role) RETURNS boolean
    LANGUAGE internal IMMUTABLE STRICT PARALLEL SAFE AS 'oidlt';
COMMENT ON FUNCTION stream.role_lt IS 'implementation of < operator';
CREATE OPERATOR stream.< (
    LEFTARG = stream.role, RIGHTARG = stream.role, FUNCTION = stream.role_lt);
COMMENT ON OPERATOR stream.< (stream.role, stream.role) IS 'less than';

CREATE FUNCTION stream.role_le(stream.role, stream.role) RETURNS boolean
    LANGUAGE internal IMMUTABLE STRICT PARALLEL SAFE AS 'oidle';
COMMENT ON FUNCTION stream.role_le IS 'implementation of <= operator';
CREATE OPERATOR stream.<= (
    LEFTARG = stream.role, RIGHTARG = stream.role, FUNCTION = stream.role_le);
COMMENT ON OPERATOR stream.<= (stream.role, stream.role) IS 'less than or equal';

CREATE FUNCTION stream.role_gt(stream.role, stream.role) RETURNS boolean
    LANGUAGE internal IMMUTABLE STRICT PARALLEL SAFE AS 'oidgt';
COMMENT ON FUNCTION stream.role_gt IS 'implementation of > operator';
CREATE OPERATOR stream.> (
    LEFTARG = stream.role, RIGHTARG = stream.role, FUNCTION = stream.role_gt);
COMMENT ON OPERATOR stream.> (stream.role, stream.role) IS 'greater than';

CREATE FUNCTION stream.role_ge(stream.role, stream.role) RETURNS boolean
    LANGUAGE internal IMMUTABLE STRICT PARALLEL SAFE AS 'oidge';
COMMENT ON FUNCTION stream.role_ge IS 'implementation of >= operator';
CREATE OPERATOR stream.>= (
    LEFTARG = stream.role, RIGHTARG = stream.role, FUNCTION = stream.role_ge);
COMMENT ON OPERATOR stream.>= (stream.role, stream.role) IS 'greater than or equal';

CREATE FUNCTION stream.role_cmp(stream.role, stream.role) RETURNS integer
    LANGUAGE internal IMMUTABLE STRICT PARALLEL SAFE AS 'btoidcmp';
COMMENT ON FUNCTION stream.role_cmp IS 'less-equal-greater';
CREATE OPERATOR CLASS stream.role_ops DEFAULT FOR TYPE stream.role USING btree AS
    OPERATOR 1 stream.<, OPERATOR 2 stream.<=, OPERATOR 3 stream.=,
    OPERATOR 4 stream.>=, OPERATOR 5 stream.>,
    FUNCTION 1 stream.role_cmp(stream.role, stream.role);

-- See src/heap/side_table.h.  A restore gives the rows of all missing roles to one role, so origin,
-- the OID that wrote a row, keeps them distinct.
CREATE TABLE stream.redis_keys (
    owner stream.role NOT NULL,
    origin oid NOT NULL,
    expires_ms bigint,
    score double precision,
    type "char" NOT NULL,
    key bytea NOT NULL,
    tag bytea NOT NULL,
    member bytea NOT NULL,
    value bytea NOT NULL,
    PRIMARY KEY (owner, key, tag, origin)
) USING heap WITH (vacuum_truncate = off, toast.vacuum_truncate = off);
ALTER TABLE stream.redis_keys
    ALTER COLUMN key SET STORAGE PLAIN, ALTER COLUMN tag SET STORAGE PLAIN;
CREATE INDEX redis_keys_score ON stream.redis_keys (owner, key, score, tag);
CREATE INDEX redis_keys_expiry ON stream.redis_keys (owner, expires_ms);
COMMENT ON TABLE stream.redis_keys IS
    'strings, hashes and sorted sets of Redis clients; not to be written by hand';
SELECT pg_catalog.pg_extension_config_dump('stream.redis_keys', '');
CREATE TRIGGER guard BEFORE INSERT OR UPDATE OR DELETE ON stream.redis_keys
    FOR EACH ROW EXECUTE FUNCTION stream.guard();
CREATE TRIGGER guard_truncate BEFORE TRUNCATE ON stream.redis_keys
    FOR EACH STATEMENT EXECUTE FUNCTION stream.guard();
ALTER TABLE stream.redis_keys ENABLE ALWAYS TRIGGER guard, ENABLE ALWAYS TRIGGER guard_truncate;

COMMENT ON TABLE stream.shelf IS 'checkpointed entries; not to be written by hand';
COMMENT ON TABLE stream.state IS 'checkpointed state other than entries; not to be written by hand';

-- The rest of this script must follow everything that creates a relation.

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

CREATE PROCEDURE stream.compact(key stream.stream)
    AS 'MODULE_PATHNAME', 'stream_compact' LANGUAGE C;
COMMENT ON PROCEDURE stream.compact IS
    'Erases a stream''s deleted and trimmed entries from storage and from later dumps.';
REVOKE EXECUTE ON PROCEDURE stream.compact FROM PUBLIC;

CREATE FUNCTION stream.xexport(key stream.stream) RETURNS bytea
    AS 'MODULE_PATHNAME', 'stream_xexport' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.xexport IS
    'Serializes a stream with its groups, options and delayed entries.';

CREATE FUNCTION stream.ximport(key stream.stream, export bytea, replace boolean DEFAULT false)
    RETURNS void
    AS 'MODULE_PATHNAME', 'stream_ximport' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.ximport IS 'Creates a stream from the result of xexport.';

-- A backup role that can read the journal can go on making dumps.  These grants are the user's,
-- so they must not count as initial privileges, which pg_dump omits.
DO $$
DECLARE
    grantee text;
BEGIN
    FOR grantee IN
        SELECT CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END
        FROM pg_catalog.pg_class c, pg_catalog.aclexplode(c.relacl) a
        WHERE c.oid = 'stream.journal_1'::regclass::oid AND a.grantee <> c.relowner
            AND a.privilege_type = 'SELECT'
    LOOP
        EXECUTE 'GRANT SELECT ON stream.journal_dump, stream.redis_keys TO ' || grantee;
    END LOOP;
    DELETE FROM pg_catalog.pg_init_privs
    WHERE classoid = 'pg_catalog.pg_class'::regclass::oid
        AND objoid IN ('stream.journal_dump'::regclass::oid, 'stream.redis_keys'::regclass::oid);
END $$;

-- If one stream has most rows, stream.queues must still count those of the others by the index.
ALTER TABLE stream.delay ALTER COLUMN stream_id SET (n_distinct = 200);
