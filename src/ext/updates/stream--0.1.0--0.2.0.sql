-- From 0.1.0 to 0.2.0: streams are saved.  What each object is for is said in the
-- parts of the install script.

-- In 0.1.0, ordinary roles could have functions in schema stream.  Keep those out of the lookup.
SET LOCAL search_path = pg_catalog, pg_temp;

-- Helpers, dropped at the end.
CREATE FUNCTION stream.run_outside_extension(command text) RETURNS void
    AS 'MODULE_PATHNAME', 'stream_run_outside_extension' LANGUAGE C STRICT;

CREATE FUNCTION stream.grants_in(acl aclitem[])
    RETURNS TABLE (role oid, privilege text, grantee text, grant_option text)
    LANGUAGE sql AS $$
    SELECT grantee, privilege_type,
           CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END,
           CASE WHEN is_grantable THEN 'WITH GRANT OPTION' END
    FROM aclexplode(acl) $$;

CREATE PROCEDURE stream.copy_privileges(source text, target text) LANGUAGE plpgsql AS $$
DECLARE
    wanted aclitem[] := coalesce(proacl, acldefault('f', proowner))
        FROM pg_proc WHERE oid = source::regprocedure;
    present aclitem[] := coalesce(proacl, acldefault('f', proowner))
        FROM pg_proc WHERE oid = target::regprocedure;
BEGIN
    IF wanted <> present THEN
        PERFORM stream.run_outside_extension(
            format('REVOKE EXECUTE ON FUNCTION %s FROM %s', target, grantee))
        FROM stream.grants_in(present);
        PERFORM stream.run_outside_extension(
            format('GRANT EXECUTE ON FUNCTION %s TO %s %s', target, grantee, grant_option))
        FROM stream.grants_in(wanted);
    END IF;
END $$;

-- Two install scripts bear the number 0.1.0.  This block brings the released one to the state of
-- the later one.  Operators keep their OIDs, so indexes and views stay valid.
DO $$
DECLARE
    operator_name text;
    g record;
