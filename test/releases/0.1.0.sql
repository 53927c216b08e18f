-- An application of 0.1.0.  The views in schema answers must keep their rows through an upgrade.
-- They are read in a transaction that rolls back.
SET search_path = public, stream;
CREATE SCHEMA answers;
SELECT to_regoperator('stream.?(streamfields, text)') IS NOT NULL AS is_first_script \gset

-- Every kind of stored change.
SELECT count(xadd('mixed', fields('n', n, 'v', repeat('v', n % 90)), n || '-1'))
FROM generate_series(1, 2000) n;
SELECT xgroup_create('mixed', g, in_order => g <> 'loose')
FROM unnest('{g,loose,gap,noack,moved,destroyed}'::text[]) g;
SELECT xgroup_set('mixed', 'g', '1 day', 1000, 'dead'), xgroup_destroy('mixed', 'destroyed');
SELECT count(xack('mixed', 'g', id)) FROM xreadgroup('mixed', 'g', 'a', count => 600)
WHERE (fields ->> 'n')::int % 3 = 0;
SELECT count(*) FROM xreadgroup('mixed', 'loose', 'b', count => 150);
SELECT count(*) FROM xreadgroup('mixed', 'noack', 'c', count => 1500, noack => true);
SELECT xnack('mixed', 'g', 'FAIL', '{200-1,202-1}'),
    xnack('mixed', 'g', 'SILENT', '203-1', delay => '1 day');
SELECT xgroup_delconsumer('mixed', 'loose', 'b'), xgroup_setid('mixed', 'moved', '900');
SELECT xdel('mixed', array(SELECT id FROM xrange('mixed', '550', '850')));
SELECT * FROM xdelex('mixed', '205-1', 'KEEPREF');
SELECT xtrim('mixed', minid => '20'), xtrim('mixed', minid => '30', refs => 'KEEPREF');
SELECT count(xadd('capped', fields('n', n), maxlen => 100)) FROM generate_series(1, 500) n;
SELECT xcreate('producers'), xcfgset('producers', '1 day', 1000, 2000, 20);
SELECT count(xadd('producers', fields('n', n), producer => 'p' || n % 3, iid => n::text))
FROM generate_series(1, 200) n;
SELECT xadd('large', fields('v', repeat('x', 100000))), xadd('dropped', '{"a":1}'), xcreate('old');
SELECT xdrop('dropped'), xrename('old', 'empty'), xsetid('empty', '7-7', 5, '3-3');
SELECT xadd('jobs', fields('n', n), '1-' || n) FROM generate_series(1, 9) n;
SELECT xgroup_create('jobs', 'g');
SELECT * FROM xreadgroup('jobs', 'g', 'first', count => 2);
SELECT * FROM xreclaim('jobs', 'g', '0', 1, 'jobs-dead');
SELECT * FROM xreadgroup('jobs', 'g', 'first', count => 4);
SELECT * FROM xclaim('jobs', 'g', 'second', '0', '1-4', retrycount => 7);
SELECT * FROM xautoclaim('jobs', 'g', 'third', '0', count => 1);
SELECT * FROM xackdel('jobs', 'g', '1-5');
SELECT xgroup_createconsumer('jobs', 'g', 'idle');
SELECT xgroup_set('jobs', 'g', max_deliveries => 100, dead_letter => 'jobs-dead');
INSERT INTO append(key, fields) VALUES ('binary', fields_from('{a}', ARRAY['\x00ff'::bytea]));
SELECT xgrant('jobs', 'SELECT, UPDATE', 'reader'), xowner('binary', 'maker'),
    xgrant_default('SELECT', 'reader', 'maker');

CREATE TABLE keys AS SELECT stream AS key FROM streams;
CREATE TABLE info_fields AS
    SELECT name FROM jsonb_object_keys(xinfo_stream('jobs')) name
    WHERE name !~ 'radix|memory|duplicates';
CREATE VIEW answers.entries AS
    SELECT key, xlen(key), xtail(key), xcount(key),
        (SELECT md5(string_agg(streamid_send(id) || streamfields_send(fields), ''))
         FROM xrange(key))
    FROM keys;
