-- xconsume: which entries a commit acknowledges.
SET search_path = public, stream;
\pset format unaligned
\pset tuples_only on
CREATE PROCEDURE refill(n int DEFAULT 4) LANGUAGE sql AS $$
	SELECT xdrop('work');
	SELECT xadd('work', fields('k', i % 2), i || '-0') FROM generate_series(1, n) i;
	SELECT xgroup_create('work', 'g') $$;
CREATE FUNCTION take(n int DEFAULT 100) RETURNS streamid[]
	RETURN ARRAY(SELECT id FROM xconsume('work', 'g', 'c', n));
CREATE FUNCTION outcome() RETURNS text RETURN (
	SELECT format('lag %s, acked %s, pending %s', lag, acked,
		ARRAY(SELECT id FROM xpending('work', 'g')))
	FROM xinfo_groups('work') WHERE name = 'g');

-- Entries are pending until the commit.  Those of plain reads stay pending.
CALL refill();
BEGIN;
SELECT id FROM xreadgroup('work', 'g', 'c', count => 1);
SELECT * FROM xconsume('work', 'g', 'c', 1);
SELECT id FROM xreadgroup('work', 'g', 'c', count => 1);
SELECT take(), outcome();
COMMIT;
SELECT outcome();
SELECT take(), pg_current_xact_id_if_assigned() IS NULL;
SELECT id, deliveries FROM xconsume('work', 'g', 'd', claim => '0', count => 100);
SELECT outcome();

-- A plain LIMIT limits the read, so that nothing is acknowledged unseen.
CALL refill();
SELECT id FROM xconsume('work', 'g', 'c') LIMIT 1;
SELECT outcome();

-- A rollback is a failed attempt.
CALL refill();
BEGIN;
SELECT take(1);
ROLLBACK;
SELECT id, deliveries FROM xconsume('work', 'g', 'c', 1);

-- Savepoints undo reads and nacks: 1 and 4 remain.
CALL refill();
BEGIN;
SAVEPOINT a;
SELECT take(1);
ROLLBACK TO a;
SELECT id FROM xreadgroup('work', 'g', 'c', count => 1);
SELECT take();
RELEASE a;
SAVEPOINT b;
SELECT xnack('work', 'g', 'FAIL', '2-0');
ROLLBACK TO b;
SELECT xack('work', 'g', '3-0'), xnack_owned('work', 'g', 'c', 'FAIL', '4-0');
COMMIT;
SELECT outcome();

-- After a nack the next read decides.  A nack in another group is irrelevant: 2 and 3 remain.
CALL refill();
SELECT xgroup_create('work', 'h');
BEGIN;
SELECT take(), xnack('work', 'g', 'SILENT', '{1-0,2-0,3-0}'), take(1);
SELECT id FROM xreadgroup('work', 'g', 'c', count => 1);
SELECT sum(xnack('work', 'h', 'FAIL', id)) FROM xconsume('work', 'h', 'c', count => 100);
COMMIT;
SELECT outcome();

-- Nothing else in the transaction causes the work to be repeated.
CALL refill();
BEGIN;
SELECT take(), xextend('work', 'g', 'c', '2-0'), xnack_owned('work', 'g', 'd', 'FAIL', '2-0');
SELECT xreclaim('work', 'g', '0', count => 1), xdel('work', '4-0');
SELECT xgroup_delconsumer('work', 'g', 'c');
COMMIT;
SELECT outcome();

-- The group is rewound, recreated or destroyed, or its stream renamed or dropped.
CALL refill();
SELECT take(), xgroup_setid('work', 'g', '3-0'), ARRAY(SELECT id FROM xreadgroup('work', 'g', 'c'));
SELECT outcome();
CALL refill();
SELECT take(), xgroup_destroy('work', 'g'), xgroup_create('work', 'g'), take(1),
	ARRAY(SELECT id FROM xclaim('work', 'g', 'c', '0', '2-0', force => true));
SELECT outcome();
SELECT take(), xgroup_destroy('work', 'g');
SELECT * FROM xcheck('work');
CALL refill();
SELECT take(1), xrename('work', 'renamed');
SELECT xrename('renamed', 'work'), outcome();
BEGIN;
SELECT take();
CALL refill();
SELECT take(1);
CALL refill();
SELECT take(2);
COMMIT;
SELECT outcome();

-- The commit frees order keys and applies delete_acked.
CALL refill(6);
SELECT xgroup_declare('work', 'g', '{"order_key": "k"}'),
	xdeclare('work', '{"delete_acked": true}');
SELECT take(), xnack('work', 'g', 'FAIL', '1-0', delay => '1h');
SELECT take();
SELECT take();
SELECT ARRAY(SELECT id FROM xrange('work')), outcome();

-- Entries that the read only passes over, parks or moves are not acknowledged.
CALL refill();
SELECT xgroup_declare('work', 'g', '{"backoff": ["1h"], "max_deliveries": 2}');
BEGIN;
SELECT take(1);
ROLLBACK;
SELECT take(1), xnack('work', 'g', 'FATAL', '2-0');
SELECT take(1), xnack('work', 'g', 'FATAL', '3-0', reason => 'poison');
SELECT xgroup_declare('work', 'g', '{"dead_letter": "work:dead"}');
SELECT take();
SELECT outcome(), fields->>'dead-id', fields->>'dead-reason' FROM xrange('work:dead');

-- Many reads, and a read of several batches.
CALL refill(5000);
BEGIN;
SELECT count(take(1)) FROM generate_series(1, 500);
SELECT cardinality(take(0)), xnack('work', 'g', 'FAIL', '{7-0,4000-0}');
COMMIT;
SELECT outcome();
SELECT * FROM xcheck('work');

SELECT xconsume('work', 'missing', 'c', count => 100);
SELECT xconsume('work', 'g', NULL, count => 100);
SELECT xdrop('work'), xdrop('work:dead');
DROP ROUTINE refill, take, outcome;
