# A large transaction commits beside a committed prepared one that cannot be moved to the journal.
use strict;
use warnings FATAL => 'all';

use LargeTest;
use NodeTest;
use StandbyTest;
use StreamTest;
use Test::More;

my $node = primary_node('main', conf => "stream.memory = '8MB'\nstream.max_workers = 0\n");

# Returns the errors of a large append to "s", during whose commit a prepared append to $key ends.
sub append_beside_prepared
{
	my ($key) = @_;
	my $resume = pause_at($node, 'xact-numbered', q{SELECT add('s')});
	my $blocked = q{SELECT count(*) FROM pg_locks WHERE locktype = 'transactionid' AND NOT granted};

	# The read numbers the prepared transaction.  On "s", it then waits for the large one.
	my $prepared = background($node, qq{
		SET stream.test_point = 'error:finish-deleted';
		BEGIN; SELECT add('$key', 1); PREPARE TRANSACTION 'p';
		COMMIT PREPARED 'p';
		SELECT 'length', xlen('$key')});

	wait_for { $prepared->('peek') =~ /length/ || ask($node, $blocked) } 'the read';
	my (undef, $errors) = $resume->();

	like(($prepared->())[1], qr/could not move/, "a prepared append to $key is not journaled");
	return $errors;
}

large_schema($node);
ask($node, q{SELECT add('s', 5), add('other', 5)});

like(append_beside_prepared('s'), qr/40001: a committed prepared transaction on the stream/,
	'a large transaction on that stream fails');
is_exact($node, 's', 6, 'it leaves no entry');
is(temp_files($node), 0, 'and no file');

ask($node, 'CALL fold()');
is(append_beside_prepared('other'), '', 'a large transaction on another stream commits');
$node->stop('immediate');
$node->start;
is_exact($node, 's', 12_006, 'its entries survive a crash');
is_exact($node, 'other', 6, 'and so does the prepared one');

done_testing();
