-- Before the load, scripts that treat all tables alike recreate the triggers, clear the replica
-- identities and force row-level security.  The other features' checks show that a follower still
-- gets every deletion.

DO $$
DECLARE
	command text;
BEGIN
	SET LOCAL client_min_messages = warning;
	FOREACH command IN ARRAY ARRAY(
		SELECT format('DROP TRIGGER %I ON %s; %s', tgname, tgrelid::regclass, pg_get_triggerdef(t.oid))
		FROM pg_trigger t JOIN pg_class c ON c.oid = tgrelid
		WHERE relnamespace = 'stream'::regnamespace AND NOT tgisinternal
		UNION ALL
		SELECT format('ALTER TABLE stream.%I REPLICA IDENTITY NOTHING, FORCE ROW LEVEL SECURITY',
			tablename)
		FROM pg_tables WHERE schemaname = 'stream')
	LOOP
		EXECUTE command;
	END LOOP;
END $$;

CREATE VIEW checks.the_guards_fire_in_every_session AS
	SELECT tablename FROM pg_tables
	WHERE schemaname = 'stream' AND tablename <> 'outbox' AND 2 <> (
		SELECT count(*) FROM pg_trigger
		WHERE tgrelid = format('stream.%I', tablename)::regclass AND tgname LIKE 'guard%'
			AND tgenabled = 'A');

CREATE VIEW checks.no_policy_applies_to_the_owner AS
	SELECT relname FROM pg_class WHERE relnamespace = 'stream'::regnamespace AND relforcerowsecurity;
