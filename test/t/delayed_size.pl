# A delayed entry is refused if it is too large to be appended, because it would block the others.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StreamTest;
use Test::More;

my $memory = 8 * 1024 * 1024;
my $node = primary_node('main', conf => 'stream.memory = 8MB');

ask($node, q{CREATE ROLE app; GRANT INSERT ON streams TO app; SET ROLE app; SELECT xdeclare('s')});

my $session = session($node, 'SET ROLE app');

sub entry { return sprintf(q{fields('v', repeat('x', %d))}, $_[0]) }
sub schedule { return "SELECT count(xadd('s', @{[ entry($_[0]) ]}, delay => '1 day'))" }

# The SQLSTATE of a statement that is rolled back, or its result.
sub attempt { return answer($session, "BEGIN; $_[0]; ROLLBACK") }

sub all_arrive
{
	my ($length, $what) = @_;

	answer($session, 'UPDATE delayed SET due = now()');
	wait_for { ask($node, q{SELECT NOT EXISTS (SELECT FROM delayed) AND xlen('s') > 0}) eq 't' }
	'the delayed entries';
	return is(answer($session, q{SELECT xtrim('s', 0)}), $length, $what);
}

my ($accepted, $refused) = (0.8 * $memory, 0.95 * $memory);

is(attempt(schedule($refused)), '54000', 'an entry of 95% of the memory is refused');
is(attempt(schedule(1) . '; UPDATE delayed SET fields = ' . entry($refused)),
	'54000', 'also as a replacement');

while ($refused - $accepted > 8192)
{
	my $size = ($accepted + $refused) / 2;

	(attempt(schedule($size)) eq '54000' ? $refused : $accepted) = $size;
}
cmp_ok($accepted, '>', 0.82 * $memory, 'an empty server accepts over 80%');
answer($session, schedule($accepted) . '; ' . schedule(1));
all_arrive(2, 'the largest entry that is accepted arrives, and so does the next');

# Without checkpoints, these entries stay in memory.
answer($session, "SELECT count(xadd('other', @{[ entry(1000) ]})) FROM generate_series(1, 3000)");
is(attempt("SELECT xadd('s', @{[ entry($accepted) ]})"), '53200', 'with less room, xadd fails');
is(attempt(schedule($accepted)), '54000', 'and that entry cannot be delayed either');
is(answer($session, schedule(0.75 * $memory)), 1, 'one that only lacks room for now can');
answer($session, q{SELECT xdrop('other')});
all_arrive(1, 'and arrives');
$session->quit;

done_testing();
