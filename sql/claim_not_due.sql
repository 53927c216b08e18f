-- A search for idle jobs finds the same with xpending, xclaim and xautoclaim.
SET search_path = stream;
\pset format unaligned
\pset tuples_only on

-- Job 1 is backing off, 2 is snoozed, 3 is dead, 4 is due, 5 is abandoned and 6 is running.
-- Job 7 is dead too, but no read has parked it.
CREATE PROCEDURE pg_temp.fill(options jsonb) LANGUAGE plpgsql AS $$
BEGIN
	PERFORM xdrop('idle'), xgroup_declare('idle', 'g', options);
	PERFORM xadd('idle', fields('n', n), n || '-0') FROM generate_series(1, 7) n;
	PERFORM xreadgroup('idle', 'g', 'c');
	PERFORM xnack('idle', 'g', 'FAIL', '1-0', delay => '1h'),
		xnack('idle', 'g', 'SILENT', '2-0', delay => '1h'), xnack('idle', 'g', 'FATAL', '3-0');
	COMMIT;
	PERFORM xreadgroup('idle', 'g', 'c');
	PERFORM xnack('idle', 'g', 'FAIL', '4-0'), xclaim('idle', 'g', 'c', '0', '5-0', idle => '1h');
	PERFORM xnack('idle', 'g', 'FATAL', '7-0');
	COMMIT;
END $$;

CREATE PROCEDURE pg_temp.search(options jsonb, min_idle interval,
	INOUT listed text = NULL, INOUT claimed text = NULL, INOUT autoclaimed text = NULL)
LANGUAGE plpgsql AS $$
BEGIN
	CALL pg_temp.fill(options);
	listed = ARRAY(SELECT id FROM xpending('idle', 'g', min_idle => min_idle));
	claimed = ARRAY(SELECT id FROM xclaim('idle', 'g', 'd', min_idle,
		ARRAY(SELECT id FROM xrange('idle'))));
	CALL pg_temp.fill(options);
	autoclaimed = ARRAY(SELECT id FROM xautoclaim('idle', 'g', 'd', min_idle));
END $$;

CALL pg_temp.search('{"max_deliveries": 5}', '10 min');

-- Without max_deliveries, FATAL leaves a job to claims, as in Redis.
CALL pg_temp.search('{}', '10 min');

-- Without a minimum, any pending job can be listed and claimed by id.
CALL pg_temp.search('{"max_deliveries": 5}', '0');
SELECT xdrop('idle');
