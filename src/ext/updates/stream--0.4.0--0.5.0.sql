\echo Use "ALTER EXTENSION stream UPDATE" to load this file. \quit

-- In 0.1.0, ordinary roles could have functions in schema stream.  Keep those out of the lookup.
SET LOCAL search_path = pg_catalog, pg_temp;

-- NULL still means 100, and tells these reads that no count was given.

CREATE OR REPLACE FUNCTION stream.xreadgroup(
    key stream.stream, grp text, consumer text, pos stream.streampos DEFAULT '>',
    count bigint DEFAULT NULL, block interval DEFAULT NULL, noack boolean DEFAULT false,
    claim interval DEFAULT NULL)
    RETURNS TABLE (key stream.stream, id stream.streamid, fields stream.streamfields,
                   idle interval, deliveries bigint)
    AS 'MODULE_PATHNAME', 'stream_xreadgroup' LANGUAGE C VOLATILE PARALLEL UNSAFE ROWS 100;

CREATE OR REPLACE FUNCTION stream.xreadgroup_many(
    keys text[], grp text, consumer text, pos stream.streampos[] DEFAULT NULL,
    count bigint DEFAULT NULL, block interval DEFAULT NULL, noack boolean DEFAULT false,
    claim interval DEFAULT NULL, maxcount bigint DEFAULT NULL)
    RETURNS TABLE (key stream.stream, id stream.streamid, fields stream.streamfields,
                   idle interval, deliveries bigint)
    AS 'MODULE_PATHNAME', 'stream_xreadgroup_many' LANGUAGE C VOLATILE PARALLEL UNSAFE;

CREATE OR REPLACE FUNCTION stream.xreadgroup_bounded(
    keys text[], grp text, consumer text, pos stream.streampos[] DEFAULT NULL,
    count bigint DEFAULT NULL, block interval DEFAULT NULL, noack boolean DEFAULT false,
    claim interval DEFAULT NULL, maxcount bigint DEFAULT NULL, maxsize bigint DEFAULT NULL)
    RETURNS TABLE (key stream.stream, id stream.streamid, fields stream.streamfields,
                   idle interval, deliveries bigint)
    AS 'MODULE_PATHNAME', 'stream_xreadgroup_bounded' LANGUAGE C VOLATILE PARALLEL UNSAFE;

CREATE OR REPLACE FUNCTION stream.xconsume(
    key stream.stream, grp text, consumer text, count bigint DEFAULT NULL,
    block interval DEFAULT NULL, claim interval DEFAULT NULL)
    RETURNS TABLE (key stream.stream, id stream.streamid, fields stream.streamfields,
                   idle interval, deliveries bigint)
    AS 'MODULE_PATHNAME', 'stream_xconsume' LANGUAGE C VOLATILE PARALLEL UNSAFE ROWS 100;

CREATE OR REPLACE FUNCTION stream.xjobs(
    key stream.stream, grp text, state text DEFAULT NULL, count bigint DEFAULT NULL)
    RETURNS TABLE (state text, id stream.streamid, fields stream.streamfields, deliveries bigint,
                   consumer text, due timestamptz, error text)
    AS 'MODULE_PATHNAME', 'stream_xjobs' LANGUAGE C VOLATILE PARALLEL RESTRICTED ROWS 100;

CREATE FUNCTION stream.xgroup_keys(key stream.stream, grp text, count bigint DEFAULT 20)
    RETURNS TABLE (key text, waiting bigint, active bigint, retrying bigint, exact boolean)
    AS 'MODULE_PATHNAME', 'stream_xgroup_keys' LANGUAGE C VOLATILE PARALLEL RESTRICTED ROWS 20;
COMMENT ON FUNCTION stream.xgroup_keys IS
    'Lists the values of a group''s key that have the most unfinished jobs.';

COMMENT ON VIEW stream.order_keys IS
    'Groups with an order_key, fair_key or priority_key. A restart or xgroup_set resets the counters.';
COMMENT ON COLUMN stream.order_keys.without_key IS
    'deliveries of new entries that lacked the key, or whose priority was no integer';
COMMENT ON COLUMN stream.order_keys.throttled IS
    'too many overtaken entries, or too little memory, keep the group to id order';

-- Calls for writing a worker.

CREATE FUNCTION stream.xadd_once(
    key stream.stream, fields stream.streamfields, job_key text, at timestamptz DEFAULT NULL,
    replace boolean DEFAULT false)
    RETURNS stream.streamid
    AS 'MODULE_PATHNAME', 'stream_xadd_once' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xadd_once IS
    'Appends or schedules an entry unless its key is in use, and returns its id.';

