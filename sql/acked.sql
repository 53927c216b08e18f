-- ACKED policies on a stream without groups, and ACKED trims of a long finished prefix.
SET search_path = public, stream;
\pset format unaligned
\pset tuples_only on

CREATE PROCEDURE fill(key text) LANGUAGE sql AS $$
	SELECT count(xadd(key, fields('n', n), n || '-0')) FROM generate_series(1, 3000) n $$;

-- Jobs wait for the first group, whatever the limit.
CREATE TABLE limited(key text, retention jsonb);
INSERT INTO limited VALUES
	('age', '{"maxage": "7 days"}'), ('bytes', '{"maxbytes": 1000}'), ('len', '{"maxlen": 100}');
SELECT count(xdeclare(key, retention || '{"refs": "ACKED"}')) FROM limited;
CALL fill('age');
CALL fill('bytes');
CALL fill('len');
CALL upkeep();
SELECT key, xlen(key) FROM limited;
SELECT count(xgroup_declare(key, 'g')) FROM limited;
SELECT count(*) FROM limited l, xconsume(l.key, 'g', 'c', count => 2000);
CALL upkeep();
SELECT key, xlen(key) FROM limited;

-- They also wait after the last group is destroyed.  An explicit trim is as in Redis.
SELECT count(xgroup_destroy(key, 'g')) FROM limited;
CALL upkeep();
SELECT key, xlen(key) FROM limited;
SELECT xtrim('len', 10, refs => 'ACKED');
SELECT count(xdrop(key)) FROM limited;

-- 1500 is parked, 2000 is pending, and the last 100 are waiting.
CALL fill('long');
SELECT xgroup_declare('long', 'g', '{"max_deliveries": 5}') IS NOT NULL;
SELECT xack('long', 'g', array(SELECT id FROM xreadgroup('long', 'g', 'c', count => 2900)
	WHERE id NOT IN ('1500-0', '2000-0')));
SELECT xnack('long', 'g', 'FATAL', '1500-0');
CREATE VIEW remaining AS SELECT xlen('long'), array(SELECT id FROM xrange('long', count => 3));

BEGIN;
SAVEPOINT whole;
SELECT xtrim('long', 1750, refs => 'ACKED');
TABLE remaining;
ROLLBACK TO whole;
SELECT xtrim('long', minid => '1234-0', approx => true, trim_limit => 0, refs => 'ACKED');
TABLE remaining;
ROLLBACK TO whole;
SELECT xtrim('long', 0, approx => true, trim_limit => 1111, refs => 'ACKED');
ROLLBACK TO whole;
SELECT xtrim('long', 1200, refs => 'ACKED');
TABLE remaining;
ROLLBACK TO whole;

-- The transaction's own changes count.
SELECT id FROM xclaim('long', 'g', 'c', '0', '1100-0', force => true);
SELECT xtrim('long', 0, refs => 'ACKED');
TABLE remaining;
ROLLBACK TO whole;
SELECT xgroup_create('long', 'late', '1200-0');
SELECT xtrim('long', 0, refs => 'ACKED');
ROLLBACK;

SELECT xtrim('long', 0, refs => 'ACKED');
TABLE remaining;
SELECT lag, missed FROM groups WHERE stream = 'long';
SELECT * FROM xcheck('long');

SELECT xdrop('long');
DROP VIEW remaining;
DROP TABLE limited;
DROP PROCEDURE fill;
