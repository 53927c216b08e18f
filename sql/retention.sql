-- Retention is enforced by every kind of append, and counts the unfinished jobs it removes.
SET search_path = public, stream;
\pset format unaligned
CREATE PROCEDURE fill(key text, entries int) LANGUAGE sql AS
	$$ SELECT xadd(key, fields('n', n)) FROM generate_series(1, entries) n $$;

-- an append with a looser trim of its own
SELECT xdeclare('r', '{"maxlen": 20, "node_max_entries": 5}');
DO $$ BEGIN FOR i IN 1..100 LOOP PERFORM xadd('r', '{"a":1}', maxlen => 1000); COMMIT; END LOOP; END $$;
SELECT xlen('r') BETWEEN 20 AND 25 AS kept;
DO $$ BEGIN FOR i IN 1..100 LOOP PERFORM xadd('r', '{"a":1}', minid => '1'); COMMIT; END LOOP; END $$;
SELECT xlen('r') BETWEEN 20 AND 25 AS kept;
-- a bulk load
CALL fill('r', 1000);
SELECT xlen('r') BETWEEN 20 AND 25 AS kept;
-- a limit that the transaction has lifted no longer applies
SELECT xdeclare('r', '{"maxlen": 1}'), xlen('r') AS before \gset
BEGIN;
SELECT xdeclare('r', '{"maxlen": null}');
CALL fill('r', 1);
COMMIT;
SELECT xlen('r') - :before AS grown, xdrop('r');

-- ACKED, where the consumer is the only producer
SELECT xgroup_create('r', 'g', mkstream => true),
	xdeclare('r', '{"maxlen": 20, "node_max_entries": 5, "refs": "ACKED"}');
CALL fill('r', 1);
DO $$ BEGIN FOR i IN 1..100 LOOP
	PERFORM xack('r', 'g', id) FROM xreadgroup('r', 'g', 'c');
	CALL fill('r', 1);
	COMMIT;
END LOOP; END $$;
SELECT xlen('r') BETWEEN 20 AND 25 AS kept, xlen('r') AS before \gset
\echo :kept
-- uncommitted changes of a group protect entries too
BEGIN;
SELECT xgroup_setid('r', 'g', '0');
CALL fill('r', 50);
SELECT xlen('r') - :before AS grown;
ROLLBACK;
BEGIN;
SELECT xnack('r', 'g', 'FAIL', id, force => true) FROM xrange('r', count => 1);
CALL fill('r', 50);
SELECT count(*) AS revived FROM xpending('r', 'g') JOIN xrange('r') USING (id);
ROLLBACK;
-- a long backlog stays whole
CALL fill('r', 3000);
SELECT xlen('r'), lag, missed FROM groups WHERE stream = 'r';
SELECT xdrop('r');

-- parked, backing off, owned and undelivered entries all count as missed
CALL fill('r', 10);
SELECT xgroup_create('r', 'g'),
	xgroup_declare('r', 'g', '{"max_deliveries": 5, "backoff": ["1h"]}');
SELECT xnack('r', 'g', 'FATAL', id) FROM xreadgroup('r', 'g', 'c', count => 1);
SELECT xnack('r', 'g', 'FAIL', id) FROM xreadgroup('r', 'g', 'c', count => 1);
SELECT xack('r', 'g', id) FROM xreadgroup('r', 'g', 'c', count => 1);
SELECT count(*) FROM xreadgroup('r', 'g', 'c', count => 1);
SELECT xtrim('r', 2, refs => 'DELREF');
SELECT lag, pending, acked, dead, missed FROM groups WHERE stream = 'r';
SELECT xdrop('r');
DROP PROCEDURE fill;

-- upkeep enforces maxage exactly, even within one node
SELECT count(xadd('r', now() - n * interval '1 hour', fields('n', n))) FROM generate_series(9, 0, -1) n;
SELECT xdeclare('r', '{"maxage": "150 minutes"}');
CALL upkeep();
SELECT xlen('r'), xdrop('r');
