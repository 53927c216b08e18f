\echo Use "ALTER EXTENSION stream UPDATE" to load this file. \quit

-- In 0.1.0, ordinary roles could have functions in schema stream.  Keep those out of the lookup.
SET LOCAL search_path = pg_catalog, pg_temp;

CREATE FUNCTION stream.xadd_json(key stream.stream, message text)
    RETURNS stream.streamid
    AS 'MODULE_PATHNAME', 'stream_xadd_json' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xadd_json IS 'Appends a message given as JSON text and returns its id.';
GRANT EXECUTE ON FUNCTION stream.xadd_json TO PUBLIC;

CREATE FUNCTION stream.xadd_json_many(key stream.stream, messages text)
    RETURNS SETOF stream.streamid
    AS 'MODULE_PATHNAME', 'stream_xadd_json_many' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xadd_json_many IS
    'Appends each element of a JSON array and returns their ids in input order.';
GRANT EXECUTE ON FUNCTION stream.xadd_json_many TO PUBLIC;

CREATE FUNCTION stream.xcoalesce(
    key stream.stream, fields stream.streamfields, dedup_key text, at timestamptz)
    RETURNS stream.streamid
    AS 'MODULE_PATHNAME', 'stream_xcoalesce' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xcoalesce IS
    'Schedules an entry, or replaces the fields of the delayed entry that has its key.';
GRANT EXECUTE ON FUNCTION stream.xcoalesce TO PUBLIC;

CREATE FUNCTION stream.xjoin(
    key stream.stream, grp text, consumer text, policy jsonb DEFAULT NULL,
    initial_policy jsonb DEFAULT NULL, consume boolean DEFAULT false)
    RETURNS void
    AS 'MODULE_PATHNAME', 'stream_xjoin' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xjoin IS
    'Declares the group of a worker, checks its privileges and creates its consumer.';

CREATE FUNCTION stream.xfail(
    key stream.stream, grp text, consumer text, id stream.streamid, reason text,
    conflict boolean DEFAULT false, default_backoff boolean DEFAULT true)
    RETURNS boolean
    AS 'MODULE_PATHNAME', 'stream_xfail' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xfail IS
    'Releases a failed job so that it cannot be retried in a busy loop.';

CREATE FUNCTION stream.xpause(
    key stream.stream, grp text, consumer text, id stream.streamid, duration interval)
    RETURNS boolean
    AS 'MODULE_PATHNAME', 'stream_xpause' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xpause IS
    'Releases a job without counting its attempt, and pauses its group for at least a duration.';

CREATE FUNCTION stream.write_mark() RETURNS text
    AS 'MODULE_PATHNAME', 'stream_write_mark' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.write_mark IS
    'Returns a value that changes when the transaction writes or locks.';
GRANT EXECUTE ON FUNCTION stream.xjoin, stream.xfail, stream.xpause, stream.write_mark TO PUBLIC;

CREATE FUNCTION stream.health_rows(
    OUT stream stream.stream, OUT grp text, OUT status text, OUT reason text, OUT detail text,
    OUT age interval, OUT target interval)
    RETURNS SETOF record ROWS 10
    AS 'MODULE_PATHNAME', 'stream_health_rows' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.health_rows IS 'internal: the rows of stream.health';
GRANT EXECUTE ON FUNCTION stream.health_rows TO PUBLIC;

CREATE VIEW stream.health AS SELECT * FROM stream.health_rows();
COMMENT ON VIEW stream.health IS 'Whether each consumer group is healthy, and if not, why.';
COMMENT ON COLUMN stream.groups.last_delivered_id IS
    'highest id delivered, or an id below the first undelivered entry if that is lower';
COMMENT ON COLUMN stream.health.stream IS 'name of the stream';
COMMENT ON COLUMN stream.health.grp IS 'name of the consumer group; NULL if the stream is unusable';
COMMENT ON COLUMN stream.health.status IS 'ok, warning, critical or unknown';
COMMENT ON COLUMN stream.health.reason IS 'the cause, such as falling behind; NULL if it is ok';
COMMENT ON COLUMN stream.health.detail IS 'a description for people';
COMMENT ON COLUMN stream.health.age IS 'how long the oldest unfinished job has been due';
COMMENT ON COLUMN stream.health.target IS 'the age beyond which the group is late';
GRANT SELECT ON stream.health TO PUBLIC;

