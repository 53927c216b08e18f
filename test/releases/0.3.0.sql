-- What an application of 0.3.0 adds to that of 0.2.0.
SET search_path = public, stream;

-- Packed JSON and rows, in nodes that are stored compressed.
CREATE TYPE item AS (sku text, price numeric, tags text[]);
SELECT count(xadd('packed', pack_json(jsonb_build_object(
    'n', n, 'text', n::text, 'none', NULL, 'customer', jsonb_build_object('id', n % 7),
    'pad', repeat('compressible ', 40))), n || '-0'))
FROM generate_series(1, 300) n;
SELECT xadd('packed', pack_json('[1, "two"]'), '301-0');
SELECT xadd('rows', pack_row(('a', 5.10, '{x,y}')::item), '1-0');

-- A nested order key, a consumer TTL, and the dead letters of a stream that is then renamed.
SELECT xgroup_create('packed', 'nested'), xgroup_set('packed', 'nested', order_key => 'customer.id'),
    xgroup_set_consumer_ttl('packed', 'nested', '30 days');
SELECT count(*) FROM xconsume('packed', 'nested', 'c', count => 5);
SELECT xextend('packed', 'nested', 'c', id) FROM xreadgroup('packed', 'nested', 'c', count => 3);
SELECT xack_owned('packed', 'nested', 'c', '6-0'),
    xnack_owned('packed', 'nested', 'c', 'FAIL', '7-0', delay => '1 day', reason => 'later');
SELECT xadd('before', fields('n', n), n || '-0') FROM generate_series(1, 4) n;
SELECT xgroup_create('before', 'g'),
    xgroup_set('before', 'g', max_deliveries => 1, dead_letter => 'letters');
SELECT xnack('before', 'g', 'FAIL', id) FROM xreadgroup('before', 'g', 'c', count => 1);
SELECT xnack('before', 'g', 'FAIL', id) FROM xreadgroup('before', 'g', 'c', count => 1);
SELECT xrename('before', 'renamed');
SELECT count(*) FROM xreadgroup('renamed', 'g', 'c', count => 1);

SELECT xexpireat('rows', '2999-01-01 00:00+00'), xcfgset('rows', publish => true);
SELECT xschedule('packed', pack_json('{"n": 0}'), '2999-01-01 00:00+00', dedup_key => 'once');
SELECT xadd('automatic', '{"a":"1"}', producer => 'p');
SELECT xcopy('renamed', 'copied'), xrestore('restored', xdump('packed'));
GRANT EXECUTE ON PROCEDURE redis_serve TO reader;

-- A checkpoint, then changes that are only in the journal.
CALL fold();
BEGIN;
SELECT xadd('packed', pack_json('{"n": 302}'), '302-0'), xdel('packed', '100-0');
PREPARE TRANSACTION 'finished';
COMMIT PREPARED 'finished';
SELECT xgroup_set_consumer_ttl('renamed', 'g', '60 days'), xexpireat('copied', '2998-01-01 00:00+00');
INSERT INTO keys VALUES ('packed'), ('rows'), ('renamed'), ('letters'), ('copied'), ('restored');

-- Histories of views, and a table with the row type of one.
CREATE TABLE queue_history AS SELECT now() AS at, * FROM queues WITH NO DATA;
CREATE TABLE group_history (row stream.groups);
INSERT INTO group_history SELECT g FROM groups g WHERE stream = 'packed';
CREATE FUNCTION record_history() RETURNS bigint LANGUAGE sql AS $$
    INSERT INTO queue_history SELECT now(), * FROM stream.queues;
    SELECT count(*) FROM queue_history $$;
CREATE VIEW answers.history AS SELECT record_history(), (row).grp FROM group_history;

CREATE VIEW answers.packed AS
    SELECT id, unpack_json(fields) - 'pad' AS message, fields -> 'customer' ->> 'id' AS customer,
        fields #>> '{customer,id}' AS path
    FROM xrange('packed', '295');
CREATE VIEW answers.unpacked AS SELECT unpack_row(NULL::item, fields) FROM xrange('rows');
CREATE VIEW answers.options AS
    SELECT stream, grp, consumer_ttl, extract(epoch FROM expires_at) AS expires, publish
    FROM streams LEFT JOIN groups USING (stream);
CREATE VIEW answers.queues AS
    SELECT stream, grp, waiting, active, retrying, delayed, dead FROM queues
    WHERE stream IN ('packed', 'renamed', 'copied', 'restored');
CREATE VIEW answers.jobs AS SELECT state, id, deliveries, consumer FROM xjobs('renamed', 'g');
CREATE VIEW answers.redrive AS SELECT xredrive('renamed', 'g');
CREATE FUNCTION consume() RETURNS SETOF streamid LANGUAGE sql
BEGIN ATOMIC
    SELECT xgroup_create('packed', 'new'),
        set_option('packed', 'new', 'order_key', '"customer.id"');
    -- Since 0.15.0, 302-0 waits for 301-0, because both lack the key.
    SELECT id FROM xconsume('packed', 'new', 'c', count => 100) WHERE id <> '302-0';
END;
CREATE VIEW answers.consume AS SELECT consume();
CREATE VIEW answers.duplicates AS
    SELECT xschedule('packed', '{"n":1}', '2999-06-01 00:00+00', dedup_key => 'once'),
        xadd('automatic', '{"a":"1"}', producer => 'p');
CREATE VIEW answers.port AS
    SELECT role, has_function_privilege(role, 'redis_serve()', 'EXECUTE')
    FROM unnest('{reader,stranger}'::text[]) role;
