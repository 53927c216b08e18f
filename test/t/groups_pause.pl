# A pause is durable, reaches standbys, and its end wakes blocked readers.
use strict;
use warnings FATAL => 'all';
use PostgreSQL::Test::Cluster;
use StreamTest;
use Test::More;

bound_wakeups();

my $node = stream_node('primary', streaming => 1, conf => "search_path = 'public, stream'\n");
my $standby = PostgreSQL::Test::Cluster->new('standby');
my $state = 'SELECT paused, max_deliveries, acked FROM groups';

sub sql { return $node->safe_psql('postgres', $_[0]); }

sub is_everywhere
{
	my ($expected, $what) = @_;

	$node->wait_for_catchup($standby, 'replay', $node->lsn('flush'));
	is($standby->safe_psql('postgres', $state), $expected, "$what: on a standby");
	$node->stop('immediate');
	$node->start;
	is(sql($state), $expected, "$what: after a crash");
	return;
}

sql(q{SELECT count(xadd('q', fields('n', n), n || '-0')) FROM generate_series(1, 3) n;
	SELECT xgroup_create('q', 'g'), xgroup_declare('q', 'g', '{"max_deliveries": 5}')});
$node->backup('base');
$standby->init_from_backup($node, 'base', has_streaming => 1);
$standby->append_conf('postgresql.conf', "wal_retrieve_retry_interval = '50ms'");
$standby->start;

sql(q{BEGIN; SELECT xconsume('q', 'g', 'c', 1);
	SELECT xgroup_declare('q', 'g', '{"paused": true}'); COMMIT});
is(sql('SELECT get_byte(bytes, 0) FROM journal_0 WHERE num > 0 ORDER BY num DESC LIMIT 1'),
	3, 'its journal row has a format that older libraries refuse');
is_everywhere('t|5|1', 'paused');
sql('CALL stream.fold()');
is_everywhere('t|5|1', 'paused, and checkpointed');

my $reader = background($node, q{SELECT id FROM xconsume('q', 'g', 'c', 1, block => '3 min')});
wait_for { sql(q{SELECT count(*) FROM activity WHERE state = 'waiting'}) } 'the reader';
sql(q{SELECT xgroup_declare('q', 'g', '{"paused": false}')});
like(($reader->())[0], qr/^2-0$/m, 'resuming wakes a blocked reader');
is_everywhere('f|5|2', 'resumed');

done_testing();
