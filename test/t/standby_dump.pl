# Dumps made on a standby while the primary writes, saves streams and empties its journal.
# Each is whole, or it fails and says why.  With hot_standby_feedback only a lock can fail it.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

random_seed();
my $primary = stream_node('primary', streaming => 1);
my $other = stream_node('other');			# dumps are restored there
my $dir = PostgreSQL::Test::Utils::tempdir();

start_load($primary, 0, 0);				# the table
$primary->safe_psql('postgres', q{SELECT stream.xcreate('load')});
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
		# (a parallel dump does not wait for the lock with which the journal is emptied)
		like($err, qr/streams were saved while they were being dumped|conflict with recovery|could not obtain lock on relation "stream\.journal_/,
			"$what, $db: it says why it failed");
		return $err;
	}
	$other->safe_psql('postgres', "CREATE DATABASE $db");
	$other->command_ok([ 'pg_restore', '--exit-on-error', '-d', $other->connstr($db), "$dir/$db" ], "$what, $db: restored");

	# The table and the stream were written by the same transactions.
	is($other->safe_psql($db, q{
		CREATE TEMP TABLE got AS SELECT (fields->>'tx')::int AS tx, (fields->>'k')::int AS k FROM stream.xrange('load');
		SELECT count(*) FROM ((SELECT * FROM got EXCEPT ALL SELECT * FROM load) UNION ALL (SELECT * FROM load EXCEPT ALL SELECT * FROM got)) d;
		SELECT * FROM stream.xcheck()}), '0', "$what, $db: whole");
	$other->safe_psql('postgres', "DROP DATABASE $db");
	return '';
}

# The journal is emptied between the dump's snapshot and its reading.
my $load = start_load($primary, 1, 200);
stop_load($load);
$primary->wait_for_catchup($standby);
my $snapshot = $standby->background_psql('postgres');
my $id = $snapshot->query_safe('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT pg_export_snapshot()');
$primary->safe_psql('postgres', 'CALL stream.fold()');
$primary->wait_for_catchup($standby);
like(dump_and_restore('emptied', "--snapshot=$id"), qr/streams were saved while they were being dumped/, 'a dump that would lack entries fails');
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

	# A journal table that was given up before the dump's snapshot is truncated despite feedback.
	is_deeply([ grep { !/holding a relation lock|could not obtain lock/ } @errors ],
		[], 'with feedback, no dump loses its journal')
	  if $feedback eq 'on';
}

done_testing();