-- Before 0.15.0, a stream without a limit showed DELREF as refs, although it was not set.
CREATE VIEW answers.info AS
    SELECT key, name, left(info ->> name, 100) FROM keys, xinfo_stream(key) info, info_fields
    WHERE key <> 'binary' AND (name <> 'refs' OR info ->> 'refs' = 'ACKED' OR
        NOT info @> '{"maxlen": 0, "maxage": 0, "maxbytes": 0}');
-- Since 0.6.0, last_delivered_id stays below the oldest waiting entry.
CREATE FUNCTION id_below(id streamid) RETURNS streamid LANGUAGE sql AS $$
    SELECT (CASE WHEN seq > 0 THEN ms || '-' || seq - 1 ELSE ms - 1 || '-0' END)::stream.streamid
    FROM CAST(split_part(id::text, '-', 1) AS numeric) ms,
        CAST(split_part(id::text, '-', 2) AS numeric) seq $$;
CREATE VIEW answers.groups AS
    SELECT stream, grp, lag, oldest_undelivered, pending, released, consumers,
        least(last_delivered_id, id_below(oldest_undelivered)) AS last_delivered_id,
        delivered, redelivered, acked, dead, retry, max_deliveries, dead_letter, in_order
    FROM groups;
CREATE VIEW answers.consumers AS SELECT stream, grp, consumer, pending FROM consumers;
CREATE VIEW answers.pending AS SELECT stream, grp, id, consumer, deliveries FROM pending;
CREATE VIEW answers.grants AS
    SELECT stream, owner, grantee, privileges FROM streams LEFT JOIN grants USING (stream);
CREATE VIEW answers.duplicate AS
    SELECT xadd('producers', '{"a":1}', producer => 'p1', iid => '100');

-- Objects that depend on ours.
CREATE TABLE events (
    id streamid PRIMARY KEY DEFAULT xadd('events', '{"a":1}', '5-*') CHECK (id > '0-0'),
    body streamfields CHECK (body ->> 'n' <> ''),
    n text GENERATED ALWAYS AS (body ->> 'n') STORED,
    key stream.stream DEFAULT 'events', pos streampos DEFAULT '(1-1', ids streamids DEFAULT '{1,2}'
);
CREATE UNIQUE INDEX ON events ((body ->> 'n')) WHERE id >= '5-0';
CREATE INDEX ON events USING hash (id);
CREATE INDEX ON events USING brin (id);
CREATE INDEX ON events (body);
INSERT INTO events(body) SELECT fields('n', n) FROM generate_series(1, 5) n;
CREATE TABLE notes (id streamid REFERENCES events) PARTITION BY RANGE (id);
CREATE TABLE early_notes PARTITION OF notes FOR VALUES FROM ('0-0') TO ('5-3');
INSERT INTO notes VALUES ('5-1');
CREATE POLICY recent ON events USING (id <> '5-0');
CREATE MATERIALIZED VIEW bounds AS SELECT min(id), max(id) FROM events;

CREATE VIEW answers.events AS
    SELECT *, id = '5-1' AS eq, id <> '5-1' AS ne, id < '5-1' AS lt, id <= '5-1' AS le,
        id IN ('5-1', '5-2') AS listed, (id, n) > ('5-1', '1') AS after, id::timestamptz AS at,
        id IN (SELECT id FROM notes) AS noted
    FROM events, bounds;
CREATE FUNCTION add_event(n int) RETURNS SETOF streamid LANGUAGE sql AS $$
    INSERT INTO events(body) VALUES (fields('n', n))
    ON CONFLICT ((body ->> 'n')) WHERE id >= '5-0' DO NOTHING RETURNING id $$;
CREATE VIEW answers.insert AS SELECT n, add_event(n) FROM generate_series(5, 6) n;

-- Set an option with the function that the installed version has for it.
CREATE FUNCTION set_option(key text, grp text, name text, value jsonb) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    target text = concat_ws(', ', quote_literal(key), quote_literal(grp));
BEGIN
    IF to_regproc('stream.xdeclare') IS NULL THEN
        EXECUTE format('SELECT stream.%s(%s, %I => %L)',
            CASE WHEN grp IS NULL THEN 'xcfgset' ELSE 'xgroup_set' END, target, name, value ->> 0);
    ELSE
        EXECUTE format('SELECT stream.%s(%s, %L)',
            CASE WHEN grp IS NULL THEN 'xdeclare' ELSE 'xgroup_declare' END, target,
            jsonb_build_object(name, value));
    END IF;
