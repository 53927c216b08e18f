# The journal levels off although the server restarts between every two stream checkpoints, and
# each of them runs beside another transaction.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use Test::More;

my $node = primary_node('main');
my $append = q{SELECT count(xadd('log', fields('n', n))) FROM generate_series(1, 1000) n};
my $rows = q{SELECT (SELECT count(*) FROM journal_0) + (SELECT count(*) FROM journal_1)};
my @rows;

for (1 .. 3)
{
	ask($node, $append);
	my $other = session($node, 'BEGIN; SELECT pg_current_xact_id()');

	push @rows, ask($node, "CALL fold(); $rows");
	$other->quit;
	$node->restart;
}
cmp_ok($rows[2], '<=', $rows[1], "the journal does not grow: @rows rows");
is(ask($node, q{SELECT xlen('log')}), 3000, 'and no entry is lost');

done_testing();