BEGIN
    IF to_regoperator('pg_catalog.=(stream.streamid, stream.streamid)') IS NOT NULL THEN
        RETURN;
    END IF;

    -- This must precede the implicit cast to timestamptz, or = would compare ids as times.
    FOREACH operator_name IN ARRAY '{=,<>,<,<=,>,>=}'::text[] LOOP
        EXECUTE format('ALTER OPERATOR stream.%s (stream.streamid, stream.streamid)'
                       ' SET SCHEMA pg_catalog', operator_name);
    END LOOP;
    ALTER OPERATOR stream.->> (stream.streamfields, text) SET SCHEMA pg_catalog;

    -- These captured an application's operators on text[] and json.  No command renames them.
    UPDATE pg_operator SET oprname = '*' || oprname
    WHERE oprleft = 'stream.streamfields'::regtype AND oprnamespace = 'stream'::regnamespace
        AND oid IN (SELECT objid FROM pg_depend JOIN pg_extension e ON e.oid = refobjid
                    WHERE classid = 'pg_operator'::regclass AND deptype = 'e'
                        AND e.extname = 'stream');

    CREATE AGGREGATE pg_catalog.min(stream.streamid) (
        SFUNC = stream.streamid_smaller, STYPE = stream.streamid,
        COMBINEFUNC = stream.streamid_smaller, SORTOP = OPERATOR(pg_catalog.<), PARALLEL = SAFE
    );
    CREATE AGGREGATE pg_catalog.max(stream.streamid) (
        SFUNC = stream.streamid_larger, STYPE = stream.streamid,
        COMBINEFUNC = stream.streamid_larger, SORTOP = OPERATOR(pg_catalog.>), PARALLEL = SAFE
    );
    CALL stream.copy_privileges('stream.min(stream.streamid)', 'pg_catalog.min(stream.streamid)');
    CALL stream.copy_privileges('stream.max(stream.streamid)', 'pg_catalog.max(stream.streamid)');

    -- refs and trim_limit changed places.  Stored calls keep the old function.
    ALTER FUNCTION stream.xadd_many(
        stream.stream, stream.streamfields[], stream.streamid[], boolean, bigint, stream.streampos,
        boolean, text, bigint, text, text[]) RENAME TO xadd_many_0_1;
    CREATE FUNCTION stream.xadd_many(
        key stream.stream, entries stream.streamfields[], ids stream.streamid[] DEFAULT NULL,
        mkstream boolean DEFAULT true, maxlen bigint DEFAULT NULL,
        minid stream.streampos DEFAULT NULL, approx boolean DEFAULT false,
        trim_limit bigint DEFAULT NULL, refs text DEFAULT 'DELREF',
        producer text DEFAULT NULL, iids text[] DEFAULT NULL)
        RETURNS SETOF stream.streamid
        AS 'MODULE_PATHNAME', 'stream_xadd_many' LANGUAGE C VOLATILE PARALLEL UNSAFE;
    CALL stream.copy_privileges('stream.xadd_many_0_1'::regproc::regprocedure::text,
        'stream.xadd_many(stream.stream, stream.streamfields[], stream.streamid[], boolean, bigint,
            stream.streampos, boolean, bigint, text, text, text[])');

    -- INSERT on stream.streams replaces CREATE on the schema as the privilege to create streams.
    CREATE FUNCTION stream.make_row() RETURNS trigger
        AS 'MODULE_PATHNAME', 'stream_make_row' LANGUAGE C;
    REVOKE EXECUTE ON FUNCTION stream.make_row() FROM PUBLIC;
    CREATE TRIGGER make INSTEAD OF INSERT ON stream.streams
        FOR EACH ROW EXECUTE FUNCTION stream.make_row();
    FOR g IN SELECT a.*, a.role = nspowner AS is_owner
        FROM pg_namespace, stream.grants_in(nspacl) a
        WHERE nspname = 'stream' AND privilege = 'CREATE'
    LOOP
        PERFORM stream.run_outside_extension(
            format('GRANT INSERT ON stream.streams TO %s %s', g.grantee, g.grant_option));
        PERFORM stream.run_outside_extension(
            format('REVOKE CREATE ON SCHEMA stream FROM %s CASCADE', g.grantee))
        WHERE NOT g.is_owner;
    END LOOP;
END $$;

CREATE TABLE stream.journal_1 (
    num bigint,
    piece_set bigint NOT NULL,
    piece integer NOT NULL,
    crc integer
) USING heap WITH (autovacuum_enabled = false);
ALTER TABLE stream.journal_1
    ADD COLUMN bytes bytea NOT NULL,
    ALTER COLUMN bytes SET STORAGE PLAIN;
COMMENT ON TABLE stream.journal_1 IS 'change sets of committed transactions; not to be written by hand';

CREATE TABLE stream.shelf (
    stream_id bigint NOT NULL,
    id stream.streamid NOT NULL,
    before bigint NOT NULL,
    bytes_before bigint NOT NULL,
    crc integer NOT NULL,
    bytes bytea NOT NULL,
    PRIMARY KEY (stream_id, id)
) USING heap WITH (toast_tuple_target = 8160, autovacuum_freeze_min_age = 0);
ALTER TABLE stream.shelf ALTER COLUMN bytes SET STORAGE EXTERNAL;
COMMENT ON TABLE stream.shelf IS 'saved nodes of streams; not to be written by hand';

CREATE TABLE stream.state (
    stream_id bigint NOT NULL,
    piece integer NOT NULL,
    crc integer NOT NULL,
    PRIMARY KEY (stream_id, piece)
) USING heap;
ALTER TABLE stream.state
    ADD COLUMN bytes bytea NOT NULL,
    ALTER COLUMN bytes SET STORAGE PLAIN;
COMMENT ON TABLE stream.state IS 'everything else of saved streams; not to be written by hand';

CREATE FUNCTION stream.whole(is_whole boolean) RETURNS boolean
    AS 'MODULE_PATHNAME', 'stream_whole' LANGUAGE C STABLE;