CREATE FUNCTION stream.xtake(
    key stream.stream, grp text, consumer text, count bigint DEFAULT 100,
    suspects bigint DEFAULT NULL, consume boolean DEFAULT false)
    RETURNS TABLE (key stream.stream, id stream.streamid, fields stream.streamfields,
                   deliveries bigint, more boolean, suspect bigint, alone boolean)
    AS 'MODULE_PATHNAME', 'stream_xtake' LANGUAGE C VOLATILE PARALLEL UNSAFE ROWS 100;
COMMENT ON FUNCTION stream.xtake IS
    'Delivers entries to a worker process, and sets apart those that may have crashed one.';

CREATE PROCEDURE stream.xwaitgroup_many(
    keys text[], grps text[], timeout interval DEFAULT NULL, consumers text[] DEFAULT NULL,
    skip_suspects boolean[] DEFAULT NULL, token bigint DEFAULT NULL,
    INOUT ready integer[] DEFAULT NULL)
    AS 'MODULE_PATHNAME', 'stream_xwaitgroup_many' LANGUAGE C;
COMMENT ON PROCEDURE stream.xwaitgroup_many IS
    'Waits until one of several groups has an entry to deliver.';

CREATE FUNCTION stream.xwake(key stream.stream, grp text, token bigint) RETURNS boolean
    AS 'MODULE_PATHNAME', 'stream_xwake' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xwake IS
    'Ends another session''s xwaitgroup_many, and returns whether it was waiting.';

CREATE FUNCTION stream.xleave(key stream.stream, grp text, consumer text) RETURNS void
    AS 'MODULE_PATHNAME', 'stream_xleave' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xleave IS 'Deletes a consumer unless it has pending entries.';

CREATE FUNCTION stream.undo_settings() RETURNS void
    AS 'MODULE_PATHNAME', 'stream_undo_settings' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.undo_settings IS
    'Restores the settings that were changed since the innermost savepoint.';

-- A role that may not delete consumers still gets its group, without consumer_ttl.
CREATE FUNCTION stream.worker_defaults() RETURNS jsonb
    LANGUAGE sql STABLE PARALLEL SAFE SET search_path = pg_catalog AS $$
    SELECT '{"retry": "1 minute", "backoff": ["1s", "10s", "1min"]}'::jsonb || CASE
        WHEN has_function_privilege('stream.xgroup_set_consumer_ttl'::regproc, 'EXECUTE') AND
             has_function_privilege('stream.xgroup_delconsumer'::regproc, 'EXECUTE')
        THEN '{"consumer_ttl": "1 hour"}'::jsonb ELSE '{}' END $$;
COMMENT ON FUNCTION stream.worker_defaults IS
    'Returns suggested options for the group of a worker.';

-- Each checks EXECUTE on the older function that it stands for, or touches no stream.  Released
-- workers must keep running in a database whose default privileges withhold new functions.
GRANT EXECUTE ON ROUTINE stream.xtake, stream.xwaitgroup_many, stream.xwake, stream.xleave,
    stream.undo_settings, stream.worker_defaults, stream.xadd_once TO PUBLIC;

CREATE FUNCTION stream.memory_use_rows(OUT kind text, OUT bytes bigint)
    RETURNS SETOF record ROWS 4
    AS 'MODULE_PATHNAME', 'stream_memory_use_rows' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.memory_use_rows IS 'internal: the rows of stream.memory_use';
GRANT EXECUTE ON FUNCTION stream.memory_use_rows TO PUBLIC;

CREATE VIEW stream.memory_use AS SELECT * FROM stream.memory_use_rows();
COMMENT ON VIEW stream.memory_use IS 'The shared memory of all databases, by what frees it.';
COMMENT ON COLUMN stream.memory_use.kind IS 'cached, unsaved, held or state';
COMMENT ON COLUMN stream.memory_use.bytes IS 'memory in use';
GRANT SELECT ON stream.memory_use TO PUBLIC;

CREATE PROCEDURE stream.erase(key stream.stream, path text[], value text)
    AS 'MODULE_PATHNAME', 'stream_erase' LANGUAGE C;
COMMENT ON PROCEDURE stream.erase IS
    'Erases the entries that have a value, also delayed and dead ones, from storage and later dumps.';
