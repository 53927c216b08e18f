# Redis clients whose backend is needed by another client, cannot be started, or sends a warning.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use PostgreSQL::Test::Utils;
use RedisPort;
use StreamTest;
use Test::More;

my ($node, $port) = port_node('main', conf => q{
	search_path = 'public, stream'
	autovacuum = off
	stream.fold_size = 0
	stream.redis_backends = 1});
my $other = RedisPort->login($port);

sub logged
{
	my ($pattern) = @_;

	return wait_for { slurp_file($node->logfile) =~ $pattern } "$pattern in the log";
}

# --- a blocking read waits for a lock in the only backend ---

$other->call('XADD', $_, qw(1-1 n 1)) for qw(log jobs);
$other->call(qw(XGROUP CREATE jobs g 0));
evict($node);
for my $read ('XREAD BLOCK 0 STREAMS log 0', 'XREADGROUP GROUP g c BLOCK 0 STREAMS jobs >')
{
	my $reader = RedisPort->login($port);
	my $holder = session($node, 'BEGIN; LOCK stream.shelf');

	$reader->write_bytes("$read\r\nPING\r\n");
	wait_for { $other->call(qw(INFO clients)) =~ /^parked_clients:1\r/m || $reader->readable }
	'the reader to give up the backend';
	ok(!$reader->readable, "$read is parked for another client");
	$holder->quit;
	like($reader->reply, qr/\A\*1\r.*^1-1\r/ms, 'and gets its entry once the lock is released');
	is($reader->reply, "+PONG\r\n", 'the next command follows');
}
is(ask($node, q{SELECT deliveries FROM xpending('jobs', 'g')}), 1,
	'a cancelled read is no attempt');

# --- the server refuses a backend to a client that has logged in ---

port_role($node, 'limited');
my $limited = RedisPort->login($port, 'limited');
$other->call('PING');    # closes the backend of that login
ask($node, 'ALTER ROLE limited CONNECTION LIMIT 0');
$limited->write_bytes("MULTI\r\nXADD refused * n 1\r\nEXEC\r\n");
is($limited->reply, "-ERR max number of clients reached\r\n", 'no backend is an error');
is($limited->reply, '', 'after which the client is closed');
is($other->call(qw(EXISTS refused)), ":0\r\n", 'its commands have not run');
ok(logged(qr/closing Redis client \S+ no backend could be started for it/), 'the log says why');

# --- a warning during the login, before client_min_messages applies ---

port_role($node, 'warned');
ask($node, q{UPDATE pg_database SET datcollversion = '0' WHERE datname = 'postgres'});
is(RedisPort->login($port, 'warned')->call('PING'), "+PONG\r\n", 'a warning reaches no client');
ok(logged(qr/01000 WARNING: .*collation version/), 'the server logs it');

# The listener's messages reach the log in order.
RedisPort->connect($port)->call(qw(AUTH secret));
logged(qr/it has named no role/);
unlike(slurp_file($node->logfile), qr/LOG: .*collation version/, 'the listener does not repeat it');

done_testing();