SELECT pg_catalog.pg_extension_config_dump('stream.shelf', '');
SELECT pg_catalog.pg_extension_config_dump('stream.state', '');
SELECT pg_catalog.pg_extension_config_dump('stream.journal_0', $$
    WHERE (SELECT stream.whole(NOT EXISTS (
        SELECT FROM stream.state s
        WHERE s.stream_id = -1 AND NOT EXISTS (
            SELECT FROM stream.journal_0 j WHERE j.num IS NULL AND j.piece_set = 0 AND j.piece = s.piece))))$$);
SELECT pg_catalog.pg_extension_config_dump('stream.journal_1', $$
    WHERE (SELECT stream.whole(NOT EXISTS (
        SELECT FROM stream.state s
        WHERE s.stream_id = -2 AND NOT EXISTS (
            SELECT FROM stream.journal_1 j WHERE j.num IS NULL AND j.piece_set = 0 AND j.piece = s.piece))))$$);

CREATE TRIGGER guard BEFORE INSERT OR UPDATE OR DELETE ON stream.journal_1
    FOR EACH ROW EXECUTE FUNCTION stream.guard();
CREATE TRIGGER guard_truncate BEFORE TRUNCATE ON stream.journal_1
    FOR EACH STATEMENT EXECUTE FUNCTION stream.guard();
CREATE TRIGGER guard BEFORE INSERT OR UPDATE OR DELETE ON stream.shelf
    FOR EACH ROW EXECUTE FUNCTION stream.guard();
CREATE TRIGGER guard_truncate BEFORE TRUNCATE ON stream.shelf
    FOR EACH STATEMENT EXECUTE FUNCTION stream.guard();
CREATE TRIGGER guard BEFORE INSERT OR UPDATE OR DELETE ON stream.state
    FOR EACH ROW EXECUTE FUNCTION stream.guard();
CREATE TRIGGER guard_truncate BEFORE TRUNCATE ON stream.state
    FOR EACH STATEMENT EXECUTE FUNCTION stream.guard();

ALTER TABLE stream.journal_1 ENABLE ALWAYS TRIGGER guard;
ALTER TABLE stream.journal_1 ENABLE ALWAYS TRIGGER guard_truncate;
ALTER TABLE stream.shelf ENABLE ALWAYS TRIGGER guard;
ALTER TABLE stream.shelf ENABLE ALWAYS TRIGGER guard_truncate;
ALTER TABLE stream.state ENABLE ALWAYS TRIGGER guard;
ALTER TABLE stream.state ENABLE ALWAYS TRIGGER guard_truncate;

CREATE FUNCTION stream.xcheck(key stream.stream DEFAULT NULL)
    RETURNS TABLE (key stream.stream, place text, problem text)
    AS 'MODULE_PATHNAME', 'stream_xcheck' LANGUAGE C VOLATILE PARALLEL UNSAFE;

CREATE PROCEDURE stream.fold()
    AS 'MODULE_PATHNAME', 'stream_fold' LANGUAGE C;
REVOKE EXECUTE ON PROCEDURE stream.fold() FROM PUBLIC;

CREATE FUNCTION stream.folds_rows(
    OUT journal_bytes bigint, OUT unsaved_bytes bigint,
    OUT last_round timestamptz, OUT took interval, OUT streams bigint, OUT saved_bytes bigint,
    OUT held_by text, OUT failed_at timestamptz, OUT error text)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'stream_folds_rows' LANGUAGE C VOLATILE PARALLEL RESTRICTED;

CREATE VIEW stream.folds AS SELECT * FROM stream.folds_rows();
GRANT SELECT ON stream.folds TO PUBLIC;

CREATE FUNCTION stream.group_rows(
    OUT stream stream.stream, OUT grp text, OUT consumers bigint, OUT pending bigint,
    OUT last_delivered_id stream.streamid, OUT entries_read bigint, OUT lag bigint,
    OUT released bigint, OUT in_flight bigint, OUT in_order boolean, OUT retry interval,
    OUT max_deliveries bigint, OUT dead_letter stream.stream, OUT delivered bigint,
    OUT redelivered bigint, OUT acked bigint, OUT dead bigint, OUT lag_seconds double precision,
    OUT oldest_undelivered stream.streamid, OUT oldest_idle interval,
    OUT failing bigint, OUT parked bigint, OUT paused boolean, OUT backoff interval[],
    OUT missed bigint, OUT order_key text)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'stream_groups_rows' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