END $$;

-- Stored calls of the functions whose signatures 0.2.0 changed.
CREATE FUNCTION work() RETURNS text LANGUAGE sql
BEGIN ATOMIC
    SELECT xadd('w', '{"a":1}', '1-0', true, 9, NULL, true, 100, 'KEEPREF', NULL, NULL);
    SELECT xadd('w', '2-0', 'a', '1');
    SELECT set_option('w', NULL, 'idmp_maxsize', '10'), xgroup_create('w', 'g');
    SELECT set_option('w', 'g', 'retry', '"1 hour"');
    SELECT count(*) FROM xreadgroup('w', 'g', 'c');
    SELECT xnack('w', 'g', 'FAIL', '2-0', 3, false, '1 hour');
    SELECT concat_ws(' ', xlen('w'), xinfo_stream('w') ->> 'idmp-maxsize', pending, released, retry)
    FROM xinfo_groups('w');
END;
CREATE VIEW answers.work AS SELECT work();

\if :is_first_script
    ALTER TABLE events ADD CHECK (body ? 'n' AND body <> '{"n":0}');
    CREATE VIEW answers.fields AS
        SELECT id, body ? 'n' AS has, body ? key AS lacks, body = fields('n', 2) AS eq,
            body < '{"n":2}' AS lt, body <= '{"n":2}' AS le, body > '{"n":2}' AS gt,
            body >= '{"n":2}' AS ge, body IN ('{"n":1}', '{"n":3}') AS listed
        FROM events;
    GRANT CREATE ON SCHEMA stream TO maker;
\else
    -- In 0.1.0 such a call stops the update; see updates.pl.
    CREATE VIEW answers.many AS
        SELECT xadd_many('m', ARRAY[fields('a', 1)], '{1-0}') plain,
            xadd_many('m', ARRAY[fields('a', 1)], '{2-0}', maxlen => 9, approx => true,
                      trim_limit => 100) limited,
            xadd_many('m', ARRAY[fields('a', 1)], '{3-0}', maxlen => 1, refs => 'KEEPREF') kept;
    GRANT INSERT ON streams TO maker;
\endif

-- Privileges.  The first GRANT makes a dump name every signature.
GRANT EXECUTE ON ALL ROUTINES IN SCHEMA stream TO maker WITH GRANT OPTION;
SELECT format('REVOKE EXECUTE ON FUNCTION %s FROM PUBLIC', oid::regprocedure) FROM pg_proc
WHERE proname IN ('xadd_many', 'xcfgset', 'xgroup_set', 'xnack', 'xdrop') \gexec
GRANT EXECUTE ON FUNCTION xnack TO reader;
REVOKE SELECT ON activity, groups FROM PUBLIC;
GRANT SELECT ON groups, journal_0 TO reader;

CREATE FUNCTION permits(role text, query text) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
    PERFORM set_config('role', role, true);
    EXECUTE query;
    RAISE EXCEPTION 'roll back';
EXCEPTION
    WHEN insufficient_privilege THEN RETURN false;
    WHEN raise_exception THEN RETURN true;
END $$;
SELECT xgroup_create('open', 'g', mkstream => true), xgrant('open', 'ALL', '-');
CREATE VIEW answers.privileges AS
    SELECT role, query, permits(role, query) FROM unnest('{maker,reader,stranger}'::text[]) role,
        unnest(ARRAY[
            $$SELECT xadd('open', fields('a', 'b'))$$,
            $$SELECT xadd_many('open', ARRAY[fields('a', 1)])$$,
            $$SELECT set_option('open', 'g', 'retry', '"1 hour"')$$,
            $$SELECT xnack('open', 'g', 'FAIL', '1-0')$$,
            $$SELECT set_option('binary', NULL, 'idmp_maxsize', '10')$$,
            $$SELECT xdrop('none')$$,
            $$SELECT max(id) FROM xrange('jobs') WHERE id > '1-1'$$,
            'TABLE activity', 'TABLE groups', 'TABLE pending', 'TABLE streams',
            'TABLE journal_0']) query;
