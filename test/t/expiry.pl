# Streams that expire: the background worker, races at the deadline, restarts, dumps and standbys.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main', streaming => 1, conf => "search_path = 'public, stream'");

sub query { return $node->safe_psql('postgres', $_[0]) }

sub wait_dropped
{
	my ($server, $pattern, $dbname) = @_;

	return $server->poll_query_until($dbname // 'postgres',
		"SELECT NOT EXISTS (SELECT FROM stream.catalog WHERE name LIKE '$pattern')");
}

# --- the worker ---

query(q{SELECT xdeclare('stays')});

# The slot of a dropped stream is kept for the next one, so the slots are made beforehand.
query("SELECT count($_('job:' || n)) FROM generate_series(1, 1000) n") for qw(xdeclare xdrop);
my $used = query('SELECT used FROM memory');
query(q{
	SELECT count(xadd('job:' || n, fields('v', repeat('v', 2000))))
		+ count(xadd('job:' || n, '{"n":1}', delay => '1 day'))
		+ count(xexpire('job:' || n, n * interval '100 us' + '100 ms'))
	FROM generate_series(1, 1000) n});
ok(wait_dropped($node, 'job:%'), 'the worker drops expired streams');
is(query('SELECT count(*) FROM delay'), 0, 'with their delayed entries');
cmp_ok(query('SELECT used FROM memory') - $used, '<', 500 * 1000, 'and frees their entries');

# --- a transaction that is open at the deadline ---

# Runs `early` before the deadline of the stream 'raced' and ends with `end` after it, once the
# worker has dropped a later stream and another session is waiting to append.
sub race
{
	my ($early, $end) = @_;
	my $holder;

	for (my $ttl = 200;; $ttl *= 2)
	{
		$holder = background($node, qq{
			SELECT xdrop('raced'), xdrop('go'), xadd('raced', '{"n":1}', '1-0'),
				xexpire('raced', '$ttl ms'), xdeclare('later'), xexpire('later', '$ttl ms');
			BEGIN;
			SELECT $early;
			SELECT xcount('raced', '1-0', '1-0') = 1 AS in_time \\gset
			\\echo began :in_time
			\\if :in_time
				SELECT FROM xread('go', '0', block => '0');
				$end;
			\\endif});
		wait_for { $holder->('peek') =~ /^began/m } 'a transaction';
		last if $holder->('peek') =~ /^began t/m;
		$holder->();
	}
	wait_dropped($node, 'later') or die;
	my $seen = query(q{SELECT xlen('raced')});
	my $late = background($node, q{SELECT xadd('raced', '{"n":3}', '3-0')});

	wait_for { query('SELECT count(*) FROM pg_locks WHERE NOT granted') == 1 } 'the late append';
	query(q{SELECT xadd('go', '{"n":1}')});
	$_->() for $holder, $late;
	return "$seen " . query(q{SELECT array(SELECT id FROM xrange('raced')), xttl('raced') IS NULL});
}

my $append = q{xadd('raced', '{"n":2}', '2-0')};
is(race(q{xpersist('raced')}, 'COMMIT'), '1 {1-0,3-0}|t', 'xpersist wins against the worker');
is(race(q{xpersist('raced')}, 'ROLLBACK'), '1 {3-0}|t', 'unless it is rolled back');
is(race($append, q{SELECT xexpire('raced', '1 day'); COMMIT}),
	'1 {1-0,2-0,3-0}|f', 'a producer that began in time can still extend the deadline');
is(race($append, 'COMMIT'), '1 {3-0}|t', 'otherwise a later append starts a new stream');

# --- blocked readers ---

my $blocked = q{SELECT count(*) FROM activity WHERE state = 'waiting'};

query(q{SELECT xadd('chat', '{"n":1}', '9-0'), xgroup_create('chat', 'g', '$')});
my $consumer = background($node, q{SELECT id FROM xreadgroup('chat', 'g', 'c', block => '0')});
wait_for { query($blocked) == 1 } 'a blocked read';
query(q{SELECT xexpire('chat', '20 ms')});
like(($consumer->())[1], qr/42704/, 'a blocked consumer learns that its group is gone');

query(q{SELECT xadd('chat', '{"n":1}', '9-0'), xexpire('chat', '20 ms')});
wait_for { query(q{SELECT xexists('chat')}) eq 'f' } 'the expiry';
my $reader = background($node, q{SELECT id FROM xread('chat', '0', block => '0')});
wait_for { query($blocked) == 1 } 'a blocked read';
query(q{SELECT xadd('chat', '{"n":1}', '1-0')});
is(($reader->())[0], '1-0', 'a blocked reader gets the entries of the new stream');

# --- producers of streams that keep expiring ---

my @producers = map {
	background($node, q{
		DO $$ DECLARE key text; id streamid; BEGIN
			FOR i IN 1 .. 2000 LOOP
				key = 'hot:' || floor(random() * 20);
				id = xadd(key, '{"n":1}');
				ASSERT xcount(key, id, id) = 1 AND xexpire(key, '1 ms');
				COMMIT;
			END LOOP;
		END $$})
} 1 .. 4;
is(join('', map { ($_->())[1] } @producers), '', 'no producer fails or deadlocks');
ok(wait_dropped($node, 'hot:%'), 'and their streams are dropped in the end');

# --- durability ---

$node->backup('base');
my $standby = PostgreSQL::Test::Cluster->new('standby');
$standby->init_from_backup($node, 'base', has_streaming => 1);
$standby->start;

query(q{
	SELECT xdeclare(key), xexpireat(key, '2100-01-01') FROM unnest('{d:1,d:2,d:3,d:4}'::text[]) key;
	SELECT xdeclare('d:2', '{"maxlen": 5}');
	CALL fold();
	SELECT xexpireat('d:3', '2101-01-01', 'GT'), xpersist('d:4'),
		xdeclare('d:5'), xexpireat('d:5', '2102-01-01')});
my $deadlines = q{
	SELECT string_agg(coalesce(to_char(expires_at, 'YYYY'), 'never') || coalesce('/' || maxlen, ''),
		' ' ORDER BY stream)
	FROM streams WHERE stream LIKE 'd:%'};
my $want = '2100 2100/5 2101 never 2102';

$node->stop('immediate');
$node->start;
is(query($deadlines), $want, 'deadlines survive a checkpoint and a crash');

my $dump = PostgreSQL::Test::Utils::tempdir() . '/dump';
system_or_bail('pg_dump', '-Fc', '-f', $dump, '-d', $node->connstr('postgres'));
query('CREATE DATABASE restored');
system_or_bail('pg_restore', '-d', $node->connstr('restored'), $dump);
is($node->safe_psql('restored', $deadlines), $want, 'and a dump');

# Without workers, nothing drops the stream before the failover.
$node->append_conf('postgresql.conf', 'stream.max_workers = 0');
$node->restart;
query(q{SELECT xadd('soon', '{"n":1}'), xexpire('soon', '100 ms')});
$node->wait_for_catchup($standby);
is($standby->safe_psql('postgres', $deadlines), $want, 'a standby shows them');
ok( $standby->poll_query_until(
		'postgres', q{SELECT xlen(name) = 0 FROM stream.catalog WHERE name = 'soon'}),
	'and hides an expired stream');
is($standby->safe_psql('postgres', q{SELECT xdump('chat')}), query(q{SELECT xdump('chat')}),
	'it dumps the same payload');
$node->stop('immediate');
$standby->promote;
ok(wait_dropped($standby, 'soon'), 'a promoted standby drops expired streams unasked');
is($standby->safe_psql('postgres', $deadlines), $want, 'and keeps the other deadlines');

done_testing();