REVOKE EXECUTE ON PROCEDURE stream.erase FROM PUBLIC;

ALTER TABLE stream.journal_0 ALTER COLUMN bytes SET STATISTICS 0;
ALTER TABLE stream.journal_1 ALTER COLUMN bytes SET STATISTICS 0;
ALTER TABLE stream.journal_dump ALTER COLUMN bytes SET STATISTICS 0;
ALTER TABLE stream.shelf ALTER COLUMN bytes SET STATISTICS 0;
ALTER TABLE stream.state ALTER COLUMN bytes SET STATISTICS 0;
ALTER TABLE stream.prepared ALTER COLUMN bytes SET STATISTICS 0;
ALTER TABLE stream.delay
    ALTER COLUMN fields SET STATISTICS 0,
    ALTER COLUMN dedup_key SET STATISTICS 0;
ALTER TABLE stream.outbox ALTER COLUMN fields SET STATISTICS 0;
ALTER TABLE stream.redis_keys
    ALTER COLUMN key SET STATISTICS 0,
    ALTER COLUMN tag SET STATISTICS 0,
    ALTER COLUMN member SET STATISTICS 0,
    ALTER COLUMN value SET STATISTICS 0;
DELETE FROM pg_catalog.pg_statistic s USING pg_catalog.pg_attribute a, pg_catalog.pg_class c
WHERE (a.attrelid, a.attnum) = (s.starelid, s.staattnum) AND a.attstattarget = 0
    AND c.oid = a.attrelid AND c.relnamespace = 'stream'::pg_catalog.regnamespace;

CREATE OR REPLACE VIEW stream.following AS
    SELECT s.subname AS subscription,
           CASE WHEN flag.stale THEN 'stale'
                WHEN s.oid IS NULL THEN 'unsubscribed' WHEN NOT s.subenabled THEN 'disabled'
                WHEN w.pid IS NULL THEN 'stopped' WHEN t.copied < t.total THEN 'copying'
                ELSE 'streaming' END AS state,
           t.total AS tables, t.copied AS tables_copied, f.applied_lsn, w.last_message,
           (t.total > 0 AND t.copied = t.total OR flag.detached) AND NOT flag.stale AND NOT flag.behind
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
COMMENT ON COLUMN stream.following.state IS
    'unsubscribed, copying, streaming, disabled, stale, or stopped (see the server log)';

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

CREATE OR REPLACE VIEW stream.published AS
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
            AND (pg_catalog.substring(query, 'add-tables"? +''([^'']*)''') ~ 'outbox|[*]') IS NOT FALSE)
    SELECT s.stream, c.publications, r.slots,
           CASE WHEN pg_catalog.cardinality(c.publications) = 0
                     AND NOT EXISTS (SELECT FROM slot WHERE plugin <> 'pgoutput')
                    THEN 'no publication'
                WHEN pg_catalog.cardinality(r.slots) = 0 THEN 'no slot'
                WHEN pg_catalog.cardinality(c.publications) > 0 AND NOT r.known AND r.idle <= u.unread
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
COMMENT ON COLUMN stream.published.slots IS
    'usable logical slots of this database, without those whose reader asks for other tables';
COMMENT ON COLUMN stream.published.problem IS
    'why its entries reach nobody: no publication, no slot or no known slot; otherwise NULL';

-- Finding out why jobs fail, and repairing those that no consumer holds.

CREATE FUNCTION stream.xfailures(key stream.stream, grp text, id stream.streamid DEFAULT NULL)
    RETURNS TABLE (state text, id stream.streamid, error text, failed_at timestamptz)
    AS 'MODULE_PATHNAME', 'stream_xfailures' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.xfailures IS
    'Lists a group''s retrying and dead jobs with the error and time of their last failure.';

