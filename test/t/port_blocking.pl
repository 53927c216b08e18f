# Blocked readers at the Redis port: many, dead, unblocked, and beside commands that wait for locks.
use strict;
use warnings FATAL => 'all';

use RedisPort;
use StreamTest;
use Test::More;

bound_wakeups();

my ($node, $port) = port_node('blocking', conf => q{
	max_connections = 16
	superuser_reserved_connections = 6
	max_wal_senders = 0
	stream.redis_backends = 4});
my $sql = sub { $node->safe_psql('postgres', $_[0]) };
my $producer = RedisPort->login($port);

sub expect_blocked
{
	my ($count) = @_;

	return wait_for {
		$producer->call('INFO') =~ /^blocked_clients:$count\r\nparked_clients:$count\r$/m
	} "$count blocked readers";
}

sub reader
{
	my ($role, @command) = @_;
	my $client = RedisPort->login($port, $role);

	($client->{id}) = $client->call(qw(CLIENT ID)) =~ /(\d+)/;
	$client->send(@command);
	return $client;
}

sub worker
{
	my ($key, $name, $role) = @_;

	return reader($role // 'app',
		split ' ', "XREADGROUP GROUP g $name COUNT 1 BLOCK 0 STREAMS $key >");
}

sub ids { return join(' ', sort map { /^(\d+-\d+)\r$/mg } @_); }

# --- more workers than max_connections -------------------------------------

$producer->call(qw(XGROUP CREATE jobs g $ MKSTREAM));
my @workers = map { worker('jobs', "w$_") } 1 .. 60;
ok(expect_blocked(60), 'all readers are parked');
is($sql->('SELECT 1'), 1, 'psql still gets in');
is(RedisPort->login($port)->call(qw(XADD jobs 1-1 n 1)), "\$3\r\n1-1\r\n", 'and a producer');
$sql->(q{SELECT stream.xadd('jobs', '{"n": 1}', n || '-1') FROM generate_series(2, 60) n});
is(ids(map { $_->reply } @workers), join(' ', sort map { "$_-1" } 1 .. 60), 'each gets one entry');
ok(expect_blocked(0), 'nobody is blocked afterwards');

# --- readers that have died -------------------------------------------------

my @dead = map { worker('jobs', "dead$_") } 1 .. 6;
expect_blocked(6);
my $live = worker('jobs', 'live');
expect_blocked(7);
$_->disconnect for @dead;
expect_blocked(1);    # a read that was already in a backend could still take the entry
$producer->call(qw(XADD jobs 61-1 n 1));
is(ids($live->reply), '61-1', 'dead readers take nothing');
ok(expect_blocked(0), 'and are forgotten');

# This one dies while a new backend logs it in, which has to read the locked catalog.
my $late = worker('jobs', 'late');
expect_blocked(1);
my $catalog = $node->background_psql('postgres');
my $logins = q{FROM pg_locks WHERE relation = 'pg_extension'::regclass AND NOT granted};
$catalog->query_safe(q{SELECT stream.xlen('jobs'); BEGIN; LOCK pg_extension;
	SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'app'});
wait_for { $catalog->query_safe("SELECT count(*) $logins") } 'its login';
$late->disconnect;
RedisPort->connect($port)->call('QUIT') for 1, 2;    # the listener has seen that
$catalog->query_safe(q{SELECT stream.xadd('jobs', '61-2', 'n', '1'); COMMIT});
$catalog->quit;
expect_blocked(0);
is(ids($producer->call(qw(XREADGROUP GROUP g live STREAMS jobs >))), '61-2',
	'nor does one that dies during a login');

# --- many readers of many streams -------------------------------------------

my @holders = map { reader('app', qw(XREAD BLOCK 0 STREAMS quiet $)) } 1 .. 3;
expect_blocked(3);

my @followers = map { reader('app', qw(XREAD BLOCK 0 STREAMS jobs $)) } 1 .. 10;
my @singles = map { reader('app', qw(XREAD BLOCK 0 STREAMS), "single$_", '$') } 1 .. 10;
$followers[0]->write_bytes("PING\r\n");
expect_blocked(23);
$producer->call(qw(XADD jobs 62-1 n 1));
is(ids(map { $_->reply } @followers), join(' ', ('62-1') x 10), 'parked readers keep their $');
is($followers[0]->reply, "+PONG\r\n", 'a command behind the read runs after it');
$producer->call('XADD', "single$_", "$_-1", 'n', 1) for 1 .. 10;
is(join(' ', map { ids($_->reply) } @singles), join(' ', map { "$_-1" } 1 .. 10),
	'readers of different streams are woken');
is(reader('app', qw(XREAD BLOCK 250 STREAMS jobs $))->reply, "*-1\r\n", 'a parked read times out');

# --- CLIENT UNBLOCK ----------------------------------------------------------

port_role($node, 'limited', 'CONNECTION LIMIT 2');
$producer->call(qw(XGROUP SETID jobs g $));
my @parked = map { worker('jobs', "p$_") } 1, 2;
expect_blocked(5);
is(RedisPort->login($port, 'limited')->call(qw(CLIENT UNBLOCK), $parked[0]{id}),
	":0\r\n", 'a client of another role cannot be unblocked');
for my $case ([ group => @parked ], [ plain => @holders ])
{
	my ($what, $first, $second) = @$case;

	is($producer->call(qw(CLIENT UNBLOCK), $first->{id}) . $first->reply,
		":1\r\n*-1\r\n", "a $what reader is unblocked as by its timeout");
	is($producer->call(qw(CLIENT UNBLOCK), $second->{id}, 'ERROR') . $second->reply,
		":1\r\n-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n", 'or with an error');
	is($producer->call(qw(CLIENT UNBLOCK), $first->{id}), ":0\r\n", 'but only once');
	is($first->call(qw(XREAD BLOCK 1 STREAMS jobs $)), "*-1\r\n", 'its next read times out');
}
is($producer->call(qw(CLIENT UNBLOCK 999999)), ":0\r\n", 'an unknown client is not unblocked');

