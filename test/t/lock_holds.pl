# Appends wait for whoever holds their stream's lock, so routine calls do little under it.  This
# counts segment rows, pages of shared memory and releases of the lock.  `make bench BENCH=growth`
# measures the time.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StandbyTest;
use StreamTest;
use Test::More;

# Plain rows, so that counting the fetched rows counts nodes.
my $node = primary_node('main',
	conf => "stream.memory = '256MB'\nhuge_pages = off\nstream.test_rows = plain\n");

# How much a counter rises during the first statements of a session.
sub rise_of
{
	my ($counter, $statements) = @_;
	my @lines = split /\n/, ask($node, qq{
		SELECT xlen('none');
		BEGIN;
		SELECT ($counter) AS before \\gset
		$statements;
		SELECT ($counter) - :before;
		COMMIT});

	return $lines[-1];
}

# --- the manual's trim for a stream with groups, on evicted jobs ---

ask($node, q{
	SELECT xgroup_declare('orders', 'billing');
	SELECT count(xadd('orders', now() - interval '8 days' + n * interval '10 ms', fields('n', n)))
	FROM generate_series(1, 40000) n;
	SELECT count(*) FROM xconsume('orders', 'billing', 'worker', count => 40000);
	SELECT xadd('orders', '{"n": 0}')});
evict($node);
my $fetched =
  q{SELECT idx_tup_fetch + seq_tup_read FROM pg_stat_xact_all_tables WHERE relname = 'shelf'};
my $rows = rise_of($fetched,
	q{SELECT xtrim('orders', minid => now() - interval '7 days', refs => 'ACKED')});
cmp_ok($rows, '<', 20, 'an ACKED trim does not read the 400 rows that it removes');
is(ask($node, q{SELECT xlen('orders'); SELECT xdrop('orders')}), "1\nt", 'and removes them');

# --- dashboards on 40 MB of entries in memory ---

ask($node, q{
	SELECT count(xadd('sales', timestamptz '2026-01-01' + n * interval '1 s',
		fields('amount', n, 'note', repeat('x', 380)))) FROM generate_series(1, 100000) n;
	SELECT xdel('sales', array_agg(id)) FROM xrange('sales')
	WHERE (fields->>'amount')::int % 997 = 0;
	CREATE FOREIGN TABLE sales(id streamid, at timestamptz, amount int) SERVER stream;
	CALL fold();
	SELECT xadd('sales', '{"amount": 0}');
	SELECT count(xadd('recent', timestamptz '2026-01-01' + n * interval '1 s',
		fields('note', repeat('x', 380)))) FROM generate_series(1, 100000) n});

my $since = q{timestamptz '2026-01-01' + interval '1000 s'};
my $until = q{timestamptz '2026-01-01' + interval '99000 s'};
my %statements = (
	'planning a range' => "SELECT amount FROM sales WHERE at >= $since ORDER BY id DESC LIMIT 1",
	'counting to the end' => "SELECT count(*) FROM sales WHERE at >= $since",
	'counting between two times' => "SELECT xcount('sales', $since, $until)",
	'counting most entries before a checkpoint' => "SELECT xcount('recent', $since, $until)",
	'a new group' => "SELECT xgroup_create('sales', 'g', $since); COMMIT; BEGIN",
	'a sample' => 'SET default_statistics_target = 1; ANALYZE sales',
	'deciding an approximate trim' =>
	  "SELECT xtrim('sales', 1000, approx => true, trim_limit => 0); ROLLBACK; BEGIN",
	'the same by age' =>
	  "SELECT xtrim('sales', NULL, $until, approx => true, trim_limit => 0); ROLLBACK; BEGIN",
	'deciding an exact trim' => "SELECT xtrim('sales', 1000); ROLLBACK; BEGIN");

SKIP:
{
	skip 'this build also walks the nodes', 1 if $ENV{SMALL_BATCH} || $ENV{SANITIZE};
	skip 'only Linux tells which pages a process has touched', 1 if $^O ne 'linux';

	my $touched = q{substring(pg_read_file('/proc/self/status') FROM 'RssShmem:\s*(\d+)')::int};

	cmp_ok(rise_of($touched, q{SELECT xcheck('sales')}), '>', 35000, 'xcheck visits all nodes');
	cmp_ok(rise_of($touched, $statements{$_}), '<', 15000, "$_ does not") for sort keys %statements;
}
is( ask($node, qq{
		$statements{'counting to the end'};
		$statements{'counting between two times'};
		$statements{'counting most entries before a checkpoint'};
		SELECT xtrim('sales', 1000);
		SELECT min(amount) FROM sales WHERE amount > 0}),
	"98903\n97903\n98001\n98901\n99001", 'the counts and the trim are exact');
ask($node, q{SELECT xdrop('sales'), xdrop('recent')});

# --- work that goes in steps ---

# Does the statement reach the test point?  It is interrupted there.
sub reaches
{
	my ($point, $statement) = @_;
	my (undef, undef, $error) =
	  $node->psql('postgres', "SET stream.test_point = 'error:$point'; $statement");

	return $error =~ /test point "$point"/ ? 1 : 0;
}

sub yields { return reaches('lock-yielded', @_) }

