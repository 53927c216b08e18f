-- A script has given all indexes of the extension other names, and dropped those that enforce
-- nothing and are not needed for speed here.  The other features must not notice.

DROP INDEX stream.delay_stream, stream.redis_keys_score;

DO $$
DECLARE
	own record;
BEGIN
	FOR own IN SELECT indexname FROM pg_indexes WHERE schemaname = 'stream' LOOP
		EXECUTE format('ALTER INDEX stream.%I RENAME TO %I', own.indexname, 'ix_' || own.indexname);
	END LOOP;
END $$;
