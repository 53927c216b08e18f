# No size of a transaction is refused between two that commit, whatever its shape.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "search_path = 'public, stream'\nstream.memory = 8MB");

ask($node, q{
	CREATE ROLE app;
	GRANT INSERT ON streams TO app;
	CREATE PROCEDURE backfill(jobs int) LANGUAGE plpgsql AS $$
	BEGIN
		PERFORM xqueue('jobs', 'billing');
		FOR n IN 1..jobs LOOP
			BEGIN
				PERFORM xadd_json('jobs', format('{"customer": %s, "amount": 12.5}', n));
			EXCEPTION WHEN data_exception THEN
				RAISE WARNING 'skipped %', n;
			END;
		END LOOP;
	END $$});

my $session = session($node, 'SET ROLE app');

# Runs the statement with a dozen sizes for :size, each on a server without streams.  It must
# append that many entries, unless `length` is given.  Returns a letter for each size: c if it has
# committed, and r if it was refused.
sub outcomes
{
	my (%shape) = @_;
	my $outcomes = '';

	for my $step (0 .. 11)
	{
		my $size = int($shape{from} * ($shape{to} / $shape{from})**($step / 11));
		my $answer = answer($session, $shape{statement} =~ s/:size/$size/gr);
		my $length = answer($session, 'SELECT coalesce(sum(length), 0) FROM streams');

		$outcomes .=
			$length eq ($shape{length} // $size) ? 'c'
		  : $answer eq '53200' && $length eq '0' ? 'r'
		  : "[$size: $answer, $length entries]";
		answer($session, 'SELECT count(xdrop(stream)) FROM streams');
	}
	return $outcomes;
}

my $rows = 'FROM generate_series(1, :size) n';
my $tiny = q{'{"a": 1}'};

is( outcomes(from => 2000, to => 10_000,
		statement => "SELECT count(xadd('s', fields('v', repeat('x', 1000)))) $rows"),
	'c' x 12, 'full nodes');
is(outcomes(from => 300, to => 10_000, statement => 'CALL backfill(:size)'),
	'c' x 12, 'a new queue, and a savepoint for each job');

answer($session, 'SET stream.node_max_entries = 10');
is(outcomes(from => 2000, to => 80_000, statement => "SELECT count(xadd('s', $tiny)) $rows"),
	'c' x 12, 'small nodes');
is( outcomes(from => 2000, to => 80_000,
		statement => "SELECT count(xadd('s' || n % 3, $tiny)) $rows"),
	'c' x 12, 'small nodes in several streams');
answer($session, 'RESET stream.node_max_entries');

# These must fit into memory, so the largest are refused.
like(
	outcomes(from => 2_000_000, to => 9_000_000, length => 1,
		statement => q{SELECT xadd('s', fields('v', repeat('x', :size)))}),
	qr/^c+r+$/, 'a single entry');
like(
	outcomes(from => 5000, to => 80_000,
		statement => "SELECT count(xadd('s', $tiny, producer => 'p', iid => n::text)) $rows"),
	qr/^c+r+$/, 'idempotency keys');
$session->quit;

done_testing();
