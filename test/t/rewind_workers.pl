# The manual's recipes for rebuilding a projection and for replaying a period are exact: with a
# handler in the server, both libraries and a Redis worker, beside a running job and across a crash.
#
# Each way to consume has its own group and table, which are named after it.
use strict;
use warnings FATAL => 'all';

use NodeTest qw(ask session);
use RedisPort;
use StreamTest;
use Test::More;
use Workers qw(install_clients start_program end_program);

my @running = qw(handler node python);
my @ways = (@running, 'port');
my ($node, $port) = port_node('main',
	conf => "search_path = 'public, stream'\nmax_worker_processes = 24\nstream.max_handlers = 8");
my ($recipe) = map { s/scans/bookings/gr } recipe('Rebuilding a projection', 'sql');
my $jobs = 0;

sub sql { return ask($node, "SET ROLE app; $_[0]") }

sub await
{
	my ($condition) = @_;

	return wait_for { ask($node, "SELECT $condition") eq 't' } $condition;
}

sub rebuild { return "SET ROLE app; $recipe" =~ s/tracking|tracked/$_[0]/gr }

sub rebuild_at_port
{
	is(RedisPort->login($port)->call(qw(XGROUP SETID bookings port 0)), "+OK\r\n", 'XGROUP SETID');
	sql('DELETE FROM port');
	return;
}

sub book
{
	my ($count) = @_;

	sql(qq{
		SELECT xadd_json('bookings', jsonb_build_object('n', n, 'k', n % 3))
		FROM generate_series($jobs + 1, $jobs + $count) n});
	$jobs += $count;
	return;
}

# A Redis worker claims idle jobs first, and then reads.  This returns when nothing is ready.
sub work_at_port
{
	my $redis = RedisPort->login($port);
	my $db = session($node, 'SET ROLE app');
	my $entry = qr/(\d+-\d+)\r\n\*\d+\r\n\$.*?\nn\r\n\$\d+\r\n(\d+)/s;

	while (1)
	{
		my ($id, $n) = $redis->call(qw(XAUTOCLAIM bookings port w 3600000 0 COUNT 1)) =~ $entry;

		($id, $n) = $redis->call(qw(XREADGROUP GROUP port w COUNT 1 STREAMS bookings >)) =~ $entry
		  if !$id;
		last if !$id;
		if ($db->query_safe("SELECT $n IN (TABLE broken)") eq 't')
		{
			$redis->call(qw(XNACK bookings port FAIL IDS 1), $id);
			next;
		}
		$db->query_safe("INSERT INTO port VALUES (outcome($n))");
		$redis->call(qw(XACK bookings port), $id);
	}
	$db->quit;
	return;
}

# Adds jobs, of which one fails twice in each group and then has an hour to wait.
sub fail_twice
{
	sql("INSERT INTO broken VALUES ($jobs + 4)");
	book(9);
	wait_for {
		work_at_port();
		sql(q{SELECT count(*) FROM pending WHERE deliveries = 2 AND consumer IS NULL}) == @ways;
	} 'the second failures';
	await(q{bool_and(waiting = 1 AND active = 0) FROM queues});
	sql('DELETE FROM broken');
	return;
}

sub check_projections
{
	my ($when) = @_;
	my $right = join ' ', sort { $a % 3 <=> $b % 3 || $a <=> $b } 1 .. $jobs;

	work_at_port();
	await('sum(lag + pending + in_flight) = 0 FROM groups');
	for my $way (@ways)
	{
		is(sql("SELECT string_agg(n::text, ' ' ORDER BY n % 3, seq) FROM $way"),
			$right, "$when, $way: each job counts once, in the order of its key");
	}
	return;
}

sub await_blocked
{
	my ($kind, $count) = @_;

	return await("count(*) >= $count FROM pg_locks WHERE locktype = '$kind' AND NOT granted");
}

ask($node, 'GRANT CREATE ON SCHEMA public TO app; GRANT EXECUTE ON FUNCTION xhandle TO app');
sql(<<'SQL');
CREATE TABLE broken(n int);
CREATE TABLE mishandled(n int);
CREATE FUNCTION outcome(n int) RETURNS int
	RETURN CASE WHEN n IN (TABLE mishandled) THEN -n ELSE n END;

-- After its write, a job waits for the test's lock.
CREATE FUNCTION project(way text, n int) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
	ASSERT n NOT IN (TABLE broken);
	EXECUTE format('INSERT INTO %I VALUES (%s)', way, outcome(n));
	PERFORM pg_advisory_xact_lock_shared(1);
END $$;
CREATE FUNCTION handle(job job) RETURNS void LANGUAGE sql AS $$
	SELECT project(job.grp, (job.fields->>'n')::int) $$;
SQL
for my $way (@ways)
{
	sql(qq{
		CREATE TABLE $way(n int, seq serial);
		SELECT xqueue('bookings', '$way', '{"order_key": "k", "backoff": ["10ms", "1h"]}')});
}
sql(q{SELECT xhandle('bookings', 'handler', 'handle', '{"timeout": "1h"}')});

