-- What reads and claims have noted about a retry must follow later changes of that job.
SET search_path = public, stream;
\pset format unaligned
\pset tuples_only on

-- A consumer that is deleted releases jobs without naming them.  Job 1 keeps the index in use.
SELECT xgroup_declare('due', 'g', '{"fair_key": "k"}');
SELECT count(xadd('due', fields('k', n), n || '-0')) FROM generate_series(1, 4) n;
SELECT count(*) FROM xreadgroup('due', 'g', 'leaves');
SELECT xnack('due', 'g', 'FAIL', '1-0', delay => '1 day');
SELECT xnack('due', 'g', 'FAIL', '2-0');
SELECT id FROM xconsume('due', 'g', 'c', count => 100);
SELECT xgroup_delconsumer('due', 'g', 'leaves');
SELECT id FROM xconsume('due', 'g', 'c', count => 100) ORDER BY id;
SELECT xdrop('due');

-- A read parks only some exhausted jobs.  One of the rest gets attempts back, and waits its turn.
SELECT xgroup_declare('due', 'g', '{"priority_key": "p", "max_deliveries": 5}');
SELECT count(xadd('due', fields('p', 9), n || '-0')) FROM generate_series(1, 300) n;
SELECT count(*) FROM xreadgroup('due', 'g', 'c', count => 300);
SELECT xnack('due', 'g', 'FAIL', array_agg(id), retrycount => 5) FROM xrange('due');
SELECT count(*) FROM xreadgroup('due', 'g', 'c');
SELECT xnack('due', 'g', 'FAIL', '150-0', retrycount => 1);
SELECT xadd('due', fields('p', 1), '301-0');
SELECT id FROM xconsume('due', 'g', 'c', count => 1);
SELECT id FROM xconsume('due', 'g', 'c', count => 1);
SELECT xdrop('due');

-- Two jobs of one key have died, and are redriven.
CREATE PROCEDURE pg_temp.redrive_two() LANGUAGE plpgsql AS $$
BEGIN
	PERFORM xgroup_declare('due', 'g', '{"order_key": "k"}');
	FOR n IN 1 .. 2 LOOP
		PERFORM xadd('due', fields('k', 'a'), n || '-0');
		COMMIT;
		PERFORM xnack('due', 'g', 'FATAL', id) FROM xreadgroup('due', 'g', 'c');
		COMMIT;
	END LOOP;
	PERFORM xredrive('due', 'g');
END $$;

-- The second waits for the first, also in a read that leaves the first out as a suspect.
CALL pg_temp.redrive_two();
SELECT xnack('due', 'g', 'FAIL', '1-0', retrycount => 2, reason => 'timed out');
SELECT id FROM xtake('due', 'g', 'c', suspects => 0);
SELECT id FROM xtake('due', 'g', 'c', suspects => 2);
SELECT xdrop('due');

-- A claim of the second waits only until the first is trimmed, although that stays pending.
CALL pg_temp.redrive_two();
SELECT id FROM xclaim('due', 'g', 'c', '0', '2-0');
SELECT xtrim('due', 1, refs => 'KEEPREF');
SELECT id FROM xpending('due', 'g');
SELECT id FROM xclaim('due', 'g', 'c', '0', '2-0');
SELECT xdrop('due');

-- A forced claim leaves a job undelivered, and the older jobs of its key wait for it.  The index
-- must find it in the middle of that key's queue.
SELECT xgroup_declare('due', 'g', '{"order_key": "k"}');
SELECT count(xadd('due', fields('k', 'a'), n || '-0')) FROM generate_series(1, 10) n;
SELECT id FROM xreadgroup('due', 'g', 'c');
SELECT count(xadd('due', fields('k', 'b'), n || '-0')) FROM generate_series(11, 14) n;
SELECT id FROM xclaim('due', 'g', 'forces', '0', '13-0', force => true);
SELECT index_bytes > 0 FROM order_keys WHERE stream = 'due';
SELECT id FROM xreadgroup('due', 'g', 'c');
SELECT xack('due', 'g', '13-0');
SELECT id FROM xreadgroup('due', 'g', 'c');
SELECT xdrop('due');
