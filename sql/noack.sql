-- Reads with noack, and entries that are pending although the group has yet to
-- deliver them: the cursor was set back, or the record was made by force.
SET search_path = public, stream;
CREATE FUNCTION pel(grp text) RETURNS text LANGUAGE sql AS $$
	SELECT string_agg(format('%s:%s:%s', id, consumer, deliveries), ' ') FROM xpending('s', grp) $$;
SELECT count(xadd('s', fields('n', n), n || '-0')) FROM generate_series(1, 6) n;

-- alice works on two, one has been given back: a read with noack leaves her hers
SELECT xgroup_create('s', 'g');
SELECT count(*) FROM xreadgroup('s', 'g', 'alice', count => 3);
SELECT count(*) FROM xclaim('s', 'g', 'alice', '0', '1-0', retrycount => 7);
SELECT xnack('s', 'g', 'FAIL', '3-0');
SELECT xgroup_setid('s', 'g', '0');
BEGIN;
SELECT id, deliveries FROM xreadgroup('s', 'g', 'bob', noack => true, count => 100);
SELECT pel('g');
COMMIT;
SELECT pel('g');
SELECT id FROM xreadgroup('s', 'g', 'bob', noack => true, count => 100);

-- without noack they go to the reader; as pending ones if they are claimed
SELECT xgroup_setid('s', 'g', '0');
SELECT id, deliveries, idle < '1 min' AS idle FROM xreadgroup('s', 'g', 'bob', count => 1, claim => '0');
SELECT id, deliveries FROM xreadgroup('s', 'g', 'bob', count => 1);
SELECT pel('g');

-- what `claim` asks for stays pending with noack, too
SELECT id, deliveries FROM xreadgroup('s', 'g', 'carl', claim => '0', noack => true, count => 100);
SELECT pel('g');

-- a group with retry: what is abandoned or given back is delivered once
SELECT xgroup_create('s', 'h', '4-0');
SELECT xgroup_declare('s', 'h', '{"retry": "1 ms"}');
SELECT count(*) FROM xreadgroup('s', 'h', 'alice');
SELECT xnack('s', 'h', 'FAIL', '6-0');
SELECT count(*) FROM xclaim('s', 'h', 'alice', '0', '5-0', idle => '1 hour');
SELECT id, deliveries FROM xreadgroup('s', 'h', 'bob', noack => true, count => 100);
SELECT pel('h'), acked, redelivered FROM xinfo_groups('s') WHERE name = 'h';
SELECT id FROM xreadgroup('s', 'h', 'bob', noack => true, count => 100);
-- and given back by a rollback it is there again
SELECT xgroup_setid('s', 'h', '5-0');
SELECT count(*) FROM xreadgroup('s', 'h', 'alice');
SELECT count(*) FROM xclaim('s', 'h', 'alice', '0', '6-0', idle => '1 hour');
BEGIN;
SELECT id FROM xreadgroup('s', 'h', 'bob', noack => true, count => 100);
SELECT pel('h');
ROLLBACK;
SELECT pel('h');

SELECT xdrop('s');
DROP FUNCTION pel;
