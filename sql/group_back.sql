-- A group that is set back, by xgroup_setid or because the stream's last id is,
-- in the transaction that has worked with it.
SET search_path = public, stream;
SELECT count(xadd('back', '{"a":1}', (n || '-0')::streamid)) FROM generate_series(1, 2500) n;
SELECT xgroup_create('back', 'g');
SELECT count(*) FROM xreadgroup('back', 'g', 'a', count => 500);

-- each entry once, also where there are more than are chosen at a time
BEGIN;
SELECT xgroup_delconsumer('back', 'g', 'a'), xgroup_setid('back', 'g', '0');
SELECT count(*), count(DISTINCT id) FROM xreadgroup('back', 'g', 'c', count => 10000);
ROLLBACK;

-- what was read before the cursor was set does not count as read after it
BEGIN;
SELECT count(*) FROM xreadgroup('back', 'g', 'b', count => 5);
SELECT xgroup_setid('back', 'g', '10', entries_read => 10);
SELECT entries_read FROM xinfo_groups('back');
SELECT count(*) FROM xreadgroup('back', 'g', 'b', count => 3);
SELECT entries_read FROM xinfo_groups('back');
COMMIT;
SELECT entries_read FROM xinfo_groups('back');
SELECT xdrop('back');

-- ids that are given out again are nobody's
SELECT xadd('back', '{"a":1}', '1-0'), xadd('back', '{"a":2}', '2-0'), xadd('back', '{"a":5}', '5-0'), xgroup_create('back', 'g');
SELECT count(*) FROM xreadgroup('back', 'g', 'old');
SELECT xgroup_setid('back', 'g', '0'), xdelex('back', '5-0', 'KEEPREF');
SELECT xsetid('back', '2-0', max_deleted_id => '2-0');
SELECT id, consumer FROM xpending('back', 'g');
SELECT xadd('back', '{"new":1}', '5-0');
SELECT id FROM xreadgroup('back', 'g', 'new', noack => true, count => 100);
SELECT id, consumer FROM xpending('back', 'g');
SELECT xdrop('back');
-- nor are those that the transaction which lowers the last id gives out again
SELECT xadd('back', '{"a":1}', '1-0'), xadd('back', '{"a":2}', '2-0'), xadd('back', '{"a":5}', '5-0'), xgroup_create('back', 'g');
SELECT count(*) FROM xreadgroup('back', 'g', 'old');
SELECT xdelex('back', '5-0', 'KEEPREF');
BEGIN;
SELECT xsetid('back', '2-0', max_deleted_id => '2-0');
SELECT id, consumer FROM xpending('back', 'g');
SELECT pending FROM xinfo_groups('back');
SELECT xadd('back', '{"new":1}', '5-0');
SELECT id, consumer FROM xpending('back', 'g');
SAVEPOINT a;
SELECT id, deliveries FROM xreadgroup('back', 'g', 'new');
SELECT id, consumer FROM xpending('back', 'g');
ROLLBACK TO a;
COMMIT;
SELECT id, consumer FROM xpending('back', 'g');
SELECT id, fields FROM xreadgroup('back', 'g', 'old', '0');
SELECT id, fields FROM xreadgroup('back', 'g', 'new');
SELECT xdrop('back');
-- what was claimed above the cursor stays, if the last id does
SELECT xadd('back', '{"a":1}', '1-0'), xadd('back', '{"a":2}', '2-0');
SELECT xsetid('back', '2-0', entries_added => 100), xgroup_create('back', 'g', '0', entries_read => 50);
BEGIN;
SELECT id FROM xclaim('back', 'g', 'c', '0', ARRAY['2-0']::streamid[], force => true);
SELECT xsetid('back', '2-0', entries_added => 2);
SELECT id, consumer FROM xpending('back', 'g');
COMMIT;
SELECT id, consumer FROM xpending('back', 'g');
SELECT xdrop('back');
-- so do committed records above the cursor, and the transaction can acknowledge them
SELECT count(xadd('back', '{"a":1}', (n || '-0')::streamid)) FROM generate_series(1, 4) n;
SELECT xgroup_create('back', 'g');
SELECT id FROM xclaim('back', 'g', 'c', '0', '{2-0,3-0,4-0}', force => true);
SELECT xdelex('back', '4-0', 'KEEPREF');
BEGIN;
SELECT xsetid('back', '3-0', max_deleted_id => '3-0');
SELECT id, consumer FROM xpending('back', 'g');
SELECT pending FROM xinfo_groups('back');
SELECT xack('back', 'g', '{2-0,4-0}');
COMMIT;
SELECT id, consumer FROM xpending('back', 'g');
SELECT xdrop('back');
