# A drained group keeps its table of keys, and a record for each order key that it has just used.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "search_path = 'public, stream'\n");
my $streams = 50;

# The bytes of a stream whose group has consumed one job for each of so many keys.
sub idle_bytes
{
	my ($options, $keys) = @_;
	my $used = 'SELECT used FROM stream.memory';

	$node->safe_psql('postgres', qq{
		SELECT xdrop('s' || n), xdeclare('s' || n, '{"delete_acked": true}')
		FROM generate_series(1, $streams) n;
		CALL fold()});
	my $before = $node->safe_psql('postgres', $used);
	$node->safe_psql('postgres', qq{
		SELECT xgroup_declare('s' || n, 'g', '$options') FROM generate_series(1, $streams) n;
		SELECT xadd('s' || n, fields('k', k))
		FROM generate_series(1, $streams) n, generate_series(1, $keys) k;
		SELECT count(*) FROM generate_series(1, $streams) n, xconsume('s' || n, 'g', 'c', $keys);
		CALL fold()});
	is($node->safe_psql('postgres', 'SELECT sum(lag + pending) FROM stream.groups'), 0, 'drained');
	return ($node->safe_psql('postgres', $used) - $before) / $streams;
}

my $plain = idle_bytes('{}', 50);

for my $keys (1, 50)
{
	cmp_ok(idle_bytes('{"order_key": "k"}', $keys) - $plain, '<', 900 + 160 * $keys,
		"order_key with $keys keys");
}
cmp_ok(idle_bytes('{"fair_key": "k"}', 50) - $plain, '<', 900, 'fair_key with 50 keys');

# Tenants whose only job succeeds at its retry leave nothing behind either.
my $state = q{SELECT bytes FROM memory_use WHERE kind = 'state'};
$node->safe_psql('postgres', q{
	SELECT xgroup_declare('retried', 'g', '{"fair_key": "k"}');
	SELECT count(xadd('retried', fields('k', n))) FROM generate_series(1, 5000) n});
my $before = $node->safe_psql('postgres', $state);
$node->safe_psql('postgres', q{
	SELECT xnack('retried', 'g', 'FAIL', array_agg(id))
	FROM xreadgroup('retried', 'g', 'c', count => 0);
	DO $$ BEGIN
		WHILE count(*) > 0 FROM xconsume('retried', 'g', 'c', 100) LOOP COMMIT; END LOOP;
	END $$});
cmp_ok($node->safe_psql('postgres', $state) - $before, '<', 10_000, 'fair_key after retries');

# Nor does a backlog that is trimmed after it was indexed, once a worker has found it gone.
for my $options ('"fair_key": "k"', '"order_key": "k", "fair_key": "t"')
{
	$node->safe_psql('postgres', qq{
		SELECT xdrop('trimmed'), xgroup_declare('trimmed', 'g', '{$options}')});
	$before = $node->safe_psql('postgres', $state);
	$node->safe_psql('postgres', q{
		SELECT count(xadd('trimmed', fields('k', n, 't', n / 2))) FROM generate_series(1, 8000) n;
		SELECT count(*) FROM xconsume('trimmed', 'g', 'c', 1)});
	cmp_ok($node->safe_psql('postgres', $state) - $before, '>', 1_000_000, "indexed: $options");
	$node->safe_psql('postgres', q{
		SELECT xtrim('trimmed', 0);
		SELECT count(*) FROM xconsume('trimmed', 'g', 'c', 1)});
	cmp_ok($node->safe_psql('postgres', $state) - $before, '<', 64_000, "trimmed: $options");
}

done_testing();
