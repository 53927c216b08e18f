# Error 53200 is raised only when nothing in any database can be saved or evicted, and it names
# the cause.  Consumers can acknowledge even then.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;

my $node = stream_node('reclaim',
	extension => 0,
	conf => "stream.memory = '16MB'\nsearch_path = 'public, stream'\nlc_messages = 'C'\n");

$node->safe_psql('template1', q{
	CREATE EXTENSION stream;
	CREATE FUNCTION add(key text, n int, bytes int DEFAULT 1000) RETURNS bigint LANGUAGE sql AS
		$$ SELECT count(xadd(key, fields('v', repeat('x', bytes)))) FROM generate_series(1, n) $$;
	CREATE PROCEDURE run(times int, command text) LANGUAGE plpgsql AS
		$$ BEGIN FOR i IN 1..times LOOP EXECUTE command USING i; COMMIT; END LOOP; END $$});
$node->safe_psql('postgres', "CREATE DATABASE $_") for qw(main quiet1 quiet2 quiet3 users);

sub query
{
	my ($sql, $db) = @_;
	return $node->safe_psql($db // 'main', $sql);
}

sub error_of
{
	my ($sql) = @_;
	return ($node->psql('main', $sql))[2];
}

sub restart_with
{
	my ($conf) = @_;
	$node->append_conf('postgresql.conf', $conf);
	$node->restart;
	return;
}

like(error_of(q{SELECT xdeclare(n::text) FROM generate_series(1, 100000) n}),
	qr/The largest is a stream that an open transaction has created/, 'cause: new streams');
$node->restart;    # releases their slots

# Each of these databases stays below the size that starts a checkpoint.
query(q{CALL run(35, $$SELECT add('s', 100)$$)}, "quiet$_") for 1 .. 3;
is(query(q{SELECT add('s', 7000)}), 7000, 'a producer gets the memory of quiet databases');
like(error_of(q{SELECT add('s', 1, 20000000)}), qr/A single entry must fit/,
	'cause: a large entry');

query(q{
	SELECT xadd('jobs', fields('n', n)) FROM generate_series(1, 200) n;
	SELECT xgroup_create('jobs', 'g'), xdeclare('dead');
	SELECT xgroup_declare('jobs', 'g', '{"max_deliveries": 2, "dead_letter": "dead"}')});

# A transaction for each stream, since all streams that one holds share a part of the spare.
my (@holders, @pids);
for my $key ('s', map { "s$_" } 1 .. 6)
{
	my $holder = background($node, qq{
		BEGIN;
		SELECT pg_backend_pid() FROM add('$key', 1);
		SELECT FROM xread('never', '0', block => '10 min')}, dbname => 'main');
	wait_for { $holder->('peek') =~ /\d\n/ } 'the open transaction';
	push @holders, $holder;
	push @pids, $holder->('peek') =~ /(\d+)/;
}
like(error_of(q{CALL run(200, $$SELECT add('s', 100)$$)}),
	qr/open transaction of process $pids[0] /, 'cause: an open transaction');
like(error_of(qq{CALL run(2000, \$\$SELECT add('s$_', 1)\$\$)}), qr/ is full/,
	"s$_ takes its share")
  for '', 1 .. 6;
my $messages = error_of(q{
	CALL run(100, $$
		SELECT CASE WHEN fields->>'n' LIKE '%0' THEN xnack('jobs', 'g', 'FAIL', id, reason => 'bad')
			ELSE xack('jobs', 'g', id) END
		FROM xreadgroup('jobs', 'g', 'c', count => 10)$$)});
is(query(q{SELECT acked, parked FROM groups}), '180|20', 'a consumer with failing jobs goes on');
like($messages, qr/WARNING: .* stay parked/, 'and is warned that dead letters stay parked');
query('CALL fold()');
query("SELECT pg_terminate_backend($_, 60000)") for @pids;
$_->() for @holders;
is(query(q{SELECT add('other', 7000)}), 7000, 'its rollback frees the entries behind it');
is(query(q{SELECT dead FROM xreclaim('jobs', 'g', '1 h')}), 20, 'xreclaim moves the dead letters');

# No stream fills a node, and together they exceed the memory.
query(q{CALL run(4500, $$SELECT add('user:' || $1, 3)$$)}, 'users');
my $read_all = q{SELECT count(fields) FROM generate_series(1, 4500) n, xrange('user:' || n)};
is(query($read_all, 'users'), 13500, 'small streams need not fit into memory');
$node->restart;
query(q{CALL run(14, $$SELECT add('s', 1000)$$)});
is(query($read_all, 'users'), 13500, 'after a restart they leave room for another database');

restart_with("stream.fold_age = '1s'");
my $resident = q{SELECT sum((xinfo_stream(name)->>'radix-tree-keys')::int) FROM catalog};
query(q{SELECT add('user:1', 1)}, 'users');
wait_for { query($resident, 'users') == 0 } 'the eviction of idle streams';
restart_with("stream.fold_age = '30min'");
is(query($resident, 'users'), 0, 'idle streams have no entries in memory after a restart');
is(query("$read_all; SELECT * FROM xcheck()", 'users'), 13501, 'and all of them can be read');

my $rows = query('SELECT count(*) FROM shelf', 'users');
query(q{SELECT add('user:1', 1, 10); CALL fold();} x 10, 'users');
is(query('SELECT count(*) FROM shelf', 'users'), $rows, 'an active stream writes no short rows');

restart_with('stream.fold_size = 0');
my $fill = q{CALL run(2000, $$SELECT add('s', 10)$$)};
like(error_of($fill), qr/stream\.fold_size is 0/, 'cause: checkpoints are off');

# The tombstones of these entries exceed the spare, which acknowledgements may use.
query(qq{
	CALL fold();
	SELECT xdeclare('$_'), xgroup_create('$_', 'g');
	CALL run(8, \$\$SELECT add('$_', 10000, 1)\$\$);
	CALL run(8, \$\$SELECT count(*) FROM xreadgroup('$_', 'g', 'c', count => 10000)\$\$)})
  for qw(plain deleting);
query(q{SELECT xdeclare('deleting', '{"delete_acked": true}'); CALL fold()});
like(error_of($fill), qr/ is full/, 'memory is full again');

my @batches = (1, 1999, 4000, 6000, (4000) x 17);
my $spared = 0;
for my $key (qw(plain deleting))
{
	my $ack = "SELECT xack('$key', 'g', array_agg(id)) FROM xpending('$key', 'g', count => %d);\n";
	my (undef, $out, $err) = $node->psql('main', join('', map { sprintf($ack, $_) } @batches));
	is($out, join("\n", @batches), "acknowledging with full memory: $key");
	like($err, $key eq 'plain' ? qr/\A\z/ : qr/WARNING: .* not deleted/, "warnings: $key");
	$spared += $batches[ $_ - 1 ] for $err =~ /:(\d+): WARNING: .* not deleted/g;
	error_of($fill);
}
my $state = q{SELECT pending, xlen('deleting') FROM groups WHERE stream = 'deleting'};
cmp_ok($spared, '<', 80000, 'some batches were deleted');
is(query($state), "0|$spared", 'and exactly those with a warning were not');
restart_with("stream.fold_size = '32MB'");
is(query($state), "0|$spared", 'replay gives the same result');
is(query("CALL fold(); CALL upkeep(); $state"), '0|0', 'upkeep deletes the rest');

like(error_of(q{CALL run(1000, $$SELECT xdeclare($1 || ':' || n) FROM generate_series(1, 50) n$$)}),
	qr/\d{5} streams .* cannot be evicted/, 'cause: too many streams');

done_testing();
