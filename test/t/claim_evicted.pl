# A claim in a group with fair_key, as the first call after a restart: the pending jobs are evicted.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "search_path = 'public, stream'\n");

# Of so many jobs, one in $step stays pending.
sub fill
{
	my ($key, $jobs, $step, $repeats) = @_;

	$node->safe_psql('postgres', qq{
		SELECT xgroup_declare('$key', 'g', '{"fair_key": "tenant"}');
		SELECT count(xadd('$key', fields('tenant', n % 10, 'n', n,
			'body', repeat(md5(n::text), $repeats)))) FROM generate_series(1, $jobs) n;
		SELECT xack('$key', 'g', array_agg(id)) FROM xreadgroup('$key', 'g', 'old', count => $jobs)
		WHERE (fields->>'n')::int % $step <> 0;
	});
	return;
}

sub claimed
{
	return $node->safe_psql('postgres', "SELECT count(*), count(DISTINCT id) FROM $_[0]");
}

fill('few', 20000, 1000, 3);
fill('many', 2000, 2, 60);
fill('named', 20000, 1000, 3);
$node->safe_psql('postgres', 'CALL fold()');
$node->restart;

is(claimed(q{xautoclaim('few', 'g', 'new', '0')}), '20|20', 'each job is claimed once');
is(claimed(q{xautoclaim('many', 'g', 'new', '0', count => 1000)}),
	'1000|1000', 'also if their rows exceed the cache');
is(claimed(q{xclaim('named', 'g', 'new', '0', ARRAY(SELECT id FROM xpending('named', 'g')))}),
	'20|20', 'and by id');

done_testing();
