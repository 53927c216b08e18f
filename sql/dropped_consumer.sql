-- A transaction sees that it has deleted a consumer, together with the consumer's pending entries.
\pset format unaligned
\pset tuples_only on
SET search_path = public, stream;
CREATE ROLE regress_packer;
GRANT INSERT ON streams TO regress_packer;
SET ROLE regress_packer;

-- Consumer "gone" has entries 1 and 2, and "stays" has 3.
SELECT FROM xgroup_declare('boxes', 'g');
SELECT count(xadd('boxes', fields('n', n), n || '-0')) FROM generate_series(1, 3) n;
SELECT count(*) FROM xreadgroup('boxes', 'g', 'gone', count => 2);
SELECT count(*) FROM xreadgroup('boxes', 'g', 'stays');

-- ACKED removes what was deleted with the consumer.
BEGIN;
SELECT xgroup_delconsumer('boxes', 'g', 'gone', false);
SAVEPOINT deleted;
SELECT * FROM xdelex('boxes', '{1-0,3-0}'::streamid[], 'ACKED');
ROLLBACK TO deleted;
SELECT xtrim('boxes', maxlen => 0, refs => 'ACKED');
ROLLBACK;

-- It keeps what the consumer has released.
BEGIN;
SELECT xgroup_delconsumer('boxes', 'g', 'gone', true);
SELECT xtrim('boxes', maxlen => 0, refs => 'ACKED');

-- A second deletion of the name neither removes released entries...
SELECT xgroup_createconsumer('boxes', 'g', 'gone'), xgroup_delconsumer('boxes', 'g', 'gone', false);
SELECT array(SELECT id FROM xpending('boxes', 'g'));
ROLLBACK;

-- ...nor releases removed ones.
BEGIN;
SELECT xgroup_delconsumer('boxes', 'g', 'gone', false);
SELECT xgroup_createconsumer('boxes', 'g', 'gone'), xgroup_delconsumer('boxes', 'g', 'gone', true);
SELECT array(SELECT id FROM xpending('boxes', 'g'));
SELECT count(*) FROM xconsume('boxes', 'g', 'next');
SELECT xtrim('boxes', maxlen => 0, refs => 'ACKED');
COMMIT;
SELECT array(SELECT id FROM xpending('boxes', 'g')), array(SELECT id FROM xrange('boxes'));

SELECT xdrop('boxes');
RESET ROLE;
DROP OWNED BY regress_packer;
DROP ROLE regress_packer;
