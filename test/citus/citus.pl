# The example and the limits of docs/scaling.md#citus on a Citus cluster: make test-citus
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my @names = qw(coordinator worker1 worker2);
my %node = map { $_ => stream_node($_, extension => 0, conf => <<'END') } @names;
shared_preload_libraries = 'citus,stream'
listen_addresses = '127.0.0.1'
max_prepared_transactions = 100
max_worker_processes = 24
wal_level = logical
max_wal_senders = 10
log_error_verbosity = verbose
log_line_prefix = '%m [%p] '
citus.enable_statistics_collection = off
citus.local_hostname = '127.0.0.1'
citus.node_conninfo = 'sslmode=disable'
citus.recover_2pc_interval = 1s
citus.shard_count = 4
END

sub on { return $node{ $_[0] }->safe_psql('postgres', "SET client_min_messages = error; $_[1]"); }
sub sql { return on('coordinator', $_[0]); }
sub error_of { return ($node{coordinator}->psql('postgres', "\\set VERBOSITY verbose\n$_[0]"))[2]; }
sub address { return "'127.0.0.1', " . $node{ $_[0] }->port; }
sub manual { return (recipe($_[0], 'pgsql'))[0] =~ s/'(worker\d)', 5432/address($1)/ger; }
sub total { return sql("SELECT sum(result::bigint) FROM on_all_nodes(\$q\$$_[0]\$q\$)"); }
sub bills { return sql('SELECT count(*) FROM bill'); }

sub configure_queue
{
	return sql("SELECT on_all_nodes(\$\$SELECT stream.xqueue('orders', 'billing', '$_[0]')\$\$)");
}

sub check_bills
{
	my ($name) = @_;

	wait_for { total('SELECT count(*) FROM pg_prepared_xacts') == 0 } 'the transactions in doubt';
	wait_for { sql(manual('Monitoring all nodes')) =~ /^0\z/m } 'the handlers';
	wait_for { total('SELECT count(*) FROM pg_prepared_xacts') == 0 } 'their commits';
	return is(sql('SELECT tenant, n FROM bill ORDER BY n'),
		sql('SELECT tenant, n FROM orders ORDER BY n'), "$name: " . bills() . ' bills');
}

