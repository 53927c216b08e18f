# The ledger test: all features at once, in several databases, with little memory.
#
# Producers and consumers record every job in ordinary tables, in the same transactions as their
# stream operations.  A round runs the load, lets the consumers drain the queues and checks that
# ledger.  A dump taken under load is restored, drained and checked in the same way, and so is
# a follower.  Every other round kills server processes, and cuts the follower off under load.  The
# rounds without kills switch over to it under load, and find what a restart would hide.  In the
# next round one stream fills the memory beside the others.  A last round fails over to one standby
# after another, while dashboards read there.  The last standby is dumped, and that dump is checked.
#
#	test/run.sh ledger
#	LEDGER_SECONDS=n	total duration of the load before the last round
#	LEDGER_DATABASES=n	1 to 3; one alone covers the features in a third of the time
#	FAILOVERS=n			promotions in the last round; 0 omits it
#	LEDGER_FEATURES="a b"	only these files of features/; include groups, monitoring and standby,
#						and flood for that round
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
use Replication
  qw(replication_conf run_in start_follower subscribe wait_copied catch_up copy_sequences);
use StandbyTest qw(standby_node promote replay);
use StreamTest;
use Test::More;
use Time::HiRes qw(sleep time);

my $MAX_ROUND_SECONDS = 300;
my $PATIENCE = $ENV{PG_TEST_TIMEOUT_DEFAULT} || 180;
my $EMPTY_STREAM_BYTES = 3200;    # a trimmed stream with one plain group that has been used

# libpq prints this if the backend is ended during a connection attempt.  The client reports that.
my $SHUTDOWN_NOTICE =
  qr/(?:WARNING|FATAL):  terminating connection|DETAIL:  The postmaster has|HINT:  In a moment/;

