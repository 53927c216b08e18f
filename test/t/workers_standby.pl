# A synchronous standby stops and returns, while workers read retried and snoozed jobs.  They must
# wait for it: a statement that they gave up would keep its server process, and use an attempt.
#
# Each case has a database and a worker of workers.pl, whose limit for a statement is shortened.
use strict;
use warnings FATAL => 'all';

use JSON::PP qw(encode_json);
use PgBouncer qw(start_pgbouncer);
use PostgreSQL::Test::Utils;
use StandbyTest qw(standby_node);
use StreamTest;
use Test::More;
use Workers qw(install_clients owned_database start_program output await_output end_program);

# In seconds.  The outage outlasts the limits of a statement and of the question about it.
my ($limit, $outage) = (6, 20);
my $gate = install_clients() . '/gate';
my $heartbeat_gate = "$gate.heartbeat";
my $node = stream_node('primary', streaming => 1, conf => 'max_connections = 200');
my $pooler = start_pgbouncer($node->host, $node->port, default_pool_size => 6);
my %transactional = (transactional => JSON::PP::true);
my $waiting = 'commits are waiting for a synchronous standby';

# "most" is the number of commits that may wait.  The pooler has no room for the question.
my %scenarios = (
	direct => { queues => 20, most => 10, pool => { query_timeout => 5000 } },
	pooled => { queues => 20, most => 6, host => $pooler, errors => ['no answer from the server'] },
	transactional => { queues => 2, most => 2, options => \%transactional },
	expired => {
		options => { concurrency => 8 },
		retry => '10s',
		gate => $gate,
		heartbeat_gate => $heartbeat_gate
	},
	cut_off => {
		options => \%transactional,
		pool => { query_timeout => 5000 },
		errors => [ 'Query read timeout', $waiting ]
	});
my @cases = map {
	my ($kind, $scenario) = split /_/, $_, 2;

	+{  name => $_, kind => $kind, queues => 1, most => 1, retry => '1 hour', options => {},
		errors => [$waiting], %{ $scenarios{$scenario} } };
} qw(node_direct threads_direct node_pooled asyncio_pooled node_transactional
  threads_transactional node_expired asyncio_expired node_cut_off);

sub ask { return $node->safe_psql($_[0]{name}, "SET synchronous_commit = local; $_[1]") }

sub await
{
	my ($case, $condition) = @_;

	return wait_for { ask($case, "SELECT $condition") eq 't' } "$case->{name}: $condition";
}

$node->safe_psql('postgres', 'CREATE TABLE done(name text); GRANT INSERT ON done TO PUBLIC');
append_to_file($gate, '');
for my $case (@cases)
{
	my $env = owned_database($node, $case->{name});
	my $held = encode_json({ $case->{gate} ? (gate => $gate) : () });
	my %config = (%$case{qw(kind pool heartbeat_gate)},
		limit => $limit, stop_timeout => 600, refusals => [],
		streams => { map { ("q$_" => $case->{options}) } 1 .. $case->{queues} });

	ask($case, qq{SET ROLE app;
		SELECT stream.xqueue('q' || q, 'g', '{"backoff": ["1 hour"], "retry": "$case->{retry}"}')
		FROM generate_series(1, $case->{queues}) q;
		SELECT stream.xadd_json('q' || q,
			jsonb_build_object('name', concat_ws('.', a, q, n), 'action', a) || '$held')
		FROM generate_series(1, $case->{queues}) q, generate_series(1, 2) n,
			unnest('{flaky,snooze}'::text[]) a});
	$case->{worker} = start_program({ %$env, PGHOST => $case->{host} // $node->host },
		'worker_scenarios.' . ($case->{kind} eq 'node' ? 'mjs' : 'py'), encode_json(\%config));
	await($case, qq{count(*) = 4 * $case->{queues} FROM stream.pending
		WHERE due > now() + '20 minutes' AND coalesce(consumer, '') = ''});
	$case->{worker}{run}->signal('USR2');
	await_output($case->{worker}, qr/^impatient/m);
}
unlink $gate or die "unlink: $!";

my $standby = standby_node($node, 'standby');

$node->append_conf('postgresql.conf', "synchronous_standby_names = '*'");
$node->reload;
await($cases[0], q{sync_state = 'sync' FROM pg_stat_replication});
ask($cases[0], 'CHECKPOINT');    # the checkpointer applies that setting for all sessions
$standby->stop;
ask($_, q{SELECT stream.xrun(stream::text, 'g', array_agg(id::text)) FROM stream.pending
	GROUP BY stream::text}) for @cases;

my $commits =
  q{FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'SyncRep'};

for my $case (@cases)
{
	await($case, "min(query_start) < now() - interval '$outage s' $commits");
	cmp_ok(ask($case, "SELECT count(*) $commits"), '<=', $case->{most},
		"$case->{name}: waiting commits do not pile up");
	await_output($case->{worker}, qr/^error worker/m);
}
$standby->start;

# Their reads have outlasted the visibility timeout.  The first heartbeat is held up until the next
# is due, and meanwhile another consumer finishes one of the jobs.
my @expired = grep { $_->{gate} } @cases;

await_output($_->{worker}, qr/^heartbeat/m) for @expired;

my $due = ask($cases[0], q{SELECT now() + interval '10s' / 3});

ask($_, q{SELECT stream.xack('q1', 'g', id::text) FROM stream.xrange('q1')
	WHERE fields->>'name' = 'flaky.1.1'}) for @expired;
await($cases[0], "now() > '$due'");
append_to_file($heartbeat_gate, '');

# The new job makes them read again.
for my $case (@expired)
{
	ask($case, q{SELECT stream.xadd_json('q1', '{"name": "new"}')});
	await_output($case->{worker}, qr/^end new/m);
	is(ask($case, 'SELECT max(deliveries) FROM stream.pending'), 2,
		"$case->{name}: a running job is not delivered again");
	unlike(output($case->{worker}), qr/^aborted/m, "$case->{name}: nor is it aborted");
}
append_to_file($gate, '');

for my $case (@cases)
{
	await($case, 'sum(lag + pending + in_flight) = 0 FROM stream.groups');
	is(end_program($case->{worker}, 'TERM'), 0, "$case->{name}: finishes all jobs, and exits");

	my ($output, $jobs, %starts) = (output($case->{worker}), 2 * $case->{queues});
	my $retried = $case->{gate} ? $jobs - 1 : $jobs;

	$starts{"$1 $2"}++ while $output =~ /^start (flaky|snooze)\S* (\d+)/mg;
	is_deeply(\%starts, { 'flaky 1' => $jobs, 'flaky 2' => $retried, 'snooze 1' => 2 * $jobs },
		"$case->{name}: no attempt is skipped or repeated");
	is_deeply([ $output =~ /^error worker ([^,\n]*)/mg ], $case->{errors},
		"$case->{name}: reports the wait once");
}

done_testing();
