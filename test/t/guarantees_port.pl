# The guarantees, through several clients of the Redis port.  A test's name begins with the numbers
# of its guarantees.
use strict;
use warnings FATAL => 'all';

use List::Util qw(uniq);
use NodeTest qw(ask session);
use PostgreSQL::Test::Utils;
use RedisPort;
use StreamTest;
use Test::More;

bound_wakeups();

my ($node, $port) = port_node('main', conf => q{
	search_path = 'public, stream'
	log_min_messages = debug1});
my ($client, @workers) = map { RedisPort->login($port) } 0 .. 4;
my $old = session($node, 'BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT');
my $producer = session($node, 'SET ROLE app');

sub sql { return ask($node, "SET ROLE app; $_[0]") }
sub call { return $client->call(split ' ', $_[0]) }

# The milliseconds of the ids in some replies, in ascending order.
sub ids
{
	my @replies = @_;

	return join ' ', sort { $a <=> $b } map { /^-/ ? die $_ : /^(\d+)-1\r$/mg } @replies;
}

# All workers send the command at once, each with its own name for ME.
sub all_send
{
	my ($command) = @_;

	$workers[$_]->send(split ' ', $command =~ s/\bME\b/w$_/r) for 0 .. $#workers;
	return;
}

sub all_read
{
	my ($key, $group) = @_;

	all_send("XREADGROUP GROUP $group ME COUNT 5 STREAMS $key >");
	return ids(map { $_->reply } @workers);
}

call($_) for 'MULTI', 'XADD own 1-1 a b', 'XADD own 2-1 a b', 'XDEL own 1-1', 'XRANGE own - +';
is(ids(call('EXEC') =~ s/.*^:1\r\n//msr), 2, '3: a MULTI sees its own changes');

sql(q{SELECT xgroup_declare('late', 'ordered'), xqueue('late', 'unordered')});
$producer->query_safe(q{BEGIN; SELECT xadd('late', '1-1', 'a', 'b')});
call('XADD late 2-1 a b');
is(ids(call('XREAD STREAMS late 0')), '', '4: XREAD stops before an uncommitted entry');
is(all_read('late', 'ordered'), '', '4: so does a group');
is(all_read('late', 'unordered'), 2, '3: an unordered group gets only the committed one');
$producer->query_safe('COMMIT');
is(ids(call('XREAD STREAMS late 0')), '1 2', '4: after the commit, XREAD gets both');
is(all_read('late', 'ordered'), '1 2', '4: so does the group');
is(all_read('late', 'unordered'), 1, '4: and the unordered group gets the other');

for my $end (qw(COMMIT ROLLBACK))
{
	sql("SELECT xdeclare('$end')");
	$producer->query_safe(
		qq{BEGIN; SELECT xadd('$end', '{"by": "sql"}', producer => 'p', iid => 'i')});
	all_send("XADD $end IDMP p i * by redis");
	wait_for { sql(q{SELECT count(*) FROM pg_locks WHERE NOT granted}) }
	'a duplicate that waits';
	$producer->query_safe($end);

	my @ids = uniq map { (split /\r\n/, $_->reply)[-1] } @workers;

	is( sql("SELECT id, fields->>'by' FROM xrange('$end')"),
		"@ids|" . ($end eq 'COMMIT' ? 'sql' : 'redis'),
		"9: after the first producer's $end, all get the id of the only entry");
}

sql(q{SELECT xqueue('jobs', 'plain', '{"retry": "1h", "backoff": null}');
	SELECT xqueue('jobs', 'keyed', '{"retry": "1h", "order_key": "k"}'), xqueue('jobs', 'behind')});
call("XADD jobs $_-1 k " . $_ % 2) for 1 .. 20;
$producer->query_safe(q{BEGIN; SELECT FROM xconsume('jobs', 'plain', 'sql', count => 1)});
is(all_read('jobs', 'plain'), "@{[ 2 .. 20 ]}", '10: each entry has one owner, here or in SQL');
$producer->query_safe('ROLLBACK');
is(all_read('jobs', 'plain'), 1, '10: a rollback frees an entry');
is(all_read('jobs', 'keyed'), '1 2', '10: with order_key, each key has one running job');
call('XACK jobs keyed 2-1');
is(all_read('jobs', 'keyed'), 4, '10: and the next follows its acknowledgement');

$_->disconnect for @workers;
call('XACK jobs plain ' . join(' ', map { "$_-1" } 1 .. 17));
is(ids(call('XAUTOCLAIM jobs plain heir 0 0')), '18 19 20', '11: unacknowledged entries remain');

for ([ 'XDEL jobs 9-1', 19 ], [ 'XTRIM jobs MINID 3 KEEPREF', 17 ],
	[ 'XGROUP SETID jobs behind 5-1', 14 ])
{
	my ($command, $lag) = @$_;

	call($command);
	is((call('XINFO GROUPS jobs') =~ /^behind\r.*?^lag\r\n(\S+)/ms)[0], ":$lag", "12: $command");
}

# An entry takes an exchange of its reader, and an empty one of the next in line, which is repeated
# if the delivery's commit rings the doorbell meanwhile.  Time adds an exchange each second, and one
# for each reader every 20 seconds.
sub exchanges { return scalar(() = slurp_file($node->logfile) =~ /DEBUG:  Redis exchange/g) }

sql(q{SELECT xqueue('rare', 'g', '{"retry": "1h"}')});
@workers = map { RedisPort->login($port) } 1 .. 20;
my $began = time;

all_send('XREADGROUP GROUP g ME COUNT 1 BLOCK 0 STREAMS rare >');
wait_for { $client->info('parked_clients') == @workers } 'the blocked readers';
my $before = exchanges();

for my $n (1 .. @workers)
{
	$producer->query_safe("SELECT xadd('rare', '$n-1', 'a', 'b')");
	wait_for { $n == grep { $_->readable } @workers } 'a reply', $StreamTest::reply_patience;
}
cmp_ok(exchanges() - $before, '<=', 3 * @workers + 2 * (time - $began + 1),
	'7: an entry does not wake all consumers of its group');
is(ids(map { $_->reply } @workers), "@{[ 1 .. 20 ]}", '7: and each has reached one');

# Processes report their statistics when they exit.
$_->quit for $old, $producer;
$node->restart;
is( sql(q{SELECT sum(n_tup_ins) > 40, sum(n_tup_upd + n_tup_del) FROM pg_stat_all_tables
		WHERE schemaname = 'stream'}),
	't|0', '6: commands leave no dead rows for an old snapshot to keep');

done_testing();
