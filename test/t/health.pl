# stream.health with random queues, open transactions, restarts, a standby and no worker process.
use strict;
use warnings FATAL => 'all';

use List::Util qw(max);
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('health', streaming => 1);

sub query { return $node->safe_psql('postgres', "SET search_path = public, stream; $_[0]") }

sub verdict
{
	my ($name) = @_;

	return query("SELECT concat_ws(' ', status, reason) FROM health WHERE stream = '$name'");
}

# --- a queue that is late is never ok ---

# Each job is a whole number of hours old, and each target ends in a half hour.  A fate is what
# happens to a job after it is read, and whether the job is still due then.
my @fates = (
	[ q{xack(%s, id)}, 0 ],
	[ q{xextend(%s, 'c', id)}, 1 ],
	[ q{xnack(%s, 'SILENT', id)}, 1 ],
	[ q{xnack(%s, 'FAIL', id, delay => '0')}, 1 ],
	[ q{xnack(%s, 'SILENT', id, delay => '1 day')}, 0 ],
	[ q{xnack(%s, 'FAIL', id, delay => '1 day')}, 0 ],
	[ q{xnack(%s, 'FATAL', id)}, 0, 'dead' ]);
my @keys = ('', '', ', "fair_key": "k"', ', "priority_key": "k"', ', "backoff": ["1h"]');
my @troubles = ('{}', '{"paused": true}', '{"max_active": 1}', '{"rate": 1, "rate_period": "1d"}');
my ($script, @expected) = ('');

random_seed();
for my $queue (map { "q$_" } 100 .. 499)
{
	my $target = int(rand(12));
	my @ages = grep { rand() < 0.4 } reverse 0 .. 12;
	my $read = int(rand(@ages + 1));
	my $group = "'$queue', 'g'";
	my @due = @ages[ $read .. $#ages ];
	my $dead = 0;
	my $options = qq({"target": "${target}h 30min"$keys[rand @keys]});

	$script .= "SELECT xgroup_declare($group, '$options');";
	$script .= "SELECT xadd('$queue', now() - interval '$_ h', fields('k', 1));" for @ages;
	$script .= "SELECT xreadgroup($group, 'c', count => $read);" if $read > 0;
	for my $i (0 .. $read - 1)
	{
		my ($call, $is_due, $dies) = @{ $fates[ rand @fates ] };

		$script .= sprintf("SELECT $call FROM (SELECT id FROM xrange(%s) OFFSET %d LIMIT 1) job;",
			$group, "'$queue'", $i);
		push @due, $ages[$i] if $is_due;
		$dead ||= $dies;
	}
	$script .= "SELECT xgroup_declare($group, '$troubles[rand @troubles]');\n";

	my $age = max(@due);
	my $late = defined $age && $age > $target;
	push @expected, join '|', $queue, $age // '', $late || $dead ? 'f' : 't';
}
query("SET synchronous_commit = off; $script");

my $verdicts = q{SELECT stream, floor(extract(epoch FROM age) / 3600), status = 'ok'
	FROM stream.health WHERE stream LIKE 'q%' ORDER BY stream};

is_deeply([ split /\n/, query($verdicts) ], \@expected, 'random queues have their age and status');

# --- partial trouble ---

query(q{
	SELECT xgroup_declare('hung', 'g', '{"target": "1 ms"}');
	SELECT xadd('hung', fields('n', n)) FROM generate_series(1, 5) n});
my $worker = $node->background_psql('postgres');
my $pid = $worker->query_safe(
	q{BEGIN; SELECT pg_backend_pid() FROM stream.xconsume('hung', 'g', 'a', count => 1)});
query(q{SELECT count(*) FROM xconsume('hung', 'g', 'b')});
ok( $node->poll_query_until(
		'postgres', qq{SELECT reason = 'hung handler' AND detail LIKE '% by process $pid.'
		FROM stream.health WHERE stream = 'hung'}),
	'one hung transactional worker of two is named');
$worker->query_safe('COMMIT');
is(verdict('hung'), 'ok', 'until it commits');

query(q{
	SELECT xgroup_declare('tenant', 'g', '{"fair_key": "k", "backoff": ["1 ms", "1 h"]}');
	SELECT xadd('tenant', now() - interval '1 h', fields('k', 'bad'))});
query(q{BEGIN; SELECT count(*) FROM xconsume('tenant', 'g', 'c', block => '1 min'); ROLLBACK})
  for 1 .. 2;
query(q{SELECT xadd('tenant', fields('k', 'good')); SELECT xconsume('tenant', 'g', 'c')});
is(verdict('tenant'), 'warning failing', 'a tenant whose jobs are rolled back is failing');

# A consumer with an old snapshot reads and gets nothing.
query(q{SELECT xgroup_declare('blind', 'g')});
$worker->query_safe('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
query(q{SELECT xadd('blind', now() - interval '1 h', fields('n', 1))});
is($worker->query_safe(q{SELECT count(*) FROM stream.xreadgroup('blind', 'g', 'c')}),
	0, 'an old snapshot hides the job');
is(query(q{SELECT reason FROM stalled WHERE stream = 'blind'}), 'not delivered', 'a stall says so');
is(verdict('blind'), 'critical not delivered', 'and so does the verdict');
$worker->quit;

# --- what is stored ---

query(q{
	SELECT xgroup_declare(key, 'g'), xadd(key, fields('n', 1))
	FROM unnest('{purged,lost}'::text[]) key;
	SELECT xadd('lost', fields('n', 2), maxlen => 1);
	SELECT xtrim('purged', 0), xtrim('lost', 0)});
for my $source ('the journal', 'a checkpoint')
{
	query('CALL fold()') if $source eq 'a checkpoint';
	$node->restart;
	is(verdict('purged') . ', ' . verdict('lost'),
		'ok, critical lost jobs', "a purge differs from a loss in $source");
	is_deeply([ split /\n/, query($verdicts) ], \@expected, "ages and targets survive in $source");
}

$node->backup('base');
my $standby = PostgreSQL::Test::Cluster->new('standby');
$standby->init_from_backup($node, 'base', has_streaming => 1);
$standby->start;
is_deeply([ split /\n/, $standby->safe_psql('postgres', $verdicts) ],
	\@expected, 'a standby agrees');
$standby->stop;

# --- delayed jobs that nobody appends ---

$node->append_conf('postgresql.conf', 'max_worker_processes = 2');
$node->restart;
query(q{SELECT xgroup_declare('later', 'g'), xadd('later', fields('n', 1), delay => '1 ms')});
ok( $node->poll_query_until(
		'postgres', q{SELECT status = 'warning' AND reason = 'background work' AND age >= '5 s'
		FROM stream.health WHERE stream = 'later'}),
	'background work that is stuck is reported within the target');

done_testing();
