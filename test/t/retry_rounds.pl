# Rounds of retries with several workers, evicted jobs and the Redis port, and the memory they take.
# sql/retry_rounds.sql has the rule itself.
use strict;
use warnings FATAL => 'all';

use NodeTest qw(evict);
use RedisPort;
use StreamTest;
use Test::More;

my ($node, $port) = port_node('main', conf => 'synchronous_commit = off');
my @workers = map { RedisPort->login($port) } 1 .. 4;

sub sql { return $node->safe_psql('postgres', "SET search_path = stream; SET ROLE app; $_[0]"); }
sub call { return $_[0]->call(split ' ', $_[1]); }

# The work of a slow job: a read that times out.
sub work_slowly { return call($workers[0], 'XREAD BLOCK 4 STREAMS jobs $'); }

# No two values of `k` share a key bucket, so with order_key the first 30 jobs block no others.
sub start
{
	my ($options, $jobs) = @_;

	return sql(qq{
		SELECT xdrop('jobs');
		SELECT xgroup_declare('jobs', 'g', '{$options}');
		SELECT xdeclare('jobs', '{"node_max_entries": 5}');
		SELECT count(xadd('jobs', fields('n', n, 'tenant', n % 3,
			'k', CASE WHEN n > 30 THEN n % 50 ELSE n + 100 END), n || '-0'))
		FROM generate_series(1, $jobs) n});
}

sub take
{
	my ($worker, $options) = @_;

	return call($workers[$worker], "XREADGROUP GROUP g w$worker $options STREAMS jobs >") =~
	  /^(\d+)-0\r$/mg;
}

# Each worker reads while the others hold their jobs.  Those up to `bad` fail, and are released or
# left pending.  Returns how many others were done, once that is `sound`, or after 1000 reads each.
sub run_workers
{
	my (%run) = @_;
	my ($done, @held) = (0);

	for (1 .. 1000)
	{
		my $failed = 0;

		for my $worker (0 .. $run{workers} - 1)
		{
			my @bad = map { "$_-0" } grep { $_ <= $run{bad} } @{ $held[$worker] //= [] };
			my @sound = map { "$_-0" } grep { $_ > $run{bad} } @{ $held[$worker] };

			call($workers[$worker], 'XNACK jobs g FAIL IDS ' . @bad . " @bad")
			  if @bad && $run{release};
			$done += call($workers[$worker], "XACK jobs g @sound") =~ s/\D//gr if @sound;
			work_slowly() if @bad && !$failed++;
			$held[$worker] = [ take($worker, $run{read}) ];
		}
		last if $done >= $run{sound};
	}
	return $done;
}

# --- Redis workers ---------------------------------------------------------

for my $read ('COUNT 1', 'COUNT 1 CLAIM 60000')
{
	start('"backoff": ["2ms"]', 20);
	is(run_workers(workers => 1, read => $read, bad => 2, release => 1, sound => 18),
		18, "$read: with a backoff, XNACK FAIL does not stop the queue");
}

start('', 20);
take(1, '');
work_slowly();
is(run_workers(workers => 1, read => 'COUNT 1 CLAIM 2', bad => 5, sound => 15),
	15, 'CLAIM gets past the entries that keep failing');

# --- several workers, and evicted jobs -------------------------------------

for my $key ('"in_order": false', '"order_key": "k"', '"fair_key": "tenant"', '"priority_key": "p"')
{
	start(qq{"backoff": ["2ms"], $key}, 2000);
	evict($node);
	is(run_workers(workers => 4, read => 'COUNT 50', bad => 30, release => 1, sound => 1970),
		1970, "$key: four workers finish an evicted backlog behind 30 failing jobs");
	is(sql("SELECT count(*) FROM xcheck('jobs')"), 0, 'and leave the group consistent');
}

# --- an array handler ------------------------------------------------------

# A call outlasts the time for halving within a batch, so the whole batch is returned.
start('', 12);
$node->safe_psql('postgres', q{
	CREATE FUNCTION poll(jobs stream.job[]) RETURNS void LANGUAGE sql AS $$
		SELECT (SELECT count(*) FROM stream.xread('replies', j.id::text, block => '60ms')),
			stream.snooze('2ms') FROM unnest(jobs) j WHERE id < '4-0' $$;
	SELECT stream.xhandle('jobs', 'g', 'poll')});
ok($node->poll_query_until('postgres', "SELECT count(*) = 3 FROM stream.xjobs('jobs', 'g')"),
	'an array handler gets past slow jobs that keep snoozing');
$node->safe_psql('postgres', "SELECT stream.xhandle('jobs', 'g', NULL)");

# --- memory ----------------------------------------------------------------

sub state_bytes
{
	evict($node);
	return $node->safe_psql('postgres', "SELECT bytes FROM stream.memory_use WHERE kind = 'state'");
}

# Each of 1000 tenants has a job that comes back once.  Only after a delay does it begin a round.
# Returns the memory in use while they run, and after they have finished.
sub come_back
{
	my ($delay, $finish) = @_;

	start('"fair_key": "n"', 1000);
	sql(qq{
		SELECT xnack('jobs', 'g', 'SILENT', array_agg(id), delay => '$delay')
		FROM xreadgroup('jobs', 'g', 'c', count => 0)});
	work_slowly();
	sql("SELECT count(*) FROM xreadgroup('jobs', 'g', 'c', count => 1000)");
	my $running = state_bytes();
	sql($finish);
	return ($running, state_bytes());
}

my $ack = "SELECT xack('jobs', 'g', array_agg(id)) FROM xrange('jobs')";
my $read = "SELECT count(*) FROM xreadgroup('jobs', 'g', 'c')";
my %endings = (
	'the last job finishes' => $ack,
	'another tenant retries' =>
	  "$ack WHERE id > '1-0'; SELECT xnack('jobs', 'g', 'FAIL', '1-0'); $read",
	'a read takes all jobs' => "$ack WHERE id > '1-0'; SELECT xadd('jobs', fields('n', 0)); $read",
	'the group is destroyed' => "SELECT xgroup_destroy('jobs', 'g')");

# A snoozed job takes memory of its own, which stays when a read ends the rounds.
my (undef, $snoozed) = come_back('2ms', "SELECT xadd('jobs', fields('n', 0)); $read");

for my $ending (sort keys %endings)
{
	my @without = come_back('0', $endings{$ending});
	my @with = come_back('2ms', $endings{$ending});
	my $taken = $with[0] - $snoozed;

	ok($taken > 30_000 && $taken < 150_000, 'the rounds of 1000 tenants take about 100 bytes each')
	  or diag($taken);
	cmp_ok($with[1] - $without[1], '<', 5000, "which are freed when $ending");
}

done_testing();