-- A status code is the one number that tells causes apart, so it is kept.
CREATE FUNCTION stream.error_cause(error text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN pg_catalog.regexp_replace(
        pg_catalog.regexp_replace(error COLLATE pg_catalog."C",
            '[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}|[[:alnum:]._+-]+@[[:alnum:].-]+',
            '#', 'g'),
        '\m(?=\w*\d)'
        '(?!(?<=(?:HTTP|HTTP/\d|HTTP/\d\.\d|status|code|SQLSTATE)[ :=("''[]{1,4})\w{1,5}\M)'
        '\w+([.:/-]\d\w*)*', '#', 'gi');
COMMENT ON FUNCTION stream.error_cause IS
    'Masks the numbers, ids and addresses in an error message, for grouping.';

-- grp is not of type text, so that a call without all_groups prefers the released function.
CREATE FUNCTION stream.xredrive(
    key stream.stream, grp stream.stream, ids stream.streamids DEFAULT NULL,
    count bigint DEFAULT NULL, all_groups boolean DEFAULT false)
    RETURNS bigint
    AS 'MODULE_PATHNAME', 'stream_xredrive_0_5' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xredrive(stream.stream, stream.stream, stream.streamids, bigint, boolean)
    IS 'Requeues a group''s parked entries and dead letters and returns how many.';

CREATE FUNCTION stream.xrun(
    key stream.stream, grp text, ids stream.streamids, all_groups boolean DEFAULT false)
    RETURNS bigint
    AS 'MODULE_PATHNAME', 'stream_xrun' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xrun IS
    'Makes waiting, retrying, delayed or dead jobs due now and returns how many.';

CREATE FUNCTION stream.xcancel(
    key stream.stream, grp text, ids stream.streamids, all_groups boolean DEFAULT false)
    RETURNS bigint
    AS 'MODULE_PATHNAME', 'stream_xcancel' LANGUAGE C VOLATILE PARALLEL UNSAFE;
COMMENT ON FUNCTION stream.xcancel IS
    'Cancels waiting, retrying, delayed or dead jobs and returns how many.';

-- Views of the work that has been done since startup.

CREATE FUNCTION stream.throughput_rows(
    OUT stream stream.stream, OUT grp text, OUT minute timestamptz, OUT added bigint,
    OUT finished bigint, OUT failed bigint, OUT dead bigint, OUT latency interval)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'stream_throughput_rows' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.throughput_rows IS 'internal: the rows of stream.throughput';
GRANT EXECUTE ON FUNCTION stream.throughput_rows TO PUBLIC;

CREATE VIEW stream.throughput AS SELECT * FROM stream.throughput_rows();
COMMENT ON VIEW stream.throughput IS
    'One row per group and minute of the last hour in which something happened.';
COMMENT ON COLUMN stream.throughput.stream IS 'name of the stream';
COMMENT ON COLUMN stream.throughput.grp IS
    'name of the consumer group; NULL if the stream has none';
COMMENT ON COLUMN stream.throughput.minute IS 'start of the minute';
COMMENT ON COLUMN stream.throughput.added IS 'entries appended to the stream';
COMMENT ON COLUMN stream.throughput.finished IS 'jobs acknowledged';
COMMENT ON COLUMN stream.throughput.failed IS 'attempts released, rolled back or timed out';
COMMENT ON COLUMN stream.throughput.dead IS 'jobs parked or moved to the dead-letter queue';
COMMENT ON COLUMN stream.throughput.latency IS
    'mean time from the append of the finished jobs to their acknowledgement';
GRANT SELECT ON stream.throughput TO PUBLIC;

CREATE FUNCTION stream.progress_rows(
    OUT stream stream.stream, OUT grp text, OUT finished bigint, OUT failed bigint,
    OUT dead bigint, OUT latency_seconds double precision, OUT failed_in_a_row bigint,
    OUT recent_finished bigint, OUT recent_failed bigint,
    OUT last_read timestamptz, OUT last_received timestamptz, OUT last_finished timestamptz,
    OUT last_failed timestamptz, OUT last_missed timestamptz)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'stream_progress_rows' LANGUAGE C VOLATILE PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.progress_rows IS 'internal: the rows of stream.progress';
GRANT EXECUTE ON FUNCTION stream.progress_rows TO PUBLIC;

CREATE VIEW stream.progress AS SELECT * FROM stream.progress_rows();
COMMENT ON VIEW stream.progress IS 'Running totals since startup, and when each group last moved.';
COMMENT ON COLUMN stream.progress.stream IS 'name of the stream';
COMMENT ON COLUMN stream.progress.grp IS 'name of the consumer group';
COMMENT ON COLUMN stream.progress.finished IS 'jobs acknowledged';
COMMENT ON COLUMN stream.progress.failed IS 'attempts released, rolled back or timed out';
COMMENT ON COLUMN stream.progress.dead IS 'jobs parked or moved to the dead-letter queue';
COMMENT ON COLUMN stream.progress.latency_seconds IS
    'time from append to acknowledgement, summed over the finished jobs';
COMMENT ON COLUMN stream.progress.failed_in_a_row IS 'failed attempts since the last finished job';
COMMENT ON COLUMN stream.progress.recent_finished IS
    'jobs acknowledged in the current minute and the five before it';
COMMENT ON COLUMN stream.progress.recent_failed IS 'attempts that failed in that time';
COMMENT ON COLUMN stream.progress.last_read IS
    'when a consumer last read, waited or sent a heartbeat';
COMMENT ON COLUMN stream.progress.last_received IS 'when a consumer last received a job';
COMMENT ON COLUMN stream.progress.last_finished IS 'when a job was last acknowledged';
COMMENT ON COLUMN stream.progress.last_failed IS 'when an attempt last failed';
COMMENT ON COLUMN stream.progress.last_missed IS 'when a trim last removed an unfinished job';
GRANT SELECT ON stream.progress TO PUBLIC;

-- Like dead_letter_count, this runs only when it is selected.  It counts once for each stream.
CREATE FUNCTION stream.delayed_count(key stream.stream, grp text) RETURNS bigint
    AS 'MODULE_PATHNAME', 'stream_delayed_count' LANGUAGE C STABLE STRICT PARALLEL RESTRICTED;
COMMENT ON FUNCTION stream.delayed_count IS 'internal: the delayed column of stream.queues';
GRANT EXECUTE ON FUNCTION stream.delayed_count TO PUBLIC;

CREATE OR REPLACE VIEW stream.queues AS
    SELECT q.stream, q.grp, q.waiting, q.active, q.retrying,
           stream.delayed_count(q.stream, q.grp) AS delayed,
           q.parked OPERATOR(pg_catalog.+) stream.dead_letter_count(q.stream, q.grp) AS dead,
           q.oldest, q.paused
    FROM stream.queue_rows() q;
COMMENT ON VIEW stream.stalled IS 'One row per group and reason why its jobs do not move.';
COMMENT ON COLUMN stream.stalled.reason IS 'why they do not move, such as no consumer';
COMMENT ON COLUMN stream.stalled.oldest IS
    'age of the oldest waiting, active or retrying job; NULL for busy';

COMMENT ON FUNCTION stream.xgroup_create(stream.stream, text, stream.streampos, boolean, bigint,
        boolean, boolean) IS
    'Superseded by xgroup_declare: creates a consumer group that delivers the entries after a position.';
COMMENT ON FUNCTION stream.xjobs(stream.stream, text, text, bigint) IS
    'Superseded for searching by xjob and xjobs_range: lists the jobs of a group by state, with their last error.';
COMMENT ON FUNCTION stream.xgroup_set(stream.stream, text, interval, bigint, text, boolean,
        interval[], boolean, text) IS
    'Superseded by xgroup_declare: sets a group''s retry policy and ordering, or pauses it.';
COMMENT ON FUNCTION stream.xgroup_set_consumer_ttl(stream.stream, text, interval) IS
    'Superseded by xgroup_declare: sets the idle time after which consumers without pending entries are deleted.';
COMMENT ON FUNCTION stream.xcreate(stream.stream, boolean) IS
    'Superseded by xdeclare: creates an empty stream and returns whether it is new.';
COMMENT ON FUNCTION stream.xdump(stream.stream, text) IS
    'Superseded by xexport, except for Redis: serializes a stream and its groups in the format of Redis.';
COMMENT ON FUNCTION stream.xrestore(stream.stream, bytea, boolean, interval) IS
    'Superseded by ximport, except for Redis: creates a stream from the result of xdump or DUMP.';
COMMENT ON FUNCTION stream.xcfgset(stream.stream, interval, bigint, bigint, bigint, bigint,
        interval, bigint, text, boolean) IS
    'Superseded by xdeclare: changes a stream''s retention, deduplication and node settings.';
COMMENT ON FUNCTION stream.xcfgset(stream.stream, stream.switch, bigint, bigint, bigint, bigint,
        interval, bigint, text, boolean, interval) IS
    'Superseded by xdeclare: changes a stream''s retention, deduplication and node settings.';

-- ALTER DEFAULT PRIVILEGES applies to our relations too.  Access to the internal tables bypasses
-- the privileges of streams, and a trigger on one of our views would run as whoever writes to it.
-- Such grants are revoked on the relations that this transaction created.  On older relations they
-- may be deliberate, as for a backup role, so an update only reports them.  This script creates only
-- views.  Earlier ones can run in the same transaction, and have dealt with their own tables.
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
               d.xmin = e.xmin AND c.relkind = 'v'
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
