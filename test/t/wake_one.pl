# One job wakes one caller of xwaitgroup_many, and no wake-up is lost if that caller stays away.
#
# The announcements of the role app last an hour, so the counts do not depend on timing, and one
# that is wrongly left behind blocks the test.  Those of postgres have their usual deadline.
use strict;
use warnings FATAL => 'all';

use FakeClock qw(set_clock with_fake_clock);
use NodeTest;
use PgBouncer qw(start_pgbouncer);
use RedisPort;
use StreamTest;
use Test::More;
use Wakeups qw(asleep);

my ($node, $port) = port_node('wake_one', streaming => 1, conf => q{
	search_path = 'public, stream'
	synchronous_standby_names = 'absent'
	synchronous_commit = local
});
my $admin = session($node, q{
	ALTER ROLE app SET stream.test_point = 'long-announcements';
	GRANT CREATE ON SCHEMA public TO app;
	GRANT EXECUTE ON FUNCTION xhandle TO app});
my $app = session($node, q{
	SET SESSION AUTHORIZATION app;
	CREATE FUNCTION handle(job job) RETURNS void LANGUAGE sql AS ''});
my $redis = RedisPort->login($port);
my $pooler = start_pgbouncer($node->host, $node->port);
my %keyed = (
	order_key => '{"order_key": "user"}',
	max_active_per_key => '{"fair_key": "user", "max_active_per_key": 1}');

my $WAIT = q{CALL xwaitgroup_many('{QUEUE}', '{g}', token => 1)};
my $READ = q{SELECT count(*) FROM xreadgroup('QUEUE', 'g', 'c', count => 1)};
my $BLOCK = q{SELECT count(*) FROM xreadgroup('QUEUE', 'g', 'c', count => 1, block => '1 day')};

my $queue = 'q00';
my @waiters;

sub sql { return $app->query_safe($_[0] =~ s/QUEUE/$queue/gr) }

# Appends one job for each of these users, in one transaction.
sub add
{
	my $users = join(',', @_);

	return sql("SELECT xadd('QUEUE', fields('user', u)) FROM unnest('{$users}'::text[]) u");
}

