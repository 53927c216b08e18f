-- What an application of 0.4.0 adds to that of 0.3.0.
SET search_path = public, stream;

-- Declarations, with each new group option.
SELECT xdeclare('declared', '{"maxlen": 1000, "maxage": "3650 days", "refs": "ACKED"}');
SELECT count(xadd('declared', pack_text(json_build_object('n', n)), n || '-0'))
FROM generate_series(1, 20) n;
SELECT xgroup_declare('declared', 'rate', '{"rate": 100, "rate_period": "1 hour", "burst": 10}'),
    xgroup_declare('declared', 'active', '{"max_active": 2}'),
    xgroup_declare('declared', 'paused', '{"paused_until": "2999-01-01 00:00+00"}'),
    xgroup_declare('declared', 'jitter', '{"backoff": ["1 day"], "jitter": 0.5}');
SELECT count(*) FROM xreadgroup('declared', 'active', 'c', count => 2);
SELECT xnack('declared', 'jitter', 'FAIL', id) FROM xreadgroup('declared', 'jitter', 'c', count => 2);
SELECT xschedule('declared', pack_text('{"n": 0}'), '2999-01-01 00:00+00');
SELECT xdel('declared', '20-0');
CALL compact('declared');

-- Changes that are only in the journal, after a switchover that was called off.
CALL fence();
CALL unfence();
SELECT xgroup_declare('declared', 'journal',
    '{"rate": 5, "max_active": 2, "jitter": 0.1, "paused_until": "2998-01-01 00:00+00"}');
CREATE TABLE exports AS SELECT xexport('declared') AS payload;
SELECT ximport('imported', payload) FROM exports;
INSERT INTO keys VALUES ('declared');

-- Side keys, as the Redis port stores them.
SET stream.repair = on;
INSERT INTO redis_keys VALUES
    ('maker', 'maker'::regrole, NULL, NULL, 's', 'string', '', '', 'value'),
    ('maker', 'maker'::regrole, 32472144000000, NULL, 'h', 'hash', '', '', ''),
    ('maker', 'maker'::regrole, NULL, NULL, 'h', 'hash', 'mfield', 'field', 'value');
RESET stream.repair;

CREATE VIEW answers.declared AS
    SELECT o::text FROM options o WHERE stream IN ('declared', 'imported');
CREATE VIEW answers.redeclare AS
    SELECT xdeclare('declared', '{"maxlen": 1000}'),
        xgroup_declare('declared', 'active', '{"max_active": 2}');
-- Each of these groups is at a limit.  A delivery would show in later answers, as an attempt.
CREATE VIEW answers.limits AS
    SELECT key, grp, (SELECT count(*) FROM xreadgroup(key, grp, 'd', count => 10))
    FROM unnest('{declared,imported}'::text[]) key, unnest('{active,paused,journal}'::text[]) grp;
CREATE FUNCTION import() RETURNS SETOF text LANGUAGE sql AS $$
    SELECT stream.ximport('again', payload) FROM exports;
    SELECT id || ' ' || stream.unpack_text(fields) FROM stream.xrange('again') $$;
CREATE VIEW answers.import AS SELECT import();
CREATE VIEW answers.side_keys AS
    SELECT owner::text, expires_ms, type, key, member, value FROM redis_keys;
CREATE VIEW answers.fence AS SELECT fenced FROM last_change();
