# Scripts that treat all tables alike leave the extension's tables guarded and fit for a follower.
# A column that one added to stream.delay under an earlier release does no harm.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StreamTest;
use Test::More;

my $node = primary_node('main');

ask($node, q{SELECT xadd('log', '{"n": 1}'); CALL fold()});
ask($node, 'CREATE DATABASE unused');
ask($node, 'CREATE EXTENSION stream', 'unused');

# --- triggers ---

my $triggers = 'FROM pg_trigger WHERE NOT tgisinternal';
my $firing = "SELECT pg_get_triggerdef(oid), tgenabled $triggers ORDER BY 1";
my $drop_all = "SELECT format('DROP TRIGGER %I ON %s', tgname, tgrelid::regclass) $triggers";
my $installed = ask($node, $firing);
my $saved = ask($node, "SELECT pg_get_triggerdef(oid) || ';' $triggers");

for my $database (qw(postgres unused))
{
	is(sqlstate($node, "$drop_all \\gexec\n$saved", dbname => $database),
		'', "$database: all triggers can be dropped and created again");
	is(ask($node, $firing, $database), $installed, 'they fire as before');
}
isnt(sqlstate($node, 'BEGIN; SET LOCAL session_replication_role = replica; TRUNCATE shelf'),
	'', 'TRUNCATE is refused');
is( sqlstate($node, q{BEGIN; CREATE ROLE app; GRANT TRIGGER ON delay TO app;
		GRANT EXECUTE ON FUNCTION guard TO app; SET ROLE app;
		CREATE OR REPLACE TRIGGER guard BEFORE INSERT ON delay
			FOR EACH ROW WHEN (false) EXECUTE FUNCTION guard()}),
	'0A000', "only the table's owner can replace a guard");

# --- replica identity ---

# The tables from which a follower needs deletions.
my @tables = qw(catalog default_privilege delay fence prepared privilege redis_keys shelf state);
my $identities = "SELECT relname, relreplident FROM pg_class
	WHERE oid = ANY ('{@{[ join ',', @tables ]}}'::regclass[]) ORDER BY 1";
my $ours = ask($node, $identities);

sub set_all
{
	my ($identity) = @_;

	return "SELECT format('ALTER TABLE stream.%I REPLICA IDENTITY $identity', tablename)
		FROM pg_tables WHERE schemaname = 'stream' \\gexec\n";
}

for my $identity (qw(DEFAULT NOTHING))
{
	ask($node, set_all($identity));
	is(ask($node, $identities), $ours, "REPLICA IDENTITY $identity is undone");
}

sub identity_after
{
	my ($table, $change) = @_;

	return ask($node, "BEGIN; ALTER TABLE $table $change;
		SELECT relreplident FROM pg_class WHERE oid = '$table'::regclass");
}

is(identity_after('delay', 'REPLICA IDENTITY USING INDEX delay_pkey'),
	'd', 'so is an index, which could be dropped later');
is(identity_after('delay', 'REPLICA IDENTITY FULL'), 'f', 'FULL does no harm, and stays');
is(identity_after('delay', 'DROP CONSTRAINT delay_pkey'), 'f', 'it replaces a dropped key');
is(identity_after('privilege', 'ADD PRIMARY KEY (stream_id, grantee), REPLICA IDENTITY DEFAULT'),
	'f', 'a key that a follower lacks is not used');
ask($node, 'CREATE TABLE privilege (n int)');
is(identity_after('public.privilege', 'REPLICA IDENTITY NOTHING'), 'n', "a user's table is free");
ask($node, 'DROP TABLE public.privilege');

# --- row-level security ---

ask($node, q{
	CREATE ROLE keeper;
	SELECT format('ALTER TABLE stream.%I OWNER TO keeper, REPLICA IDENTITY NOTHING,
		ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY', tablename)
	FROM pg_tables WHERE schemaname = 'stream' \gexec
	GRANT USAGE ON SCHEMA stream TO keeper}, 'unused');
is( sqlstate($node, q{SELECT xschedule('later', '{"n": 1}', now())}, dbname => 'unused'),
	'', 'forced row-level security does not keep an entry from being delayed');
is(ask($node, q{CALL upkeep(); SELECT xlen('later')}, 'unused'), 1, 'nor from arriving');
is(ask($node, 'SELECT relname FROM pg_class WHERE relforcerowsecurity', 'unused'),
	'', 'no table keeps it');
is(ask($node, $identities, 'unused'), $ours, 'and the same statement leaves the identities');

# --- columns ---

ask($node, 'SET stream.repair = on; ALTER TABLE catalog ALTER node_max_bytes TYPE bigint');
$node->restart;
is(sqlstate($node, q{SELECT xlen('log')}), '55000', 'a retyped column stops the streams');
ask($node, (recipe("Change a column's type back", 'pgsql'))[0]);
is(ask($node, q{SELECT xlen('log')}), 1, 'until it is changed back');

ask($node, q{
	SELECT xschedule('later', '{"n": 1}', now() + '1 day', 'old');
	SET stream.repair = on;
	ALTER TABLE delay ADD created_at timestamptz NOT NULL DEFAULT now(), ADD note text;
	CREATE INDEX ON delay (created_at)});
$node->restart;
is(sqlstate($node, q{SELECT xlen('log')}), '', 'streams load although stream.delay has a column');
is( sqlstate($node, q{
		BEGIN;
		SELECT xschedule('later', fields('n', n), now() + '1 day', 'new', replace => true)
		FROM generate_series(2, 4) n;
		COMMIT;
		SELECT xschedule('later', '{"n": 5}', now() + '1 day');
		UPDATE delayed SET due = now();
		CALL upkeep()}),
	'', 'entries can be delayed, replaced and moved');
wait_for { ask($node, q{SELECT count(*) FROM delayed}) == 0 } 'the delayed entries';
is(ask($node, q{SELECT fields->>'n' FROM xrange('later') ORDER BY 1}), "1\n4\n5", 'they arrive');

done_testing();