# The features that each database leaves out.  Without delays, its workers never add an entry.
# The worker libraries take the most processes, so only one database has them.
my %omitted = (first => [], second => ['workers'], undelayed => [qw(delays schedules workers)]);
my @databases = head($ENV{LEDGER_DATABASES} // 3, sort keys %omitted);

# The Redis clients know only one server.
$omitted{failover} = ['redis'];

my $dir = "$ENV{STREAM_TREE}/test/ledger";
my @wanted = split ' ', $ENV{LEDGER_FEATURES} // '* flood';
my @features = map { glob("$dir/features/$_.sql") } grep { $_ ne 'flood' } @wanted;
my $temp = PostgreSQL::Test::Utils::tempdir();
my $seconds = $ENV{LEDGER_SECONDS} // 120;
my $seed = random_seed();
my %counts;

my $conf = replication_conf() . q{
stream.memory = '16MB'
stream.fold_size = '64kB'
stream.test_rows = mixed
search_path = 'public, stream'
work_mem = '64MB'
max_wal_size = '128MB'
max_connections = 300
stream.redis_backends = 125
max_prepared_transactions = 150
jit = off
};

# One database does not always fill the memory, so there every checkpoint evicts.
my $evict = "stream.test_point = 'leave'\n";

$conf .= $evict if @databases == 1;
my $redis_databases = join(',', @databases, qw(restored followed failover flooded neighbour));
my $owners = 'CREATE ROLE owner_a; CREATE ROLE owner_b';

sub ledger_node
{
	my ($name, %opt) = @_;
	my $port = PostgreSQL::Test::Cluster::get_free_port();
	my $new = stream_node($name, %opt, conf => $conf . qq{
stream.redis_port = $port
stream.redis_address = '127.0.0.1'
stream.redis_database = '$redis_databases'
});

	$new->safe_psql('postgres', $owners . q{;
		CREATE ROLE redis_user LOGIN PASSWORD 'secret';
		CREATE ROLE redis_member LOGIN PASSWORD 'secret' IN ROLE redis_user;
		CREATE ROLE redis_impatient LOGIN PASSWORD 'secret' IN ROLE redis_user;
		ALTER ROLE redis_impatient SET lock_timeout = '50ms'});
	return $new;
}

my $node = ledger_node('ledger');
my $follower = [ ledger_node('follower', extension => 0), 'followed' ];
local @ENV{qw(PGHOST PGPORT)} = ($node->host, $node->port);

sub query
{
	my ($database, $sql) = @_;

	return $node->safe_psql($database, $sql, timeout => $PATIENCE);
}

sub create_database
{
	my ($database, @chosen) = @_;
	my %skip = map { ("$dir/features/$_.sql" => 1) } @{ $omitted{$database} };
	my @files = ("$dir/../data/segments.sql", "$dir/schema.sql", "$dir/checks.sql",
		@chosen ? @chosen : @features);

	query('postgres', "CREATE DATABASE $database");
	query($database, join('', map { "\\i '$_'\n" } grep { !$skip{$_} } @files));
	return;
}

# Each attempt waits five seconds for the port's idle backends and the background workers to exit.
sub drop_database
{
	my ($database) = @_;
	my $sql = "DROP DATABASE $database";

	for (1 .. 3)
	{
		return if eval { query('postgres', $sql); 1 };
		die $@ if $@ !~ /being accessed by other users/;
	}
	return query('postgres', $sql);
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

sub tell_clients
{
	my ($clients, $line) = @_;

	$clients->{input} .= "$line\n";
	$clients->{run}->pump_nb while length $clients->{input};
	return;
}

# The full load saturates the machine.  A single process that has to keep up with it, such as an
# apply worker, then falls behind for as long as the load lasts.
sub under_light_load
{
	my ($clients, $work) = @_;

	tell_clients($clients, 'slow');
	$work->();
	tell_clients($clients, 'fast');
	return;
}

sub stop_stage
{
	my ($clients, $stage) = @_;

	tell_clients($clients, $stage);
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
		elsif ($clients->{refusal} && /$clients->{refusal}/) { $counts{'fenced writes'}++ }
		elsif (!/^(started|covered|stopped|$SHUTDOWN_NOTICE)/) { push @faults, $_ }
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
	my ($clients) = @_;
	my $database = $databases[ rand @databases ];

	system_or_bail('pg_dump', '--format=custom', '--compress=0', "--file=$temp/dump", $database);
	under_light_load($clients, sub {
		query('postgres', 'CREATE DATABASE restored');
		system_or_bail('pg_restore', '--exit-on-error', '--dbname=restored', "$temp/dump");
	});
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
	my ($clients, $label, @checked) = @_;
	my %covered;

	ok(clients_say($clients, 'covered'), "$label: every action has succeeded");
	eventually(sub {
		for my $database (@checked)
		{
			my %rows = read_views($database, 'covered');

			$covered{$_} ||= $rows{$_} for keys %rows;
			return 1 if !grep { !$_ } values %covered;
		}
		note('not covered yet: ', join(', ', grep { !$covered{$_} } sort keys %covered));
		return 0;
	});
	none("$label: the load covers every feature", grep { !$covered{$_} } keys %covered);
	return;
}

# A failure may be hard to repeat, so its rows go into the name, which every summary keeps.
sub check_views
{
	my ($label, %rows) = @_;

	is($rows{$_}, '', "$label: $_" . ($rows{$_} && ": $rows{$_}")) for sort keys %rows;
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
		check_views("$label, $database", %rows);
	}
	finish_clients($clients, $label);
	for my $database (@checked)
	{
		query($database, "TABLE audit \\gexec\nANALYZE job, outcome, subscription");
		my %rows = read_views($database, 'checks');

		check_views("$label, $database", %rows);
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
	drop_database($_) for @databases, 'restored';
	memory_falls_to(1024 * 1024, "$label: dropping the databases returns the rest");
	return;
}

# The clients keep running.  Afterwards the source goes on too, as if the switchover was undone.
sub switch_over
{
	my ($source, $clients, $label) = @_;
	my $jobs = 'SELECT count(*), sum(job) FROM job';

	$clients->{refusal} = qr{^fault (?:25006 .* fenced database|ReadOnlyError).*\[$source->[1]/};

	# The second call covers what was written during the first.
	catch_up($source, $follower) for 1 .. 2;
	run_in($source, q{UPDATE outage SET ended = 'infinity'; CALL stream.fence()});
	wait_for { run_in($follower, 'SELECT ready FROM stream.following') eq 't' } 'the fence';
	run_in($follower,
		rand() < 0.5 ? 'ALTER SUBSCRIPTION followed DISABLE' : 'DROP SUBSCRIPTION followed');
	run_in($follower, 'CALL stream.promote()');
	is(run_in($follower, $jobs), run_in($source, $jobs), "$label: the switchover loses no job");
	run_in($source, 'CALL stream.unfence(); UPDATE outage SET ended = now()');
	$counts{switchovers}++;
	return;
}

# It has some prefix of the source's transactions, which must be consistent in itself.
sub cut_off_follower
{
	return run_in($follower, 'ALTER SUBSCRIPTION followed DISABLE; CALL stream.force_promote()');
}

sub check_follower
{
	my ($source, $label) = @_;

	run_in($follower, 'DROP SUBSCRIPTION IF EXISTS followed');
	copy_sequences($source, $follower);
	$node = $follower->[0];
	local @ENV{qw(PGHOST PGPORT)} = ($node->host, $node->port);
	drain_and_check(start_clients('--stages=consume', 'followed'), "$label, follower", 'followed');
	drop_database('followed');
	$node = $source->[0];
	$counts{followers}++;
	return;
}

# Processes without an application name are background workers, autovacuum (57014) included.
# A parallel worker's error goes to its client, unless the test has terminated that.
# SJ003 is a retry that features/handlers.sql asks for.
sub background_errors
{
	my ($server, $offset) = @_;
	my $log = slurp_file($server->logfile, $offset);
	my %parallel = map { ($_ => 1) } $log =~ /"parallel worker" \(PID (\d+)\) exited/g;

	return grep { !(/\[(\d+)\]/ && $parallel{$1}) }
	  $log =~ /^.*\]  (?!57014|SJ003)\w{5} (?:ERROR|WARNING):.*/mg;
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

	# The server cannot resume after a crash just as a table's copy ends, so the kills come later.
	under_light_load($clients, sub {
		subscribe($source, $follower);
		wait_copied($follower);
	});
	my $end = time + $duration;

	disturb($duration * (0.2 + rand 0.4), $kills);
	dump_and_restore($clients);
	disturb($end - time, $kills);
	check_coverage($clients, $label, @databases);
	if ($kills) { cut_off_follower() }
	else { under_light_load($clients, sub { switch_over($source, $clients, $label) }) }

	drain_and_check($clients, $label, @databases);
	drain_and_check(start_clients('--stages=consume', 'restored'), "$label, dump", 'restored');
	check_follower($source, $label);
	for my $row (map { split /\n/, query($_, 'TABLE counts') } @databases)
	{
		my ($name, $n) = split /\|/, $row;

		$counts{$name} += $n;
	}

	none("$label: no background work fails",
		grep { !/ 25006 .* fenced database/ } background_errors($node, $log_offset));
	check_memory($label);
	return;
}

# The other streams have only the spare.  These features commit little enough at a time for that.
sub run_flood
{
	my @beside = map { "$dir/features/$_.sql" } qw(groups retries ordering prepared owners);
	my @checked = qw(flooded neighbour);
	my $append = q{SELECT xadd('flood', f) FROM new_jobs('flood', 1, 50000) f};
	my $outcomes = 'SELECT count(*) FROM outcome';

	# The spare must hold what all their consumers reserve when they commit at the same moment.
	$node->append_conf('postgresql.conf', "stream.memory = '32MB'");
	$node->restart;
	my $log_offset = -s $node->logfile;

	query('postgres', 'CREATE ROLE flooder');
	create_database('flooded', @beside, "$dir/flood.sql");
	create_database('neighbour', @beside);
	my $holder = $node->background_psql('flooded');

	$holder->query_safe("BEGIN; $append");
	my $clients = start_clients(@checked);

	ok(eventually(sub { sqlstate($node, $append, dbname => 'flooded') eq '53200' }),
		'flood: one stream fills the memory');
	for my $database (@checked)
	{
		my $before = query($database, $outcomes);

		ok(eventually(sub { query($database, $outcomes) > $before + 500 }),
			"flood, $database: the other streams go on");
	}
	check_coverage($clients, 'flood', @checked);
	$holder->query_safe('COMMIT');
	$holder->quit;
	drain_and_check($clients, 'flood', @checked);
	none('flood: no background work fails', background_errors($node, $log_offset));
	return;
}

# Returns once a dashboard's cursor has read entries there.
sub start_standby
{
	my ($number, $port) = @_;
	my $standby = standby_node($node, "member$number", '', port => $port);

	eventually(sub {
		query('postgres', q{SELECT pg_terminate_backend(pid) FROM pg_stat_activity
			WHERE application_name LIKE '%/dashboard/%'});
		return $standby->safe_psql('postgres',
			q{SELECT count(*) > 0 FROM pg_locks WHERE locktype = 'advisory'}) eq 't';
	}) or die 'no dashboard reads on the standby';
	return $standby;
}

sub check_standby
{
	my ($standby, $name, $state) = @_;
	my ($got, $expected);

	eventually(sub {
		$expected = $state->($node);
		replay($node, $standby);
		$got = $state->($standby);
		return $got eq $expected;
	});
	return is($got, $expected, $name);
}

# Feedback protects the snapshots that see all WAL from before its first message.
sub dump_standby
{
	my ($standby) = @_;

	eventually(sub { query('postgres', 'SELECT count(backend_xmin) FROM pg_stat_replication') })
	  or die 'the standby sends no feedback';
	replay($node, $standby);

	# Not in parallel: a standby of PostgreSQL 15.18 exports snapshots without the running xids.
	system_or_bail('pg_dump', '--format=directory', '--compress=0',
		"--file=$temp/standby", $standby->connstr('failover'));
	$counts{'standby dumps'}++;
	return;
}

sub dumped_rows
{
	my ($table) = @_;
	my ($script) = run_command(
		[ qw(pg_restore --data-only --schema=stream --file=-), "--table=$table", "$temp/standby" ]);
	my ($rows) = $script =~ /^COPY .*?\n(.*?)^\\\.$/ms or die "the dump lacks $table";

	return $rows =~ tr/\n//;
}

sub set_preserve
{
	my ($value) = @_;

	query('postgres', "ALTER SYSTEM SET stream.preserve = $value; SELECT pg_reload_conf()");
	eventually(sub { query('postgres', 'SHOW stream.preserve') eq $value });
	return;
}

# By now, the dump's streams with a TTL have expired and its delayed entries are overdue.
sub check_standby_dump
{
	my $dumped = join('|', map { dumped_rows($_) } qw(catalog delay));
	my $restored;

	set_preserve('on');
	query('postgres', 'CREATE DATABASE restored');
	system_or_bail('pg_restore', '--exit-on-error', '--dbname',
		$node->connstr('restored'), "$temp/standby");
	query('restored', 'SELECT add_due()');

	# Prepared transactions may still have streams to create.
	eventually(sub {
		$restored = query('restored', 'SELECT count(*), (SELECT count(*) FROM delay) FROM streams');
		return $restored eq $dumped;
	});
	is($restored, $dumped, 'stream.preserve keeps all streams and delayed entries of a dump');
	set_preserve('off');

	local $ENV{PGPORT} = $node->port;
	drain_and_check(start_clients('--stages=consume', 'restored'), 'standby dump', 'restored');
	return;
}

# Replication is asynchronous, so a failover can lose commits, from streams and ledger alike.
sub run_failovers
{
	my ($failovers) = @_;
	my @errors;

	$_->stop for $node, $follower->[0];

	$node = stream_node('member0', streaming => 1, conf => $conf . $evict . q{
hot_standby_feedback = on
wal_keep_size = '128MB'
});
	local $ENV{PGPORT} = $node->port;
	query('postgres', $owners);
	create_database('failover');

	# Each new standby copies the whole ledger, so a long series runs under a lighter load.
	my $free_port = PostgreSQL::Test::Cluster::get_free_port();
	my $clients = do {
		local @ENV{qw(PGHOST PGPORT)} = (join(',', ($node->host) x 2), "$ENV{PGPORT},$free_port");
		start_clients('--kills', "--extra-pause=$failovers", 'failover');
	};
	my $standby = start_standby(1, $free_port);

	for my $number (2 .. $failovers + 1)
	{
		sleep rand 1.5;
		kill_something() if rand() < 0.2;
		$free_port = $node->port;
		push @errors, background_errors($node, 0);
		$node->stop('immediate');
		promote($standby);
		$node->clean_node;
		$node = $standby;
		$counts{promotions}++;
		$standby = start_standby($number, $free_port);
	}
	check_coverage($clients, 'failovers', 'failover');
	dump_standby($standby);
	drain_and_check($clients, 'failovers', 'failover');
	check_standby($standby, 'the standby has the same entries and group positions', sub {
		$_[0]->safe_psql('failover', q{
			SELECT stream, length, last_id FROM streams;
			SELECT stream, grp, lag, last_delivered_id FROM groups})
	});
	query('failover', 'CALL fold()');
	check_standby($standby, 'and after a checkpoint the same counters', sub {
		$_[0]->safe_psql('failover', q{
			SELECT stream, entries_added, max_deleted_id FROM streams;
			SELECT stream, grp, pending, delivered, redelivered, acked, dead, missed FROM groups})
	});

	check_standby_dump();

	# 40001 is a conflict with WAL replay, and stream.preserve logs a reminder.
	none('failovers: no background work fails',
		grep { !/ 40001 |streams are suspended/ } @errors,
		map { background_errors($_, 0) } $node, $standby);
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
if (Test::More->builder->is_passing && grep { $_ eq 'flood' } @wanted)
{
	eval { run_flood(); 1 } or fail("the flood completes: $@");
}
if (Test::More->builder->is_passing && ($ENV{FAILOVERS} //= 4) > 0)
{
	eval { run_failovers($ENV{FAILOVERS}); 1 } or fail("the failovers complete: $@");
}
diag("ledger: SEED=$seed, $seconds s: " . join(', ', map { "$counts{$_} $_" } sort keys %counts));
done_testing();