CREATE OR REPLACE VIEW stream.groups AS
    SELECT stream, grp, lag, lag_seconds, oldest_undelivered, pending, oldest_idle, released, in_flight,
           consumers, last_delivered_id, entries_read, delivered, redelivered, acked, dead,
           retry, max_deliveries, dead_letter, in_order, make_interval(secs => lag_seconds) AS lag_time,
           failing, parked, missed, paused, backoff, order_key
    FROM stream.group_rows();

-- Delayed entries.  Written with SQL by the library, so its columns may be of any kind.
CREATE SEQUENCE stream.delay_id;
CREATE TABLE stream.delay (
    id stream.streamid PRIMARY KEY,
    due timestamptz NOT NULL,
    stream_id bigint NOT NULL,
    fields stream.streamfields NOT NULL
) USING heap;
CREATE INDEX delay_due ON stream.delay (due, id);
COMMENT ON TABLE stream.delay IS 'entries that are not due yet; not to be written by hand: see stream.delayed';
SELECT pg_catalog.pg_extension_config_dump('stream.delay', '');
SELECT pg_catalog.pg_extension_config_dump('stream.delay_id', '');
CREATE TRIGGER guard BEFORE INSERT OR UPDATE OR DELETE ON stream.delay
    FOR EACH ROW EXECUTE FUNCTION stream.guard();
CREATE TRIGGER guard_truncate BEFORE TRUNCATE ON stream.delay
    FOR EACH STATEMENT EXECUTE FUNCTION stream.guard();
ALTER TABLE stream.delay ENABLE ALWAYS TRIGGER guard;
ALTER TABLE stream.delay ENABLE ALWAYS TRIGGER guard_truncate;

CREATE FUNCTION stream.may_read(name text) RETURNS boolean
    AS 'MODULE_PATHNAME', 'stream_may_read' LANGUAGE C STABLE PARALLEL RESTRICTED;

CREATE FUNCTION stream.delayed_row() RETURNS trigger
    AS 'MODULE_PATHNAME', 'stream_delayed_row' LANGUAGE C;
REVOKE EXECUTE ON FUNCTION stream.delayed_row() FROM PUBLIC;

CREATE VIEW stream.delayed WITH (security_barrier) AS
    SELECT c.name::stream.stream AS stream, d.id, d.due, d.fields
    FROM stream.delay d JOIN stream.catalog c ON c.id = d.stream_id
    WHERE stream.may_read(c.name);
CREATE TRIGGER delayed INSTEAD OF UPDATE OR DELETE ON stream.delayed
    FOR EACH ROW EXECUTE FUNCTION stream.delayed_row();
GRANT SELECT, UPDATE, DELETE ON stream.delayed TO PUBLIC;

-- Only numbers are shown, so anybody may look.
CREATE VIEW stream.overdue AS
    SELECT count(*) AS entries, now() - min(due) AS since
    FROM stream.delay WHERE due < now();
GRANT SELECT ON stream.overdue TO PUBLIC;

CREATE FUNCTION stream.add_due(batches bigint DEFAULT NULL) RETURNS timestamptz
    AS 'MODULE_PATHNAME', 'stream_add_due' LANGUAGE C VOLATILE PARALLEL UNSAFE;

CREATE FUNCTION stream.record_rows(
    OUT stream stream.stream, OUT grp text, OUT id stream.streamid, OUT consumer text,
    OUT idle interval, OUT deliveries bigint, OUT due timestamptz,
    OUT reason text)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'stream_pending_rows' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
CREATE OR REPLACE VIEW stream.pending AS SELECT * FROM stream.record_rows();

CREATE FUNCTION stream.xredrive(
    key stream.stream, grp text, ids stream.streamids DEFAULT NULL, count bigint DEFAULT NULL)
    RETURNS bigint
    AS 'MODULE_PATHNAME', 'stream_xredrive' LANGUAGE C VOLATILE PARALLEL UNSAFE;