CREATE FUNCTION stream.held_for(key stream.stream, grp text, id stream.streamid) RETURNS interval
    AS 'MODULE_PATHNAME', 'stream_held_for' LANGUAGE C VOLATILE STRICT PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.held_for IS 'internal: the time since a job was delivered';
GRANT EXECUTE ON FUNCTION stream.held_for TO PUBLIC;

CREATE FUNCTION stream.backlog_rows(
    OUT stream stream.stream, OUT grp text, OUT minute timestamptz, OUT jobs bigint)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'stream_backlog_rows' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.backlog_rows IS 'internal: the rows of stream.backlog';
GRANT EXECUTE ON FUNCTION stream.backlog_rows TO PUBLIC;

CREATE VIEW stream.backlog AS SELECT * FROM stream.backlog_rows();
COMMENT ON VIEW stream.backlog IS 'The backlog of each group in each minute of the last hour.';
COMMENT ON COLUMN stream.backlog.stream IS 'name of the stream';
COMMENT ON COLUMN stream.backlog.grp IS 'name of the consumer group';
COMMENT ON COLUMN stream.backlog.minute IS 'start of the minute';
COMMENT ON COLUMN stream.backlog.jobs IS 'waiting, active and retrying jobs at its end, or now';
GRANT SELECT ON stream.backlog TO PUBLIC;

