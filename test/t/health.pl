# stream.health with random queues, open transactions, crashes, a standby, handlers and corruption.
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
query(q{SELECT count(*) FROM xconsume('hung', 'g', 'b', count => 100)});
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
query(q{SELECT xadd('tenant', fields('k', 'good')); SELECT xconsume('tenant', 'g', 'c', 100)});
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
query(q{
	SELECT xgroup_declare(key, 'g'), xadd(key, now() - interval '1 h', fields('n', 1))
	FROM unnest('{redriven,snoozed,paused}'::text[]) key;
	SELECT xgroup_declare('paused', 'g', '{"paused": true}');
	SELECT xnack('redriven', 'g', 'FATAL', id) FROM xreadgroup('redriven', 'g', 'c');
	SELECT xredrive('redriven', 'g');
	SELECT xnack('snoozed', 'g', 'FAIL', id) FROM xreadgroup('snoozed', 'g', 'c');
	SELECT xnack('snoozed', 'g', 'FAIL', id) FROM xreadgroup('snoozed', 'g', 'c');
	SELECT xnack('snoozed', 'g', 'SILENT', id, delay => '1 d')
	FROM xreadgroup('snoozed', 'g', 'c')});

# A query: does the age count from a redrive that has just happened, whenever it is run?
sub counts_from_now
{
	my ($stream) = @_;
	my $time = query(q{SELECT clock_timestamp() + '2 ms'});

	return "SELECT age BETWEEN now() - '$time' AND '30 min' FROM stream.health
		WHERE stream = '$stream'";
}

my $redriven = counts_from_now('redriven');
my $snoozed = q{SELECT status, retrying, delayed, failing FROM stream.health
	JOIN stream.queues USING (stream, grp) JOIN stream.groups USING (stream, grp)
	WHERE stream = 'snoozed'};

for my $source ('the journal', 'a checkpoint')
{
	query('CALL fold()') if $source eq 'a checkpoint';
	$node->stop('immediate');
	$node->start;
	is(query($redriven), 't', "loading $source does not make a job younger");
	is(query($snoozed), 'ok|0|1|0', "a snooze after failures survives in $source");
	is(verdict('purged') . ', ' . verdict('lost'),
		'ok, critical lost jobs', "a purge differs from a loss in $source");
	is_deeply([ split /\n/, query($verdicts) ], \@expected, "ages and targets survive in $source");
}

query(q{
	SELECT xgroup_declare('replayed', 'g');
	SELECT xadd('replayed', now() - interval '1 h', fields('n', 1));
	CALL fold();
	SELECT xnack('replayed', 'g', 'FATAL', id) FROM xreadgroup('replayed', 'g', 'c');
	SELECT xredrive('replayed', 'g')});
my $replayed = counts_from_now('replayed');
$node->backup('base');
my $standby = PostgreSQL::Test::Cluster->new('standby');
$standby->init_from_backup($node, 'base', has_streaming => 1);
$standby->start;
is_deeply([ split /\n/, $standby->safe_psql('postgres', $verdicts) ],
	\@expected, 'a standby agrees');
is($standby->safe_psql('postgres', $snoozed), 'ok|0|1|0', 'also about a snooze');
is($standby->safe_psql('postgres', q{SELECT reason FROM stream.health WHERE stream = 'paused'}),
	'paused', 'and knows of a pause');
is($standby->safe_psql('postgres', $replayed), 't',
	'replaying a redrive does not make a job younger');
$standby->stop;

# --- handlers ---

query(q{
	CREATE ROLE runner LOGIN;
	CREATE FUNCTION handle(job job) RETURNS void LANGUAGE sql AS 'SELECT';
	SELECT xgroup_declare(key, 'g'), xgrant(key, 'ALL', 'runner')
	FROM unnest('{live,off,refused}'::text[]) key;
	SELECT xgroup_declare('live', 'g', '{"in_order": false, "retry": "1 day"}');
	SELECT xhandle('live', 'g', 'handle'), xhandle('off', 'g', 'handle'),
		xhandle('refused', 'g', 'handle', '{"role": "runner"}');
	ALTER ROLE runner NOLOGIN;
	SET stream.repair = on;
	UPDATE stream.handler SET database = 0 WHERE stream = 'off'});
$node->restart;
is(verdict('off'), 'ok', 'a queue without jobs needs no handler');
query(q{SELECT xadd(key, now() - interval '1 h', fields('n', 1))
	FROM unnest('{off,refused}'::text[]) key});

sub blames_handler
{
	my ($name, $state) = @_;

	return ok(
		$node->poll_query_until(
			'postgres', qq{SELECT status = 'critical' AND reason = 'handler'
			AND detail LIKE 'The handler is $state: %' FROM stream.health WHERE stream = '$name'}),
		"a handler that is $state is the reason");
}

blames_handler('off', 'off');
blames_handler('refused', 'failing');

# The group has had no consumer, and the job is not there for the handler yet.
$worker = $node->background_psql('postgres');
$worker->query_safe(q{BEGIN; SELECT stream.xadd('live', now() - interval '1 h', '{"n": 1}')});
is($worker->query_safe(q{SELECT reason FROM stream.health WHERE stream = 'live'}),
	'falling behind', 'a live handler is a consumer');
$worker->query_safe('ROLLBACK');
$worker->quit;

# --- streams that cannot be read ---

query(q{
	SELECT xgroup_declare(key, 'g') FROM unnest('{no state,bad row}'::text[]) key;
	SELECT count(xadd('bad row', fields('n', md5(n::text)))) FROM generate_series(1, 5000) n});
query('CALL fold()');
query(q{
	SET stream.repair = on;
	DELETE FROM state WHERE stream_id = (SELECT id FROM catalog WHERE name = 'no state');
	UPDATE shelf SET bytes = set_byte(bytes, 50, get_byte(bytes, 50) # 1)
	WHERE stream_id = (SELECT id FROM catalog WHERE name = 'bad row')});
$node->restart;
is(verdict('bad row'), 'unknown corrupt', 'jobs that cannot be read are not ok');
is( query(q{SELECT grp IS NULL, status, reason FROM health WHERE stream = 'no state'}),
	't|critical|corrupt', 'a stream whose groups cannot be read has a row');
is(query(q{SET ROLE runner; SELECT count(*) FROM health WHERE reason = 'corrupt'}),
	0, 'for those who may read it');

# --- delayed jobs that nobody appends ---

$node->append_conf('postgresql.conf', 'max_worker_processes = 2');
$node->restart;
query(q{SELECT xgroup_declare('later', 'g'), xadd('later', fields('n', 1), delay => '1 ms')});
ok( $node->poll_query_until(
		'postgres', q{SELECT status = 'warning' AND reason = 'background work' AND age >= '5 s'
		FROM stream.health WHERE stream = 'later'}),
	'background work that is stuck is reported within the target');
query(q{SELECT xadd('live', now() - interval '1 h', fields('n', 1))});
blames_handler('live', 'waiting');

done_testing();
