-- A copy or restore creates everything in one transaction.  What that reserves for each consumer
-- and group must not add up to more than the 64 MB that this server has.
SET search_path = public, stream;
\pset format unaligned
\pset tuples_only on
SELECT xgroup_create('tasks', 'workers', mkstream => true);
DO $$ BEGIN
	FOR n IN 1..30000 LOOP
		PERFORM xgroup_createconsumer('tasks', 'workers', 'worker-' || md5(n::text));
		IF n % 1000 = 0 THEN COMMIT; END IF;
	END LOOP;
END $$;
SELECT xcopy('tasks', 'copied');
SELECT xrestore('restored', xdump('tasks'));
SELECT key, count(*), md5(string_agg(name, ',' ORDER BY name COLLATE "C"))
FROM unnest('{copied,restored,tasks}'::text[]) key, xinfo_consumers(key, 'workers')
GROUP BY key ORDER BY key;
SELECT count(*) FROM xcheck('copied');
SELECT count(xdrop(key)) FROM unnest('{copied,restored,tasks}'::text[]) key;
