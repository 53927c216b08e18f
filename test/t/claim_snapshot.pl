# A claim skips the entries that its snapshot does not see, even if they lie in many separate runs.
# The transaction then keeps the list of those runs between calls.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use Test::More;

my $RUNS = 20;    # more than FEW_UNSEEN, and than a kept list has room for at first
my $node = primary_node('main');

ask($node, q{SELECT xgroup_create('s', 'g', mkstream => true, in_order => false)});
my %producer = map { $_ => session($node, $_ eq 'early' ? '' : 'BEGIN') } qw(early late later);
for (1 .. $RUNS)
{
	$producer{$_}->query_safe("SELECT xadd('s', fields('by', '$_'))") for qw(late later early);
}

sub deliver { return ask($node, q{SELECT count(*) FROM xreadgroup('s', 'g', 'old', count => 0)}) }

# Each row claims all that it can, with the snapshot of the cursor.
my $claims = q{SELECT (
		SELECT string_agg(DISTINCT fields->>'by', ' ') || ': ' || count(*)
		FROM xautoclaim('s', 'g', 'c' || n, '0'))
	FROM generate_series(1, 9) n};
my $claimer = session($node, "BEGIN; DECLARE oldest CURSOR FOR $claims");

$producer{late}->query_safe('COMMIT');
$claimer->query_safe("DECLARE newer CURSOR FOR $claims");
is(deliver(), 2 * $RUNS, 'the entries of two producers are pending');
is(answer($claimer, 'FETCH oldest'), "early: $RUNS", "claim $_ skips a late commit") for 1 .. 3;

$producer{later}->query_safe('COMMIT');
$producer{early}->query_safe(q{SELECT xadd('s', fields('by', 'last'))});
is(deliver(), $RUNS + 1, 'more entries are pending, between those and after them');
is(answer($claimer, 'FETCH oldest'), "early: $RUNS", 'the next claim skips them too');
is(answer($claimer, q{SELECT count(*) FROM xpending('s', 'g') WHERE consumer = 'old'}),
	2 * $RUNS + 1, 'the skipped entries keep their owner');
is(answer($claimer, 'FETCH newer'), 'early late: ' . 2 * $RUNS, 'a newer snapshot sees one commit');
is(answer($claimer, "$claims LIMIT 1"), 'early last late later: ' . (3 * $RUNS + 1),
	'a new statement sees all');
is(answer($claimer, 'FETCH oldest'), "early: $RUNS", 'and the oldest snapshot still none');
$_->quit for $claimer, values %producer;

done_testing();
