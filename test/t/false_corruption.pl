# Sound segment rows must not be reported as corrupt: not when an entry is deleted twice around a
# checkpoint, and not when a checkpoint outdates many cached rows at once.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StandbyTest;
use StreamTest;
use Test::More;

my $primary = primary_node('primary', conf => "max_prepared_transactions = 10\n");
my $standby =
  standby_node($primary, 'standby', "stream.max_workers = 0\nhot_standby_feedback = on");

sub fill
{
	my ($key, $n) = @_;

	return "SELECT count(xadd('$key', fields('n', n), n || '-0')) FROM generate_series(1, $n) n;";
}

# --- 300 of 1000 entries are both deleted and acknowledged under delete_acked

my $ids = "array(SELECT (n || '-0')::streamid FROM generate_series(3, 900, 3) n)";
my $ack = "SELECT xack(KEY, 'g', $ids)";
my $delete = "SELECT xdel(KEY, $ids)";
my $keepref = "SELECT count(*) FROM xdelex(KEY, $ids, 'KEEPREF')";

# Two sessions take turns.  The last step comes after the checkpoint.
my %cases = (
	kept_record => [ $keepref, $ack ],
	purged_record => [ $keepref, "SELECT count(*) FROM xclaim(KEY, 'g', 'other', '0', $ids)" ],
	open_delete => [ "BEGIN; $delete", $ack, 'COMMIT' ],
	open_ack => [ "BEGIN; $delete", "BEGIN; $ack", 'COMMIT', 'COMMIT' ],
	prepared => [ "BEGIN; $delete; PREPARE TRANSACTION KEY", $ack, 'COMMIT PREPARED KEY' ]);

sub check
{
	my ($node, $key, $where) = @_;
	my (undef, $out, $err) = $node->psql('postgres', "SELECT xlen('$key'), count(fields),
		(SELECT count(*) FROM xcheck('$key')) FROM xrange('$key')");

	return is("$out$err", '700|700|0', "$key: $where");
}

# Runs a case up to the checkpoint, and returns a function that runs the rest.
sub begin_case
{
	my ($name, $key) = @_;
	my @steps = map { s/KEY/'$key'/gr } @{ $cases{$name} };
	my @sessions = map { session($primary) } 1 .. 2;

	ask($primary, fill($key, 1000) . qq{
		SELECT xgroup_declare('$key', 'g'), xdeclare('$key', '{"delete_acked": true}');
		SELECT count(*) FROM xreadgroup('$key', 'g', 'c', count => 1000)});
	$sessions[ $_ % 2 ]->query_safe($steps[$_]) for 0 .. $#steps - 1;
	return sub {
		$sessions[ $#steps % 2 ]->query_safe($steps[-1]) unless $key =~ /restart/;
		$_->quit for @sessions;
	};
}

my @names = sort keys %cases;
for my $round ([ 'evicted', 'leave-all' ], [ 'in memory', '' ])
{
	my ($place, $point) = @$round;
	my @keys = map { "$_, $place" } @names;
	my @rest = map { begin_case($_, "$_, $place") } @names;

	begin_case('prepared', "restart, $place")->();
	ask($primary, "SET stream.test_point = '$point'; CALL fold()");
	$_->() for @rest;
	check($primary, $_, 'on the primary') for @keys;
	replay($primary, $standby);
	check($standby, $_, 'on a standby') for @keys;
	$primary->restart;
	ask($primary, "COMMIT PREPARED 'restart, $place'");
	check($primary, $_, 'after a restart') for @keys, "restart, $place";
}

ask($primary, fill('left', 10) . q{
	SELECT xgroup_declare('left', 'g'), xdeclare('left', '{"delete_acked": true}');
	BEGIN;
	SELECT * FROM xconsume('left', 'g', 'c', count => 100);
	SELECT xgroup_delconsumer('left', 'g', 'c');
	COMMIT});
is(ask($primary, "SELECT xlen('left')"), 0, 'delete_acked applies if the consumer is gone');

# --- one read needs many rows, and all of its copies are newer than the standby's memory

# The group has gaps at 10, 20, and so on.  After a trim, counting its lag needs all their rows.
ask($primary, 'SET stream.node_max_entries = 1;' . fill('gaps', 1200) .
	  "SELECT xgroup_declare('gaps', 'g')");
my ($skipper, $reader) = (session($primary, 'BEGIN'), session($primary));
for (1 .. 9)
{
	$reader->query_safe("SELECT count(*) FROM xreadgroup('gaps', 'g', 'c', count => 9)");
	$skipper->query_safe("SELECT count(*) FROM xreadgroup('gaps', 'g', 'd', count => 1)");
}
$_->quit for $skipper, $reader;
ask($primary, "CALL fold(); SELECT xtrim('gaps', minid => '15-0')");
replay($primary, $standby);
my $report = session($standby, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT xlen('gaps')");

# With so many tombstones, the checkpoint deletes their rows.  The lock keeps it from truncating
# the journal, which would make the report's snapshot too old.
my $keeper = session($primary, 'BEGIN; LOCK journal_0, journal_1 IN ACCESS SHARE MODE');
ask($primary, q{
	SELECT xdel('gaps', (n || '-0')::streamid) FROM generate_series(20, 80, 10) n;
	SELECT xdel('gaps', array(SELECT id FROM xrange('gaps', '101')));
	CALL fold()});
replay($primary, $standby);

my $lag = "SELECT lag FROM xinfo_groups('gaps')";
is(answer($report, "SAVEPOINT s; SET stream.test_point = 'error:pass-row'; $lag"),
	'P0001', 'a read is interrupted between fetching rows and catching up');
is(answer($report, "ROLLBACK TO s; $lag"), 11, 'the next one fetches them again');
$_->quit for $report, $keeper;

done_testing();