# Deletes the entries whose n meets the condition, once they are checkpointed.
sub fill_log
{
	my ($per_node, $deleted) = @_;

	return ask($node, qq{
		SELECT xdrop('log');
		SELECT xdeclare('log', '{"node_max_entries": $per_node}');
		SELECT count(xadd('log', fields('n', n), n || '-0')) FROM generate_series(1, 15000) n;
		CALL fold();
		SELECT xdel('log', array(
			SELECT (n || '-0')::streamid FROM generate_series(1, 15000) n WHERE $deleted))});
}

my $parallel = q{
	SET parallel_setup_cost = 0;
	SET parallel_tuple_cost = 0;
	SET min_parallel_table_scan_size = 0;
	SELECT sum((fields::jsonb->>'n')::int) FROM xrange('log')};

fill_log(10, 'false');
ok(yields($parallel), 'a parallel scan is split in steps');
is(ask($node, $parallel), 15000 * 15001 / 2, 'and reads every entry once');

# An approximate trim walks 1,000 nodes, and searches among the others.
my %trimmed = (
	'1000, trim_limit => 0' => 14000,
	'1001, trim_limit => 0' => 13990,
	'0, trim_limit => 13005' => 13000,
	"minid => '14000', trim_limit => 0" => 13990,
	"minid => '14001', trim_limit => 0" => 14000,
	"minid => '14001', trim_limit => 12000" => 12000);
is(ask($node, "BEGIN; SELECT xtrim('log', $_, approx => true); ROLLBACK"),
	$trimmed{$_}, "a long approximate trim ends at the right node: $_")
  for sort keys %trimmed;

# Of its 19 random positions, one at least lies behind the first thousand nodes.
ask($node, q{
	SELECT xdeclare('recent', '{"node_max_entries": 4}');
	SELECT count(xadd('recent', fields('n', n))) FROM generate_series(1, 40000) n;
	CREATE FOREIGN TABLE recent(n int) SERVER stream});
ok(yields('SET default_statistics_target = 6; ANALYZE recent'), 'a sample walks in steps');
ask($node, q{SELECT xdrop('recent')});

# One reader stops under the lock, and an append waits for it.
my $scan = q{SELECT count(fields) FROM xrange('log')};
my $waiting = q{SELECT count(*) FROM pg_stat_activity
	WHERE wait_event = 'StreamEntries' AND backend_type = 'client backend'};

ok(!reaches('lock-given-way', $scan), 'a scan does not pause while nobody waits');
my $resume = pause_at($node, 'read-locked', q{SELECT id FROM xrange('log', count => 1)});
my $append = background($node, q{SELECT xadd('log', '{"n": 0}') IS NOT NULL});
wait_for { ask($node, $waiting) == 1 } 'the append to wait';
ok(reaches('lock-given-way', $scan), 'a scan gives way to a waiting append');
is(ask($node, $scan), 15000, 'but not for ever');
$resume->();
is(($append->())[0], 't', 'the append ends');

fill_log(100, 'n = 2');
ok(!yields('CALL fold()'), 'a small checkpoint needs no steps') unless $ENV{SMALL_BATCH};

fill_log(100, 'n % 10 > 1');
ok(yields('CALL fold()'), 'tombstones are joined in steps');
is( ask($node, q{
		CALL fold();
		SELECT xlen('log'), xcount('log', '5', '14995');
		SELECT * FROM xcheck('log')}),
	'3000|2998', 'and the counts stay exact');

# Once these are dropped, none is left to join.
fill_log(100, 'n <= 5000');
ok(yields('CALL fold()'), 'obsolete tombstones are dropped in steps');
is(ask($node, q{CALL fold(); SELECT xlen('log'); SELECT * FROM xcheck('log')}),
	10000, 'and no entry with them');

# --- upkeep trims first, after which the lag of a group would be counted through all its gaps ---

ask($node, q{
	SELECT xqueue('feed', 'g', '{"priority_key": "p"}');
	SELECT count(xadd('feed', fields('p', 5 * least(n % 100, 1)))) FROM generate_series(0, 20000) n;
	SELECT count(*) FROM xconsume('feed', 'g', 'worker', 200)});
evict($node);
cmp_ok(rise_of($fetched, q{SELECT xtrim('feed', 19900, refs => 'DELREF');
		SELECT FROM xreclaim_all()}),
	'<', 50, 'xreclaim_all counts no lag');
ask($node, q{SELECT xdrop('feed')});

# --- a large state is copied once ---

ask($node, q{
	SELECT xqueue('jobs', 'g', '{"backoff": ["1 day"]}');
	SELECT xdeclare('jobs', '{"idmp_duration": "1 hour"}');
	SELECT count(xadd_once('jobs', fields('n', n), n::text)) FROM generate_series(1, 20000) n;
	SELECT xnack('jobs', 'g', 'FAIL', array_agg(id), reason => 'connection refused')
	FROM xreadgroup('jobs', 'g', 'worker', count => 20000)});
is(ask($node, q{SET stream.test_point = 'error:fold-overflowed'; CALL fold(); SELECT 'done'}),
	'done', 'the first copy of keys, pending entries and reasons fits its buffer');

done_testing();
