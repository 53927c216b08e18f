-- What an application of 0.2.0 adds to that of 0.1.0.
SET search_path = public, stream;

SELECT xcreate('limited'), xcreate('queue'), xcfgset('queue', delete_acked => true),
    xcfgset('limited', maxlen => 200, maxage => '10 days', maxbytes => 1000000, refs => 'ACKED');
SELECT xadd('limited', fields('n', n)) FROM generate_series(1, 500) n;
SELECT xadd('queue', (n || '-1')::streamid, fields('customer', n)) FROM generate_series(1, 300) n;
SELECT xgroup_create('queue', g) FROM unnest('{ordered,parking}'::text[]) g;
SELECT xgroup_set('queue', 'ordered', order_key => 'customer', backoff => '{1 hour,1 day}'),
    xgroup_set('queue', 'parking', max_deliveries => 1);
SELECT xnack('queue', 'ordered', 'FAIL', id, reason => 'timeout')
FROM xreadgroup('queue', 'ordered', 'c', count => 3);
SELECT xnack('queue', 'parking', 'FATAL', id) FROM xreadgroup('queue', 'parking', 'c', count => 1);
SELECT xack('queue', 'parking', id) FROM xreadgroup('queue', 'parking', 'c', count => 1);
SELECT xadd(key, '{"a":1}', delay => '1 day') FROM unnest('{queue,limited,jobs}'::text[]) key;

-- Checkpoints with tombstones, then changes that are only in the journal.
CALL fold();
SELECT xdel('queue', '50-1');
CALL fold();
SELECT xdel('queue', '60-1'), xgroup_set('queue', 'parking', paused => true);
SELECT xcfgset('limited', maxlen => 600);

CREATE FOREIGN TABLE queue (id streamid, at timestamptz, customer int) SERVER stream;
CREATE TABLE orders (n int PRIMARY KEY);
CREATE TRIGGER capture AFTER INSERT ON orders FOR EACH ROW EXECUTE FUNCTION xcapture('orders');
INSERT INTO orders VALUES (1);
INSERT INTO keys VALUES ('limited'), ('queue'), ('orders');
INSERT INTO info_fields
    SELECT name FROM jsonb_object_keys(xinfo_stream('limited') || xinfo_stream('queue')) name
    WHERE name ~ '^max|refs|acked' EXCEPT TABLE info_fields;

-- Without failing, which in 0.2.0 wrongly left out released entries.
CREATE VIEW answers.policies AS
    SELECT stream, grp, parked, missed, paused, backoff, order_key FROM groups;
CREATE VIEW answers.reasons AS SELECT grp, id, reason FROM pending WHERE stream = 'queue';
CREATE VIEW answers.delayed AS TABLE delayed;
CREATE VIEW answers.foreign_table AS
    SELECT *, id::date AS day FROM queue WHERE id < timestamptz '1970-01-01 00:00:00.07+00';
CREATE FUNCTION change_tables() RETURNS SETOF text LANGUAGE sql
BEGIN ATOMIC
    INSERT INTO orders VALUES (2);
    INSERT INTO queue(customer) VALUES (0);
    SELECT xadd('orders', '{"a":1}', delay => '1 day');
    UPDATE delayed SET due = now() - interval '1 hour' WHERE stream = 'queue';
    SELECT add_due(), keep_limits();
    DELETE FROM delayed WHERE stream = 'jobs';
    SELECT concat_ws(' ', fields ->> 'n', fields ->> 'tg_op', fields ->> 'tg_table', xlen('queue'),
                     (SELECT count(*) FROM delayed))
    FROM xrange('orders');
END;
CREATE VIEW answers.changes AS SELECT change_tables();
