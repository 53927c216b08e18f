# A group's read has the same effects whether its entries are in memory or evicted.
use strict;
use warnings FATAL => 'all';

use StandbyTest;
use StreamTest;
use Test::More;

my $node = primary_node('main');
my $EVICT = q{SET stream.test_point = 'leave-all'; CALL fold(); RESET stream.test_point};

# A read works in batches, which end at 1,000 jobs or at a segment row that must be fetched.
for my $case ([ 1, 'resident' ], [ 1, 'evicted' ], [ 1000, 'resident' ], [ 1000, 'evicted' ])
{
	my ($n, $where) = @$case;
	my $queue = "'$n $where', 'g'";
	my $last = $n + 1;

	ask($node, qq{
		SELECT xdeclare('$n $where', '{"node_max_entries": 1}');
		SELECT xgroup_declare($queue, '{"backoff": ["1 hour"]}');
		SELECT FROM generate_series(1, $last) n, xadd('$n $where', fields('n', n), n || '-0');
		SELECT FROM xreadgroup($queue, 'c', count => $n);
		BEGIN; SELECT FROM xconsume($queue, 'c'); ROLLBACK;
		SELECT xnack($queue, 'SILENT', array_agg(id), delay => '0')
		FROM xpending($queue, count => $n)});
	ask($node, $EVICT) if $where eq 'evicted';
	is(ask($node, "SELECT count(*) FROM xconsume($queue, 'c', 2000);
		SELECT id, deliveries FROM xpending($queue)"),
		"$n\n$last-0|1", "a read of $n $where jobs records the rolled-back attempt behind them");
}

done_testing();
