# Kill -9 of single backends and of the postmaster at random moments, while sessions
# write and others fold again and again.  Afterwards the stream holds what the table
# holds and everything acknowledged; all that was quiet is as before.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $rounds = $ENV{ROUNDS} || 6;
my $workers = 4;
my $node = stream_node('crash', fsync => 1, conf => "stream.memory = '256MB'\n");
my @acked;
my $most_in_flight = 0;

random_seed();
start_load($node, 0, 0);				# the table
$node->safe_psql('postgres', q{SELECT stream.xdeclare('load')});
for my $round (1 .. $rounds)
{
	change_streams($node);
	my $quiet = join("\n", grep { !/^load\|/ } split /\n/, full_state($node));
	my $load = start_load($node, $workers, 3000);
	# a second one waits for the first, and goes on where that was killed
	my @folders = map { background($node, "CALL stream.fold();\n" x 3000) } 1 .. 2;
	my $wanted = 5 + int(rand(400));

	wait_for {
		my $acks = 0;
		$acks += () = slurp_file($_->{acks}) =~ /^ack/mg for @$load;
		$acks >= $wanted;
	} "$wanted transactions";
	if ($round % 3 == 0)
	{
		$node->kill9;
		push @acked, stop_load($load);
		start_again($node);
	}
	else
	{
		my @pids = split /\n/, $node->safe_psql('postgres',
			q{SELECT pid FROM pg_stat_activity WHERE backend_type = 'client backend' AND pid <> pg_backend_pid() ORDER BY pid});
		kill 'KILL', $pids[ rand @pids ];
		push @acked, stop_load($load);
		wait_back($node);
	}
	$_->() for @folders;
	$most_in_flight += $workers;
	check_load($node, $most_in_flight, \@acked, "round $round: " . @acked . " acknowledged");
	is(join("\n", grep { !/^load\|/ } split /\n/, full_state($node)), $quiet, "round $round: other streams are the same");
}

# A load that is let finish leaves nothing in flight.
my $load = start_load($node, $workers, 200);
my $folder = background($node, "CALL stream.fold();\n" x 20);
push @acked, stop_load($load);
$folder->();
check_load($node, $most_in_flight, \@acked, 'and a quiet end');

my $state = full_state($node);
$node->restart;
is(full_state($node), $state, 'loaded again: the same');
$node->safe_psql('postgres', 'CALL stream.fold()');
$node->restart;
is(full_state($node), $state, 'folded and loaded again: the same');

done_testing();
