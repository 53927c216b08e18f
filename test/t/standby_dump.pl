# Dumps made on a standby while the primary writes, saves streams and empties its journal.
# Each is whole, or it fails and says why.  With hot_standby_feedback none fails.
use strict;
use warnings FATAL => 'all';

use NodeTest qw(ask session);
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StandbyTest qw(replay pause_at);
use StreamTest;
use Test::More;

random_seed();
my $primary = stream_node('primary', streaming => 1);
my $other = stream_node('other');			# dumps are restored there
my $dir = PostgreSQL::Test::Utils::tempdir();

start_load($primary, 0, 0);				# the table
$primary->safe_psql('postgres', q{SELECT stream.xdeclare('load')});
$primary->backup('b');
my $standby = PostgreSQL::Test::Cluster->new('standby');
$standby->init_from_backup($primary, 'b', has_streaming => 1);
$standby->append_conf('postgresql.conf', "max_standby_streaming_delay = 2s\nwal_receiver_status_interval = 1s\n");
$standby->start;

my $rounds = $ENV{ROUNDS} || 6;
my $dumps = 0;

# Returns the error; '' where the dump was whole.
sub dump_and_restore
{
	my ($what, @options) = @_;
	my $db = 'dump_' . ++$dumps;
	my @format = $dumps % 2 ? ('-Fc') : ('-Fd', '-j2');
	my ($out, $err) = ('', '');

	if (!IPC::Run::run([ 'pg_dump', @format, @options, '-f', "$dir/$db", '-d', $standby->connstr('postgres') ], '>', \$out, '2>', \$err))
	{
		like($err, qr/a stream checkpoint has removed rows that this dump needs|conflict with recovery/,
			"$what, $db: it says why it failed");
		return $err;
	}
	restore($what, $db, 'pg_restore', '--exit-on-error', "$dir/$db");
	return '';
}

sub restore
{
	my ($what, $db, $program, @arguments) = @_;

	$other->safe_psql('postgres', "CREATE DATABASE $db");
	$other->command_ok([ $program, '-d', $other->connstr($db), @arguments ], "$what, $db: restored");

	# The table and the stream were written by the same transactions.
	is($other->safe_psql($db, q{
		CREATE TEMP TABLE got AS SELECT (fields->>'tx')::int AS tx, (fields->>'k')::int AS k FROM stream.xrange('load');
		SELECT count(*) FROM ((SELECT * FROM got EXCEPT ALL SELECT * FROM load) UNION ALL (SELECT * FROM load EXCEPT ALL SELECT * FROM got)) d;
		SELECT * FROM stream.xcheck()}), '0', "$what, $db: whole");
	$other->safe_psql('postgres', "DROP DATABASE $db");
	return;
}

# The journal is emptied between the dump's snapshot and its reading.
my $load = start_load($primary, 1, 200);
stop_load($load);
$primary->wait_for_catchup($standby);
my $snapshot = $standby->background_psql('postgres');
my $id = $snapshot->query_safe('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT pg_export_snapshot()');
$primary->safe_psql('postgres', 'CALL stream.fold()');
$primary->wait_for_catchup($standby);
like(dump_and_restore('emptied', "--snapshot=$id"), qr/a stream checkpoint has removed rows that this dump needs/, 'a dump that would lack entries fails');
$snapshot->query_safe('COMMIT');
$snapshot->quit;
is(dump_and_restore('repeated'), '', 'repeated, it is whole');

# At random, while others write.
for my $feedback (qw(off on))
{
	$standby->append_conf('postgresql.conf', "hot_standby_feedback = $feedback\n");
	$standby->reload;
	wait_for { $primary->safe_psql('postgres', 'SELECT count(backend_xmin) FROM pg_stat_replication') eq ($feedback eq 'on' ? 1 : 0) } "feedback $feedback";

	my @errors;
	for (1 .. $rounds)
	{
		$load = start_load($primary, 2, 300);
		my $folder = background($primary, "CALL stream.fold();\n" x (1 + int(rand(20))));
		$primary->wait_for_catchup($standby);
		push @errors, dump_and_restore("feedback $feedback") || ();
		$folder->();
		stop_load($load);
	}
	note("feedback $feedback: " . @errors . " of $rounds dumps failed");
	is_deeply(\@errors, [], 'with feedback, no dump fails') if $feedback eq 'on';
}

# Leaves a journal table that no snapshot needs, which the next checkpoint truncates despite feedback.
sub give_up_table
{
	stop_load(start_load($primary, 1, 20));
	wait_for_feedback();
	my $report = session($primary, 'BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');

	ask($primary, 'CALL stream.fold()');
	$report->quit;
	stop_load(start_load($primary, 1, 20));
	return wait_for_feedback();
}

sub wait_for_feedback
{
	my $xid = ask($primary, 'SELECT pg_current_xact_id()::xid');

	replay($primary, $standby);
	return wait_for { ask($primary, "SELECT backend_xmin::text::bigint > $xid FROM pg_stat_replication") eq 't' } 'feedback';
}

# Dumps while the standby holds the lock of a truncation.
give_up_table();
my $resume = pause_at($primary, 'journal-truncated', 'CALL stream.fold()');
replay($primary, $standby);
is(ask($standby, q{SELECT count(*) FROM pg_locks WHERE mode = 'AccessExclusiveLock' AND relation::regclass::text ~ 'journal'}),
	1, 'a journal table is being truncated');
is(dump_and_restore('during a truncation', @$_), '', "neither a serial nor a parallel dump needs it: @$_")
  for [], [], ['--rows-per-insert=50'];
$resume->();

# A dump that outlasts checkpoints and vacuum, because its receiver stops after the journal.
ask($primary, q{
	SELECT count(stream.xadd('large', stream.fields('p', md5(n::text)))) FROM generate_series(1, 20000) n;
	SELECT count(stream.xadd('large', '{"a": 1}', delay => '1 day')) FROM generate_series(1, 500);
	DELETE FROM stream.delayed});
give_up_table();
my $files = q{SELECT pg_relation_filenode('stream.journal_0'), pg_relation_filenode('stream.journal_1')};
my $files_before = ask($primary, $files);
my $script = '';

open(my $slow, '-|', 'pg_dump', $standby->connstr('postgres')) or die "pg_dump: $!";
$script .= readline($slow) // die 'the dump has ended' until $script =~ /^COPY stream\.shelf .*\n\z/m;
ask($primary, 'CALL stream.fold(); VACUUM stream.delay, stream.state, stream.shelf');
replay($primary, $standby);
isnt(ask($standby, $files), $files_before, 'a truncation is replayed');
is(ask($standby, q{SELECT count(*) FROM pg_stat_activity WHERE query ~ '^COPY ' AND xact_start IS NOT NULL}),
	1, 'while a dump is running');
append_to_file("$dir/slow", join('', $script, readline($slow)));
ok(close($slow), 'which succeeds');
restore('slow', 'slow', 'psql', '-Xq', '-v', 'ON_ERROR_STOP=1', '-f', "$dir/slow");

# The function in the dump condition opens nothing up.
ask($primary, 'CREATE ROLE backup LOGIN IN ROLE pg_read_all_data; CREATE ROLE nobody');
replay($primary, $standby);
is(dump_and_restore('as a member of pg_read_all_data', '--role=backup'), '', 'no superuser is needed');
is(sqlstate($standby, 'SET ROLE nobody; SELECT * FROM stream.journal_rows(NULL, NULL)'), '42501', 'others cannot read the journal');

done_testing();
