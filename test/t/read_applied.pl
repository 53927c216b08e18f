# A backend remembers that its snapshot's entries are applied.  A later snapshot that sees one more
# commit, with the same xmax, must wait for it again.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StandbyTest;
use StreamTest;
use Test::More;

my $node = primary_node('main');
my $add = q{SELECT FROM xadd('s', '{"n": 1}')};
my $length = q{SELECT xlen('s')};

ask($node, $add);
my ($reader, $other) = map { session($node, q{SET lock_timeout = '10ms'}) } 1 .. 2;

for my $case ([ $other, 'another session' ], [ $reader, 'its own session' ])
{
	my ($producer, $whose) = @$case;
	my $resume = pause_at($node, 'xact-journaled', $add);

	answer($producer, "BEGIN; $add");
	ask($node, 'SELECT pg_current_xact_id()');
	like(answer($reader, $length), qr/^\d$/, 'a read does not wait for a commit that hangs');
	answer($producer, 'COMMIT');
	is(answer($reader, $length), '55P03', "but for one of $whose that is queued behind it");
	$resume->();
}
is(answer($reader, $length), 5, 'and then sees all');
$_->quit for $reader, $other;

done_testing();
