# The ledger test: all features at once, in several databases, with little memory.
#
# Producers and consumers record every job in ordinary tables, in the same transactions as their
# stream operations.  A round runs the load, lets the consumers drain the queues and checks that
# ledger.  A dump taken under load is restored, drained and checked in the same way, and so is
# a follower that was cut off under load.  Every other round kills server processes.  The rounds
# without kills find what a restart would hide.
#
#	test/run.sh ledger
#	LEDGER_SECONDS=n	total duration of the load
#	SEED=n				seeds the choices of every session, though not their interleaving
#
# schema.sql explains how to add a feature.
use strict;
use warnings FATAL => 'all';

use IPC::Run ();
use List::Util qw(head);
use POSIX qw(ceil);
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Replication qw(replication_conf run_in start_follower subscribe wait_copied copy_sequences);
use StreamTest;
use Test::More;
use Time::HiRes qw(sleep time);

my $MAX_ROUND_SECONDS = 300;
my $PATIENCE = $ENV{PG_TEST_TIMEOUT_DEFAULT} || 60;
my $EMPTY_STREAM_BYTES = 2048;

# The features that each database leaves out.  Without delays, its workers never add an entry.
my %omitted = (first => [], second => [], undelayed => [qw(delays schedules)]);
my @databases = sort keys %omitted;

my $dir = "$ENV{STREAM_TREE}/test/ledger";
my $temp = PostgreSQL::Test::Utils::tempdir();
my $seconds = $ENV{LEDGER_SECONDS} || 120;
my $seed = random_seed();
my %counts;

my $conf = replication_conf() . q{
stream.memory = '16MB'
stream.fold_size = '64kB'
search_path = 'public, stream'
work_mem = '64MB'
max_wal_size = '128MB'
max_prepared_transactions = 150
jit = off
};
my $redis_databases = join(',', @databases, 'restored', 'followed');

sub ledger_node
{
	my ($name, %opt) = @_;
	my $port = PostgreSQL::Test::Cluster::get_free_port();
	my $new = stream_node($name, %opt, conf => $conf . qq{
stream.redis_port = $port
stream.redis_address = '127.0.0.1'
stream.redis_database = '$redis_databases'
});

	$new->safe_psql('postgres', q{CREATE ROLE redis_user LOGIN PASSWORD 'secret'});
	return $new;
}

my $node = ledger_node('ledger');
my $follower = [ ledger_node('follower', extension => 0), 'followed' ];
local @ENV{qw(PGHOST PGPORT)} = ($node->host, $node->port);

sub query
{
	my ($database, $sql) = @_;

	return $node->safe_psql($database, $sql, timeout => 3 * $PATIENCE);
}

sub create_database
{
	my ($database) = @_;
	my %skip = map { ("$dir/features/$_.sql" => 1) } @{ $omitted{$database} };
	my @files = ("$dir/schema.sql", "$dir/checks.sql", glob("$dir/features/*.sql"));

	query('postgres', "CREATE DATABASE $database");
	query($database, join('', map { "\\i '$_'\n" } grep { !$skip{$_} } @files));
	return;
}

# Polls until the code returns true, and returns false if it never does.
sub eventually
{
	my ($condition) = @_;
	my $deadline = time + $PATIENCE;

	until ($condition->())
	{
		return 0 if time > $deadline;
		sleep 0.2;
	}
	return 1;
}

# --- clients ---

sub start_clients
{
	my @arguments = @_;
	my $redis_port = query('postgres', 'SHOW stream.redis_port');
	my $clients = { input => '', log => "$temp/clients.log" };

	$clients->{run} = IPC::Run::start(
		[ '/usr/bin/python3', '-B', "$dir/clients.py", '--seed', int(rand(2**31)),
			'--redis-port', $redis_port, '--redis-databases', $redis_databases, @arguments ],
		'<', \$clients->{input}, '>', $clients->{log}, '2>&1');
	clients_say($clients, 'started') or die slurp_file($clients->{log});
	return $clients;
}

sub clients_say
{
	my ($clients, $line) = @_;

	return eventually(sub { slurp_file($clients->{log}) =~ /^$line$/m });
}

