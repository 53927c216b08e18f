# Restores that keep triggers from firing, and what they leave to a subscription.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main', streaming => 1, conf => "wal_level = logical\n");
$node->safe_psql('postgres', q{
	SELECT stream.xadd('s', stream.fields('n', n), n || '-0') FROM generate_series(1, 100) n;
	SELECT stream.xgroup_create('s', 'g')});
my $state = logical_state($node);
my $dump = $node->basedir . '/dump';
$node->command_ok([ 'pg_dump', '-Fc', '-f', $dump, '-d', $node->connstr('postgres') ], 'dump');

my $other = stream_node('other', extension => 0);

# The triggers of the extension's tables that do not fire always.
sub slack
{
	my ($dbname) = @_;

	return $other->safe_psql($dbname, q{
		SELECT count(*) FROM pg_trigger WHERE tgfoid = 'stream.guard'::regproc AND tgenabled <> 'A'});
}

# A transaction that keeps its snapshot from before the restore sees none of it.
$other->safe_psql('postgres', 'CREATE DATABASE early');
$other->safe_psql('early', 'CREATE EXTENSION stream');
my $early = $other->background_psql('early', on_error_stop => 0);
$early->query_safe('BEGIN ISOLATION LEVEL REPEATABLE READ');
$early->query_safe('SELECT 1');
$other->command_ok([ 'pg_restore', '--exit-on-error', '--data-only', '-d', $other->connstr('early'), $dump ], 'restore beside an older snapshot');
$early->query(qq{\\set VERBOSITY sqlstate\nSELECT stream.xlen('s')});
like($early->{stderr}, qr/72000/, 'which is too old for it');
$early->{stderr} = '';
$early->query_safe('ROLLBACK');
is($early->query_safe(q{SELECT stream.xlen('s')}), 100, 'the next transaction sees all');
$early->quit;
is(sqlstate($other, "INSERT INTO stream.journal_dump VALUES ($_->[0])", dbname => 'early'), $_->[1], "a malformed journal row: $_->[0]")
  for [ q{1, 0, 0, 0, '', 2}, '23514' ], [ q{1, 0, 0, 0, NULL, 0}, '23502' ], [ q{1, 0, 0, 0, '', NULL}, '23502' ];

# As a replica: a dump of everything, and of the data alone.
for my $kind ('all', 'data')
{
	my $db = "replica_$kind";

	$other->safe_psql('postgres', "CREATE DATABASE $db");
	$other->safe_psql($db, 'CREATE EXTENSION stream') if $kind eq 'data';
	{
		local $ENV{PGOPTIONS} = '-c session_replication_role=replica';
		$other->command_ok([ 'pg_restore', '--exit-on-error', $kind eq 'data' ? '--data-only' : (), '-d', $other->connstr($db), $dump ],
			"restore of $kind as a replica");
	}
	is(logical_state($other, $db), $state, 'all streams are there');
	$other->safe_psql($db, q{SELECT stream.xadd('s', '{"n":101}', '101-0')});
	$other->restart;
	is($other->safe_psql($db, q{SELECT stream.xlen('s')}), 101, 'after a restart too');
	is(sqlstate($other, "SET session_replication_role = replica; $_", dbname => $db), '55000', "refused as a replica, too: $_")
	  for 'INSERT INTO stream.journal_0 SELECT * FROM stream.journal_0 LIMIT 1', 'DELETE FROM stream.journal_0', q{UPDATE stream.catalog SET name = 'y'};
}

# With triggers disabled: the first who writes, whoever he is, puts them right.
$other->safe_psql('postgres', 'CREATE ROLE plain LOGIN; CREATE EXTENSION stream; CREATE TABLE t(n int)');
$other->command_ok([ 'pg_restore', '--exit-on-error', '--data-only', '--disable-triggers', '-d', $other->connstr('postgres'), $dump ],
	'restore with triggers disabled');
is(logical_state($other), $state, 'all streams are there');
$other->safe_psql('postgres', q{GRANT INSERT ON stream.streams TO plain});
$other->safe_psql('postgres', q{SET SESSION AUTHORIZATION plain; SELECT stream.xadd('own', '{"n":1}', '1-0')});
is(slack('postgres'), 0, 'all triggers fire always');
my $own = logical_state($other);

# Once streams are in use such a restore is refused, whatever it disables.
my ($out, $err) = run_command([ 'pg_restore', '--data-only', '--disable-triggers', '-d', $other->connstr('postgres'), $dump ]);
like($err, qr/table "stream.journal_dump" cannot be written to by hand/, 'no second restore');
is(slack('postgres'), 0, 'all triggers fire always still');

# Only a server that has not preloaded the library can disable the trigger of journal_dump.
my $unloaded = stream_node('unloaded', conf => "shared_preload_libraries = ''\n");
$unloaded->command_ok([ 'pg_restore', '--exit-on-error', '--data-only', '--disable-triggers', '-d', $unloaded->connstr('postgres'), $dump ],
	'restore with triggers disabled and without the library');
$unloaded->append_conf('postgresql.conf', "shared_preload_libraries = 'stream'\nstream.max_workers = 0");
$unloaded->restart;
is(sqlstate($unloaded, q{SELECT stream.xlen('s')}), '55000', 'the streams are not loaded without their journal');
$unloaded->append_conf('postgresql.conf', 'stream.max_workers = 3');
$unloaded->reload;
wait_for { sqlstate($unloaded, q{SELECT stream.xlen('s')}) eq '' } 'a worker to move the rows';
is(logical_state($unloaded), $state, 'all streams are there');
$unloaded->stop;

# So rows of another server's streams are passed over.  A restored database counts as a stale copy
# of that server until it is forced open.
my $connstr = $node->connstr('postgres');
$node->safe_psql('postgres', 'CREATE TABLE t(n int); INSERT INTO t VALUES (1); CREATE PUBLICATION everything FOR ALL TABLES');
$other->safe_psql('postgres', "CREATE SUBSCRIPTION sub CONNECTION \$\$$connstr\$\$ PUBLICATION everything WITH (copy_data = false)");
is(sqlstate($other, q{SELECT stream.xlen('s')}), '55000', 'a restored subscriber refuses its streams');
$other->safe_psql('postgres', 'CALL stream.force_promote()');
$node->safe_psql('postgres', q{BEGIN; INSERT INTO t VALUES (2); SELECT stream.xadd('s', '{"n":101}', '101-0'); COMMIT});
$node->wait_for_catchup('sub');
is($other->safe_psql('postgres', 'SELECT sum(n) FROM t'), 2, 'a table is replicated');
is(logical_state($other), $own, 'the subscriber has its own streams');
$other->restart;
is(sqlstate($other, q{SELECT stream.xadd('own', '{"n":2}', '2-0')}), '', 'after a restart too');
$other->safe_psql('postgres', q{SELECT stream.xdel('own', '2-0')});
is($other->safe_psql('postgres', q{SELECT string_agg(stream || ' ' || length, ', ' ORDER BY stream) FROM stream.streams}), 'own 1, s 100', 'nothing came to them');

# The first copy of the tables, into a database whose streams nobody has used.
$other->safe_psql('postgres', 'CREATE DATABASE fresh');
$other->safe_psql('fresh', "CREATE EXTENSION stream; CREATE TABLE t(n int); CREATE SUBSCRIPTION copied CONNECTION \$\$$connstr\$\$ PUBLICATION everything");
$other->wait_for_subscription_sync($node, 'copied', 'fresh');
is($other->safe_psql('fresh', 'SELECT sum(n) FROM t'), 3, 'a table is copied');
is(logical_state($other, 'fresh'), '', 'no stream is');

done_testing();
