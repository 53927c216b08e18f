# A follower receives all streams under load, through checkpoints and a crash of each side.
# UPGRADE_FROM is the directory of an older server, which is then the publisher.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use Replication qw(replication_conf run_in copy_schema subscribe wait_copied catch_up switch_over);
use StreamTest;
use Test::More;

my $FOLD_SIZE = 256 * 1024;
my $WORKERS = 2;

random_seed();
my $conf = replication_conf() . "search_path = 'public, stream'\nstream.fold_size = 256kB\n";
my $old_node = stream_node('old', conf => $conf, install_path => $ENV{UPGRADE_FROM});
my $new_node = stream_node('new', conf => $conf, extension => 0);
my ($old, $new) = ([ $old_node, 'postgres' ], [ $new_node, 'copy' ]);

note('from ', $old_node->pg_version, ' to ', $new_node->pg_version);

sub on_old { my ($sql) = @_; return run_in($old, $sql) }
sub on_new { my ($sql) = @_; return run_in($new, $sql) }

# Crashes the server once it has such a process.  The victim is one that cannot exit first.
sub crash
{
	my ($node, $process) = @_;

	wait_for { $node->safe_psql('postgres', "SELECT count(pid) FROM $process") } $process;
	return kill_process($node, $node->safe_psql('postgres',
			q{SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'}));
}

sub views
{
	my ($database) = @_;

	return run_in($database, q{
		SELECT stream, owner, length, entries_added FROM stream.streams ORDER BY 1;
		SELECT g::text FROM stream.grants g ORDER BY 1;
		SELECT d::text FROM stream.default_privilege d ORDER BY 1;
		SELECT d::text FROM stream.delayed d ORDER BY 1;
		SELECT count(*) FROM load});
}

# The roles have other oids on the new server.
on_old('CREATE ROLE reader; CREATE ROLE writer; CREATE ROLE latecomer');
$new_node->safe_psql('postgres', 'CREATE ROLE other; CREATE ROLE writer; CREATE ROLE reader');
my @acked = stop_load(start_load($old_node, 1, 20));
change_streams($old_node);
on_old(q{
	SELECT xgrant('mixed', 'SELECT', 'reader'), xgrant('mixed', 'INSERT', '-'),
		xgrant('load', 'ALL', 'reader'), xowner('short', 'writer'),
		xgrant_default('SELECT', 'reader'), xgrant_default('INSERT', 'writer');
	SELECT xdeclare('later'), xadd('later', '{"n": 1}', delay => '1 day');
	CALL fold();
	CREATE PUBLICATION everything FOR ALL TABLES});

copy_schema($old, $new);
on_new('CALL follow()');
my $load = start_load($old_node, $WORKERS, 2500);

# The server cannot resume after a crash between the end of a table's copy and the next WAL flush.
# So one table is held back, and a CHECKPOINT follows the others.
my $blocker = $new_node->background_psql('copy');
$blocker->query_safe('BEGIN; LOCK stream.default_privilege IN SHARE MODE');
subscribe($old, $new);
on_old('CALL fold()') for 1 .. 3;
wait_for { on_new(q{SELECT count(*) FROM pg_subscription_rel WHERE srsubstate <> 'r'}) == 1 }
  'the other tables';
on_new('CHECKPOINT');
crash($new_node, 'pg_stat_subscription');
$blocker->quit;
change_streams($old_node);
wait_copied($new);
on_new('CHECKPOINT');
push @acked, stop_load($load);

$load = start_load($old_node, $WORKERS, 1500);
wait_for { -s $load->[0]{acks} > 2000 } 'the load';
crash($old_node, 'pg_stat_replication');
push @acked, stop_load($load);

$load = start_load($old_node, $WORKERS, 1000);
crash($new_node, 'pg_stat_subscription');
change_streams($old_node);
push @acked, stop_load($load);
catch_up($old, $new);
is(sqlstate($new_node, q{SELECT xlen('load')}, dbname => 'copy'),
	'55000', 'it is still a follower after a crash');

# Each checkpoint is requested by hand, so that the test does not depend on the worker's pace.
my $fill = q{SELECT count(xadd('bulk', fields('v', md5(random()::text)), maxlen => 10))
	FROM generate_series(1, 4000); CALL fold();};
my $journal = q{SELECT pg_relation_size('journal_0') + pg_relation_size('journal_1')};
on_old($fill x 8);
catch_up($old, $new);
cmp_ok(on_new($journal), '<', 3 * $FOLD_SIZE, 'its journal is truncated');

my $dump = $new_node->background_psql('copy');
$dump->query_safe('BEGIN; LOCK journal_0, journal_1 IN ACCESS SHARE MODE');
on_old($fill x 4);
catch_up($old, $new);
is(on_new('SELECT count(*) FROM journal_0 WHERE piece_set = 0 AND num IS NULL'),
	1, 'under the lock of a dump, old generations are deleted instead');
$dump->quit;

my $offset = -s $new_node->logfile;
on_old(q{SELECT xgrant('mixed', 'SELECT', 'latecomer')});
ok($new_node->wait_for_log(qr/ERROR: +role "latecomer" does not exist/, $offset),
	'a missing role stops the subscription');
on_new('CREATE ROLE latecomer');

# No checkpoint follows these changes.
on_old(q{ALTER SYSTEM SET stream.fold_size = 0; SELECT pg_reload_conf()});
my $used_id = on_old(q{SELECT xadd('later', '{"n": 2}', delay => '1 day')});
on_old(qq{
	CALL fold();
	DELETE FROM stream.delayed WHERE id = '$used_id';
	SELECT xrevoke('mixed', 'SELECT', 'reader'), xrevoke('mixed', 'INSERT', '-'),
		xrevoke('load', 'DELETE', 'reader'), xrevoke_default('SELECT', 'reader');
	BEGIN; SELECT xadd('two-phase', '{"n": 0}'); COMMIT;
	BEGIN; SELECT xadd('two-phase', '{"n": 1}'); PREPARE TRANSACTION 'a'; COMMIT PREPARED 'a';
	BEGIN; SELECT xadd('two-phase', '{"n": 2}'); PREPARE TRANSACTION 'b'; ROLLBACK PREPARED 'b';
	SELECT xadd('newest', '{"stale": 1}'); SELECT xdrop('newest')});

$new_node->safe_psql('postgres', 'ALTER SYSTEM SET stream.fold_size = 0; SELECT pg_reload_conf()');
my $newest = on_old('SELECT max(id) + 1 FROM catalog');
switch_over($old, $new);
is(views($new), views($old), 'owners, privileges and delayed entries are equal');
is(full_state($new_node, 'copy'), full_state($old_node), 'entries and groups are equal');
is(on_new('SELECT count(DISTINCT tx) FROM load WHERE tx = ANY (ARRAY[' . join(',', @acked) . '])'),
	scalar @acked, 'every acknowledged transaction has arrived');
is(on_new(q{SELECT xlen('load') = count(*) FROM load}), 't', 'the stream matches its table');
is(on_new(qq{SELECT xadd('later', '{"n": 3}', delay => '1 day') > '$used_id'}),
	't', 'ids of delayed entries are not reused');
on_new(q{SELECT xadd('fresh', '{"n": 1}')});
cmp_ok(on_new(q{SELECT id FROM catalog WHERE name = 'fresh'}),
	'>', $newest, 'nor is the number of a dropped stream');

on_new(q{UPDATE stream.delayed SET due = now()});
ok($new_node->poll_query_until('copy', q{SELECT xlen('later') = 2}), 'background work runs');
is(sqlstate($new_node, 'DELETE FROM journal_0; DELETE FROM journal_1', dbname => 'copy'),
	'55000', 'the tables are guarded');

change_streams($new_node, 'copy');
my $state = logical_state($new_node, 'copy');
crash($new_node, 'pg_stat_activity');
is(logical_state($new_node, 'copy'), $state, 'what was written after the promotion is durable');
is(on_new('CALL fold(); SELECT count(*) FROM xcheck()'), 0, 'and consistent');

done_testing();
