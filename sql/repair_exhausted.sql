-- Repairs of jobs that have no attempts left, but that no read has parked yet.
SET search_path = stream;
SET client_min_messages = warning;
\pset format unaligned
\pset tuples_only on

-- Job 1 has failed.  The others were rolled back, so xtake would still run them.
CREATE PROCEDURE pg_temp.exhaust() LANGUAGE plpgsql AS $$
BEGIN
	PERFORM xdrop('spent');
	COMMIT;
	PERFORM xgroup_declare('spent', 'g', '{"max_deliveries": 1}');
	PERFORM xadd('spent', fields('n', n), (n || '-0')::streampos) FROM generate_series(1, 5) n;
	PERFORM xreadgroup('spent', 'g', 'c', count => 1);
	COMMIT;
	PERFORM xreadgroup('spent', 'g', 'c') FROM generate_series(2, 5);
	ROLLBACK;
	PERFORM xnack('spent', 'g', 'FAIL', '1-0');
END $$;

CREATE FUNCTION pg_temp.run() RETURNS SETOF streamid LANGUAGE plpgsql AS $$
BEGIN
	FOR i IN 1 .. 5 LOOP
		RETURN QUERY SELECT id FROM xtake('spent', 'g', 'c') WHERE id IS NOT NULL;
		RETURN QUERY SELECT id FROM xtake('spent', 'g', 'c', suspects => 1) WHERE id IS NOT NULL;
	END LOOP;
END $$;

-- A redrive leaves the jobs beyond its count as they are.
CALL pg_temp.exhaust();
SELECT xredrive('spent', 'g', count => 2);
SELECT array_agg(id ORDER BY id) FROM pg_temp.run() id;

CALL pg_temp.exhaust();
SELECT xredrive('spent', 'g', ARRAY(SELECT id FROM xrange('spent')), count => 2);
SELECT array_agg(id ORDER BY id) FROM pg_temp.run() id;

-- xdiscard takes only a job that no read would deliver.
CALL pg_temp.exhaust();
SELECT xdiscard('spent', 'g', array_agg(id)) FROM xrange('spent');
SELECT array_agg(id ORDER BY id) FROM pg_temp.run() id;

-- The same with a pending record.
SELECT xadd('spent', fields('n', 6), '6-0'), xrun('spent', 'g', '6-0');
BEGIN;
SELECT id FROM xreadgroup('spent', 'g', 'c');
ROLLBACK;
SELECT xdiscard('spent', 'g', '6-0');
SELECT * FROM pg_temp.run();

SELECT * FROM xcheck('spent');
SELECT xdrop('spent');