# Runs a script until it has joined the end of the wait queue.
sub waiter
{
	my ($script, $role, $host) = @_;
	my $login = join(' ', '\c postgres', $role // 'app', $host // $node->host);

	push @waiters, background($node, "$login\n" . $script =~ s/QUEUE/$queue/gr);
	wait_for { asleep($admin, $queue) == @waiters } 'a waiter';
	return $waiters[-1];
}

sub end_waits
{
	sql(q{SELECT xwake('QUEUE', 'g', 1)});
	$_->() for splice @waiters;
	return;
}

sub new_queue
{
	my $policy = shift // '{}';

	end_waits();
	$queue++;
	return sql("SELECT xqueue('QUEUE', 'g', '$policy')");
}

# Checks how many waits have ended on this queue so far.
sub woken_is
{
	my ($expected, $what) = @_;
	my $left;

	wait_for { ($left = asleep($admin, $queue)) >= 0 && @waiters - $left >= $expected } $what;
	return is(@waiters - $left, $expected, $what);
}

sub gets_job { return like(($_[0]->())[0], qr/^1\z/m, $_[1]) }

sub await_deliveries
{
	my $lag = q{SELECT lag FROM xinfo_groups('QUEUE')};

	return wait_for { sql($lag) == 0 } 'the delivery of all jobs';
}

# --- counting wake-ups ---

for my $host ($node->host, $pooler)
{
	my $route = $host eq $pooler ? 'PgBouncer' : 'direct';

	new_queue();
	waiter($WAIT, 'app', $host) for 1 .. 6;
	add('a');
	woken_is(1, "$route: one job wakes one waiter");
	add('b', 'c');
	woken_is(3, "$route: two more wake two, before the first is read");
	sql($READ) for 1 .. 3;
	woken_is(3, "$route: reading them wakes nobody");
	add('d');
	woken_is(4, "$route: the next job wakes the next waiter");
	sql("BEGIN; $READ; ROLLBACK; SELECT xrun('QUEUE', 'g', ARRAY[max(id)]) FROM xrange('QUEUE')");
	woken_is(5, "$route: so does its retry");
}

for my $option (sort keys %keyed)
{
	new_queue($keyed{$option});
	add(('slow') x 20);
	sql($READ);
	waiter($WAIT) for 1 .. 9;
	add('slow');
	woken_is(0, "$option: a blocked job wakes nobody");
	add('a');
	woken_is(1, "$option: a job beside blocked ones wakes one waiter");
	add('b');
	woken_is(2, "$option: a second does not wait until the first is read");
	sql($READ);
	woken_is(2, "$option: reading the first wakes nobody for the second");
	sql($READ);
	woken_is(2, "$option: nor does reading the second");
	add(('c') x 5);
	woken_is(3, "$option: five jobs of one key wake one");

	sql(q{SELECT xdel('QUEUE', id) FROM xrange('QUEUE') WHERE fields->>'user' = 'c'});
	is(sql($READ), 0, "$option: they are gone when it reads");
	woken_is(3, "$option: which wakes nobody");
	sql(q{SELECT xack('QUEUE', 'g', min(id)) FROM xrange('QUEUE')});
	woken_is(4, "$option: after that empty read, a released key wakes one");
	sql($READ);
	woken_is(4, "$option: and only one");

	add('d' .. 'k');
	woken_is(5, "$option: a burst of keys wakes one");
	sql($READ);
	woken_is(6, "$option: whose read wakes the next");
	sql($READ);
	woken_is(8, "$option: whose read wakes two");

	new_queue($keyed{$option});
	add(('slow') x 20);
	sql($READ);
	waiter($WAIT) for 1 .. 4;
	for my $n (1, 2)
	{
		add($n);
		woken_is($n, "$option: job $n is announced");
	}
	sql(q{SELECT FROM xreadgroup('QUEUE', 'g', 'c', count => 2)});
	woken_is(2, "$option: reading them wakes nobody");
}

# The second commit is applied together with the first, which waits for a standby.
new_queue($keyed{order_key});
waiter($WAIT) for 1 .. 3;
my $HUNG = q{FROM pg_stat_activity WHERE wait_event = 'SyncRep'};
my $hung = background($node,
	"SET synchronous_commit = on; SELECT xadd('$queue', fields('user', 'a'))");

wait_for { $admin->query_safe("SELECT count(*) $HUNG") } 'the first commit';
add('b');
$admin->query_safe("SELECT pg_cancel_backend(pid) $HUNG");
$hung->();
woken_is(2, 'order_key: commits that are applied together each wake a waiter');

# A call that begins between a wake-up and its read.
for my $policy ('{}', $keyed{order_key})
{
	new_queue($policy);
	waiter($WAIT);
	add('a');
	$_->() for splice @waiters;
	is(sql($WAIT =~ s/token => 1/'0'/r), '{1}', "$policy: a poll finds an announced job");
	waiter($WAIT);
	woken_is(0, "$policy: a new wait leaves it to the client that was woken");
	add('b');
	woken_is(1, "$policy: and ends for the next job");
}

new_queue();
add('a', 'b');
is(sql($WAIT), '{1}', "new wait $_ returns although nobody reads") for 1 .. 4;

new_queue('{"max_active": 2}');
waiter($WAIT) for 1 .. 4;
add('a' .. 'f');
woken_is(2, 'max_active: one waiter is woken for each slot');

# However an announced job goes, the next one wakes a waiter.
my %takers = (
	'a blocking read' => sub { sql($BLOCK) },
	'xconsume' => sub { sql(q{SELECT xconsume('QUEUE', 'g', 'c', 1)}) },
	'a trim' => sub { sql(q{SELECT xtrim('QUEUE', maxlen => 0)}) },
	'a Redis client' => sub { $redis->call(qw(XREADGROUP GROUP g redis STREAMS), $queue, '>') });
my $woken = 1;

new_queue();
waiter($WAIT) for 1 .. 2 + keys %takers;
add('a');
woken_is($woken, 'a job is announced');
for my $taker (sort keys %takers)
{
	$takers{$taker}->();
	add('a');
	woken_is(++$woken, "$taker ends an announcement");
}
sql(q{SELECT xhandle('QUEUE', 'g', 'handle')});
ok(await_deliveries(), 'a handler takes an announced job');

# --- absent clients ---

# Only the first absent client has a short deadline, so a second delay would last an hour.
for my $case (
	[ 'xwaitgroup_many', "$WAIT; $READ" ],
	[ 'xwaitgroup_many behind PgBouncer', "$WAIT; $READ", $pooler ],
	[ 'xwaitgroup', "CALL xwaitgroup('QUEUE', 'g'); $READ" ],
	[ 'a blocking read', $BLOCK ],
	[ 'a blocking read that claims', $BLOCK =~ s/block/claim => '1 day', block/r ])
{
	my ($name, $script, $host) = @$case;

	new_queue();
	waiter($WAIT, $_, $host) for qw(postgres app app app);
	my $reader = waiter($script, 'app', $host);

	add('a');
	gets_job($reader, "$name: four absent clients cost one delay");
}

new_queue($keyed{order_key});
waiter($WAIT, 'postgres');
my @readers = map { waiter($WAIT) && waiter("$WAIT; $READ") } 1 .. 3;

add('a' .. 'c');
gets_job($_, 'order_key: absent clients cost a burst one delay') for @readers;

# A job that is interrupted twice is a suspect.
new_queue('{"order_key": "user", "backoff": null}');
add(('a') x 3);
sql(q{BEGIN; SELECT xconsume('QUEUE', 'g', 'c', 1); ROLLBACK});
my $dying = session($node, "BEGIN; SELECT xconsume('$queue', 'g', 'c', 1)");

waiter($WAIT =~ s/token/skip_suspects => '{t}', token/r);
my $second = waiter($WAIT);

$dying->quit;
is(($second->())[0], '{1}', 'a waiter that skips suspects does not probe for others');
woken_is(1, 'and goes on waiting');

new_queue();
waiter($WAIT, $_) for qw(postgres app app);
my $blocked = waiter($BLOCK);

add('a');
gets_job($blocked, 'in a mixed group, a blocking read gets a job');
end_waits();
waiter($WAIT) for 1 .. 3;
$redis->send(qw(XREADGROUP GROUP g redis BLOCK 0 STREAMS), $queue, '>');
add('b');
like($redis->reply, qr/user/, 'a blocked Redis client the next');
sql(q{SELECT xhandle('QUEUE', 'g', 'handle')});
add('c');
ok(await_deliveries(), 'and a handler the third');

# --- the deadline ---

my $PID = 'SELECT pg_backend_pid()';

sub pid_of { return $_[0]->('peek') =~ s/\n//r }

new_queue();
waiter($WAIT, 'postgres');
my $pid = pid_of(waiter("$PID; $WAIT"));
my $reader = waiter($BLOCK);

stop_process($pid);
add('a');
$waiters[0]->();
kill($_, $pid) for qw(TERM CONT);
gets_job($reader, 'if the waiter that watches the deadline ends, the next takes over');

end_waits();
$_->quit for $admin, $app;
set_clock(0, 0);
with_fake_clock(sub { $node->restart });
($admin, $app) = (session($node), session($node, 'SET ROLE app'));

new_queue();
waiter($WAIT);
$reader = waiter("$WAIT; $READ");
add('a');
woken_is(1, 'a job is announced for an hour');
set_clock(120, 0);
$node->reload;    # makes the waiter read the clock
gets_job($reader, 'it is delivered when the clock steps past its deadline');

new_queue();
waiter($WAIT, 'postgres');
$reader = waiter("$PID; $WAIT; $READ");
stop_process($pid = pid_of($reader));
add('a');
$waiters[0]->();
set_clock(60, 0);
kill('CONT', $pid);
gets_job($reader, 'a step back does not extend an announcement');

new_queue();
waiter($WAIT, 'postgres');
$reader = waiter($BLOCK);
add('a');
gets_job($reader, 'nor one that is made afterwards');

end_waits();
$_->quit for $admin, $app;
done_testing();
