# A group that passes open producers keeps gaps for their ids.  Once these are empty they must not
# keep memory or hold back ACKED retention, whether the stream is busy, idle or evicted.
use strict;
use warnings FATAL => 'all';

use NodeTest qw(evict);
use PostgreSQL::Test::Cluster;
use StreamTest;
use Test::More;

# stream.preserve keeps the retention task out until a case wants it.
my $node = stream_node('main', streaming => 1,
	conf => "search_path = 'public, stream'\nstream.preserve = on\nstream.memory = 8MB");
$node->safe_psql('postgres', 'CREATE ROLE app IN ROLE pg_monitor; GRANT INSERT ON streams TO app');

my ($app, $slow);

sub connect_sessions
{
	($app, $slow) = map { $node->background_psql('postgres') } 1 .. 2;
	$_->query_safe('SET ROLE app') for $app, $slow;
	return;
}

sub sql { return $app->query_safe($_[0]) }
sub consume { return sql("SELECT count(*) FROM xconsume('$_[0]', 'g', 'c', count => 5000)") }

my $state_bytes = "SELECT bytes FROM memory_use WHERE kind = 'state'";

sub declare
{
	my ($key, $retention) = @_;

	return sql(qq{SELECT xdeclare('$key', '$retention'),
		xgroup_declare('$key', 'g', '{"in_order": false}')});
}

# Finishes 2,001 jobs around the two of a producer that stays open.  That leaves a gap before each.
sub pass_open_producer
{
	my ($key) = @_;

	$slow->query_safe(qq{BEGIN; SELECT xadd('$key', '{"n": 0}', '1-0')});
	sql("SELECT count(xadd('$key', fields('n', n), n || '-0')) FROM generate_series(2, 2001) n");
	$slow->query_safe(qq{SELECT xadd('$key', '{"n": 0}', '3000-0')});
	sql(qq{SELECT xadd('$key', '{"n": 0}', '4000-0')});
	return consume($key) == 2001 || die 'the group waits for the producer';
}

connect_sessions();
declare('busy', '{"delete_acked": true}');
my $before;
for my $round (1 .. 100)
{
	my $add = sub { qq{SELECT xadd('busy', '{"n": 0}', '${round}$_[0]-5');} };
	my $take = "SELECT count(*) FROM xconsume('busy', 'g', 'c', count => 100);";

	$slow->query_safe('BEGIN;' . $add->(0));
	sql($add->(1) . $take . $add->(2) . $take);
	$slow->query_safe($round % 2 ? 'COMMIT' : 'ROLLBACK');
	sql($add->(3) . $take . $take);
	$before = sql($state_bytes) if $round == 2;
}
is(sql("SELECT acked, xlen(stream) FROM groups WHERE stream = 'busy'"), '350|0', 'all jobs ran');
cmp_ok(sql($state_bytes) - $before, '<', 2000, 'reads close the gaps of a busy stream');

# These streams are stored with their gaps, as 0.6.0 left them.
my %retention = (
	aged => '{"maxage": "7 days", "refs": "ACKED"}',
	capped => '{"maxlen": 10, "refs": "ACKED"}',
	deleting => '{"delete_acked": true}',
	kept => '{}');
declare($_, $retention{$_}) for sort keys %retention;
my $level = sql($state_bytes) + 30_000;
for my $key (sort keys %retention)
{
	pass_open_producer($key);
	$slow->query_safe('ROLLBACK');
}
declare('unfinished', $retention{aged});
pass_open_producer('unfinished');
$slow->query_safe('COMMIT');
evict($node);
cmp_ok(sql($state_bytes), '>', $level + 400_000, 'idle streams have gaps');
$_->quit for $app, $slow;

$node->backup('gaps');
my $standby = PostgreSQL::Test::Cluster->new('standby');
$standby->init_from_backup($node, 'gaps', has_streaming => 1);
$standby->start;
is($standby->safe_psql('postgres', "SELECT xlen('aged')"), 2001, 'a standby has loaded them');

$node->append_conf('postgresql.conf', 'stream.preserve = off');
$node->restart;
connect_sessions();
ok((wait_for { sql("SELECT xlen('aged'), xlen('capped')") eq '0|10' } 'retention'),
	'retention resumes on evicted streams that nobody uses');
for my $server ($node, $standby)
{
	ok($server->poll_query_until('postgres', "SELECT ($state_bytes) < $level"),
		'the memory is freed on ' . $server->name);
}
$standby->stop;
is(sql("SELECT xlen('unfinished'), xlen('kept')"), '2003|2001', 'other entries stay');
is(consume('unfinished'), 2, 'jobs among the empty gaps are still delivered');
sql("SELECT xdrop('unfinished')");

declare('open', $retention{capped});
pass_open_producer('open');
$node->safe_psql('postgres', 'CALL upkeep()');
$slow->query_safe('COMMIT');
is(consume('open'), 2, 'the gaps of an open producer stay');

declare('idle', $retention{capped});
pass_open_producer('idle');
$slow->query_safe('ROLLBACK');
sql(qq{SELECT xadd('idle', '{"n": 0}'); SELECT FROM xconsume('idle', 'g', 'c', count => 1)});
ok((wait_for { sql("SELECT xlen('idle')") == 10 } 'retention'), 'it needs no restart');

# A durable commit flushes those of the background worker.
sql("SELECT xdrop('open')");
$_->quit for $app, $slow;
my $state = logical_state($node);
$node->stop('immediate');
$node->start;
is(logical_state($node), $state, 'the journal replays to the same state');
is($node->safe_psql('postgres', 'SELECT * FROM xcheck(); SELECT sum(missed), sum(lag) FROM groups'),
	'0|0', 'which is sound, and no job was missed');

done_testing();
