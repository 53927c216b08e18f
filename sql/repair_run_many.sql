-- One read takes all jobs that xrun has moved ahead, although it needs several batches for them.
SET search_path = stream;
\pset format unaligned
\pset tuples_only on

CREATE PROCEDURE pg_temp.run_newer(options jsonb, INOUT first_job streamid = NULL)
LANGUAGE plpgsql AS $$
BEGIN
	PERFORM xdrop('ahead'), xgroup_declare('ahead', 'g', options);
	PERFORM xadd('ahead', fields('k', n % 3), n || '-0') FROM generate_series(1, 9000) n;
	COMMIT;
	PERFORM xrun('ahead', 'g', ARRAY(SELECT id FROM xrange('ahead', '4501-0')));
	COMMIT;
	SELECT min(id) INTO first_job FROM xconsume('ahead', 'g', 'c', count => 4500);
END $$;

CALL pg_temp.run_newer('{}');
CALL pg_temp.run_newer('{"priority_key": "k"}');
CALL pg_temp.run_newer('{"fair_key": "k"}');
SELECT xdrop('ahead');
