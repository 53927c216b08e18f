# CALL stream.compact(): removed entries are in no later dump, and everything else is unchanged,
# on a primary, its standby and its follower, whatever interrupts it.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use PostgreSQL::Test::Utils;
use Replication qw(replication_conf run_in start_follower subscribe wait_copied catch_up);
use StandbyTest;
use StreamTest;
use Test::More;

my $node = primary_node('main',
	conf => replication_conf() . "max_prepared_transactions = 2\nstream.test_rows = mixed\n");
my $standby = standby_node($node, 'standby');
my ($source, $follower) = ([ $node, 'postgres' ], [ $node, 'copy' ]);

# What is to be erased contains the word "secret".  Returns how often a dump has it.  A compressed
# dictionary spells it out the first time.
sub secrets
{
	my ($server, $dbname) = @_;
	my ($dump, $err) = run_command([ 'pg_dump', $server->connstr($dbname // 'postgres') ]);
	my $hex = unpack('H*', 'secret');

	die "pg_dump: $err" if $dump !~ /^COPY stream\.shelf/m;
	return scalar(() = $dump =~ /secret|$hex/g);
}

sub checked_state { return logical_state($node) . ask($node, 'SELECT * FROM xcheck()') }

# Appends 1,000 entries to "people".  Every seventh, a run of rows and the last one are secret.
sub add_people
{
	return ask($node, q{
		SELECT count(xadd('people', CASE
			WHEN n % 100 = 1 THEN fields('secret name ' || n, 1)
			WHEN n = 650 THEN fields('large', repeat('secret', 5000))
			WHEN n % 7 = 0 OR n BETWEEN 300 AND 550 OR n = 1000
				THEN fields('n', n, 'v', 'secret' || md5(n::text))
			ELSE fields('n', n, 'v', md5(n::text)) END)) FROM generate_series(1, 1000) n});
}

my $delete = q{
	SELECT xdel('people', array(SELECT id FROM xrange('people') WHERE fields::text ~ 'secret'))};

sub erases
{
	my ($what, $key) = @_;
	my $before = logical_state($node);

	cmp_ok(secrets($node), '>', 0, "$what: in a dump at first");
	ask($node, "CALL compact('" . ($key // 'people') . "')");
	is(secrets($node), 0, "$what: erased");
	is(checked_state(), $before, "$what: the rest is intact");
	return;
}

ask($node, q{SELECT xgroup_declare('people', 'g'), xgroup_declare('people', 'idle')});
start_follower($source, $follower);
ask($node, q{SELECT pg_create_logical_replication_slot('copy', 'pgoutput')});
subscribe($source, $follower, with => 'create_slot = false');
wait_copied($follower);

# --- where removed entries are stored ---

add_people();
ask($node, $delete);
erases('the journal and memory');
ask($node, q{
	SELECT count(xadd('people', fields('n', n))) FROM generate_series(1, 300) n; CALL fold()});
is(secrets($node), 0, 'later checkpoints do not bring them back');

add_people();
ask($node, "CALL fold(); $delete; CALL fold()");
erases('segment rows and the state');

add_people();
evict($node);
ask($node, $delete);
ask($node, slurp_file("$ENV{STREAM_TREE}/test/data/segments.sql"));
my $shelf_bytes = 'SELECT sum(octet_length(contents(bytes))) FROM stream.shelf';
my $bytes = ask($node, $shelf_bytes);
erases('evicted entries');
cmp_ok($bytes - ask($node, $shelf_bytes), '>', 30000 + 350 * 38, 'their space is free');

my $versions = q{SELECT md5(string_agg(xmin || ' ' || ctid, '' ORDER BY id)) FROM stream.shelf};
my $written = ask($node, $versions);
ask($node, q{CALL compact('people')});
is(ask($node, $versions), $written, 'a second call rewrites no row');

ask($node, q{
	SELECT count(xadd('log', fields('v', CASE WHEN n <= 150 THEN 'secret' ELSE 'plain' END)))
	FROM generate_series(1, 400) n});
evict($node);
ask($node, q{SELECT xtrim('log', 250)});
erases('trimmed entries', 'log');

ask($node, q{
	SELECT xadd('jobs', fields('v', v)) FROM unnest('{secret,plain}'::text[]) v;
	SELECT xgroup_declare('jobs', 'g'),
		xdeclare('jobs', '{"idmp_duration": "1 day", "publish": true}');
	SELECT xadd('jobs', '{"v": "secret"}', producer => 'secret', iid => 'secret');
	SELECT xschedule('jobs', '{"v": "secret"}', now() + '1 day', dedup_key => 'secret');
	SELECT xnack('jobs', 'g', 'FATAL', id, reason => 'bad ' || (fields->>'v'))
	FROM xreadgroup('jobs', 'g', 'w');
	CALL fold();
	DELETE FROM stream.delayed;
	SELECT xdelex('jobs', id, 'KEEPREF') FROM xrange('jobs') WHERE fields->>'v' = 'secret'});
erases('failure reasons, keys and delayed entries', 'jobs');
is(ask($node, q{SELECT string_agg(coalesce(error, '-'), ',') FROM xjobs('jobs', 'g')}),
	'-,bad plain,-', 'the reason of a live entry stays');
ask($node, q{
	SELECT xdel('jobs', xadd('jobs', '{"v": "plain"}')), xdeclare('jobs', '{"publish": false}');
	CALL compact('jobs')});
is(ask($node, 'SELECT count(*) FROM stream.outbox'), 0, 'the outbox is empty');

ask($node, q{
	SELECT count(xadd('gone', '{"v": "secret"}')) FROM generate_series(1, 150);
	CALL fold(); SELECT xdrop('gone')});
erases('a dropped stream', 'gone');
like(($node->psql('postgres', q{CALL compact('typo')}))[2],
	qr/WARNING:  stream "typo" does not exist/, 'a missing stream is reported');

# --- refusals ---

ask($node, 'CREATE ROLE app');
is(sqlstate($node, q{SET ROLE app; CALL compact('people')}), '42501', 'it needs EXECUTE');
ask($node, 'GRANT EXECUTE ON PROCEDURE compact TO app');
is(sqlstate($node, q{SET ROLE app; CALL compact('people')}), '42501', 'and DELETE');
ask($node, q{SELECT xgrant('people', 'DELETE', 'app')});
is(sqlstate($node, q{SET ROLE app; CALL compact('people')}), '', 'which is enough');
is(sqlstate($node, q{BEGIN; CALL compact('people')}), '25001', 'not in a transaction block');
is(sqlstate($standby, q{CALL compact('people')}), '25006', 'not on a standby');

# --- other transactions ---

my $impatient = q{SET lock_timeout = '50ms'; CALL compact('people')};
my $other = session($node, 'BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
ask($node, 'CALL fold()');
add_people();
ask($node, $delete);
is(sqlstate($node, $impatient), '55P03', 'it fails while an old snapshot keeps the journal');
answer($other, 'COMMIT');
erases('after that snapshot');

answer($other, q{BEGIN; SELECT xadd('people', '{"v": "late"}')});
add_people();
ask($node, $delete);
is(sqlstate($node, $impatient), '55P03', 'it fails while an earlier append is open');
answer($other, 'COMMIT');
erases('after that append');

# Both readers have cached the old rows.  A trim has counted entries before the compaction.
add_people();
evict($node);
replay($node, $standby);
my $digest = q{SELECT count(*), md5(string_agg(id || fields::text, '')) FROM xrange('people')};
my $reader = session($standby, $digest);
answer($other, $digest);
ask($node, $delete);
my $expected = ask($node, $digest);
my $resume = pause_at($node, 'fold-scrubbed', q{CALL compact('people')});
is(answer($other, $digest), $expected, 'a reader during a compaction');
ask($node, q{SELECT xtrim('people', xlen('people') - 333)});
$expected = ask($node, $digest);
is(($resume->())[1], '', 'a trim does not disturb it');
is(answer($other, $digest), $expected, 'a reader after it');
replay($node, $standby);
is(answer($reader, $digest), $expected, 'a reader on the standby');
$_->quit for $other, $reader;

add_people();
ask($node, "CALL fold(); $delete; SET stream.test_point = 'compact-steps'; CALL compact('people')");
is(secrets($node), 0, 'in many steps');

# --- the standby and the follower ---

replay($node, $standby);
is(secrets($standby), 0, 'erased on the standby');
is(logical_state($standby), logical_state($node), 'which has the same streams');
$standby->stop;
catch_up($source, $follower);
is(secrets($node, 'copy'), 0, 'erased on the follower');
run_in($follower, 'ALTER SUBSCRIPTION copy DISABLE; CALL stream.force_promote()');
is(logical_state($node, 'copy'), logical_state($node), 'which has the same streams');
wait_for { ask($node, 'SELECT count(*) FROM pg_replication_slots WHERE active') == 0 }
'the end of the subscription';
ask($node, q{SELECT pg_drop_replication_slot('copy')});

# --- failures ---

for my $point (qw(error:fold-scrubbed fold-scrubbed fold-committed round-covered))
{
	add_people();
	ask($node, "CALL fold(); $delete");
	my $before = logical_state($node);
	my $log = -s $node->logfile;

	isnt(sqlstate($node, "SET stream.test_point = '$point'; CALL compact('people')"), '', $point);
	if ($point !~ /^error/)
	{
		wait_for { slurp_file($node->logfile, $log) =~ /reinitializing/ } 'the crash';
		wait_back($node);
	}
	is(checked_state(), $before, 'loses nothing');
	ask($node, q{CALL compact('people')});
	is(secrets($node), 0, 'and the next call erases');
}

add_people();
ask($node, "CALL fold(); $delete");
my $before = logical_state($node);
ask($node, q{CALL compact('people')});
$node->stop('immediate');
$node->start;
is(secrets($node), 0, 'a finished compaction survives a crash');
is(logical_state($node), $before, 'and the streams load');
is( ask($node, q{
		SELECT count(*) = xlen('people'), count(*) FILTER (WHERE fields::text ~ '""')
		FROM xreadgroup('people', 'idle', 'w', count => 100000)}),
	't|0', 'a group receives exactly the live entries');

done_testing();