sub tenant_on
{
	my ($name, $table) = @_;

	return sql("SELECT min(t) FROM generate_series(1, 100) t, pg_dist_shard_placement
		WHERE shardid = get_shard_id_for_distribution_column('$table', t)
		AND nodeport = " . $node{$name}->port);
}

# How many transactions a script prepares on other nodes.
sub prepares
{
	my $commands = error_of("SET citus.log_remote_commands = on; $_[0]");

	die $commands if $commands =~ /ERROR:/;
	return scalar(() = $commands =~ /issuing PREPARE TRANSACTION/g);
}

# Kills the backends too.  If one outlived the postmaster, Citus could raise an error after its
# commit, which is a PANIC.
sub kill_server
{
	my ($name) = @_;
	my ($postmaster) = slurp_file($node{$name}->data_dir . '/postmaster.pid') =~ /^(\d+)/;

	kill('STOP', $postmaster);
	kill('KILL', split ' ', (run_command([ 'pgrep', '-P', $postmaster ]))[0]);
	$node{$name}->kill9;
	return start_again($node{$name});
}

on($_, 'CREATE EXTENSION citus') for @names;
sql('SELECT citus_set_coordinator_host(' . address('coordinator') . ');
	SELECT citus_add_node(' . address('worker1') . ');
	SELECT citus_set_node_property(' . address('coordinator') . ", 'shouldhaveshards', true)");
note(sql('SELECT citus_version()'));

# --- the example

sql(slurp_file("$ENV{STREAM_TREE}/clients/examples/citus/service.sql"));
sql(manual('An example service'));
check_bills('each order has one bill');
is(bills(), 1000, 'none is missing');
like(sql(manual('Monitoring all nodes')), qr/\A(\d+\|ok\|.*\n){2}0\z/, 'both nodes are healthy');
is( sql('SELECT count(*) FROM (SELECT n < lag(n) OVER (PARTITION BY tenant ORDER BY id) AS early
		FROM bill) b WHERE early'), 0, "each tenant's bills are in order");
like(on('worker1', q{SELECT fields->>'tg_table' FROM stream.xrange('orders', count => 1)}),
	qr/^orders_\d+$/, 'tg_table names the shard');

# --- kill -9 under load

# Jobs fail while a node is down, and must not wait for the default backoff.
configure_queue('{"backoff": ["50 ms"], "max_deliveries": 10000}');
sql('CREATE SEQUENCE numbers START 1001');
for my $victim (qw(worker1 coordinator))
{
	my $before = bills();
	my $insert = q{INSERT INTO orders SELECT t, nextval('numbers'), 1 FROM generate_series(1, 20) t;
		SELECT currval('numbers');};
	my @producers = map { background($node{coordinator}, $insert x 2000) } 1, 2;

	wait_for { bills() > $before + 500 } 'the load';
	kill_server($victim);
	my $acknowledged = join ',', 0, map { ($_->())[0] =~ /^\d+$/mg } @producers;
	check_bills("kill -9 of the $victim");
	is(sql("SELECT count(*) + 1 FROM bill WHERE n IN ($acknowledged)"),
		1 + $acknowledged =~ tr/,//, 'every acknowledged order is billed');
}

# --- a new node, and shards that move away from their jobs

sql(manual('Adding a node'));
configure_queue('{"backoff": ["50 ms"], "max_deliveries": 10000}');
for my $move ([ 'worker1', 'force_logical', 'worker2' ], [qw(coordinator block_writes coordinator)])
{
	my ($from, $mode, $victim) = @$move;
	my $shard = sql("SELECT min(shardid) FROM pg_dist_shard JOIN pg_dist_shard_placement
		USING (shardid) WHERE logicalrelid = 'orders'::regclass
		AND nodeport = " . $node{$from}->port);

	sql(q{SELECT on_all_nodes($$SELECT stream.xhandle('orders', 'billing', NULL)$$)});
	sql(q{INSERT INTO orders SELECT t % 50, nextval('numbers'), 1 FROM generate_series(1, 2000) t});
	sql("SELECT citus_move_shard_placement($shard, @{[ address($from) ]},
		@{[ address('worker2') ]}, shard_transfer_mode => '$mode')");
	my $moved = 'SELECT count(*) FROM bill_' . sql("SELECT b.shardid
		FROM pg_dist_shard b JOIN pg_dist_shard o USING (shardminvalue)
		WHERE o.shardid = $shard AND b.logicalrelid = 'bill'::regclass");
	my $before = on('worker2', $moved);

	sql('CALL declare_queues()');
	wait_for { on('worker2', $moved) > $before } 'a bill from the old node';
	kill_server($victim);
	sql(q{INSERT INTO orders SELECT t, nextval('numbers'), 1 FROM generate_series(0, 49) t});
	check_bills("a move from the $from with $mode, and kill -9 of the $victim");
}
cmp_ok(on('worker2', q{SELECT stream.xlen('orders')}), '>', 0, 'the new node has jobs of its own');

# The kills need not hit the moment that this protects.  PL/pgSQL plans anew at the sixth call.
my $remote = tenant_on('worker2', 'bill');
my $job = qq{jsonb_populate_record(NULL::stream.job, '{"fields": {"tenant": $remote, "n": 0}}')};
is(prepares("SELECT make_bill($job);" x 8), 8, 'the handler writes to another node in two phases');
is( prepares("BEGIN; SELECT stream.xadd('notes', '{\"n\": 0}');
		INSERT INTO bill(tenant, n) VALUES ($remote, 0); COMMIT"),
	0, 'xadd and INSERT ... VALUES on another node are not atomic');

# --- a read that waits beside a Citus table

sql(q{
	CREATE TABLE sale(tenant int, n int, billed boolean DEFAULT false, PRIMARY KEY (tenant, n));
	CREATE TABLE offer(LIKE sale INCLUDING ALL);
	CREATE TABLE log(fields stream.streamfields);
	SELECT create_distributed_table('sale', 'tenant', colocate_with => 'none');
	SELECT create_reference_table('offer');
	SELECT stream.xqueue('sales', 'billing')});
my $tenant = tenant_on('coordinator', 'sale');
my $read = q{SELECT fields FROM stream.xconsume('sales', 'billing', 'w', block => '1 hour')};
my $n = 0;

for my $table (qw(sale offer))
{
	for my $job ($read, "INSERT INTO log $read RETURNING fields")
	{
		my $statement = "WITH job AS ($job) UPDATE $table SET billed = true FROM job
			WHERE (tenant, n) = ((fields->>'tenant')::int, (fields->>'n')::int)";
		my $worker = background($node{coordinator}, "BEGIN; $statement; COMMIT");

		$n++;
		wait_for { sql(q{SELECT count(*) FROM stream.activity
			WHERE state = 'waiting' AND stream = 'sales'}) } 'the read';
		sql("BEGIN; INSERT INTO $table VALUES ($tenant, $n);
			SELECT stream.xadd('sales', stream.fields('tenant', $tenant, 'n', $n)); COMMIT");
		is(($worker->())[1], '', "$table, job $n: the read ends");
		sql($statement) if sql(q{SELECT waiting FROM stream.queues WHERE stream = 'sales'});
		is(total("SELECT count(*) FROM $table WHERE n = $n AND billed"),
			3, 'every node sees that its row is billed');
	}
}

# --- a library's transactional job, with this release's statements and with those of 0.15.0

sql(q{
	CREATE TABLE receipt(tenant int, job int, UNIQUE (tenant, job) DEFERRABLE INITIALLY DEFERRED);
	SELECT create_distributed_table('receipt', 'tenant', colocate_with => 'none');
	CREATE TABLE local_receipt(LIKE receipt INCLUDING ALL)});
my %library = (
	current => [ "xtake_one('JOB', 'g', 'w', 0, NULL)", 'COMMIT /* stream_job */' ],
	'0.15.0' => [
		"xtake_text('JOB', 'g', 'w', 1, 0, true, false, NULL)",
		'SET CONSTRAINTS ALL IMMEDIATE \; SET LOCAL stream.allow_commit = on \; COMMIT'
	]);
my ($here, $there) = map { tenant_on($_, 'receipt') } qw(coordinator worker2);
my %write = (
	'a local table' => 'INSERT INTO local_receipt VALUES (0, JOB)',
	'a local shard' => "INSERT INTO receipt VALUES ($here, JOB)",
	'a remote shard' => "INSERT INTO receipt VALUES ($there, JOB)",
	'two nodes' => "INSERT INTO receipt VALUES ($here, JOB), ($there, JOB)");

# What the handler and the library send, and the errors that they get.  The library rolls back to
# its savepoint after a failed ending.  A remote shard checks its constraints only at the commit,
# for whose failure Citus has no code of its own.
my $undo = 'ROLLBACK TO stream_job; ROLLBACK';
my @failing = (
	[ 'commits', 'WRITE; COMMIT; ENDING', '2D000 2D000' ],
	[ 'commits and chains', 'WRITE; COMMIT AND CHAIN; ENDING', '2D000 2D000' ],
	[ 'begins again', 'ROLLBACK AND CHAIN; WRITE; ENDING; ROLLBACK', '2D000' ],
	[ 'swallows an error', "WRITE; SELECT 1 / 0; ENDING; $undo", '22012 25P02' ],
	[ 'swallows a remote error',
		"WRITE; SELECT 1 / (count(*) - count(*)) FROM receipt WHERE tenant = $there; ENDING; $undo",
		'22012 25P02' ],
	[ 'violates a deferred constraint', "WRITE; WRITE; ENDING; $undo", '23505', 'XX000 25P01' ]);
my $job_number = 0;

# Returns the errors, and whether the job has written and has finished.
sub transactional_job
{
	my ($take, $ending, $write, $steps) = @_;
	my $job = ++$job_number;
	my $script = "BEGIN \\; SELECT stream.$take \\; SAVEPOINT stream_job; $steps";

	sql("SELECT stream.xqueue('$job', 'g'); SELECT stream.xadd('$job', stream.fields('n', 1))");
	$script = $script =~ s/WRITE/$write/gr =~ s/ENDING/$ending/r =~ s/JOB/$job/gr;
	my (undef, undef, $errors) =
	  $node{coordinator}->psql('postgres', "\\set VERBOSITY sqlstate\n$script", on_error_stop => 0);
	my ($table) = $write =~ /INTO (\w+)/;

	return join(' ', $errors =~ /ERROR:  (\w+)/g) . ': '
	  . sql("SELECT count(*) > 0 FROM $table WHERE job = $job")
	  . sql("SELECT count(*) = 0 FROM stream.xjobs('$job', 'g')");
}

for my $version (sort keys %library)
{
	for my $target (sort keys %write)
	{
		my @job = (@{ $library{$version} }, $write{$target});

		is(transactional_job(@job, 'WRITE; ENDING'), ': tt', "$version, $target: a job commits");
		for my $case (@failing)
		{
			my ($name, $steps, $errors, $remote_errors) = @$case;

			$errors = $remote_errors if $remote_errors && $target eq 'a remote shard';
			is(transactional_job(@job, $steps), "$errors: ff",
				"$version, $target: a handler that $name leaves its job, and no row");
		}
	}
}

# --- the rule: a query with a Citus table consumes more than it returns

sql(q{SELECT stream.xqueue('visits', 'g');
	SELECT stream.xadd('visits', stream.fields('n', 1)) FROM generate_series(1, 5)});
is( sql(q{SELECT n FROM stream.xconsume('visits', 'g', 'w', count => 100)
		JOIN sale ON n = (fields->>'n')::int LIMIT 1;
		SELECT waiting FROM stream.queues WHERE stream = 'visits'}),
	"1\n0", 'LIMIT does not release the other jobs');

# --- a write to several shards of a node, and a stream that does not exist

sub captured_table
{
	my ($name, $arguments, $first) = @_;
	my $trigger = "CREATE TRIGGER t AFTER INSERT ON $name
		FOR EACH ROW EXECUTE FUNCTION stream.xcapture($arguments);";

	return sql("CREATE TABLE $name(n int); $first $trigger");
}

captured_table('fresh', q{'fresh'}, q{SELECT create_distributed_table('fresh', 'n');});
my $copy = "COPY fresh FROM stdin;\n" . join('', map { "$_\n" } 1 .. 100) . "\\.\n";
like(error_of($copy), qr/55P03: cannot PREPARE while another transaction is creating stream/,
	'COPY into a new stream fails');
wait_for { total('SELECT count(*) FROM pg_prepared_xacts') == 0 } 'the rollback';
sql(q{SELECT on_all_nodes($$SELECT stream.xdeclare('fresh')$$);} . $copy);
is(total(q{SELECT stream.xlen('fresh')}), 100, 'and succeeds once the stream is declared');

# --- the silent effects

sql(q{SELECT on_all_nodes(format('SELECT stream.xdeclare(%L)', s))
	FROM unnest('{early,shared}'::text[]) s});
captured_table('early', q{'early'}, '');
sql(q{INSERT INTO early SELECT generate_series(1, 10);
	SELECT create_distributed_table('early', 'n')});
is(total(q{SELECT stream.xlen('early')}), 20, 'distributing a table enqueues its rows again');

sql(q{CREATE FOREIGN TABLE readings(n int) SERVER stream});
like(error_of(q{SELECT citus_add_local_table_to_metadata('readings')}),
	qr/2BP01: cannot rename foreign table/, 'a Citus table must name its stream');

captured_table('shared', q{'shared'}, q{SELECT create_reference_table('shared');});
sql('INSERT INTO shared VALUES (1)');
is(total(q{SELECT stream.xlen('shared')}), 3, 'a reference table appends on every node');

# --- other limits

sql(q{CREATE ROLE app; SELECT stream.xgrant('orders', 'SELECT', 'app')});
is(total(q{SELECT count(*) FROM stream.grants WHERE grantee::text = 'app'}),
	1, 'a grant stays on its node');
like(error_of('DROP EXTENSION stream CASCADE'), qr/0A000: cannot PREPARE/,
	'the coordinator cannot drop the extension');
is(total('SELECT count(*) FROM stream.xcheck()'), 0, 'all streams are intact');

# Citus reports a lost connection as XX000, from wherever it notices that.  So the prefix hides the
# code from the runner, and the origin decides: Citus' functions begin with a capital, and ours do
# not.  An error that Citus passes on is also in the log of the node that has raised it.
my @origins =
  map { slurp_file($_->logfile) =~ /(?:ERROR|FATAL):  XX000:.*?LOCATION:  (\w+)/sg } values %node;
is(join(' ', grep { !/^[A-Z]/ } @origins), '', 'none of our functions raises an internal error');

done_testing();