install_clients();
my %env = (PGHOST => $node->host, PGPORT => $node->port, PGDATABASE => 'postgres', PGUSER => 'app');
my @workers = map { start_program(\%env, "worker_rewind.$_") } qw(mjs py);

# --- after a job has failed twice ---

fail_twice();
ask($node, rebuild($_)) for @running;
rebuild_at_port();
check_projections('after failures');

# --- beside a running job, and the job of a Redis worker that has died ---

fail_twice();
my $gate = session($node, 'SELECT pg_advisory_lock(1)');

book(2);
like(RedisPort->login($port)->call(qw(XREADGROUP GROUP port gone STREAMS bookings >)),
	qr/\n$jobs\r/, 'the Redis worker has a job');
await_blocked(advisory => scalar @running);
my @rebuilds = map { background($node, rebuild($_)) } @running;

await_blocked(transactionid => scalar @running);
$gate->quit;
is(join('', map { ($_->())[1] } @rebuilds), '', 'the rewinds wait for the running jobs');
rebuild_at_port();
check_projections('beside a worker');

# --- a crash at the start of the replay ---

fail_twice();
$gate = session($node, 'SELECT pg_advisory_lock(1)');
ask($node, rebuild($_)) for @running;
rebuild_at_port();
await(q{bool_and(in_flight > 0) FROM groups WHERE grp <> 'port'});
kill_process($node, $gate->query_safe('SELECT pg_backend_pid()'));
$gate->{run}->kill_kill;
wait_port($port);
check_projections('across a crash');

# --- a bug kills some jobs and mishandles the others, and its period is replayed ---

sub allow_attempts
{
	sql(qq{SELECT xgroup_declare('bookings', '$_', '{"max_deliveries": $_[0]}')}) for @ways;
	return;
}

sub settle
{
	work_at_port();
	return await('sum(lag + pending + in_flight) = 0 FROM groups');
}

my ($first, $last) = ($jobs + 1, $jobs + 12);

allow_attempts(1);
sql(qq{
	INSERT INTO broken SELECT generate_series($first, $last, 4);
	INSERT INTO mishandled SELECT generate_series($first, $last)});
book(12);
wait_for {
	work_at_port();
	sql("SELECT xlen('bookings-dead')") == 3 * @ways;
} 'the dead letters';
settle();
sql('DELETE FROM broken; DELETE FROM mishandled');
allow_attempts(10);
book(3);
settle();

my ($start, $stop) = split /\|/, sql(qq{
	SELECT min(id), max(id) FROM xrange('bookings')
	WHERE (fields->>'n')::int BETWEEN $first AND $last});

$gate = session($node, 'SELECT pg_advisory_lock(1)');
book(1);
await_blocked(advisory => scalar @running);
for my $way (@ways)
{
	is(sql(qq{
		BEGIN;
		DELETE FROM $way WHERE abs(n) BETWEEN $first AND $last;
		SELECT xreplay('bookings', '$way', '$start', '$stop');
		COMMIT}), 12, "$way: xreplay takes the period's jobs, and waits for no running one");
	book(2);
}
is(sql(q{SELECT count(*) FROM health WHERE stream = 'bookings' AND reason = 'dead jobs'}),
	0, 'no job is dead any more');
kill_process($node, $gate->query_safe('SELECT pg_backend_pid()'));
$gate->{run}->kill_kill;
wait_port($port);
book(3);
settle();

my @ordered = sort { $a % 3 <=> $b % 3 || $a <=> $b } $first .. $last, $last + 5 .. $jobs;

for my $way (@ways)
{
	is(sql("SELECT string_agg(n::text, ' ' ORDER BY n) FROM $way"),
		join(' ', 1 .. $jobs), "$way: after the replay and a crash, each job counts once");
	is(sql(qq{
		SELECT string_agg(n::text, ' ' ORDER BY n % 3, seq) FROM $way
		WHERE n BETWEEN $first AND $last OR n > $last + 4}),
		"@ordered", "$way: the replayed jobs precede the later ones of their keys");
	is(sql("SELECT xredrive('bookings', '$way')"), 0, "$way: a redrive finds nothing to repeat");
}

# --- a rewind at the port leaves out a cancelled job ---

book(3);
sql(q{SELECT xcancel('bookings', 'port', id) FROM xrevrange('bookings', count => 1)});
work_at_port();
rebuild_at_port();
work_at_port();
is(sql(q{SELECT string_agg(n::text, ' ' ORDER BY n) FROM port}),
	join(' ', 1 .. $jobs - 1), 'XGROUP SETID revives no cancelled job');

is(sql('SELECT * FROM xcheck()'), '', 'xcheck finds nothing');
end_program($_, 'KILL') for @workers;

done_testing();
