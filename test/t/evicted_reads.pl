# A group's read has the same effects whether its entries are in memory or evicted.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StreamTest;
use Test::More;

my $node = primary_node('main');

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
		BEGIN; SELECT FROM xconsume($queue, 'c', 100); ROLLBACK;
		SELECT xnack($queue, 'SILENT', array_agg(id), delay => '0')
		FROM xpending($queue, count => $n)});
	evict($node) if $where eq 'evicted';
	is(ask($node, "SELECT count(*) FROM xconsume($queue, 'c', 2000);
		SELECT id, deliveries FROM xpending($queue)"),
		"$n\n$last-0|1", "a read of $n $where jobs records the rolled-back attempt behind them");
}

# An empty read goes through the jobs only if it has another reason to.
my %reasons = (
	acknowledgement => q{SELECT FROM xack(:'key', 'g', '1-0')},
	'deleted job' => q{SELECT FROM xnack(:'key', 'g', 'SILENT', '1-0', delay => '0');
		SELECT FROM xdelex(:'key', '{1-0}', 'KEEPREF'); COMMIT; BEGIN},
	suspect => q{SELECT FROM xnack(:'key', 'g', 'FAIL', '1-0', delay => '0', retrycount => 2);
		COMMIT; BEGIN});

for my $reason (sort keys %reasons)
{
	for my $where (qw(resident evicted))
	{
		my $set = "\\set key '$reason $where'\n";

		ask($node, $set . q{
			SELECT xdeclare(:'key', '{"node_max_entries": 2}');
			SELECT xgroup_declare(:'key', 'g', '{"backoff": ["1 hour"]}');
			SELECT FROM generate_series(1, 9) n, xadd(:'key', fields('n', n), n || '-0');
			SELECT FROM xreadgroup(:'key', 'g', 'c', count => 1);
			BEGIN; SELECT FROM xconsume(:'key', 'g', 'c', 8); ROLLBACK});
		evict($node) if $where eq 'evicted';
		is( ask($node, $set . qq{BEGIN; $reasons{$reason};
				SELECT count(id) FROM xtake(:'key', 'g', 'c', 1); COMMIT;
				SELECT count(*) FROM xpending(:'key', 'g') WHERE id > '1-0'}),
			"0\n8", "$reason: an empty read records the attempts of all $where jobs");
	}
}

# A record stays in flight from its purge until the commit, so later batches and reads meet it.
for my $where (qw(resident evicted))
{
	my $key = "'limited $where'";

	ask($node, qq{
		SELECT xgroup_declare($key, 'g', '{"max_active": 1}');
		SELECT FROM generate_series(1, 2) n, xadd($key, fields('n', n), n || '-0');
		SELECT xnack($key, 'g', 'FAIL', id) FROM xreadgroup($key, 'g', 'c');
		SELECT xtrim($key, 0, refs => 'KEEPREF')});
	my $purging = session($node, "BEGIN; SELECT FROM xreadgroup($key, 'g', 'c')");

	ask($node, "SELECT xadd($key, fields('n', 3), '3-0')");
	evict($node) if $where eq 'evicted';
	is(answer($purging, "SELECT id FROM xreadgroup($key, 'g', 'c')"),
		'3-0', "a purged record leaves its slot of max_active to the next $where job");
	$purging->quit;
}

done_testing();
