-- What is done in a savepoint that is rolled back, and had not been done to the
-- stream before, leaves nothing in the session's memory either.
SET search_path = public, stream;
SELECT xadd('failing', '{"a":1}', '1-0');
SELECT xgroup_create('failing', 'g', '0');
DO $$
BEGIN
	FOR i IN 1..2000 LOOP
		BEGIN
			PERFORM xadd('failing', fields('n', i));
			PERFORM xdel('failing', '1-0');
			PERFORM xreadgroup('failing', 'g', 'c');
			RAISE division_by_zero;
		EXCEPTION WHEN division_by_zero THEN NULL;
		END;
		BEGIN
			PERFORM xadd('failing' || i, fields('n', i));
			PERFORM xrename('failing' || i, 'renamed');
			RAISE division_by_zero;
		EXCEPTION WHEN division_by_zero THEN NULL;
		END;
	END LOOP;
	RAISE NOTICE 'bounded: %', (SELECT sum(total_bytes) < 300000 FROM pg_backend_memory_contexts WHERE name LIKE 'stream%');
END $$;
SELECT xlen('failing'), xdrop('failing');