sub stop_stage
{
	my ($clients, $stage) = @_;

	$clients->{input} .= "$stage\n";
	$clients->{run}->pump_nb while length $clients->{input};
	return if clients_say($clients, "stopped $stage");

	fail("the sessions of stage $stage stop");
	diag(slurp_file($clients->{log}), query('postgres', q{
		SELECT application_name, now() - query_start, wait_event, query FROM pg_stat_activity
		WHERE state = 'active' ORDER BY query_start LIMIT 10}));
	die 'a session hangs';
}

# Passes if there are no lines.  Otherwise it shows one line of each kind.
sub none
{
	my ($name, @lines) = @_;
	my %seen;

	is(scalar @lines, 0, $name)
	  or diag(join("\n", head(10, grep { !$seen{ substr(s/\d+//gr, 0, 60) }++ } @lines)));
	return;
}

sub finish_clients
{
	my ($clients, $label) = @_;
	my @faults;

	stop_stage($clients, 'consume');
	$clients->{run}->finish or push @faults, "exit status $?";
	for (split /\n/, slurp_file($clients->{log}))
	{
		if (/^count (\d+) (.*)/) { $counts{$2} += $1 }
		elsif (!/^(started|covered|stopped)/) { push @faults, $_ }
	}
	none("$label: no statement fails or is stuck", @faults);
	return;
}

# --- disturbances ---

sub kill_something
{
	my $victims = rand() < 0.5 ? "backend_type LIKE 'stream%'" : "application_name LIKE '%/%'";

	# Terminated processes must clean up after themselves: the shared memory stays in use.
	query('postgres', "SELECT pg_terminate_backend(pid) FROM pg_stat_activity
		WHERE $victims AND pid % 3 = @{[ int rand 3 ]}");
	sleep rand 2;

	my $offset = -s $node->logfile;
	my $pid = query('postgres', "SELECT pid FROM pg_stat_activity WHERE pid <> pg_backend_pid()
		ORDER BY $victims DESC, hashint4(pid + @{[ int rand 1000 ]}) LIMIT 1");

	# A background worker may exit just before the signal.  Then the whole server goes instead.
	kill('KILL', $pid);
	sleep 0.2;
	if (slurp_file($node->logfile, $offset) !~ /terminating any other active server processes/)
	{
		$node->stop('immediate');
		$node->start;
	}
	wait_back($node);
	$counts{kills}++;
	return;
}

sub dump_and_restore
{
	my $database = $databases[ rand @databases ];

	system_or_bail('pg_dump', '--format=custom', '--compress=0', "--file=$temp/dump", $database);
	query('postgres', 'CREATE DATABASE restored');
	system_or_bail('pg_restore', '--exit-on-error', '--dbname=restored', "$temp/dump");
	$counts{dumps}++;
	return;
}

sub disturb
{
	my ($duration, $kills) = @_;
	my $end = time + $duration;

	do
	{
		sleep 1 + rand 4;
		kill_something() if $kills;
	} while (time < $end - 2);
	return;
}

# --- checks ---

# Maps the name of each view in the schema to its first rows.
sub read_views
{
	my ($database, $schema) = @_;

	return map { split /\|/, $_, 2 } split /\n/, query($database, qq{
		SELECT format('SELECT %L, jsonb_agg(v) FROM (TABLE $schema.%I LIMIT 5) v',
			replace(viewname, '_', ' '), viewname)
		FROM pg_views WHERE schemaname = '$schema' \\gexec});
}

# The load goes on until it has exercised everything, however slow the machine is.
sub check_coverage
{
	my ($clients, $label) = @_;
	my %covered;

	ok(clients_say($clients, 'covered'), "$label: every action has succeeded");
	eventually(sub {
		for my $database (@databases)
		{
			my %rows = read_views($database, 'covered');

			$covered{$_} ||= $rows{$_} for keys %rows;
		}
		return !grep { !$_ } values %covered;
	});
	none("$label: the load covers every feature", grep { !$covered{$_} } keys %covered);
	return;
}

sub drain_and_check
{
	my ($clients, $label, @checked) = @_;

	stop_stage($clients, $_) for qw(wait produce);
	for my $database (@checked)
	{
		my ($empty, %rows) = (0);

		# Twice in a row, because a job can move from one view to another between two reads.
		eventually(sub {
			%rows = read_views($database, 'drained');
			$empty = (grep { $_ } values %rows) ? 0 : $empty + 1;
			return $empty == 2;
		});
		is($rows{$_}, '', "$label, $database: $_") for sort keys %rows;
	}
	finish_clients($clients, $label);
	for my $database (@checked)
	{
		query($database, "TABLE audit \\gexec\nANALYZE job, outcome, subscription");
		my %rows = read_views($database, 'checks');

		is($rows{$_}, '', "$label, $database: $_") for sort keys %rows;
	}
	return;
}

sub memory_falls_to
{
	my ($limit, $name) = @_;
	my $used;

	eventually(sub {
		$used = query('postgres', 'SELECT used + set_aside FROM stream.memory');
		return $used <= $limit;
	});
	note("$used bytes in use, $limit allowed");
	return cmp_ok($used, '<=', $limit, $name);
}

sub check_memory
{
	my ($label) = @_;
	my $streams = 0;

	$streams += query($_, 'SELECT count(xtrim(stream, 0)) FROM stream.streams')
	  for @databases, 'restored';
	memory_falls_to(1024 * 1024 + $streams * $EMPTY_STREAM_BYTES,
		"$label: trimming returns the memory");
	query('postgres', "DROP DATABASE $_") for @databases, 'restored';
	memory_falls_to(1024 * 1024, "$label: dropping the databases returns the rest");
	return;
}

# It has some prefix of the source's transactions, which must be consistent in itself.
sub check_follower
{
	my ($source, $label) = @_;

	run_in($follower, 'CALL stream.promote(); DROP SUBSCRIPTION followed');
	copy_sequences($source, $follower);
	$node = $follower->[0];
	local @ENV{qw(PGHOST PGPORT)} = ($node->host, $node->port);
	drain_and_check(start_clients('--stages=consume', 'followed'), "$label, follower", 'followed');
	query('postgres', 'DROP DATABASE followed');
	$node = $source->[0];
	$counts{followers}++;
	return;
}

sub run_round
{
	my ($round, $duration, $kills) = @_;
	my $label = "round $round " . ($kills ? 'with' : 'without') . ' kills';
	my $log_offset = -s $node->logfile;
	my $source = [ $node, $databases[0] ];

	create_database($_) for @databases;
	start_follower($source, $follower);
	query('postgres', 'CHECKPOINT');	# recovery warns if it replays a DROP DATABASE
	my $clients = start_clients($kills ? '--kills' : (), @databases);
	my $end = time + $duration;

	subscribe($source, $follower);
	disturb($duration * (0.2 + rand 0.4), $kills);
	dump_and_restore();
	disturb($end - time, $kills);
	check_coverage($clients, $label);
	wait_copied($follower);
	run_in($follower, 'ALTER SUBSCRIPTION followed DISABLE');

	drain_and_check($clients, $label, @databases);
	drain_and_check(start_clients('--stages=consume', 'restored'), "$label, dump", 'restored');
	check_follower($source, $label);
	for my $row (map { split /\n/, query($_, 'TABLE counts') } @databases)
	{
		my ($name, $n) = split /\|/, $row;

		$counts{$name} += $n;
	}

	# Processes without an application name are background workers, autovacuum (57014) included.
	none("$label: no background work fails",
		slurp_file($node->logfile, $log_offset) =~ /^.*\]  (?!57014)\w{5} (?:ERROR|WARNING):.*/mg);
	check_memory($label);
	return;
}

my $rounds = 2 * ceil($seconds / (2 * $MAX_ROUND_SECONDS));

for my $round (1 .. $rounds)
{
	my $completed = eval { run_round($round, $seconds / $rounds, $round % 2 == 0); 1 };

	if (!$completed)
	{
		fail("round $round completes: $@");
		last;
	}
	last if $round >= 2 && !Test::More->builder->is_passing;
}
diag("ledger: SEED=$seed, $seconds s: " . join(', ', map { "$counts{$_} $_" } sort keys %counts));
done_testing();
