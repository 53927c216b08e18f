# Appends stay cheap behind an open producer, and calls that walk a stream let them go first.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StandbyTest;
use StreamTest;
use Test::More;
use Wakeups qw(asleep);

my $node = primary_node('main', conf => "stream.memory = '256MB'\nhuge_pages = off\n");
my $admin = session($node);

# --- a consumer waits for the entries behind an open producer ---

# The kilobytes of shared memory that a new session touches for one append and its commit.
sub touched_by_append
{
	my ($key) = @_;
	my $touched = q{substring(pg_read_file('/proc/self/status') FROM 'RssShmem:\s*(\d+)')::int};

	return (split /\n/, ask($node, qq{
		SELECT xlen('none');
		SELECT $touched AS before \\gset
		SELECT xadd('$key', '{"n": 0}');
		SELECT $touched - :before}))[-1];
}

sub fill
{
	return ask($node, qq{
		SELECT count(xadd('$_[0]', fields('body', repeat('x', 1000))))
		FROM generate_series(1, 14000)});
}

my %groups = (
	idle => [ '{}', 'SELECT xconsume(KEY, \'g\', \'c\', 2)' ],
	in_flight => [ '{}', 'BEGIN; SELECT xconsume(KEY, \'g\', \'c\', 2)' ],
	blocked_key => [ '{"order_key": "who"}', 'SELECT xreadgroup(KEY, \'g\', \'c\')' ]);

for my $key (sort keys %groups)
{
	my ($options, $read) = @{ $groups{$key} };

	fill($key);
	ask($node, qq{
		SELECT xgroup_declare('$key', 'g', '$options'), xgroup_setid('$key', 'g', '\$');
		SELECT xadd('$key', '{"who": "Ada"}') FROM generate_series(1, 2)});
	my $busy = session($node, $read =~ s/KEY/'$key'/r);
	my $producer = session($node, qq{BEGIN; SELECT xadd('$key', '{"who": "Bob"}')});

	fill($key);
	my $consumer = background($node,
		"SELECT fields->>'who' FROM xreadgroup('$key', 'g', 'w', count => 1, block => '1 day')");
	wait_for { asleep($admin, $key) == 1 } 'the consumer';
  SKIP:
	{
		skip 'this build also walks the nodes', 1 if $ENV{SMALL_BATCH} || $ENV{SANITIZE};
		skip 'only Linux tells which pages a process has touched', 1 if $^O ne 'linux';
		cmp_ok(touched_by_append($key), '<', 8000, "$key: an append does not walk 14 MB");
	}
	$producer->query_safe('COMMIT');
	is(($consumer->())[0], 'Bob', "$key: the producer's commit wakes the consumer");
	$_->quit for $producer, $busy;
	ask($node, "SELECT xdrop('$key')");
}

# Jobs below the horizon still wake one consumer each, wherever they are stored.
for my $evicted (0, 1)
{
	ask($node, q{
		SELECT xgroup_declare('below', 'g', '{"paused": true}');
		SELECT xdeclare('below', '{"node_max_entries": 2}');
		SELECT xadd('below', fields('n', n)) FROM generate_series(1, 5) n});
	evict($node) if $evicted;
	my $busy = session($node, q{
		SELECT xgroup_declare('below', 'g', '{"paused": false}');
		BEGIN;
		SELECT xconsume('below', 'g', 'c', 2)});
	my $producer = session($node, q{BEGIN; SELECT xadd('below', '{"n": 6}')});

	ask($node, q{
		SELECT xadd('below', '{"n": 7}');
		SELECT xgroup_declare('below', 'g', '{"paused": true}')});
	my @consumers = map {
		background($node,
			q{SELECT fields->>'n' FROM xreadgroup('below', 'g', 'w', count => 1, block => '1 day')})
	} 1 .. 3;
	wait_for { asleep($admin, 'below') == 3 } 'the consumers';
	ask($node, q{SELECT xgroup_declare('below', 'g', '{"paused": false}')});
	is(join(' ', sort map { ($_->())[0] } @consumers), '3 4 5', "three jobs wake three: $evicted");
	$_->quit for $producer, $busy;
	ask($node, q{SELECT xdrop('below')});
}

# --- one reader stops under the lock, and an append waits for it ---

ask($node, q{
	SELECT xqueue('log', 'g', '{"order_key": "n"}');
	SELECT count(xadd('log', fields('n', n), n || '-0')) FROM generate_series(1, 500) n;
	SELECT count(*) FROM xreadgroup('log', 'g', 'w', count => 10);
	CREATE FOREIGN TABLE log(id streamid, n int) SERVER stream});
my $resume = pause_at($node, 'read-locked', q{SELECT id FROM xrange('log', count => 1)});
my $append = background($node, q{SELECT xadd('log', '{"n": 0}') IS NOT NULL});
my $waiting = q{SELECT count(*) FROM pg_stat_activity
	WHERE wait_event = 'StreamEntries' AND backend_type = 'client backend'};

wait_for { ask($node, $waiting) == 1 } 'the append to wait';

sub gives_way
{
	my (undef, undef, $error) =
	  $node->psql('postgres', "SET stream.test_point = 'error:lock-given-way'; $_[0]");

	return $error =~ /test point "lock-given-way"/ ? 1 : 0;
}

ok(gives_way($_), "gives way: $_") for
  q{SELECT count(*) FROM xrange('log', '250')},
  q{SELECT xcount('log', '100', '200')},
  q{EXPLAIN SELECT n FROM log WHERE id > '250'},
  q{SELECT xcheck('log')},
  q{SELECT xpending('log', 'g', consumer => 'nobody')},
  q{SELECT xinfo_consumers('log', 'g')};
ok(!gives_way($_), "is too short for that: $_") for
  q{SELECT xlen('log')}, q{SELECT xrange('log', count => 1)};
$resume->();
is(($append->())[0], 't', 'the append ends');

done_testing();
