-- What an application of 0.7.0 adds to that of 0.6.0.
SET search_path = public, stream;

-- Queues with jobs in every state, once in a checkpoint and once only in the journal.
CREATE PROCEDURE run_queue(q text) LANGUAGE plpgsql AS $$
BEGIN
    PERFORM xqueue(q, 'g', '{"retry": "1 day"}'),
        xqueue(q, 'tenants', '{"fair_key": "tenant", "retry": "1 day"}');
    PERFORM xsetid(q, '9000000000000-0');
    PERFORM xadd_json(q, jsonb_build_object('n', n, 'tenant', n % 3, 'zip', '01067')),
        xadd_json(q, json_build_object('n', -n, 'tenant', n % 3, 'none', NULL))
    FROM generate_series(1, 60) n;
    PERFORM xschedule(q, pack_text('{"n": 0}'), '2999-01-01 00:00+00');
    COMMIT;
    PERFORM FROM unnest('{g,tenants}'::text[]) grp, xconsume(q, grp, 'c', count => 30);
    PERFORM xnack(q, 'g', 'FATAL', id, reason => 'never') FROM xreadgroup(q, 'g', 'c', count => 2);
    COMMIT;
    PERFORM xnack(q, 'g', 'FAIL', id, delay => '1 day') FROM xreadgroup(q, 'g', 'c', count => 3);
    PERFORM FROM xreadgroup(q, 'g', 'c', count => 4);
    COMMIT;
    PERFORM xreclaim(q, 'g', '1 day');

    -- The state of a schedule, and a task of Django's, as the libraries write them.
    PERFORM xadd(q || ':periodic:daily', pack_text(json_build_object(
        'definition', 'every 86400000', 'since', 1798761500000, 'last', 1798761600000 + day)),
        maxlen => 1)
    FROM generate_series(0, 86400000, 86400000) day;
    PERFORM xadd_json(q, '{"task":"shop.tasks.welcome","args":[1,"José"],"kwargs":{"n":null},'
        '"rank":-5,"id":"0123","enqueued_at":"2027-01-01T00:00:00+00:00","run_after":null}');
    INSERT INTO keys VALUES (q), (q || '-dead'), (q || ':periodic:daily');
END $$;

-- Messages with members of every kind, at every distance from the end of a block and of the text.
CREATE TABLE messages AS
    SELECT row_number() OVER (ORDER BY n, value COLLATE "C") AS number,
        format('{"%s":%s"%s", "value": %s,"z":%s}',
            repeat('k', 1 + n), repeat(' ', n % 3), repeat('v', n), value, 10 ^ (n % 15)) AS message
    FROM generate_series(0, 66) n, unnest(ARRAY[
        '0', '128', '-1', '1.50', '1e3', '123456789012345678', '12345678901234567890', 'true',
        'false', 'null', '""', '"12"', '"true"', '"é"', '"a\nb"', '[1, {"a": 2}]']) value;
SELECT count(xadd_json('messages', message)) FROM (SELECT * FROM messages ORDER BY number) m;
SELECT xcreate('digests'), xcfgset('digests', '1 day', 10000);
SELECT count(xadd('digests', pack_text(message::json), producer => 'p')) FROM messages;
INSERT INTO keys VALUES ('messages'), ('digests');

CALL run_queue('seven');
CALL fold();
CALL run_queue('seven-late');

CREATE VIEW answers.seven_options AS SELECT o::text FROM options o WHERE stream ~ '^seven';
CREATE VIEW answers.seven_queues AS
    SELECT stream, grp, waiting, active, retrying, delayed, dead FROM queues
    WHERE stream ~ '^seven';
CREATE VIEW answers.seven_jobs AS
    SELECT q, j.state, j.id, j.deliveries, j.error, unpack_text(j.fields)::text
    FROM unnest('{seven,seven-late}'::text[]) q,
        unnest('{waiting,active,retrying,dead}'::text[]) wanted, xjobs(q, 'g', wanted) j;
CREATE VIEW answers.seven_schedules AS
    SELECT q, unpack_text(fields)::text
    FROM unnest('{seven,seven-late}'::text[]) q, xrevrange(q || ':periodic:daily', count => 1);

-- A service declares its queues at every start, which must change nothing.  A new queue gets the
-- defaults that it had.  Before 0.16.0, stream.options showed its group only after the commit.
CREATE FUNCTION start_service() RETURNS SETOF text LANGUAGE sql AS $$
    SELECT stream.xqueue('seven', 'g'), stream.xqueue('seven-new', 'g');
    SELECT o::text FROM stream.options o WHERE stream = 'seven' UNION ALL
    SELECT (name, in_order, retry, max_deliveries, dead_letter)::text
    FROM stream.xinfo_groups('seven-new') $$;
CREATE VIEW answers.seven_start AS SELECT start_service();

-- The same text gives the same bytes, so automatic idempotency ids still find their duplicates.
CREATE FUNCTION add_again() RETURNS TABLE (bytes text, digests bigint) LANGUAGE sql AS $$
    SELECT stream.xadd_json('again', message) FROM (SELECT * FROM messages ORDER BY number) m;
    SELECT count(*) FROM stream.xadd_json_many('again',
        (SELECT '[' || string_agg(message, ',' ORDER BY number) || ']' FROM messages));
    SELECT stream.xadd('digests', stream.pack_text(message::json), producer => 'p') FROM messages;
    SELECT md5(string_agg(stream.streamfields_send(fields), '')) || ' ' ||
        md5(string_agg(stream.unpack_text(fields)::text, '')), stream.xlen('digests')
    FROM stream.xrange('again') $$;
CREATE VIEW answers.seven_bytes AS SELECT * FROM add_again();

-- Stored calls of each xadd_json, and the privileges on them.
CREATE FUNCTION add_each() RETURNS SETOF text LANGUAGE sql
BEGIN ATOMIC
    SELECT xadd_json('each', '{"b": 1, "a": 2}'), xadd_json('each', '{"b": 1, "a": 2}'::json),
        xadd_json('each', '{"b": 1, "a": 2}'::jsonb);
    SELECT fields::text FROM xrange('each');
END;
CREATE VIEW answers.seven_each AS SELECT add_each();
REVOKE EXECUTE ON FUNCTION xadd_json(stream.stream, jsonb), xqueue FROM PUBLIC;
GRANT EXECUTE ON FUNCTION xadd_json(stream.stream, jsonb), xqueue TO reader;
CREATE VIEW answers.seven_privileges AS
    SELECT role, oid::regprocedure::text, has_function_privilege(role, oid, 'EXECUTE')
    FROM unnest('{reader,stranger}'::text[]) role, pg_proc
    WHERE proname = 'xqueue' OR (proname = 'xadd_json' AND pronargs = 2);

-- A join on windows, and a summary.
CREATE VIEW answers.seven_windows AS
    SELECT w.id, count(x.id), (SELECT count(*) || ' ' || max(id) FROM xrange('seven')) AS summary
    FROM xrange('seven') w LEFT JOIN xrange('seven') x ON x.id >= w.id AND x.fields->>'n' LIKE '%1'
    GROUP BY 1;
