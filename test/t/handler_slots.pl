# Parallel queries, handlers and background tasks share the slots of max_worker_processes.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "search_path = 'public, stream'");
my $NO_SLOT = qr/no free background worker slot.*max_worker_processes.*max_parallel_workers/;
my $blocker;

sub sql { my ($text) = @_; return $node->safe_psql('postgres', $text) }

sub await_processes
{
	my ($type, $n) = @_;

	return wait_for {
		sql("SELECT count(*) FROM pg_stat_activity WHERE backend_type = '$type'") == $n
	}
	"$n of $type";
}

# The first result that is not empty.
sub answer
{
	my ($query) = @_;
	my $got;

	wait_for { ($got = sql($query)) ne '' } $query;
	return $got;
}

# Restarts with these settings.  Jobs and parallel queries then wait for $blocker.
sub configure
{
	my ($settings) = @_;

	$node->append_conf('postgresql.conf', $settings);
	$node->restart;
	$blocker = $node->background_psql('postgres');
	$blocker->query_safe('SELECT pg_advisory_lock(1)');
	answer(q{SELECT 1 FROM handlers HAVING bool_and(state = 'idle')});
	return;
}

sub release
{
	$blocker->quit;
	return answer('SELECT 1 FROM queues HAVING sum(waiting + active) = 0');
}

# Parallel queries take all that they can get.  A slot is free some time after its process is gone.
sub occupy_slots
{
	my ($n) = @_;
	my $activity = q{SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'advisory'};
	my @queries;

	await_processes('stream worker', 0);
	wait_for {
		push @queries, background($node, q{
			SET parallel_setup_cost = 0; SET max_parallel_workers_per_gather = 8;
			SELECT count(*) FROM big WHERE blocked(n)});
		wait_for { sql("$activity AND backend_type = 'client backend'") == @queries } 'the query';
		sql("$activity AND backend_type = 'parallel worker'") == $n;
	}
	"$n parallel workers";
	return @queries;
}

sql(<<'SQL');
CREATE TABLE big WITH (parallel_workers = 8, fillfactor = 10) AS SELECT generate_series(1, 1000) n;
CREATE FUNCTION blocked(int) RETURNS bool PARALLEL SAFE LANGUAGE plpgsql AS
	'BEGIN PERFORM pg_advisory_xact_lock_shared(1); RETURN true; END';
CREATE FUNCTION handle(job) RETURNS void LANGUAGE sql AS 'SELECT pg_advisory_xact_lock_shared(1)';
SELECT xhandle('s' || n, 'g', 'handle') FROM generate_series(1, 9) n;
SELECT xdeclare('later');
SQL
my $stalled = q{SELECT DISTINCT detail FROM stalled WHERE reason = 'handler'};
my $add = q{SELECT xadd('s' || n, '{"n": 1}') FROM generate_series(1, 9) n;
	SELECT xadd('later', '{"n": 1}', delay => '1ms')};

# --- with the default max_worker_processes ---

configure('stream.max_handlers = 8');
my @queries = occupy_slots(6);

sql(q{SELECT xadd('s1', '{"n": 1}')});
like(answer($stalled), $NO_SLOT, 'a handler without a slot is stalled, and says why');
sql($add);
like(answer(q{SELECT error FROM tasks WHERE task = 'delayed'}), $NO_SLOT, 'so does a task');
for my $who ('a stream handler', 'the background work of streams')
{
	wait_for { slurp_file($node->logfile) =~ /$who is waiting/ } 'the log';
	is(scalar(() = slurp_file($node->logfile) =~ /$who is waiting: .*$NO_SLOT/g),
		1, "the log has it once for $who");
}
sql(q{SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE query ~ '^SELECT count.* big'});
$_->() for @queries;
await_processes('stream handler', 2);
like(answer($stalled), qr/raise max_worker_processes, which limits/, 'the lower limit is named');
answer(q{SELECT 1 WHERE xlen('later') = 1});
release();

# --- with the settings of the manual ---

configure((recipe('Enabling the extension', 'ini'))[0]);
@queries = occupy_slots(sql('SHOW max_parallel_workers'));
sql($add);
ok(await_processes('stream handler', 8), 'eight handlers run beside all parallel workers');
ok(answer(q{SELECT 1 WHERE xlen('later') = 2}), 'a delayed entry arrives');
like(answer($stalled), qr/see stream\.max_handlers/, 'and a ninth handler names its limit');
release();
$_->() for @queries;

done_testing();
