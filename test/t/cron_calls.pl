# pg_cron runs every call that waits or commits, over a connection and in a background worker,
# which has no client socket.  The schedule is @reboot, because the shortest other one is a minute.
use strict;
use warnings FATAL => 'all';

use NodeTest qw(ask);
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my ($sharedir) = run_command([ 'pg_config', '--sharedir' ]);
plan skip_all => 'the server has no pg_cron' unless -f "$sharedir/extension/pg_cron.control";

my $node = stream_node('main', conf => q{
	shared_preload_libraries = 'stream, pg_cron'
	search_path = 'public, stream'
	max_worker_processes = 40
	cron.max_running_jobs = 30});

# These block until an entry arrives.  Each has its own group, named like the routine.
my $block = "block => '1 hour'";
my %waiting = (
	xread => "SELECT * FROM xread('news', '\$', $block)",
	xread_many => "SELECT * FROM xread_many('{news}', '{\$}', $block)",
	xread_bounded => "SELECT * FROM xread_bounded('{news}', '{\$}', $block)",
	(map { $_ => "SELECT * FROM $_('news', '$_', 'c', $block)" } qw(xreadgroup xconsume)),
	(map { $_ => "SELECT * FROM $_('{news}', '$_', 'c', $block)" }
		  qw(xreadgroup_many xreadgroup_bounded)),
	xwait => "CALL xwait('news', '\$')",
	xwaitgroup => "CALL xwaitgroup('news', 'xwaitgroup')",
	xwaitgroup_many => "CALL xwaitgroup_many('{news}', '{xwaitgroup_many}')");

# This waits for the transaction that has the same idempotency key.
my $keyed = "SELECT xadd('keyed', fields('n', 1), producer => 'p', iid => 'i')";

my %finishing = (
	work => "CALL work('orders', 'billing', 'make_bill', idle => '50 ms')",
	upkeep => 'CALL upkeep()',
	fold => 'CALL fold()',
	compact => "CALL compact('people')",
	erase => "CALL erase('people', '{name}', 'Ada')");

# These concern a whole database, so each runs in one of its own.
my @alone = qw(fence unfence);

# These need a new database, a subscription or the Redis listener, and must say so.
my %refused =
  (redis_serve => qr/Redis/, map { $_ => qr/new database/ } qw(follow promote force_promote));

my %jobs = (%waiting, %finishing, map { $_ => "CALL $_()" } @alone, keys %refused);
is( ask($node, q{SELECT DISTINCT proname FROM pg_proc WHERE pronamespace = 'stream'::regnamespace
		AND (prokind = 'p' OR 'block' = ANY (proargnames)) ORDER BY 1}),
	join("\n", sort keys %jobs),
	'there is a job for every procedure and every function that can block');
$jobs{keyed} = $keyed;

for my $database (@alone)
{
	ask($node, "CREATE DATABASE $database STRATEGY file_copy");
	ask($node, 'CREATE EXTENSION stream', $database);
}
ask($node, q{
	CREATE EXTENSION pg_cron;
	CREATE TABLE bill (id streamid);
	CREATE FUNCTION make_bill(job job) RETURNS void LANGUAGE sql
		AS 'INSERT INTO bill VALUES (job.id)';});
ask($node, join '', map { "SELECT cron.schedule('$_', '\@reboot', \$job\$$jobs{$_}\$job\$);" }
	  sort keys %jobs);
ask($node, q{
	UPDATE cron.job SET nodename = current_setting('unix_socket_directories');
	UPDATE cron.job SET database = datname FROM pg_database WHERE jobname = datname});

sub fill
{
	ask($node, 'CALL unfence()', 'fence');
	ask($node, 'CALL fence()', 'unfence');
	return ask($node, qq{
		TRUNCATE bill, cron.job_run_details;
		SELECT xdrop(name) FROM catalog;
		SELECT xgroup_declare('news', name) FROM string_to_table('@{[ keys %waiting ]}', ' ') name;
		SELECT xgroup_declare('orders', 'billing'), xdeclare('keyed');
		SELECT xadd('orders', fields('n', n)) FROM generate_series(1, 2000) n;
		SELECT xadd('people', fields('name', name)) FROM unnest('{Ada,Bob}'::text[]) name;
		BEGIN; $keyed; PREPARE TRANSACTION 'keyed'});
}

sub wait_for_count
{
	my ($count, $rows, $what) = @_;

	return wait_for {
		die 'the server has crashed' if slurp_file($node->logfile) =~ /terminated by signal/;
		ask($node, "SELECT count(*) FROM $rows") == $count;
	} $what;
}

my $ended = "cron.job_run_details JOIN cron.job USING (jobid) WHERE status ~ 'succeeded|failed'";
my @blocking = ('keyed', keys %waiting);
my $asleep = qq{pg_stat_activity JOIN cron.job ON query = command
	WHERE jobname = ANY (string_to_array('@blocking', ' '))
		AND (wait_event_type = 'Extension' OR wait_event = 'transactionid')};

for my $workers ('off', 'on')
{
	my $mode = "background workers $workers";

	fill();
	$node->append_conf('postgresql.conf', "cron.use_background_workers = $workers");
	$node->restart;
	wait_for_count(scalar @blocking, $asleep, 'the jobs that block');
	is(ask($node, "SELECT DISTINCT backend_type = 'client backend' FROM $asleep"),
		$workers eq 'on' ? 'f' : 't', "$mode: the setting decides where jobs run");
	ask($node, "SELECT xadd('news', fields('n', 1)); ROLLBACK PREPARED 'keyed'");
	wait_for_count(scalar keys %jobs, $ended, 'all jobs');

	my %outcome = map { split /\|/, $_, 2 } split /\n/,
	  ask($node, "SELECT jobname, status, translate(return_message, E'\\n', ' ') FROM $ended");
	for my $name (sort keys %jobs)
	{
		my $result = $jobs{$name} =~ /^SELECT/ ? qr/(SELECT 1|1 row)$/ : '';

		like($outcome{$name},
			$refused{$name} ? qr/^failed.*$refused{$name}/ : qr/^succeeded\|$result/,
			"$mode: $name");
	}
	is(ask($node, "SELECT count(*), count(DISTINCT id), xlen('people'), xlen('keyed') FROM bill"),
		'2000|2000|1|1', "$mode: their work is committed");
	is(join('|', map { ask($node, 'SELECT count(*) > 0 FROM fence', $_) } qw(fence unfence)),
		't|f', "$mode: and so are the fences");
}

done_testing();
