# Checks that one job wakes one of the libraries' workers, and that an absent worker loses no
# wake-up.  The workers are those of test/t/workers.pl, from the folder of install_clients.
package Wakeups;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';
use JSON::PP qw(encode_json);
use PgBouncer qw(start_pgbouncer);
use PostgreSQL::Test::Utils;
use RedisPort qw(stop_process);
use StreamTest;
use Test::More;
use Workers qw(owned_database start_program await_output end_program);

our @EXPORT_OK = qw(asleep check_wakeups);

my ($node, $env, $session);

sub sql { return $session->query_safe($_[0]) }

sub is_sleeping { return (eval { slurp_file("/proc/$_[0]/status") } // '') =~ /^State:\s*S/m }

# The number of a stream's waiters, or -1 while one of their backends is awake.  A backend that has
# been woken still shows its wait event until it gets a processor.
sub asleep
{
	my ($psql, $stream) = @_;
	my $query = qq{
		SELECT CASE wait_event_type WHEN 'Extension' THEN pid ELSE 0 END
		FROM stream.activity a JOIN pg_stat_activity USING (pid)
		WHERE stream = '$stream' AND a.state = 'waiting' ORDER BY pid};
	my $listing = $psql->query_safe($query);
	my @pids = split /\n/, $listing;

	return -1 if grep { !is_sleeping($_) } @pids;
	return $psql->query_safe($query) eq $listing ? scalar @pids : -1;
}

sub use_database
{
	my ($name) = @_;

	$env = owned_database($node, $name);
	$session = $node->background_psql($name);
	return sql(q{SET ROLE app; CREATE TABLE done(name text); SELECT stream.xqueue('q', 'g')});
}

sub add { return sql("SELECT stream.xadd_json('q', '" . encode_json({@_}) . "')") }

sub await_waiters
{
	my ($n) = @_;

	return wait_for { asleep($session, 'q') == $n } "$n waiters";
}

# Starts a worker of each library in each mode, and waits until they are idle.
sub start_workers
{
	my ($concurrency) = @_;
	my @workers;

	for my $transactional (JSON::PP::false, JSON::PP::true)
	{
		my $config = encode_json({
			kind => 'asyncio', stop_timeout => 600, refusals => [],
			streams => { q => { concurrency => $concurrency, transactional => $transactional } }
		});

		push @workers, map { start_program($env, "worker_scenarios.$_", $config) } qw(mjs py);
	}
	await_waiters(scalar @workers);
	return @workers;
}

# Each wake-up leads to a new wait, which the server logs.  A wait that times out can lead to two,
# since the first may meet a job that another worker has been woken for.
sub count_wakeups
{
	my ($nworkers, $what) = @_;
	my $jobs = 3 * $nworkers;
	my $before = -s $node->logfile;

	await_waiters($nworkers);
	my $start = -s $node->logfile;

	for (1 .. $jobs)
	{
		my $state = "SELECT state FROM stream.xjob('q', '" . add(name => 'quick') . "')";

		wait_for { sql($state) eq 'finished' } 'a job';
		await_waiters($nworkers);
	}
	my $waits = () = slurp_file($node->logfile, $start) =~ /LOG: .*CALL stream.xwaitgroup_many/g;
	my $timeouts = () = slurp_file($node->logfile, $before) =~ /LOG:  duration/g;

	return ok($waits >= $jobs && $waits <= $jobs + 2 * $timeouts,
		"$what: $jobs jobs and $timeouts timeouts end $waits waits");
}

sub check_counts
{
	my ($route, $host) = @_;

	use_database($route);
	$env->{PGHOST} = $host;
	$node->safe_psql('postgres', qq{
		ALTER DATABASE $route SET stream.test_point = 'long-announcements';
		ALTER DATABASE $route SET log_statement = 'all';
		ALTER DATABASE $route SET log_min_duration_statement = '4900ms'});
	my @workers = start_workers(4);

	count_wakeups(scalar @workers, $route);
	sql(q{SELECT stream.xqueue('q', 'g', '{"order_key": "name", "retry": "1 hour"}'); BEGIN});
	add(name => 'slow') for 1 .. 10;
	sql(q{SELECT stream.xreadgroup('q', 'g', 'busy', count => 1); COMMIT});
	count_wakeups(scalar @workers, "$route, beside a blocked key");
	end_program($_, 'KILL') for @workers;
	return $session->quit;
}

# Adds a job while a reader waits behind the workers.  Its wait has no timeout to hide a loss.
sub is_passed_on
{
	my ($what, $after_add) = @_;
	my $reader = background($node, q{
		SET ROLE app;
		SET application_name = 'reader';
		CALL stream.xwaitgroup_many('{q}', '{g}');
		SELECT id FROM stream.xconsume('q', 'g', 'reader', 1)}, dbname => $env->{PGDATABASE});
	my $waits = q{SELECT count(*) FROM stream.activity WHERE application_name = 'reader'};

	wait_for { sql($waits) } 'the reader';
	my $id = add(name => 'passed on');

	$after_add->() if $after_add;
	return is(($reader->())[0], "{1}\n$id", "a job passes workers that are $what");
}

sub pid_of { return $_[0]{run}{KIDS}[0]{PID} }

sub check_absences
{
	use_database('absent');
	my $gate = PostgreSQL::Test::Utils::tempdir() . '/gate';
	my @workers = start_workers(1);

	stop_process(pid_of($_)) for @workers;
	is_passed_on('frozen');
	kill('CONT', pid_of($_)) for @workers;
	await_waiters(scalar @workers);

	for my $busy (1 .. @workers)
	{
		add(name => 'held', action => 'hold', gate => $gate);
		wait_for { sql(q{SELECT active FROM stream.queues WHERE stream = 'q'}) == $busy } 'a job';
	}
	await_output($_, qr/^start held/m) for @workers;
	is_passed_on('full');

	kill('TERM', pid_of($_)) for @workers;
	await_output($_, qr/^stopping/m) for @workers;
	is_passed_on('stopping');
	append_to_file($gate, '');
	end_program($_) for @workers;
	await_waiters(0);

	@workers = start_workers(1);
	stop_process(pid_of($_)) for @workers;
	is_passed_on('killed', sub { end_program($_, 'KILL') for @workers });
	return $session->quit;
}

sub check_wakeups
{
	$node = stream_node('wakeups');
	check_counts('direct', $node->host);
	check_counts('pooled', start_pgbouncer($node->host, $node->port));
	check_absences();
	return;
}

1;
