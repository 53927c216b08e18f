# Commits of the Redis port on a bad day: without the synchronous standby, and with full memory.
use strict;
use warnings FATAL => 'all';

use RedisPort;
use StreamTest;
use Test::More;

my ($node, $port) = port_node('commit', streaming => 1, conf => q{
	stream.memory = '8MB'
	synchronous_standby_names = 'absent'
	synchronous_commit = local});
my $sql = sub { $node->safe_psql('postgres', $_[0]) };

# --- the standby never connects ---

my $unconfirmed = q{FROM pg_stat_activity WHERE wait_event = 'SyncRep'};

port_role($node, 'careful');
$sql->('ALTER ROLE careful SET synchronous_commit = on');

sub waiting_producer
{
	my $producer = RedisPort->login($port, 'careful');

	$producer->send(qw(XADD s * a 1));
	$node->poll_query_until('postgres', "SELECT count(*) = 1 $unconfirmed") or die;
	return $producer;
}

my $client = waiting_producer();
$sql->("SELECT pg_terminate_backend(pid, 180000) $unconfirmed");
is($client->reply, '', 'a terminated backend does not acknowledge what the standby lacks');

$client = waiting_producer();
$node->stop('fast');
is($client->reply, '', 'nor does a server that shuts down');
$node->start;
wait_port($port);

# Only what could see an unconfirmed acknowledgement waits for it.
{
	my $worker = RedisPort->login($port);
	my @seeing = (
		[qw(XREADGROUP GROUP g c COUNT 1 STREAMS jobs 0)],
		[qw(XREADGROUP GROUP g c COUNT 1 CLAIM 0 STREAMS jobs >)],
		[qw(XPENDING jobs g)],
		[qw(XACK jobs g 1-0)]);

	$worker->call(qw(XGROUP CREATE jobs g 0 MKSTREAM));
	$worker->call('XADD', 'jobs', "$_-0", 'a', 1) for 1 .. 2;
	$worker->call(qw(XREADGROUP GROUP g c COUNT 1 STREAMS jobs >));
	$sql->('GRANT app TO careful');
	$client = RedisPort->login($port, 'careful');
	$client->send(qw(XACK jobs g 1-0));
	$node->poll_query_until('postgres', "SELECT count(*) = 1 $unconfirmed") or die;
	like($worker->call(qw(XREADGROUP GROUP g c COUNT 1 STREAMS jobs >)),
		qr/\n2-0\r/, 'new entries are delivered while an XACK waits for the standby');

	port_role($node, 'hasty');
	$sql->(q{GRANT app TO hasty; ALTER ROLE hasty SET lock_timeout = '50ms'});
	$worker = RedisPort->login($port, 'hasty');
	like($worker->call(@$_), qr/^-TRYAGAIN/, "@$_ waits for it") for @seeing;
	$sql->("SELECT pg_cancel_backend(pid) $unconfirmed");
	is($client->reply, ":1\r\n", 'the XACK is answered after its wait');
	$worker->call(qw(DEL jobs));
}

# Writers that wait for such a commit hold up no other key of their role.
{
	my @held = map { RedisPort->login($port) } 1 .. 8;

	# A line's round waits without holding a gate.  The brief wait before that must not count: the
	# next writer could then join the same round.
	my $gated = q{SELECT count(*) FROM (
		SELECT FROM pg_locks WHERE locktype = 'object' AND classid = 0
		GROUP BY pid HAVING NOT bool_or(granted)) AS line};

	$client = RedisPort->login($port, 'careful');
	$held[0]->call(qw(XADD shared * a 0));
	$client->send(qw(XADD shared * a 1));
	$node->poll_query_until('postgres', "SELECT count(*) = 1 $unconfirmed") or die;
	for my $n (1 .. 2)
	{
		$held[ $n - 1 ]->send(qw(XADD shared * a 2));
		$node->poll_query_until('postgres', $gated, $n) or die;
	}
	my $other = RedisPort->login($port);

	$_->send(qw(XADD shared * a 3)) for @held[ 2 .. 7 ];
	is($other->call('XADD', 'apart', "$_-0", 'a', 1), "\$3\r\n$_-0\r\n", 'another key is written')
	  for 1 .. 2;
	$sql->("SELECT pg_cancel_backend(pid) $unconfirmed");
	is(scalar(grep { $_->reply =~ /^\$\d+/ } $client, @held), 9, 'the others are answered later');
	is($other->call(qw(XLEN shared)), ":10\r\n", 'and have run once');
	$other->call(qw(DEL shared apart));
}

# --- a backlog that is too large for one commit ---

$client = RedisPort->login($port);
$client->call(qw(XGROUP CREATE backlog g 0 MKSTREAM));
$sql->(q{SELECT count(stream.xadd('backlog', '{"a": 1}')) FROM generate_series(1, 20000);} x 4);
like($client->call(qw(XREADGROUP GROUP g c STREAMS backlog >)),
	qr/^\*1\r\n\*2\r\n\$7\r\nbacklog\r\n\*8192\r\n/, 'a read without COUNT takes a part of it');
$client->call(qw(DEL backlog));

# --- streams fill the memory ---

is( sqlstate($node, q{
		SET ROLE app;
		DO $$ BEGIN
			FOR n IN 1 .. 20000 LOOP
				PERFORM stream.xdeclare('key:' || n);
				IF n % 50 = 0 THEN COMMIT; END IF;
			END LOOP;
		END $$}),
	'53200', 'the memory is full');

my @keys = map { "key:$_" } 1 .. 20_000;
my $streams = $client->call('DBSIZE');

$client->call(@$_) for ['MULTI'], [ 'DEL', @keys ];
like($client->call('EXEC'), qr/^-OOM/m, 'one transaction cannot drop so many streams');
is($client->call('DBSIZE'), $streams, 'and drops none');
is($client->call('DEL', @keys), $streams, 'DEL outside MULTI drops and counts them all');
is($client->call('DBSIZE'), ":0\r\n", 'none is left');

my $error = ($node->psql('postgres',
	q{SELECT stream.xadd('large', stream.fields('v', repeat('v', 1100000)))}))[2];
like($error, qr/DETAIL:  The slots of \d+ dropped streams.*HINT:  Restart/s,
	'an error names the memory that they have left behind');

done_testing();
