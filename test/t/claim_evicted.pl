# A claim in a group with fair_key, as the first call after a restart: the pending jobs are evicted.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RedisPort;
use StreamTest;
use Test::More;

my ($node, $port) = port_node('main', conf => "search_path = 'public, stream'\n");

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
fill('paged', 20000, 20, 1);
fill('read', 20000, 20, 1);

# Each of these rows is larger than the cache, and the first pending job has lost its entry.
fill('huge', 4, 1, 150_000);
$node->safe_psql('postgres', q{
	SELECT xdelex('huge', ARRAY(SELECT id FROM xrange('huge', count => 1)), 'KEEPREF');
	SELECT xgroup_declare('read', 'g', '{"max_active_per_key": 1000}');
	SELECT count(xadd('read', fields('tenant', t))) FROM generate_series(0, 1) t;
	SELECT xgrant('paged', 'ALL', 'app');
	CALL fold()});
$node->restart;

is(claimed(q{xautoclaim('few', 'g', 'new', '0')}), '20|20', 'each job is claimed once');
is(claimed(q{xautoclaim('many', 'g', 'new', '0', count => 1000)}),
	'1000|1000', 'also if their rows exceed the cache');
is(claimed(q{xclaim('named', 'g', 'new', '0', ARRAY(SELECT id FROM xpending('named', 'g')))}),
	'20|20', 'and by id');
is(claimed(q{xautoclaim('huge', 'g', 'new', '0')}), '3|3', 'also if each row exceeds the cache');

wait_port($port);
my $page = RedisPort->login($port)->call(qw(XAUTOCLAIM paged g new 0 0 COUNT 1 JUSTID));
like($page, qr/\r\n\*1\r\n\$\d+\r\n\d+-\d+\r\n\*0\r\n$/,
	'fetching rows uses up none of the ten attempts of a page');
is($node->safe_psql('postgres', q{SELECT fields->>'tenant' FROM xreadgroup('read', 'g', 'new')}),
	'1', 'a read counts every active job of a tenant, over many fetches');

done_testing();
