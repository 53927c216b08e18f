# A bug that crashes the replay of a stream stops the server at most twice.  Then only that stream
# is refused, and another library loads it whole.  Test points stand in for the bug.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use PostgreSQL::Test::Utils;
use ServerCopy;
use StandbyTest;
use StreamTest;
use Test::More;

my $server = ServerCopy->new;
my %copy = (install_path => $server->install_path);
my $primary = primary_node('primary', %copy);
my $crash = qr/terminated by signal/;

sub log_count
{
	my ($node, $pattern, $offset) = @_;

	return scalar(() = slurp_file($node->logfile, $offset) =~ /$pattern/g);
}

sub crash_files { return my @files = glob($_[0]->data_dir . '/pg_stat_tmp/stream_crashes_*') }
sub number_of { return ask($primary, "SELECT id FROM catalog WHERE name = '$_[0]'") }
sub entries { return ask($_[0], "SELECT count(fields) FROM xrange('$_[1]')") }
sub add { return "SELECT xadd('$_[0]', fields('n', n)) FROM generate_series(1, 1000) n;" }

sub restart_with
{
	my ($node, $conf) = @_;

	$node->append_conf('postgresql.conf', $conf);
	return $node->restart;
}

# Runs code that crashes the server, and waits for the recovery.
sub crash_by
{
	my ($node, $code) = @_;
	my $offset = -s $node->logfile;

	$code->();
	wait_for { log_count($node, qr/reinitializing.*ready to accept/s, $offset) } 'the recovery';
	return;
}

# Reads a stream until that does not crash.  Returns the number of crashes and the SQLSTATE.
sub read_with_bug
{
	my ($node, $key, $point) = @_;

	for my $crashes (0 .. 3)
	{
		my $offset = -s $node->logfile;
		my $state = sqlstate($node, "SET stream.test_point = '$point'; SELECT xlen('$key')");

		return "$crashes|$state" if $state !~ /^status/;
		wait_for { log_count($node, qr/reinitializing.*ready to accept/s, $offset) } 'the recovery';
	}
	return 'endless';
}

my @keys = qw(set state segments prepared merge dropped sound);
ask($primary, join '', (map { add($_) } @keys), 'CALL fold();', map { add($_) } @keys);
my %number = map { $_ => number_of($_) } @keys;
my $standby = standby_node($primary, 'standby', '', %copy);

# --- without any client: a background worker loads the streams after each crash

for my $node ($primary, $standby)
{
	my $name = $node->name;
	my $refusal = qr/stream "set" in database "postgres" is treated as corrupt/;

	restart_with($node, "stream.test_point = 'abort:replay-set-$number{set}'");
	wait_for { log_count($node, $refusal) || log_count($node, $crash) > 2 } 'the end of the loop';
	is(log_count($node, $crash), 2, "$name: the log names the stream after two crashes")
	  or BAIL_OUT('the server keeps crashing');
	is(sqlstate($node, "SELECT xlen('set')"), 'XX001', "$name: the stream counts as corrupt");
	like(($node->psql('postgres', "SELECT xlen('set')"))[2],
		qr/stored data is kept.*HINT: .*corrected library or delete file "pg_stat_tmp/s,
		"$name: the error has the advice of the log");
	is(ask($node, 'SELECT key, place FROM xcheck()'), 'set|memory', "$name: xcheck reports it");
	is(entries($node, 'sound'), 2000, "$name: other streams work");

	# From here on, only the test's sessions load.
	restart_with($node, 'stream.max_workers = 0');
	is(read_with_bug($node, 'set', "abort:replay-set-$number{set}"),
		'0|XX001', "$name: a restart causes no more crashes");
}

# --- kills and errors do not count

ask($primary, "BEGIN; @{[ add('prepared') ]} PREPARE TRANSACTION 'prepared'");
$primary->restart;
crash_by($primary, sub {
	sqlstate($primary, "SET stream.test_point = 'replay-set-$number{sound}'; TABLE streams") });
is(scalar(() = crash_files($primary)), 1, 'SIGKILL during replay leaves no trace');

# A prepared transaction holds the lock that the test point waits for.
ask($primary, "BEGIN; SELECT pg_advisory_xact_lock(0); PREPARE TRANSACTION 'gate'");
for my $signal (qw(QUIT ABRT SEGV))
{
	my $loader = background($primary,
		"SET stream.test_point = 'pause:replay-state-$number{sound}'; TABLE streams");
	my $pid;

	wait_for { $pid = ask($primary, 'SELECT pid FROM pg_locks WHERE NOT granted') } 'the loader';
	crash_by($primary, sub { kill $signal, $pid });
	$loader->();
	is(scalar(() = crash_files($primary)), 1, "nor does SIG$signal from another process");
}

