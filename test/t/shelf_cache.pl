# A session caches rows of stream.shelf.  Its reads must terminate, with the right result,
# after a checkpoint has deleted those rows.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;

my $node = stream_node('cache',
	conf => "search_path = 'public, stream'\nstatement_timeout = '30s'\nstream.fold_size = 0\n");

# Each removes entries 1001 to 4000.
my %removal = (
	deleted => q{SELECT xdel('deleted', array(SELECT id FROM xrange('deleted', '1001', '4000')))},
	acked => q{SELECT xack('acked', 'g', array_agg(id))
		FROM xreadgroup('acked', 'g', 'c', count => 3000)});

for my $key (sort keys %removal)
{
	$node->safe_psql('postgres', qq{
		SELECT count(xadd('$key', fields('n', n), n || '-1')) FROM generate_series(1, 6000) n;
		SELECT xgroup_create('$key', 'g', '1000-1')});
}
$node->safe_psql('postgres', q{SELECT xdeclare('acked', '{"delete_acked": true}'); CALL fold()});
$node->restart;

for my $key (sort keys %removal)
{
	is( $node->safe_psql('postgres', qq{
			SELECT count(fields) FROM xrange('$key');
			$removal{$key};
			CALL fold();
			SELECT id FROM xrange('$key', '2500', count => 1);
			SELECT id FROM xrevrange('$key', '3500', count => 1);
			SELECT id FROM xreadgroup('$key', 'g', 'c', count => 1);
			SELECT xtrim('$key', 1500);
			SELECT count(*) FROM xcheck()}),
		"6000\n3000\n4001-1\n1000-1\n4001-1\n1500\n0",
		"reads and trims skip cached rows whose entries were $key");
}

# If fetching a row does not help, each kind of retry loop raises an error.
for my $sql (
	q{SELECT fields FROM xrange('acked')},
	q{SELECT fields FROM xrevrange('acked', '5000')},
	q{SELECT * FROM xreadgroup('acked', 'g', 'c')},
	q{SELECT * FROM xclaim('acked', 'g', 'c', '0', '{5000-1}', force => true)},
	q{SELECT xdel('acked', '{5000-1}')},
	q{SELECT xtrim('acked', 700)},
	q{SELECT xtrim('acked', 700, refs => 'ACKED')},
	q{SELECT xinfo_stream('acked')},
	q{SELECT * FROM streams})
{
	my (undef, $out, $err) = $node->psql('postgres', qq{
		SET stream.test_point = 'discard-rows';
		$sql;
		RESET stream.test_point;
		SELECT count(fields) FROM xrange('acked')}, on_error_stop => 0);
	like("$err\n$out", qr/makes no progress.*^1500\z/ms, "fails, and the session recovers: $sql");
}

done_testing();