CREATE OR REPLACE FUNCTION stream.error_cause(error text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN pg_catalog.regexp_replace(
        pg_catalog.regexp_replace(
            pg_catalog.regexp_replace(error COLLATE pg_catalog."C",
                '\n(DETAIL|HINT|CONTEXT|STACK):.*', ''),
            '[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}|[[:alnum:]._+-]+@[[:alnum:].-]+',
            '#', 'g'),
        '\m(?=\w*\d)'
        '(?!(?<=(?:HTTP|HTTP/\d|HTTP/\d\.\d|status|code|SQLSTATE)[ :=("''[]{1,4})\w{1,5}\M)'
        '\w+([.:/-]\d\w*)*', '#', 'gi');

-- Its result has changed for errors with details.
DO $$
DECLARE
    stale regclass;
BEGIN
    FOR stale IN
        SELECT DISTINCT c.oid FROM pg_catalog.pg_depend d JOIN pg_catalog.pg_class c ON c.oid = objid
        WHERE classid = 'pg_catalog.pg_class'::regclass AND relkind = 'i' AND relpersistence <> 't'
            AND refclassid = 'pg_catalog.pg_proc'::regclass
            AND refobjid = 'stream.error_cause(text)'::regprocedure
    LOOP
        EXECUTE pg_catalog.format('REINDEX INDEX %s', stale);
    END LOOP;
END $$;

COMMENT ON COLUMN stream.queues.delayed IS
    'jobs that are scheduled and not yet in the stream, or snoozed';
CREATE FUNCTION stream.stored_identity() RETURNS bytea
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
    AS 'SELECT bytes FROM stream.state WHERE stream_id = -3';
COMMENT ON FUNCTION stream.stored_identity IS
    'internal: tells a subscriber whether its streams are a copy of these';
GRANT EXECUTE ON FUNCTION stream.stored_identity TO PUBLIC;

-- Streams that are in use get their identity now.  Physical copies that are updated separately
-- derive the same one, and a follower receives its publisher's.
SET LOCAL stream.repair = on;
INSERT INTO stream.state (stream_id, piece, crc, bytes)
    SELECT -3, 0, 0, pg_catalog.timestamptz_send(since) FROM stream.in_use
    WHERE stream.stored_identity() IS NULL AND NOT EXISTS (SELECT FROM stream.follower)
    ORDER BY since LIMIT 1;
SET LOCAL stream.repair = off;

-- GRANT SELECT ON stream.delay_id TO pg_database_owner.  That command would also record the grants
-- of users as initial privileges, which hides them from pg_dump.
UPDATE pg_catalog.pg_class
SET relacl = coalesce(relacl, pg_catalog.acldefault('s', relowner))
    || pg_catalog.makeaclitem('pg_database_owner'::regrole, relowner, 'SELECT', false)
WHERE oid = 'stream.delay_id'::regclass
    AND NOT EXISTS (SELECT FROM pg_catalog.aclexplode(relacl)
                    WHERE grantee = 'pg_database_owner'::regrole);
DELETE FROM pg_catalog.pg_init_privs
WHERE classoid = 'pg_catalog.pg_class'::regclass AND objoid = 'stream.delay_id'::regclass;
INSERT INTO pg_catalog.pg_init_privs (objoid, classoid, objsubid, privtype, initprivs)
    SELECT oid, tableoid, 0, 'e', pg_catalog.acldefault('s', relowner)
        || pg_catalog.makeaclitem('pg_database_owner'::regrole, relowner, 'SELECT', false)
    FROM pg_catalog.pg_class WHERE oid = 'stream.delay_id'::regclass;

-- Handlers: functions that the server calls for the jobs of a group.

CREATE TYPE stream.job AS (
    id stream.streamid, fields stream.streamfields, attempt bigint, stream stream.stream, grp text);
COMMENT ON TYPE stream.job IS 'The argument of a handler.';

-- The OIDs are valid only in the database that has declared the handler.  A row without them is
-- off: see src/heap/handler_table.h.
CREATE TABLE stream.handler (
    stream text COLLATE "C" NOT NULL,
    grp text COLLATE "C" NOT NULL,
    schema name NOT NULL,
    function name NOT NULL,
    role name NOT NULL,
    batch integer NOT NULL,
    workers integer NOT NULL,
    timeout_ms integer NOT NULL,
    declared timestamptz NOT NULL,
    database oid NOT NULL,
    owner oid NOT NULL,
    login oid NOT NULL,
    PRIMARY KEY (stream, grp)
) USING heap WITH (vacuum_truncate = off);
COMMENT ON TABLE stream.handler IS 'declared handlers; not to be written by hand: see xhandle';
SELECT pg_catalog.pg_extension_config_dump('stream.handler', $$WHERE false UNION ALL
    SELECT stream, grp, schema, function, role, batch, workers, timeout_ms, declared,
        0::pg_catalog.oid, 0::pg_catalog.oid, 0::pg_catalog.oid
    FROM stream.handler$$);

CREATE FUNCTION stream.handler_off() RETURNS trigger
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp
    AS 'BEGIN NEW.database := 0; RETURN NEW; END';
COMMENT ON FUNCTION stream.handler_off IS 'internal: turns off a handler that is written by SQL';
REVOKE EXECUTE ON FUNCTION stream.handler_off FROM PUBLIC;

CREATE TRIGGER guard BEFORE INSERT OR UPDATE OR DELETE ON stream.handler
    FOR EACH ROW EXECUTE FUNCTION stream.guard();
CREATE TRIGGER guard_truncate BEFORE TRUNCATE ON stream.handler
    FOR EACH STATEMENT EXECUTE FUNCTION stream.guard();
CREATE TRIGGER turn_off BEFORE INSERT OR UPDATE ON stream.handler
    FOR EACH ROW EXECUTE FUNCTION stream.handler_off();
ALTER TABLE stream.handler ENABLE ALWAYS TRIGGER guard, ENABLE ALWAYS TRIGGER guard_truncate,
    ENABLE ALWAYS TRIGGER turn_off;

CREATE FUNCTION stream.xhandle(
    key stream.stream, grp text, handler regproc, options jsonb DEFAULT NULL)
    RETURNS void
    AS 'MODULE_PATHNAME', 'stream_xhandle' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xhandle IS 'Has the server call a function for the jobs of a group.';
REVOKE EXECUTE ON FUNCTION stream.xhandle FROM PUBLIC;

CREATE PROCEDURE stream.work(
    key stream.stream, grp text, handler regproc, options jsonb DEFAULT NULL,
    idle interval DEFAULT NULL, INOUT done bigint DEFAULT NULL, INOUT failed bigint DEFAULT NULL)
    AS 'MODULE_PATHNAME', 'stream_work' LANGUAGE C;
COMMENT ON PROCEDURE stream.work IS 'Calls a handler for the due jobs of a group, in this session.';

CREATE FUNCTION stream.fatal(reason text) RETURNS void
    AS 'MODULE_PATHNAME', 'stream_fatal' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.fatal IS 'Ends a handler, and makes its job dead without a retry.';

CREATE FUNCTION stream.snooze(delay interval) RETURNS void
    AS 'MODULE_PATHNAME', 'stream_snooze' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.snooze IS
    'Ends a handler, and postpones its job without counting the attempt.';

CREATE FUNCTION stream.handler_rows(
    OUT stream stream.stream, OUT grp text, OUT handler text, OUT options jsonb, OUT state text,
    OUT processes integer, OUT error text)
    RETURNS SETOF record ROWS 10
    AS 'MODULE_PATHNAME', 'stream_handler_rows' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.handler_rows IS 'internal: the rows of stream.handlers';
GRANT EXECUTE ON ROUTINE stream.work, stream.fatal, stream.snooze, stream.handler_rows TO PUBLIC;

CREATE VIEW stream.handlers AS SELECT * FROM stream.handler_rows();
COMMENT ON VIEW stream.handlers IS 'One row per declared handler.';
COMMENT ON COLUMN stream.handlers.stream IS 'name of the stream';
COMMENT ON COLUMN stream.handlers.grp IS 'name of the consumer group';
COMMENT ON COLUMN stream.handlers.handler IS 'name of the function, with its schema';
COMMENT ON COLUMN stream.handlers.options IS 'its options, as xhandle takes them';
COMMENT ON COLUMN stream.handlers.state IS 'idle, running, waiting, failing, off or standby';
COMMENT ON COLUMN stream.handlers.processes IS 'processes that are running it';
COMMENT ON COLUMN stream.handlers.error IS 'what is wrong with it or its jobs';
GRANT SELECT ON stream.handlers TO PUBLIC;

CREATE FUNCTION stream.check_publications() RETURNS void
    LANGUAGE C AS 'MODULE_PATHNAME', 'stream_check_publications';
SELECT stream.check_publications();
DROP FUNCTION stream.check_publications();

-- ALTER DEFAULT PRIVILEGES applies to our relations too.  Access to the internal tables bypasses
-- the privileges of streams, and a trigger on one of our views would run as whoever writes to it.
-- Such grants are revoked on the relations that this transaction created.  On older relations they
-- may be deliberate, as for a backup role, so an update only reports them.  Earlier scripts can
-- run in the same transaction, and have dealt with their own tables.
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
               d.xmin = e.xmin AND (c.relkind = 'v' OR c.relname = 'handler')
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

-- A backup role that can read the journal can go on making dumps, so it may read the dumped tables
-- that this transaction has created.  These grants are the user's, so they must not count as initial
-- privileges, which pg_dump omits.
DO $$
DECLARE
    created regclass;
    grantee text;
BEGIN
    FOR created, grantee IN
        SELECT d.objid, CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END
        FROM pg_catalog.pg_extension e
        JOIN pg_catalog.pg_depend d ON d.refobjid = e.oid AND d.deptype = 'e' AND d.xmin = e.xmin
        JOIN pg_catalog.pg_class c ON c.tableoid = d.classid, pg_catalog.aclexplode(c.relacl) a
        WHERE e.extname = 'stream' AND d.objid = ANY (e.extconfig)
            AND c.oid = 'stream.journal_1'::regclass::oid AND a.grantee <> c.relowner
            AND a.privilege_type = 'SELECT'
    LOOP
        EXECUTE pg_catalog.format('GRANT SELECT ON %s TO %s', created, grantee);
        DELETE FROM pg_catalog.pg_init_privs
        WHERE classoid = 'pg_catalog.pg_class'::regclass::oid AND objoid = created::oid;
    END LOOP;
END $$;
