-- Functions that only the programs and dumps of earlier releases name.  Each calls the current
-- function with the caller's privileges, so a REVOKE on that one covers both.

-- The update script that 0.2.0 shipped gave these names to functions that had dependent objects.
CREATE OR REPLACE FUNCTION stream.xadd_0_1(
    key stream.stream, fields stream.streamfields, id stream.streampos DEFAULT '*',
    mkstream boolean DEFAULT true, maxlen bigint DEFAULT NULL,
    minid stream.streampos DEFAULT NULL, approx boolean DEFAULT false,
    trim_limit bigint DEFAULT NULL, refs text DEFAULT 'DELREF',
    producer text DEFAULT NULL, iid text DEFAULT NULL)
    RETURNS stream.streamid LANGUAGE sql
    RETURN stream.xadd(key, fields, id, mkstream, maxlen, minid, approx, trim_limit, refs,
                       producer, iid);

CREATE OR REPLACE FUNCTION stream.xcfgset_0_1(
    key stream.stream, idmp_duration interval DEFAULT NULL, idmp_maxsize bigint DEFAULT NULL,
    node_max_bytes bigint DEFAULT NULL, node_max_entries bigint DEFAULT NULL)
    RETURNS void LANGUAGE sql
    RETURN stream.xcfgset(key, idmp_duration, idmp_maxsize, node_max_bytes, node_max_entries);

CREATE OR REPLACE FUNCTION stream.xgroup_set_0_1(
    key stream.stream, grp text, retry interval DEFAULT NULL, max_deliveries bigint DEFAULT NULL,
    dead_letter text DEFAULT NULL, in_order boolean DEFAULT NULL)
    RETURNS void LANGUAGE sql
    RETURN stream.xgroup_set(key, grp, retry, max_deliveries, dead_letter, in_order);

CREATE OR REPLACE FUNCTION stream.xnack_0_1(
    key stream.stream, grp text, mode text, ids stream.streamids, retrycount bigint DEFAULT NULL,
    force boolean DEFAULT false, delay interval DEFAULT NULL)
    RETURNS bigint LANGUAGE sql
    RETURN stream.xnack(key, grp, mode, ids, retrycount, force, delay);

DO $do$
DECLARE
    suffix text;
BEGIN
    FOREACH suffix IN ARRAY ARRAY['', '_0_1'] LOOP
        EXECUTE format($$
            CREATE OR REPLACE FUNCTION stream.groups_rows%1$s(
                OUT stream stream.stream, OUT grp text, OUT consumers bigint, OUT pending bigint,
                OUT last_delivered_id stream.streamid, OUT entries_read bigint, OUT lag bigint,
                OUT released bigint, OUT in_flight bigint, OUT in_order boolean, OUT retry interval,
                OUT max_deliveries bigint, OUT dead_letter stream.stream, OUT delivered bigint,
                OUT redelivered bigint, OUT acked bigint, OUT dead bigint,
                OUT lag_seconds double precision, OUT oldest_undelivered stream.streamid,
                OUT oldest_idle interval)
                RETURNS SETOF record LANGUAGE sql PARALLEL RESTRICTED
            BEGIN ATOMIC
                SELECT stream, grp, consumers, pending, last_delivered_id, entries_read, lag,
                       released, in_flight, in_order, retry, max_deliveries, dead_letter, delivered,
                       redelivered, acked, dead, lag_seconds, oldest_undelivered, oldest_idle
                FROM stream.group_rows();
            END;
            CREATE OR REPLACE FUNCTION stream.pending_rows%1$s(
                OUT stream stream.stream, OUT grp text, OUT id stream.streamid, OUT consumer text,
                OUT idle interval, OUT deliveries bigint, OUT due timestamptz)
                RETURNS SETOF record LANGUAGE sql PARALLEL RESTRICTED
            BEGIN ATOMIC
                SELECT stream, grp, id, consumer, idle, deliveries, due FROM stream.record_rows();
            END$$, suffix);
    END LOOP;
END $do$;

-- 0.1.0 had refs before trim_limit.  The update leaves stored calls with this function.
CREATE OR REPLACE FUNCTION stream.xadd_many_0_1(
    key stream.stream, entries stream.streamfields[], ids stream.streamid[] DEFAULT NULL,
    mkstream boolean DEFAULT true, maxlen bigint DEFAULT NULL,
    minid stream.streampos DEFAULT NULL, approx boolean DEFAULT false,
    refs text DEFAULT 'DELREF', trim_limit bigint DEFAULT NULL,
    producer text DEFAULT NULL, iids text[] DEFAULT NULL)
    RETURNS SETOF stream.streamid LANGUAGE sql
BEGIN ATOMIC
    SELECT * FROM stream.xadd_many(key, entries, ids, mkstream, maxlen, minid, approx, trim_limit,
                                   refs, producer, iids);
END;

-- Positional calls in that order.  The types of approx and refs make this overload lose wherever
-- the current order fits too.
CREATE DOMAIN stream.legacy_boolean AS boolean;
COMMENT ON DOMAIN stream.legacy_boolean IS 'boolean as an argument in the calls of 0.1.0';
CREATE FUNCTION stream.xadd_many(
    key stream.stream, entries stream.streamfields[], ids stream.streamid[], mkstream boolean,
    maxlen bigint, minid stream.streampos, approx stream.legacy_boolean, refs stream.legacy_text,
    trim_limit bigint DEFAULT NULL, producer text DEFAULT NULL, iids text[] DEFAULT NULL)
    RETURNS SETOF stream.streamid LANGUAGE sql
BEGIN ATOMIC
    SELECT * FROM stream.xadd_many(key, entries, ids, mkstream, maxlen, minid, approx::boolean,
                                   trim_limit, refs::text, producer, iids);
END;
GRANT EXECUTE ON FUNCTION stream.xadd_many(
    stream.stream, stream.streamfields[], stream.streamid[], boolean, bigint, stream.streampos,
    stream.legacy_boolean, stream.legacy_text, bigint, text, text[]) TO PUBLIC;

DO $$
DECLARE
    f regprocedure;
BEGIN
    FOR f IN SELECT oid FROM pg_proc WHERE pronamespace = 'stream'::regnamespace
        AND (proname ~ '_0_1$|^(groups|pending)_rows$|^legacy_|^streamfields_exists$|^(min|max)$'
             OR 'stream.legacy_boolean'::regtype = ANY (proargtypes))
        AND oid IN (SELECT objid FROM pg_depend WHERE classid = pg_proc.tableoid AND deptype = 'e')
    LOOP
        EXECUTE format('COMMENT ON ROUTINE %s IS %L', f, 'Kept for compatibility with 0.1.0.');
    END LOOP;
END $$;

