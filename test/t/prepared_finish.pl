# The bad days of two-phase commit: kills and errors on the way to the journal, no background
# worker, interrupted loads, locks, drops, dumps and subscriptions.
use strict;
use warnings FATAL => 'all';
use NodeTest qw(evict);
use PostgreSQL::Test::Utils;
use StandbyTest qw(pause_at);
use StreamTest;
use Test::More;

my $node = stream_node('main',
	conf => "search_path = 'public, stream'\nwal_level = logical\nmax_wal_senders = 2\n");
my $setup = q{
	CREATE TABLE job (n int);
	CREATE TABLE done (n int);
	SELECT xgroup_create('jobs', 'g', mkstream => true), xdeclare('other');};
my $jobs = 0;

sub ask { return $node->safe_psql($_[1] // 'postgres', $_[0]); }

# A transaction that consumes all earlier jobs and adds one, whose payload needs several rows.
sub work
{
	my $n = ++$jobs;

	return qq{BEGIN;
		INSERT INTO done SELECT (fields->>'n')::int FROM xconsume('jobs', 'g', 'c', count => 100);
		INSERT INTO job VALUES ($n);
		SELECT xadd('other', fields('n', $n, 'v', repeat('x', 20000)));
		SELECT xadd('jobs', fields('n', $n));};
}

sub prepare { return ask(work() . "PREPARE TRANSACTION '$_[0]'", $_[1]); }

# Every committed job is in both streams once, and is either done once or still to be delivered.
sub consistent
{
	my ($what, $db) = @_;

	wait_for { ask('SELECT count(*) FROM prepared, streams', $db) == 0 } 'the finish';
	return is(ask(q{
		SELECT array(SELECT n FROM job ORDER BY n) = ALL (
			SELECT array(SELECT (fields->>'n')::int FROM xread(key, '0'))
			FROM unnest('{jobs,other}'::text[]) key),
			(SELECT count(*) = count(DISTINCT n) FROM done),
			(SELECT (lag + acked, acked, pending, in_flight) =
				((SELECT count(*) FROM job), (SELECT count(*) FROM done), 0, 0) FROM groups);
		SELECT * FROM xcheck()}, $db), 't|t|t', $what);
}

sub workers
{
	$node->append_conf('postgresql.conf', "stream.max_workers = $_[0]");
	return $node->restart;
}

sub killed_at
{
	my ($point, $sql) = @_;
	my $before = -s $node->logfile;

	$node->psql('postgres', "SET stream.test_point = '$point'; $sql");
	wait_for { slurp_file($node->logfile, $before) =~ /reinitializing/ } "the crash at $point";
	return wait_back($node);
}

# Leaves a committed transaction in stream.prepared, if no worker runs.
sub fail_to_finish
{
	my ($point, $gid, $db) = @_;
	my ($status, undef, $err) = $node->psql($db // 'postgres',
		"SET stream.test_point = 'error:$point'; COMMIT PREPARED '$gid'; SELECT 1");

	return like("$status $err", qr/^0 .*WARNING:  could not move .*$point/,
		"an error at $point is a warning");
}

ask($setup);

# --- kills and errors

killed_at('prepare-written', work() . "PREPARE TRANSACTION 'p'");
consistent('a kill before the prepare record is a rollback');
is(sqlstate($node, work() . q{SET stream.test_point = 'error:prepare-written';
	PREPARE TRANSACTION 'p'}), 'P0001', 'an error there is reported');
consistent('and is a rollback');
killed_at('prepare-done', work() . "PREPARE TRANSACTION 'p'");
ask(q{COMMIT PREPARED 'p'});
consistent('a kill after the prepare record');

my @points = qw(finish-begun finish-deleted finish-numbered finish-written);
for my $point (@points, 'finish-committed', 'store-before-merge-apply')
{
	workers(0);					# or one could finish the transaction before the session does
	prepare('p');
	killed_at($point, q{COMMIT PREPARED 'p'});
	$node->append_conf('postgresql.conf', 'stream.max_workers = 3');
	$node->reload;
	consistent("a kill at $point");
}
for my $point (@points)
{
	workers(0);
	prepare('p');
	fail_to_finish($point, 'p');
	$node->append_conf('postgresql.conf', 'stream.max_workers = 3');
	$node->reload;
	consistent("a worker takes over after $point");
}
is(ask('SELECT count(*) FROM job'), 11, 'all that were committed are there');

# The extended protocol has a cached plan, which the failed transaction releases.
my $script = PostgreSQL::Test::Utils::tempdir() . '/commit.sql';
append_to_file($script, "COMMIT PREPARED 'p';\nSELECT 1;\n");
prepare('p');
{
	local $ENV{PGOPTIONS} = '-c stream.test_point=error:finish-numbered';
	$node->command_ok([ qw(pgbench -n -t 1 -M extended -f), $script, 'postgres' ],
		'a failed finish in the extended protocol');
}
consistent('loses nothing');

# Its sets are in the middle of the queues, and a reader waits for them.
for my $signal (qw(cancel terminate))
{
	prepare('p');
	my $resume = pause_at($node, 'finish-written', q{COMMIT PREPARED 'p'});
	ask(work() =~ s/INSERT INTO done.*//r . 'COMMIT');
	my $reader = background($node, q{SELECT xlen('jobs') = count(*) FROM job});
	my $waiting = q{FROM pg_locks WHERE NOT granted AND locktype};

	wait_for { ask("SELECT count(*) $waiting = 'transactionid'") == 1 } 'the reader';
	ask("SELECT pg_${signal}_backend(pid) $waiting = 'advisory'");
	is(($reader->())[0], 't', "a reader outlasts a finish that gets a $signal");
	$resume->();
	consistent('and the commits behind it are applied');
}

# --- under load, a snapshot sees the entries of exactly the rows that it sees

ask(q{CREATE TABLE busy (n int); SELECT xdeclare('busy')});
unlink $script;
append_to_file($script, <<'END');
BEGIN;
INSERT INTO busy SELECT 1 FROM xadd('busy', '{"n":1}');
PREPARE TRANSACTION 'p:client_id';
COMMIT PREPARED 'p:client_id';
SELECT 1 / (xcount('busy') = count(*))::int FROM busy;
END
$node->command_ok([ qw(pgbench -n -c 4 -t 300 -f), $script, 'postgres' ], 'joins are exact');

# --- a request for an exclusive lock waits for transactions in doubt

prepare('p');
ask(q{BEGIN; SELECT xadd('other', '{"n":0}'); PREPARE TRANSACTION 'q'});
my $vacuum = background($node, 'VACUUM FULL stream.prepared');
wait_for { ask(q{SELECT count(*) FROM pg_locks WHERE NOT granted}) > 0 } 'the vacuum';
is(sqlstate($node, q{SET statement_timeout = '1 min'; COMMIT PREPARED 'p'; ROLLBACK PREPARED 'q'}),
	'', 'COMMIT PREPARED does not wait behind it');
is(($vacuum->())[1], '', 'the table is rewritten');
consistent('and the transaction is finished afterwards');

# --- without background workers

workers(0);
my $used = 'SELECT used, set_aside FROM memory';
my $rollback = work() . q{PREPARE TRANSACTION 'p'; ROLLBACK PREPARED 'p';};
ask($rollback);
my $before = ask($used);
is(ask($rollback x 50 . $used) =~ s/.*\n//sr, $before, 'rollbacks return their memory');

prepare('p');
fail_to_finish('finish-numbered', 'p');
my $job_count = ask('SELECT count(*) FROM job');
is(ask(q{SELECT count(*) FROM xread('jobs', '0'); SELECT count(DISTINCT xid) FROM prepared}),
	"$job_count\n1", 'a cursor gets the entry of a transaction that is not finished');

# A dump of that moment has the rows of stream.prepared.
my $dump = PostgreSQL::Test::Utils::tempdir() . '/dump';
$node->command_ok([ 'pg_dump', '-Fc', '-f', $dump, 'postgres' ], 'it is dumped');
ask('CALL fold()');
consistent('CALL fold() finishes it, and nothing is repeated');

# --- an interrupted load

prepare('p');
ask(q{BEGIN; SELECT xschedule('other', '{"n":0}', '2100-01-01'); PREPARE TRANSACTION 'q'});
$node->stop('immediate');
$node->start;
is(sqlstate($node, q{SET stream.test_point = 'error:load-prepared'; SELECT xlen('jobs')}),
	'P0001', 'a load fails in the middle of a prepared transaction') for 1, 2;
is(ask(q{SELECT count(*), sum(reserved), min(gid) FROM activity; SELECT failing FROM groups}),
	"2|2|p\n0", 'the next load registers it once, and counts no failed delivery');
ask(q{COMMIT PREPARED 'p'; ROLLBACK PREPARED 'q'});
consistent('and it commits');

# Ended before the streams are loaded.
prepare('p');
ask(q{BEGIN; SELECT xadd('other', '{"n":0}'); PREPARE TRANSACTION 'q'});
$node->restart;
ask(q{COMMIT PREPARED 'p'; ROLLBACK PREPARED 'q'; CALL fold()});
consistent('COMMIT PREPARED before the load');

# --- a trim that ends among evicted entries, all of which are deleted before it commits

for my $order (qw(journaled prepared))
{
	ask(qq{SELECT xadd('$order', fields('n', n), n || '-0') FROM generate_series(1, 10) n});
	evict($node);
	ask(qq{BEGIN; SELECT xdel('$order', array(SELECT id FROM xrange('$order')));
		PREPARE TRANSACTION 'delete';
		BEGIN; SELECT xadd('$order', '{"n":11}', '11-0', minid => '5'); PREPARE TRANSACTION 'trim';
		COMMIT PREPARED 'delete'});
	ask(q{COMMIT PREPARED 'trim'}) if $order eq 'journaled';
	$node->restart;
	ask(q{SELECT count(*) FROM streams; COMMIT PREPARED 'trim'}) if $order eq 'prepared';
	is(ask("SELECT xlen('$order'), array(SELECT id FROM xrange('$order')); SELECT * FROM xcheck()"),
		'1|{11-0}', "such a trim is loaded correctly when it is $order");
}

# --- drops

for my $drop ([ 'DROP EXTENSION stream', 'doomed' ], [ 'DROP DATABASE doomed', 'postgres' ])
{
	ask('CREATE DATABASE doomed');
	ask("CREATE EXTENSION stream; $setup", 'doomed');
	prepare('p', 'doomed');
	isnt(sqlstate($node, "SET lock_timeout = '10ms'; $drop->[0]", dbname => $drop->[1]), '',
		"$drop->[0] fails while a transaction is in doubt");
	fail_to_finish('finish-begun', 'p', 'doomed');
	$before = ask('SELECT used FROM memory');
	ask(@$drop);
	cmp_ok(ask('SELECT used FROM memory'), '<', $before - 20000, 'later it frees the change sets');
	ask('DROP DATABASE IF EXISTS doomed');
}

# --- corruption

ask('CREATE DATABASE corrupt');
ask("CREATE EXTENSION stream; $setup", 'corrupt');
prepare('p', 'corrupt');
fail_to_finish('finish-begun', 'p', 'corrupt');
ask('SET stream.repair = on; DELETE FROM prepared WHERE piece = 2', 'corrupt');
is(sqlstate($node, 'CALL fold()', dbname => 'corrupt'), 'XX001', 'a missing row is not journaled');
$node->restart;
is(sqlstate($node, q{SELECT xlen('jobs')}, dbname => 'corrupt'), 'XX001', 'nor loaded');
ask('DROP DATABASE corrupt');

# --- restoring the dump, with a look at the streams before the last table

my $list = "$dump.list";
my @items = split /^/, (run_command([ 'pg_restore', '-l', $dump ]))[0];
ask('CREATE DATABASE restored');
for my $last (0, 1)
{
	unlink $list;
	append_to_file($list, join '', grep { $last == !!/TABLE DATA stream journal_dump / } @items);
	$node->command_ok([ 'pg_restore', '-e', '-L', $list, '-d', 'restored', $dump ], 'restored');
	is(sqlstate($node, 'SELECT count(*) FROM streams', dbname => 'restored'),
		$last ? '' : 'XX001', 'the streams need their journal');
}
is(ask(q{SELECT count(*) FROM streams; SELECT count(DISTINCT xid) FROM prepared}, 'restored'),
	"3\n1", 'with the unfinished transaction');
workers(3);
consistent('which is finished in the restored database', 'restored');
is(ask(q{SELECT xlen('jobs')}, 'restored'), $job_count, 'with all jobs');
$node->restart;
consistent('durably', 'restored');

# --- a transaction in doubt lets later entries fill the memory

$node->append_conf('postgresql.conf', "stream.memory = '8MB'");
$node->restart;
ask(q{SELECT xdeclare('full')});
ask(q{BEGIN; SELECT xadd('full', fields('v', repeat('p', 500000))); PREPARE TRANSACTION 'p'});
my $add = q{SELECT count(xadd('full', fields('v', repeat('x', 1000))))
	FROM generate_series(1, 50);};
like(($node->psql('postgres', $add x 200))[2], qr/A prepared transaction keeps/,
	'the error names the cause');
my $length = ask(q{SELECT xlen('full')});
$node->stop('immediate');
$node->start;
is(ask(q{SELECT xlen('full'); COMMIT PREPARED 'p'; SELECT xlen('full') - 1}), "$length\n$length",
	'it fits again after a crash, and commits');
is(sqlstate($node, $add x 200), '', 'then appends succeed again');

# --- a subscription prepares and commits without the utility hook

ask('CREATE DATABASE source');
ask(q{CREATE TABLE feed (n int); CREATE PUBLICATION feed FOR TABLE feed;
	SELECT pg_create_logical_replication_slot('feed', 'pgoutput', twophase => true)}, 'source');
ask(qq{
	CREATE TABLE feed (n int);
	SELECT xdeclare('fed');
	CREATE FUNCTION feed() RETURNS trigger LANGUAGE plpgsql
		AS 'BEGIN PERFORM stream.xadd(''fed'', stream.fields(''n'', NEW.n)); RETURN NEW; END';
	CREATE TRIGGER feed BEFORE INSERT ON feed FOR EACH ROW EXECUTE FUNCTION feed();
	ALTER TABLE feed ENABLE ALWAYS TRIGGER feed;
	CREATE SUBSCRIPTION feed CONNECTION '@{[ $node->connstr ]} dbname=source' PUBLICATION feed
		WITH (create_slot = false, copy_data = false, two_phase = true)});
wait_for { ask('SELECT subtwophasestate FROM pg_subscription') eq 'e' } 'the subscription';
ask(q{BEGIN; INSERT INTO feed VALUES (1); PREPARE TRANSACTION 'p';
	BEGIN; INSERT INTO feed VALUES (2); PREPARE TRANSACTION 'q'}, 'source');
wait_for { ask(q{SELECT count(gid) FROM activity WHERE stream = 'fed'}) == 2 } 'the subscriber';
my $reader = background($node, q{SELECT fields FROM xread('fed', '0', block => '1 min')});
wait_for { ask(q{SELECT count(*) FROM activity WHERE state = 'waiting'}) == 1 } 'the reader';
ask(q{COMMIT PREPARED 'q'; ROLLBACK PREPARED 'p'}, 'source');
like(($reader->())[0], qr/^\{"n": ?"?2"?\}$/, 'a blocked reader gets what a subscription commits');

done_testing();
