# Becoming a follower and ceasing to be one, beside a checkpoint, a standby and the subscription's
# worker.  Also, only the extension's tables count as a subscription's progress.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use PostgreSQL::Test::Utils;
use Replication qw(replication_conf subscribe catch_up);
use StandbyTest;
use StreamTest;
use Test::More;

my $node = primary_node('main', conf => replication_conf(), extension => 0);
my $source = [ $node, 'shop' ];
my $add = q{SELECT xadd('s', '{"n": 1}');};
my $length = q{SELECT xlen('s')};

sub create_slot
{
	my ($name) = @_;

	return ask($node, "SELECT pg_create_logical_replication_slot('$name', 'pgoutput')", 'shop');
}

# The database postgres is a restored copy, which a subscription makes stale.  The subscription's
# worker has its owner's settings.
ask($node, q{
	CREATE DATABASE shop; CREATE DATABASE follower;
	CREATE ROLE applier SUPERUSER LOGIN;
	ALTER ROLE applier SET stream.test_point = 'pause:flag-read'});
ask($node, "CREATE EXTENSION stream; $add", 'shop');
ask($node, (run_command([ 'pg_dump', $node->connstr('shop') ]))[0]);
ask($node, $add);
ask($node, 'CREATE PUBLICATION everything FOR ALL TABLES', 'shop');
create_slot('postgres');

my $standby =
  standby_node($node, 'standby', "stream.max_workers = 0\nmax_logical_replication_workers = 0");
my $subscribe = "CREATE SUBSCRIPTION postgres CONNECTION '@{[ $node->connstr ]} dbname=shop'
	PUBLICATION everything WITH (create_slot = false, copy_data = false, enabled = false)";

replay($node, $standby);
is(ask($standby, $length), 2, 'a standby has the streams in memory');

my $checkpoint = pause_at($node, 'round-changed', 'CALL fold()');

ask($node, "SET ROLE applier; $subscribe");
like(($checkpoint->())[1], qr/55000: streams were closed/, 'a subscription stops a checkpoint');

replay($node, $standby);
promote($standby);
like(($standby->psql('postgres', $add))[2], qr/stale copy/, 'a promoted standby is stale too');
is(ask($standby, "CALL force_promote(); $length"), 2, 'until it is promoted with all its entries');
$standby->stop;

# The worker has read that the database follows, but not yet that it is stale.
my $gate = session($node, 'SELECT pg_advisory_lock(0)');
my $paused = q{SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND NOT granted};

ask($node, 'ALTER SUBSCRIPTION postgres ENABLE');
ask($node, $add, 'shop');
wait_for { ask($node, $paused) } 'the worker';
ask($node, 'CALL force_promote()');
$gate->quit;
catch_up($source, [ $node, 'postgres' ]);
is(ask($node, 'SELECT count(*) FROM follower'), 0, 'a worker cannot undo force_promote()');
is(ask($node, $length), 2, 'and the streams are open');

ask($node, q{
	ALTER SUBSCRIPTION postgres DISABLE; ALTER SUBSCRIPTION postgres SET (slot_name = NONE);
	DROP SUBSCRIPTION postgres});
$checkpoint = pause_at($node, 'round-changed', 'CALL fold()');
ask($node, "$subscribe; CALL force_promote()");
like(($checkpoint->())[1], qr/55000: streams were closed/, 'a checkpoint also notices a reload');

# Since PostgreSQL 19, REFRESH SEQUENCES writes such a row, with the LSN of the sequence's page.
my $follower = [ $node, 'follower' ];

ask($node, 'CREATE EXTENSION stream; CREATE SEQUENCE numbers; CALL follow()', 'follower');
create_slot('follower');
subscribe($source, $follower, with => 'create_slot = false');
catch_up($source, $follower);
ask($node, 'ALTER SUBSCRIPTION follower DISABLE', 'follower');
wait_for { ask($node, 'SELECT count(pid) FROM pg_stat_subscription') == 0 } 'the end of the worker';
ask($node, "$add CALL fence()", 'shop');
ask($node, q{
	INSERT INTO pg_subscription_rel (srsubid, srrelid, srsubstate, srsublsn)
	SELECT oid, 'numbers'::regclass, 'r', pg_current_wal_insert_lsn()
	FROM pg_subscription WHERE subname = 'follower'}, 'follower');
like(($node->psql('follower', 'CALL promote()'))[2], qr/cannot promote.*only come to/s,
	"a sequence's position does not hide missing changes");

done_testing();
