# A backend kills itself, or meets an error, at each place of a fold, of a round and of
# a load.  All streams are the same afterwards, and after one more restart; the next
# fold and the load from it are, too.  Once alone, once under load.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my @points = qw(fold-nodes fold-rows fold-copied fold-written fold-committed
  round-changed round-covered journal-emptying journal-emptied load-half);
my $workers = 3;
my $node = stream_node('points', conf => "stream.memory = '256MB'\nstream.max_workers = 0\n");
my @acked;
my $in_flight = 0;

random_seed();
start_load($node, 0, 0);				# the table
$node->safe_psql('postgres', q{SELECT stream.xdeclare('load')});

# The load changes its stream all the time.
sub state
{
	return join("\n", grep { !/^load\|/ } split /\n/, full_state($node));
}

# Until the point is met: whether a journal table can be emptied depends on what else runs.
sub meet
{
	my ($point, $sql) = @_;
	my ($status, $out, $err);

	wait_for
	{
		($status, $out, $err) = $node->psql('postgres', "SET stream.test_point = '$point';\n$sql;", on_error_stop => 1);
		$status != 0
	} "test point $point";
	return $err;
}

for my $busy (0, 1)
{
	for my $point (@points)
	{
		for my $error (0, 1)
		{
			# once the transaction has committed there can be no error
			next if $error && $point eq 'fold-committed';
			my $what = ($error ? 'error at ' : 'kill at ') . $point . ($busy ? ', busy' : '');
			my $sql = 'CALL stream.fold()';

			change_streams($node);
			my $before = state();

			if ($point eq 'load-half')
			{
				$node->stop('immediate');
				$node->start;
				$sql = q{SELECT stream.xlen('mixed')};
			}
			my $load = $busy && $point ne 'load-half' ? start_load($node, $workers, 2000) : [];
			wait_for { slurp_file($load->[0]->{acks}) =~ /ack/ } 'load' if @$load;

			my $err = meet($error ? "error:$point" : $point, $sql);
			like($err, $error ? qr/ERROR:  test point/ : qr/connection to server was lost|server closed the connection/, "$what: met");
			if ($error)
			{
				is(state(), $before, "$what: the same at once");
				$node->safe_psql('postgres', 'CALL stream.fold()') if $busy;
				$node->stop('immediate');
				$node->start;
			}
			push @acked, stop_load($load);
			$in_flight += @$load;
			wait_back($node);
			is(state(), $before, "$what: the same after the crash");
			check_load($node, $in_flight, \@acked, "$what: the load") if $busy;
			next if $busy || $point !~ /^fold|half/;
			$node->safe_psql('postgres', 'CALL stream.fold()');
			is(state(), $before, "$what: the same after the next fold");
			$node->restart;
			is(state(), $before, "$what: and after the load from it");
		}
	}
}

my $before = full_state($node);
$node->safe_psql('postgres', 'CALL stream.fold()');
$node->restart;
is(full_state($node), $before, 'after all of that a fold and a load change nothing');
check_load($node, $in_flight, \@acked, 'nor does the load lack anything');

done_testing();
