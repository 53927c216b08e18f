# While other commits fill the memory for a moment, what cannot become a large transaction waits.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StreamTest;
use Test::More;

my $node = stream_node('main', conf => q{
	search_path = 'public, stream'
	stream.memory = '32MB'
	max_prepared_transactions = 1});
my $admin = session($node);

sub add
{
	my ($n, $entries, $kb) = @_;

	return qq{
		SELECT count(xadd('video$n', fields('data', repeat('x', ${kb}000))))
		FROM generate_series(1, $entries)};
}

# Runs a script until it waits or ends.
sub start
{
	my ($n, $script) = @_;
	my $psql =
	  background($node, "SET application_name = 'video$n';\n$script;\n\\echo ended", go_on => 1);
	my $waits = qq{
		SELECT count(*) FROM pg_stat_activity
		WHERE application_name = 'video$n' AND wait_event_type IN ('Lock', 'Extension')};

	wait_for { $admin->query_safe($waits) || $psql->('peek') =~ /ended/ } "session $n";
	return $psql;
}

my $prepare = q{PREPARE TRANSACTION 'p'; COMMIT PREPARED 'p'};
my $delete = q{SELECT xdel('video7', xadd('video7', '{"a": 1}'))};
my $pause = q{SET stream.test_point = 'pause:xact-journaled';};
my %cases = (
	'a single entry' => [ 1, add(7, 1, 9000) ],
	'a prepared entry' => [ 1, 'BEGIN;' . add(7, 1, 5000) . "; $prepare" ],
	'prepared entries' => [ 50, 'BEGIN;' . add(7, 50, 100) . "; $prepare" ],
	'a deletion of its own entry' => [ 50, 'BEGIN;' . add(7, 50, 100) . "; $delete; COMMIT" ]);

for my $name (sort keys %cases)
{
	my ($entries, $script) = @{ $cases{$name} };

	# The streams are empty, so no checkpoint can free memory until the others have committed.
	$admin->query_safe(q{
		SELECT xdrop(stream) FROM streams;
		CALL fold();
		SELECT xdeclare('video' || n) FROM generate_series(0, 7) n;
		SELECT pg_advisory_lock(0)});
	my @others = map { start($_, $pause . add($_, 1, 4600)) } 0 .. 6;
	my $last = start(7, $script);

	$admin->query_safe('SELECT pg_advisory_unlock(0)');
	is(join('', map { ($_->())[1] } @others, $last), '', "$name: no error");
	is($admin->query_safe(q{SELECT xlen('video7')}), $entries, "$name: all is there");
}

done_testing();