CREATE FUNCTION stream.keep_limits() RETURNS void
    AS 'MODULE_PATHNAME', 'stream_keep_limits' LANGUAGE C VOLATILE PARALLEL UNSAFE;

CREATE PROCEDURE stream.upkeep() LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog AS $$
    SELECT stream.add_due();
    SELECT stream.keep_limits();
    SELECT count(*) FROM stream.xreclaim_all() $$;
REVOKE EXECUTE ON PROCEDURE stream.upkeep() FROM PUBLIC;
REVOKE EXECUTE ON FUNCTION stream.add_due(bigint) FROM PUBLIC;
REVOKE EXECUTE ON FUNCTION stream.keep_limits() FROM PUBLIC;

-- Four functions gain optional arguments at the end.  No command does that, so their catalog rows
-- take the arguments of a template.  They keep their OIDs, and with them their privileges and the
-- objects built on them.  The planner adds the defaults to stored calls.  The new arguments have
-- built-in types, which need no dependencies.

CREATE FUNCTION stream.xadd_template(
    key stream.stream, fields stream.streamfields, id stream.streampos DEFAULT '*',
    mkstream boolean DEFAULT true, maxlen bigint DEFAULT NULL,
    minid stream.streampos DEFAULT NULL, approx boolean DEFAULT false,
    trim_limit bigint DEFAULT NULL, refs text DEFAULT 'DELREF',
    producer text DEFAULT NULL, iid text DEFAULT NULL,
    delay interval DEFAULT NULL)
    RETURNS stream.streamid
    AS 'MODULE_PATHNAME', 'stream_xadd' LANGUAGE C VOLATILE PARALLEL UNSAFE;
CREATE FUNCTION stream.xcfgset_template(
    key stream.stream, idmp_duration interval DEFAULT NULL, idmp_maxsize bigint DEFAULT NULL,
    node_max_bytes bigint DEFAULT NULL, node_max_entries bigint DEFAULT NULL, maxlen bigint DEFAULT NULL,
    maxage interval DEFAULT NULL, maxbytes bigint DEFAULT NULL, refs text DEFAULT NULL,
    delete_acked boolean DEFAULT NULL)
    RETURNS void
    AS 'MODULE_PATHNAME', 'stream_xcfgset' LANGUAGE C VOLATILE PARALLEL UNSAFE;
CREATE FUNCTION stream.xnack_template(
    key stream.stream, grp text, mode text, ids stream.streamids, retrycount bigint DEFAULT NULL,
    force boolean DEFAULT false, delay interval DEFAULT NULL, reason text DEFAULT NULL)
    RETURNS bigint
    AS 'MODULE_PATHNAME', 'stream_xnack' LANGUAGE C VOLATILE PARALLEL UNSAFE;
CREATE FUNCTION stream.xgroup_set_template(
    key stream.stream, grp text, retry interval DEFAULT NULL, max_deliveries bigint DEFAULT NULL,
    dead_letter text DEFAULT NULL, in_order boolean DEFAULT NULL, backoff interval[] DEFAULT NULL,
    paused boolean DEFAULT NULL, order_key text DEFAULT NULL)
    RETURNS void
    AS 'MODULE_PATHNAME', 'stream_xgroup_set' LANGUAGE C VOLATILE PARALLEL UNSAFE;

UPDATE pg_proc p
SET pronargs = t.pronargs, proargtypes = t.proargtypes, proargnames = t.proargnames,
    pronargdefaults = t.pronargdefaults, proargdefaults = t.proargdefaults
FROM pg_proc t
WHERE t.oid IN ('stream.xadd_template'::regproc, 'stream.xcfgset_template'::regproc,
                'stream.xnack_template'::regproc, 'stream.xgroup_set_template'::regproc)
    AND (p.pronamespace, p.prolang, p.prosrc) = (t.pronamespace, t.prolang, t.prosrc)
    AND p.proname || '_template' = t.proname;

DROP FUNCTION stream.xadd_template, stream.xcfgset_template, stream.xnack_template,
    stream.xgroup_set_template;

