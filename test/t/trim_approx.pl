# An approximate trim counts what its own transaction has appended and trimmed.
use strict;
use warnings FATAL => 'all';

use NodeTest qw(evict);
use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "search_path = 'public, stream'\nstream.max_workers = 0");
my $session = $node->background_psql('postgres');

sub sql { return $node->safe_psql('postgres', @_); }

sub add
{
	my ($count, $options) = (@_, '');

	return "SELECT count(xadd('s', fields('n', n)$options)) FROM generate_series(1, $count) n;";
}

# A node holds 100 entries.
sub keeps
{
	my ($wanted, $what) = @_;
	my $length = sql(q{SELECT xlen('s')});

	return ok($length >= $wanted && $length <= $wanted + 100, $what) || diag("it keeps $length");
}

for ([ 555, 0, 600 ], [ 600, 0, 600 ], [ 601, 0, 700 ], [ 0, 0, 0 ], [ 1000, 0, 1000 ],
	[ 999, 0, 1000 ], [ 0, 30, 1000 ], [ 0, 100, 900 ], [ 0, 199, 900 ], [ 0, 250, 800 ],
	[ 850, 1000, 900 ])
{
	my ($maxlen, $limit, $kept) = @$_;

	sql(q{SELECT xdrop('s');} . add(1000));
	is(sql("SELECT xtrim('s', $maxlen, approx => true, trim_limit => $limit)"),
		1000 - $kept, "maxlen $maxlen with limit $limit removes whole nodes");
}

my $eviction = q{SET stream.test_point = 'leave-all'; CALL fold();};
my $cap = ', maxlen => 1000, approx => true';
for my $evict ('', $eviction)
{
	my $where = $evict ? 'evicted' : 'in memory';

	sql(q{SELECT xdrop('s')});
	for my $count (1350, 20000, 20000, 350)
	{
		sql($evict . add($count, $cap));
		keeps(1000, "$where: $count capped appends in one transaction");
		sql("$evict SELECT FROM xadd_many('s', array_fill(fields('n', 0), '{$count}')$cap)");
		keeps(1000, "$where: as many in one call");
	}

	# Each call removes at most 10,000.
	sql(add(15000) . $evict . add(25000) . "SELECT xtrim('s'$cap) FROM generate_series(1, 6)");
	keeps(1000, "$where: repeated trims in one transaction");
}

sql(q{SELECT xdrop('s');
	SELECT count(xadd('s', fields('n', n), n || '-0', minid => greatest(n - 999, 0) || '-0',
		approx => true)) FROM generate_series(1, 5050) n});
keeps(1000, 'appends with a minimum id');

for my $limit (150, 1001)
{
	my ($removed) = sql(q{SELECT xdrop('s'); BEGIN;} . add(3000)
		  . "SELECT xtrim('s'$cap, trim_limit => $limit); COMMIT") =~ /(\d+)\z/;

	is($removed, $limit - $limit % 100, "a limit of $limit counts uncommitted entries");
}

# A policy keeps the same entries whether they come in one call or one by one.
for my $before (0, 217, 350)
{
	for my $bytes (1, 700)
	{
		my $entry = "fields('pad', repeat('x', $bytes))";
		my $reset = q{SELECT FROM xdrop('s'); SELECT FROM xdeclare('s', '{"maxlen": 300}');
			SELECT FROM xsetid('s', '9000000000000-0');} . add($before);
		my @counts = (2, 60, 100, 101, 120, 350, 1001, 1050, 2550);
		my ($in_one_call, $one_by_one) = map {
			my $append = $_;

			sql(join '', map { sprintf "$reset $append; SELECT xlen('s');", $_ } @counts);
		} "SELECT count(*) FROM xadd_many('s', array_fill($entry, '{%d}'))",
		  "SELECT count(xadd('s', $entry)) FROM generate_series(1, %d)";

		is($in_one_call, $one_by_one, "a policy with $before entries, then values of $bytes bytes");
	}
}

# The trimming transaction's entries lie below and among committed ones.  Only entries older than
# its first can be evicted.
for ([ 1, 0 ], [ 7, 0 ], [ 35, 0 ], [ 7, 300 ])
{
	my ($turns, $older) = @$_;

	sql(q{SELECT xdrop('s'); SELECT xdeclare('s');} . add($older));
	$session->query_safe('BEGIN');
	for (1 .. $turns)
	{
		$session->query_safe(add(1050 / $turns));
		sql(add(1400 / $turns));
	}
	evict($node) if $older;
	$session->query_safe("SELECT xtrim('s'$cap); COMMIT");
	keeps(1000, "two producers in $turns turns, after $older evicted entries");
}

# Trims remember how many entries lie before an open producer's.  Each step outdates that.
sub trim_to { return sql("SELECT xtrim('s', $_[0])"); }

sql(q{SELECT xdrop('s');} . add(1000));
$session->query_safe('BEGIN; SELECT xgroup_create($$s$$, $$g$$); SAVEPOINT a;' . add(1));
sql(add(500));
is(trim_to(1000), 0, 'entries behind an open producer do not count');
sql(add(500));
is(trim_to(900), 100, '... nor do later ones');
is(trim_to(800), 100, '... after a trim');
is(trim_to(800), 0, '... or two');
$session->query_safe('ROLLBACK TO a;' . add(1));
is(trim_to(800), 1000, '... until the producer gives up its id');

$session->quit;
is(sql('SELECT count(*) FROM xcheck()'), 0, 'the stream is sound');
done_testing();
