-- A pending id whose entry was trimmed or deleted with KEEPREF blocks neither its key nor reads.
SET search_path = public, stream;
\pset format unaligned
\pset tuples_only on
CREATE FUNCTION take(n int DEFAULT 10, claim interval DEFAULT NULL) RETURNS streamid[]
	RETURN ARRAY(SELECT id FROM xreadgroup('s', 'g', 'c', count => n, claim => claim));
CREATE FUNCTION pel() RETURNS streamid[] RETURN ARRAY(SELECT id FROM xpending('s', 'g'));
CREATE FUNCTION let_lapse(ids streamids) RETURNS bigint
	RETURN (SELECT count(*) FROM xclaim('s', 'g', 'c', '0', ids, idle => '2h', justid => true));
CREATE VIEW counts AS SELECT waiting, active, retrying, missed, acked
	FROM queues JOIN groups USING (stream, grp) WHERE stream = 's';
-- All entries have the same key, and the first is pending.
CREATE PROCEDURE fill(n int, backoff interval[] DEFAULT '{1h}') LANGUAGE plpgsql AS $$
BEGIN
	PERFORM xdrop('s');
	PERFORM xadd('s', fields('key', 'ada'), i || '-0') FROM generate_series(1, n) i;
	PERFORM xgroup_create('s', 'g'),
		xgroup_declare('s', 'g',
			jsonb_build_object('retry', '1h', 'backoff', backoff, 'order_key', 'key'));
	COMMIT;
	PERFORM take();
END $$;

-- A consumer that may still be at work keeps the key.
CALL fill(2);
SELECT xtrim('s', 1, refs => 'KEEPREF');
SELECT take(), pel();
SELECT xack('s', 'g', '1-0');
SELECT take();
TABLE counts;

-- The read that finds it timed out purges it and goes on.  With 20 entries the key is indexed.
CALL fill(20, '{}');
SELECT let_lapse('1-0'), xtrim('s', 19, refs => 'KEEPREF');
SELECT take(10, '3h');
BEGIN; SELECT take(), pel(); ROLLBACK;
SELECT pel();
SELECT id FROM xconsume('s', 'g', 'c');
TABLE counts;

-- One that is backing off frees its key at once.
CALL fill(20);
SELECT xnack('s', 'g', 'FAIL', '1-0');
SELECT take();
SELECT * FROM xdelex('s', '1-0', 'KEEPREF');
SELECT xnack('s', 'g', 'FAIL', take());
SELECT take();
SELECT xtrim('s', 18, refs => 'KEEPREF');
SELECT take(), pel();

-- It is purged when it is due.  A read that has written this does not go on to wait.
SELECT xnack('s', 'g', 'FAIL', '{1-0,2-0}', delay => '0');
SELECT now() AS began \gset
SELECT count(*) FROM xreadgroup('s', 'g', 'c', block => '1 min');
SELECT clock_timestamp() - :'began' < '1 min';
SELECT pel();

-- A deletion that is rolled back has not freed the key.
CALL fill(2);
SELECT xnack('s', 'g', 'FAIL', '1-0', delay => '0');
BEGIN; SELECT * FROM xdelex('s', '1-0', 'KEEPREF'); SELECT take(); ROLLBACK;
SELECT take();

-- One read purges thousands, here among live entries.  With an explicit claim it leaves 100.
SELECT xdrop('s');
SELECT count(xadd('s', fields('n', i), i || '-0')) FROM generate_series(1, 5000) i;
SELECT xgroup_create('s', 'g'), cardinality(take(4999));
SELECT xnack('s', 'g', 'FAIL', (pel())[:2000]);
SELECT count(*) FROM xdelex('s',
	ARRAY(SELECT id FROM xpending('s', 'g') WHERE id NOT IN ('1500-0', '3500-0')), 'KEEPREF');
SELECT take(10, '0');
SELECT cardinality(pel());
TABLE counts;

SELECT xdrop('s');
DROP VIEW counts;
DROP ROUTINE fill, take, pel, let_lapse;