CREATE FUNCTION stream.fields(VARIADIC text[]) RETURNS stream.streamfields
    LANGUAGE C STABLE PARALLEL SAFE AS 'MODULE_PATHNAME', 'stream_fields';

-- Streams as tables.

DROP CAST (stream.streamid AS timestamptz);
CREATE CAST (stream.streamid AS timestamptz) WITH FUNCTION stream.streamid_to_timestamptz(stream.streamid) AS IMPLICIT;
CREATE TYPE stream.exactid;
CREATE FUNCTION stream.exactid_in(cstring) RETURNS stream.exactid
    LANGUAGE C IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'stream_streamid_in';
CREATE FUNCTION stream.exactid_out(stream.exactid) RETURNS cstring
    LANGUAGE C IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'stream_streamid_out';
CREATE TYPE stream.exactid (
    INPUT = stream.exactid_in,
    OUTPUT = stream.exactid_out,
    LIKE = stream.streamid,
    CATEGORY = 'U',
    PREFERRED = true
);
CREATE CAST (stream.streamid AS stream.exactid) WITHOUT FUNCTION AS IMPLICIT;
COMMENT ON TYPE stream.exactid IS 'id of a stream entry that does not become a time';
CREATE FUNCTION stream.xadd(
    key stream.stream, id stream.exactid, fields stream.streamfields)
    RETURNS stream.streamid
    AS 'MODULE_PATHNAME', 'stream_xadd_id' LANGUAGE C VOLATILE PARALLEL UNSAFE;
CREATE FUNCTION stream.streamid_to_date(stream.streamid) RETURNS date
    LANGUAGE C STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'stream_streamid_to_date';
CREATE CAST (stream.streamid AS date) WITH FUNCTION stream.streamid_to_date(stream.streamid);

ALTER FUNCTION stream.streamid_eq(stream.streamid, stream.streamid) LEAKPROOF;
ALTER FUNCTION stream.streamid_ne(stream.streamid, stream.streamid) LEAKPROOF;
ALTER FUNCTION stream.streamid_lt(stream.streamid, stream.streamid) LEAKPROOF;
ALTER FUNCTION stream.streamid_le(stream.streamid, stream.streamid) LEAKPROOF;
ALTER FUNCTION stream.streamid_gt(stream.streamid, stream.streamid) LEAKPROOF;
ALTER FUNCTION stream.streamid_ge(stream.streamid, stream.streamid) LEAKPROOF;
ALTER FUNCTION stream.streamid_cmp(stream.streamid, stream.streamid) LEAKPROOF;
ALTER FUNCTION stream.streamid_to_timestamptz(stream.streamid) LEAKPROOF;

CREATE FUNCTION stream.table_handler() RETURNS fdw_handler
    AS 'MODULE_PATHNAME', 'stream_table_handler' LANGUAGE C STRICT;
CREATE FUNCTION stream.table_validator(text[], oid) RETURNS void
    AS 'MODULE_PATHNAME', 'stream_table_validator' LANGUAGE C STRICT;
CREATE FOREIGN DATA WRAPPER stream HANDLER stream.table_handler VALIDATOR stream.table_validator;
CREATE SERVER stream FOREIGN DATA WRAPPER stream;
GRANT USAGE ON FOREIGN SERVER stream TO PUBLIC;

CREATE FUNCTION stream.xcapture() RETURNS trigger
    AS 'MODULE_PATHNAME', 'stream_xcapture' LANGUAGE C;

-- New functions that take over calls of old ones get the same privileges.
CALL stream.copy_privileges('stream.groups_rows()', 'stream.group_rows()');
CALL stream.copy_privileges('stream.pending_rows()', 'stream.record_rows()');
CALL stream.copy_privileges('stream.fields("any")', 'stream.fields(text[])');
CALL stream.copy_privileges(
    'stream.xadd(stream.stream, stream.streamfields, stream.streampos, boolean, bigint,
        stream.streampos, boolean, bigint, text, text, text, interval)',
    'stream.xadd(stream.stream, stream.exactid, stream.streamfields)');

DROP ROUTINE stream.copy_privileges(text, text), stream.grants_in(aclitem[]),
    stream.run_outside_extension(text);
