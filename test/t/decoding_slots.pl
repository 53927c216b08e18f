# Logical replication keeps working, and loses nothing, when checkpoints and crashes hit it at the
# worst moment.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use Replication qw(replication_conf run_in start_follower subscribe catch_up switch_over);
use StreamTest;
use Test::More;

my $conf = replication_conf() . "search_path = 'public, stream'\nstream.fold_size = 0\n";
my $node = stream_node('publisher', conf => $conf . "autovacuum = off\n");
my $other = stream_node('subscriber', conf => $conf . "autovacuum = off\n", extension => 0);
my ($source, $follower) = ([ $node, 'postgres' ], [ $other, 'copy' ]);

sub query { my ($sql) = @_; return run_in($source, $sql) }

sub is_waiting
{
	my ($database, $lock) = @_;

	return run_in($database, "SELECT count(*) FROM pg_locks WHERE NOT granted AND $lock") > 0;
}

# Returns a function that ends the transaction which the new slot waits for, and one that waits
# for the slot.
sub start_slot
{
	my ($database) = @_;
	my $older = $database->[0]->background_psql($database->[1]);
	my $xid = $older->query_safe('BEGIN; SELECT pg_current_xact_id()');
	my $slot = background($database->[0],
		q{SELECT 'created' FROM pg_create_logical_replication_slot('neighbour', 'pgoutput')},
		dbname => $database->[1]);

	wait_for { is_waiting($database, "transactionid = '$xid'") } 'the slot to wait';
	return (sub { $older->query_safe('COMMIT'); $older->quit }, $slot, $xid);
}

# --- a slot that is created during a truncation ---

# The checkpoint starts in the first phase of the slot's creation, and commits in the second.
sub check_slot_during_checkpoint
{
	my ($table) = @_;
	my ($pause, $writer) = map { $node->background_psql('postgres') } 1 .. 2;
	my ($end_first_phase, $slot, $xid) = start_slot($source);

	$pause->query_safe('SELECT pg_advisory_lock(0)');
	my $checkpoint = background($node,
		"SET stream.test_point = 'pause:$table-truncated'; CALL fold(); SELECT 'finished'");
	wait_for { $checkpoint->('peek') || is_waiting($source, "locktype = 'advisory'") }
	  'the checkpoint';
	$end_first_phase->();
	wait_for { $slot->('peek') || is_waiting($source, "transactionid <> '$xid'") } 'the next phase';
	$writer->query_safe('BEGIN; INSERT INTO orders VALUES (1)');
	$pause->quit;
	is(join('', $slot->(), $checkpoint->()), 'createdfinished', "$table: neither fails");
	$writer->query_safe(q{SELECT xadd('events', '{"n": 1}'); COMMIT});
	$writer->quit;

	my (undef, $inserts, $error) = $node->psql('postgres', q{
		SELECT count(*) FROM pg_logical_slot_get_binary_changes('neighbour', NULL, NULL,
			'proto_version', '1', 'publication_names', 'orders')
		WHERE chr(get_byte(data, 0)) = 'I'});
	is("$inserts$error", 1, "a slot created while the $table is due for truncation decodes");
	query(q{SELECT pg_drop_replication_slot('neighbour')});
	return;
}

query(q{
	CREATE TABLE orders(n int);
	CREATE PUBLICATION orders FOR TABLE orders;
	SELECT xadd('events', '{"n": 0}')});
my $dump = $node->background_psql('postgres');
$dump->query_safe('BEGIN; LOCK journal_0 IN ACCESS SHARE MODE');
query('CALL fold()');
$dump->query_safe('COMMIT');
$dump->quit;
check_slot_during_checkpoint('journal');

query(q{SELECT xdeclare('events', '{"publish": true}');
	CALL fold(); SELECT xadd('events', '{"n": 2}')});
check_slot_during_checkpoint('outbox');

my $markers = q{SELECT count(*) FROM (TABLE journal_0 UNION ALL TABLE journal_1) j};
query('CALL fold(); CALL fold()');
is(query("$markers WHERE num IS NOT NULL; SELECT count(*) FROM outbox"),
	"0\n0", 'later checkpoints truncate both');

# --- the same on a follower ---

my $files = q{SELECT pg_relation_filenode('journal_0'), pg_relation_filenode('journal_1')};

start_follower($source, $follower);
subscribe($source, $follower);
catch_up($source, $follower);
my $before = run_in($follower, $files);
my ($end_first_phase, $slot) = start_slot($follower);
query(q{SELECT xadd('events', '{"n": 3}'); CALL fold();} x 3);
catch_up($source, $follower);
is(run_in($follower, $files), $before, 'a follower does not truncate while it creates a slot');
is(run_in($follower, "$markers WHERE num IS NULL"), 2, 'it deletes old generations instead');
$_->() for $end_first_phase, $slot;

# --- a crash just after the apply worker has restarted ---

# The subscription commits asynchronously, so its transactions stay in the WAL buffers for a while.
my $wal_writer = run_in($follower, q{
	ALTER SYSTEM SET wal_writer_delay = '10s';
	SELECT pid FROM pg_stat_activity, pg_reload_conf() WHERE backend_type = 'walwriter';
	CHECKPOINT});
my $rows = query(q{
	WITH i AS (INSERT INTO orders VALUES (2)) SELECT FROM xadd('events', '{"n": 4}');
	SELECT count(*) FROM orders}) =~ s/\n//r;
my $lsn = query('SELECT pg_current_wal_lsn()');
wait_for { run_in($follower, 'SELECT count(*) FROM orders') == $rows } 'the transaction';
query('SELECT pg_terminate_backend(pid) FROM pg_stat_replication');
wait_for {
	query("SELECT confirmed_flush_lsn >= '$lsn' FROM pg_replication_slots") eq 't'
} 'the new worker to confirm the transaction';
kill_process($other, $wal_writer);
run_in($follower, 'ALTER SYSTEM RESET wal_writer_delay; SELECT pg_reload_conf()');
switch_over($source, $follower);
is(logical_state($other, 'copy'), logical_state($node), 'what it has confirmed survives a crash');

done_testing();
