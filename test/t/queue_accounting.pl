# Jobs stay accounted for through bulk redrives, eviction, outages and restarts.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "stream.memory = 16MB\nsearch_path = 'public, stream'\n");

sub sql
{
	my ($query) = @_;
	return $node->safe_psql('postgres', $query);
}

sub fill
{
	my ($key, $entries) = @_;
	return sql(qq{
		SELECT count(xadd('$key', fields('n', n), n || '-0')) FROM generate_series(1, $entries) n;
		SELECT xgroup_create('$key', 'g')});
}

sub counts
{
	my ($key) = @_;
	return sql("SELECT lag, pending, acked, dead, missed FROM groups WHERE stream = '$key'");
}

# Dead letters alternate with pending entries.
fill('bulk', 12_000);
sql(q{
	SELECT xgroup_declare('bulk', 'g', '{"dead_letter": "dlq"}');
	SELECT xnack('bulk', 'g', 'FATAL', array_agg(id))
	FROM xreadgroup('bulk', 'g', 'c', count => 0) WHERE (fields->>'n')::int % 2 = 0});
is(sql(q{SELECT xredrive('bulk', 'g')}), 6000, 'parked entries are redriven in one transaction');
sql(q{
	SELECT xnack('bulk', 'g', 'FATAL', array_agg(id)) FROM xreadgroup('bulk', 'g', 'c', count => 0);
	SELECT xreclaim('bulk', 'g', '1h', 5);
	SELECT xrename('bulk', 'renamed');
	CALL fold()});
$node->restart;
is(sql(q{SELECT xredrive('renamed', 'g'), xlen('dlq')}), '6000|0', 'and so are dead letters');
$node->stop('immediate');
$node->start;
is(counts('renamed'), '0|12000|0|6000|0', 'replay restores them in place');

# A rollback leaves 300 undelivered entries below the cursor; a restart evicts them.
fill('gap', 1000);
my $session = $node->background_psql('postgres');
$session->query_safe(q{BEGIN; SELECT count(*) FROM xreadgroup('gap', 'g', 'a', count => 300)});
sql(q{SELECT xack('gap', 'g', array_agg(id)) FROM xreadgroup('gap', 'g', 'b', count => 100)});
$session->query_safe('ROLLBACK');
$session->quit;
sql('CALL fold()');
$node->restart;
sql(q{SELECT xtrim('gap', minid => '251-0'); CALL fold()});
$node->restart;
is(counts('gap'), '650|0|100|0|250', 'missed evicted entries survive a checkpoint');

# The first backoff is over at once, the second lasts.
fill('poison', 1001);
sql(q{SELECT xgroup_declare('poison', 'g', '{"backoff": ["0s", "1h"]}')});
sql(q{BEGIN; SELECT count(*) FROM xreadgroup('poison', 'g', 'c', count => 1000); ROLLBACK;} x 3);
is(sql(q{SELECT id FROM xreadgroup('poison', 'g', 'c')}),
	'1001-0', '1000 entries that keep rolling back do not stop the group');
is(sql('SELECT count(*) FROM xcheck()'), 0, 'all streams are consistent');

done_testing();
