# A commit can return before it is applied.  A read that finds every key or slot taken must wait for
# the jobs that such a commit has ended, and no other read may wait behind an absent standby.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use RedisPort;
use StandbyTest;
use StreamTest;
use Test::More;

my ($node, $port) = port_node('main', streaming => 1,
	conf => "search_path = 'public, stream'\nautovacuum = off\n");
my $lock_waits = q{SELECT count(*) FROM pg_locks WHERE NOT granted AND locktype <> 'advisory'};
my $add = q{SELECT FROM xadd('q', '{"k": "a"}', '9-0')};
my $read = q{SELECT id FROM xreadgroup('q', 'g', 'c', count => 1)};
my %limits = (
	order_key => '{"order_key": "k"}',
	max_active => '{"max_active": 1}',
	max_active_per_key => '{"fair_key": "k", "max_active_per_key": 1}');

ask($node, q{CREATE FUNCTION handle(job) RETURNS void LANGUAGE plpgsql AS 'BEGIN END'});

# Jobs 1 to 3 have the same key, and job 1 is running.
sub new_queue
{
	my ($options) = @_;

	return ask($node, qq{
		SELECT xdrop('q');
		SELECT xqueue('q', 'g', '$options'), xgrant('q', 'ALL', 'app');
		SELECT xadd('q', '{"k": "a"}', n || '-0') FROM generate_series(1, 3) n;
		$read});
}

# Finishes job 1 behind a producer's commit.  `start` begins a read, and returns the way to its end.
sub read_after_commit
{
	my ($start) = @_;
	my $resume = pause_at($node, 'xact-journaled', $add);
	my $finish = $start->();

	wait_for { ask($node, $lock_waits) || $finish->('peek') =~ /\n/ } 'a wait or an answer';
	$resume->();
	return ($finish->())[0];
}

my $ack = q{SELECT FROM xack('q', 'g', '1-0')};
my @readers = (
	[ xreadgroup => "$ack; $read", '2-0' ],
	[ xconsume => "$ack; SELECT id FROM xconsume('q', 'g', 'c', 1)", '2-0' ],
	[ xtake => "$ack; SELECT id FROM xtake('q', 'g', 'c', 1)", '2-0' ],
	[ work => "$ack; CALL work('q', 'g', 'handle')", '3|0' ],
	[ 'a check for ready jobs', "$ack; CALL xwaitgroup('q', 'g', '0')", 't' ],
	[
		'a read after other work',
		"$ack; BEGIN; SELECT FROM xgroup_createconsumer('q', 'g', 'd'); $read; COMMIT", '2-0'
	]);

for my $limit (sort keys %limits)
{
	for my $reader (@readers)
	{
		my ($name, $script, $expected) = @$reader;

		new_queue($limits{$limit});
		like(read_after_commit(sub { background($node, "$script;\n\\echo") }),
			qr/^\Q$expected\E/m, "with $limit, $name gets the next job");
	}
}

# Job 1 has used its only attempt.  The read that moves it to the dead-letter queue returns nothing.
new_queue('{"order_key": "k", "max_deliveries": 1}');
ask($node, q{SELECT xnack('q', 'g', 'FAIL', '1-0')});
like(read_after_commit(sub { background($node, "CALL work('q', 'g', 'handle');\n\\echo") }),
	qr/^3\|0/, 'work goes on after a dead job');

my $client = RedisPort->login($port);

new_queue($limits{order_key});
my $resume = pause_at($node, 'xact-journaled', $add);

$client->write_bytes("XACK q g 1-0\r\n");
is($client->reply, ":1\r\n", 'the port acknowledges behind the producer');
$client->write_bytes("XREADGROUP GROUP g c STREAMS q >\r\n");
wait_for { ask($node, $lock_waits) } 'the read to wait';
$resume->();
like($client->reply, qr/\n2-0\r/, 'and then reads the next job');

# --- beside a producer that waits for an absent standby ---

ask($node, q{ALTER SYSTEM SET synchronous_commit = local;
	ALTER SYSTEM SET synchronous_standby_names = 'nobody'});
$node->restart;

my @returning = (
	[ 'a plain queue', '{}',
		q{SELECT FROM xreadgroup('q', 'g', 'c', noack => true, count => 100)}, $read ],
	[ 'a blocking read', $limits{order_key}, $ack, $read =~ s/count => 1/block => '1 ms'/r ],
	[
		'the record of a rollback', '{"max_active": 2}',
		"BEGIN; $read; ROLLBACK; $read", $read
	],
	map { [ $_, $limits{order_key}, "SELECT FROM $_", $read ] }
	  q{xgroup_createconsumer('q', 'g', 'd')}, q{xextend('q', 'g', 'c', '1-0')},
	q{xreadgroup('q', 'other', 'c', noack => true, count => 100)});

for my $case (@returning)
{
	my ($name, $options, $before, $sql) = @$case;

	new_queue($options);
	ask($node, q{SELECT xgroup_create('q', 'other')});
	my $producer = background($node, "SET synchronous_commit = on; $add");
	my $waiting = q{FROM pg_stat_activity WHERE wait_event = 'SyncRep'};

	wait_for { ask($node, "SELECT count(*) $waiting") } 'a commit that waits';
	is(sqlstate($node, "SET lock_timeout = '10ms'; $before; $sql"), '', "no wait after $name");
	ask($node, "SELECT pg_cancel_backend(pid) $waiting");
	$producer->();
}

done_testing();