crash_by($primary, sub {
	$primary->psql('postgres', qq{
		SET stream.test_point = 'error:replay-state-$number{sound}'; TABLE streams;
		SET stream.test_point = 'abort:load-half'; TABLE streams}, on_error_stop => 0) });
is(scalar(() = crash_files($primary)), 1, 'nor does a crash elsewhere, after an error in replay');

# --- crashes do not add up if the stream loads in between

sub crash_once
{
	my ($node) = @_;
	my $sql = "SET stream.test_point = 'abort:replay-set-$number{sound}'; TABLE streams";

	return crash_by($node, sub { sqlstate($node, $sql) });
}

for my $node ($primary, $standby)
{
	for (1, 2)
	{
		replay($primary, $standby);
		$node->restart;
		crash_once($node);
		replay($primary, $standby);
		is(sqlstate($node, "SELECT xlen('sound')"), '', $node->name . ": it loads after crash $_");
	}
}

# A restarted standby can open before the row that has crashed it.  Here the delay keeps it there.
restart_with($standby, 'bgwriter_lru_maxpages = 0');
ask($primary, add('sound'));
replay($primary, $standby);
$standby->append_conf('postgresql.conf', "recovery_min_apply_delay = '1h'");
crash_once($standby);
$standby->stop('immediate');
$standby->start;
is(entries($standby, 'sound') . '|' . crash_files($standby),
	'2000|2', 'a standby remembers a crash until it has replayed as far');
restart_with($standby, 'recovery_min_apply_delay = 0');
replay($primary, $standby);
is(entries($standby, 'sound') . '|' . crash_files($standby), '3000|1', 'and then forgets it');

# --- the other steps of a load, and the other kinds of crash

for my $case (
	[ $standby, 'dropped', 'overflow:replay-set' ],
	[ $primary, 'dropped', 'overflow:replay-set' ],
	[ $primary, 'state', 'fault:replay-state' ],
	[ $primary, 'segments', 'abort:replay-segments' ],
	[ $primary, 'prepared', 'abort:replay-prepared' ])
{
	my ($node, $key, $point) = @$case;

	$node->restart;
	is(read_with_bug($node, $key, "$point-$number{$key}"), '2|XX001', $node->name . ": $point");
}
ask($primary, "ROLLBACK PREPARED 'gate'; COMMIT PREPARED 'prepared'");

# A committed prepared transaction that is not in the journal is applied by a reader or by the
# launcher, so both need the test point.
ask($primary, qq{BEGIN; @{[ add('merge') ]} PREPARE TRANSACTION 'merge';
	SET stream.test_point = 'error:finish-deleted'; COMMIT PREPARED 'merge'});
restart_with($primary, "stream.test_point = 'abort:replay-merge-$number{merge}'");
is(read_with_bug($primary, 'merge', "abort:replay-merge-$number{merge}"),
	'2|XX001', 'primary: abort:replay-merge');

# --- the ways out

ask($primary, "SELECT xdrop('dropped');" . (add('sound') . 'CALL fold();') x 3);
$primary->restart;
replay($primary, $standby);
for my $node ($primary, $standby)
{
	is(entries($node, 'sound'), 6000, $node->name . ': writes and checkpoints go on');
	is(scalar(grep { /_$number{dropped}$/ } crash_files($node)),
		0, $node->name . ": a dropped stream's crashes are forgotten");
}

my ($file) = slurp_file($primary->logfile) =~ /stream "state" in.*?delete file "(.*?)"/s;
unlink $primary->data_dir . "/$file";
$primary->restart;
is(entries($primary, 'state'), 2000, 'deleting the file in the hint loads that stream again');

$_->stop for $standby, $primary;
append_to_file($server->library, 'corrected');
for my $node ($primary, $standby)
{
	$node->append_conf('postgresql.conf', "stream.test_point = ''");
	$node->start;
	replay($primary, $standby) if $node == $standby;
	is(join(' ', map { entries($node, $_) } qw(set segments prepared merge)),
		'2000 2000 3000 3000', $node->name . ': another library loads all entries');
	is(ask($node, 'SELECT * FROM xcheck()') . join('', crash_files($node)),
		'', $node->name . ': no corruption or crash file remains');
}

# The test run fails on crashes in a server's log, and these were intended.
$_->stop for $standby, $primary;
is(join(' ', map { log_count($_, qr/reinitializing/) } $primary, $standby),
	'19 7', 'there were no other crashes');
unlink map { $_->logfile } $primary, $standby if Test::More->builder->is_passing;

done_testing();
