# An xcancel can be rolled back.  Until it commits, no read starts a later job of the same key.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;

my $node = stream_node('main');
my ($canceller, $other) = map { $node->background_psql('postgres') } 1 .. 2;
my $read = q{SELECT fields->>'k' FROM xconsume('s', 'g', 'c', count => 10);};

$_->query_safe('SET search_path = stream') for $canceller, $other;

sub add
{
	my ($jobs, $keys) = @_;

	return "SELECT count(xadd('s', fields('k', n % $keys))) FROM generate_series(1, $jobs) n;";
}

# The sizes decide whether a read goes by id or by the index.
for my $fair ('', ', "fair_key": "k"')
{
	for my $later (4, 9, 60)
	{
		for my $reader ($canceller, $other)
		{
			$other->query_safe(
				qq{SELECT xdrop('s'); SELECT xgroup_declare('s', 'g', '{"order_key": "k"$fair}');}
				  . add(4, 2) . $read);
			$canceller->query_safe(
				q{BEGIN; SELECT xcancel('s', 'g', id) FROM xjobs('s', 'g', 'waiting')});
			$reader->query_safe(add($later, 4));
			like($reader->query_safe($read x 20),
				qr/\A[23\n]+\z/, "only other keys start: $later jobs$fair");
			$canceller->query_safe('COMMIT');
			like($other->query_safe($read), qr/1.*0/s, 'the commit frees both keys');
		}
	}
}
$_->quit for $canceller, $other;

done_testing();
