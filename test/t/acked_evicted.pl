# ACKED retention must keep undelivered jobs that are evicted.  An empty gap of the group can lie
# below the stream's oldest entry, and the search for unfinished jobs starts there.
use strict;
use warnings FATAL => 'all';

use NodeTest qw(evict);
use PostgreSQL::Test::Cluster;
use StreamTest;
use Test::More;

# stream.preserve keeps the retention task from closing the gaps during the set-up.
my $node = stream_node('main', conf => "search_path = 'public, stream'\nstream.preserve = on");
my $other = $node->background_psql('postgres');
my $BACKLOG = 2000;

sub sql { return $node->safe_psql('postgres', $_[0]) }

sub add_jobs
{
	my ($key, $from, $to) = @_;

	return sql("SELECT xadd('$key', fields('n', n), n || '-0') FROM generate_series($from, $to) n");
}

sub consume
{
	my ($key, $count) = @_;

	return sql("SELECT count(*) FROM xconsume('$key', 'g', 'c', count => $count)");
}

# The group passes a producer that rolls back, and then falls behind.
sub build_backlog
{
	my ($key, $retention) = @_;

	sql(qq{SELECT xdeclare('$key', '$retention'),
		xgroup_declare('$key', 'g', '{"in_order": false}')});
	$other->query_safe(qq{BEGIN; SELECT xadd('$key', '{"n": 1}', '1-0')});
	add_jobs($key, 2, 2);
	consume($key, 1) == 1 or die 'the group waits for the producer';
	$other->query_safe('ROLLBACK');
	return add_jobs($key, 3, 1 + $BACKLOG);
}

my $append = q{SELECT xadd('%s', '{"n": 0}')};

# name => [retention, a statement that trims, the jobs that it adds]
my %cases = (
	maxage => [ '{"maxage": "1 day", "refs": "ACKED"}', $append, 1 ],
	maxlen => [ '{"maxlen": 10, "refs": "ACKED"}', $append, 1 ],
	maxbytes => [ '{"maxbytes": 4096, "refs": "ACKED"}', $append, 1 ],
	xtrim => [ '{}', q{SELECT xtrim('%s', 0, refs => 'ACKED')}, 0 ]);
my @keys = sort keys %cases;

# Only the last job of each backlog is in memory.
build_backlog($_, $cases{$_}[0]) for @keys;
evict($node);
add_jobs($_, 2 + $BACKLOG, 2 + $BACKLOG) for @keys;

# Once stream.preserve is off, an open change of each group keeps the task from closing its gap.
$other->query_safe('BEGIN');
$other->query_safe(qq{SELECT xgroup_declare('$_', 'g', '{"in_order": false, "max_deliveries": 9}')})
  for @keys;
sql('ALTER SYSTEM SET stream.preserve = off; SELECT pg_reload_conf()');
$node->poll_query_until('postgres', 'SHOW stream.preserve', 'off') or die 'no reload';
sql(sprintf($cases{$_}[1], $_)) for @keys;
$other->query_safe('ROLLBACK');
$other->quit;

for my $key (@keys)
{
	is(consume($key, 5000), $BACKLOG + $cases{$key}[2], "$key: the evicted jobs are delivered");
	is(sql("SELECT missed FROM groups WHERE stream = '$key'"), 0, "$key: none is missed");
}

done_testing();