$node->reload;
$producer->call(qw(XADD quiet 1-1 n 1));
is(ids($holders[2]->reply), '1-1', 'a blocked reader survives a reload');

# --- commands that wait for a lock -------------------------------------------

my $lock_waits = sub {
	$sql->(q{SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'});
};
$producer->call(qw(XADD locked 1-1 n 1));
my $holder = background($node, q{
	BEGIN;
	SELECT stream.xdrop('locked');
	SELECT count(*) FROM stream.xread('unlock', '0', block => '3 minutes');
	ROLLBACK});
wait_for { $holder->('peek') =~ /^t$/m } 'the lock';
my @writers = map { RedisPort->login($port) } 1 .. 4;
$_->send(qw(XADD locked * n 1)) for @writers;
wait_for { $lock_waits->() == 4 } 'all backends wait for the lock';
is($producer->call('PING'), "+PONG\r\n", 'commands that wait for a lock do not shut others out');
my @cancelled = grep { $_->readable } @writers;
like(join('', map { $_->reply } @cancelled), qr/^-TRYAGAIN[^\n]*\n\z/,
	'one of them has failed to make room');
my ($leaving, @staying) = grep { $_ != $cancelled[0] } @writers;
$leaving->disconnect;
ok((wait_for { $lock_waits->() == 2 } 'the cancellation'), 'a client that leaves stops waiting');
$producer->call(qw(XADD unlock * n 1));
$holder->();
like($_->reply, qr/^\$\d+/, 'the others finish') for @staying;
is($producer->call(qw(XLEN locked)), ":3\r\n", 'and only they have added entries');

# The readers wake up for an entry, but another transaction has meanwhile queued for the stream.
$producer->call(qw(XGROUP CREATE woken), $_, qw($ MKSTREAM)) for 1 .. 3;
my @woken = map { reader('app', qw(XREADGROUP GROUP), $_, qw(c BLOCK 0 STREAMS woken >)) } 1 .. 3;
expect_blocked(3);
my $adder = background($node, q{
	BEGIN;
	SELECT stream.xadd('woken', '{"n": 1}', '1-1');
	SELECT count(*) FROM stream.xread('commit', '0', block => '3 minutes');
	COMMIT});
wait_for { $adder->('peek') =~ /^1-1$/m } 'the entry';
$holder = background($node, q{
	BEGIN;
	SELECT stream.xdeclare('woken', '{"maxlen": 10}');
	SELECT count(*) FROM stream.xread('release', '0', block => '0');
	ROLLBACK});
wait_for { $lock_waits->() == 1 } 'the wait for the stream';
$sql->(q{SELECT stream.xadd('commit', '{"n": 1}')});
$adder->();
wait_for { $holder->('peek') ne '' } 'the lock';
$producer->send(qw(XADD woken * n 2));
wait_for { $lock_waits->() == 1 } 'a producer waits for it';
is($staying[0]->call('PING'), "+PONG\r\n", 'readers that wake up to a lock do not shut others out');
$sql->(q{SELECT stream.xadd('release', '{"n": 1}')});
$holder->();
is((grep { $_->reply =~ /^1-1\r/m } @woken), 3, 'and each gets its entry, not an error');
$producer->reply;

# --- connection limits of the server ----------------------------------------

$sql->(q{SELECT stream.xgrant('jobs', 'ALL', 'limited')});
@workers = map { worker('jobs', "l$_", 'limited') } 1 .. 5;
ok(expect_blocked(5), q{a role has more readers than connections});
my $limited = RedisPort->login($port, 'limited');
$limited->call('XADD', 'jobs', "7$_-1", 'n', 1) for 1 .. 5;
is(ids(map { $_->reply } @workers), '71-1 72-1 73-1 74-1 75-1', 'its producer gets in');

sub occupy
{
	my ($count, $key) = @_;
	my @sessions = map { background($node, "CALL stream.xwait('$key', '0')") } 1 .. $count;

	wait_for {
		$sql->("SELECT count(*) FROM pg_stat_activity WHERE query LIKE 'CALL%$key%'") == $count
	} "$count SQL sessions";
	return @sessions;
}

sub wait_for_empty_pool
{
	return wait_for {
		$sql->(q{SELECT count(*) FROM pg_stat_activity WHERE application_name LIKE 'redis%'}) == 0
	} 'idle backends have exited';
}

# That leaves two connections for roles other than superusers.
wait_for_empty_pool();
my @sessions = occupy(8, 'go');
@workers = map { worker('jobs', "f$_") } 1 .. 5;
$producer->call('XADD', 'jobs', "8$_-1", 'n', 1) for 1 .. 5;
is(ids(map { $_->reply } @workers), '81-1 82-1 83-1 84-1 85-1',
	'readers and a producer share what a nearly full server has left');

wait_for_empty_pool();
push @sessions, occupy(2, 'end');
is(RedisPort->connect($port)->call(qw(AUTH app secret)),
	"-ERR max number of clients reached\r\n", 'a full server is no wrong password');
$sql->(q{SELECT stream.xadd('go', '{"a": 1}'), stream.xadd('end', '{"a": 1}')});
$_->() for @sessions;
ok( (wait_for { RedisPort->connect($port)->call(qw(AUTH app secret)) eq "+OK\r\n" } 'a login'),
	'logins work again when it has room');

done_testing();
