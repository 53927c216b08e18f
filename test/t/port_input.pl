# Bad input at the Redis port, before and after login, harms neither listener nor server.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RedisPort;
use StreamTest;
use Test::More;

random_seed();
my $OK = "+OK\r\n";
my ($node, $port) = port_node('input');
my $listener = listener_pid($node);
my $bystander = RedisPort->login($port);

# All replies until the server closes the connection.
sub replies_to
{
	my ($client, $bytes) = @_;
	my $replies = '';

	$client->write_bytes($bytes);
	while ((my $reply = $client->reply) ne '')
	{
		$replies .= $reply;
	}
	return $replies;
}

sub anonymous { return replies_to(RedisPort->connect($port), $_[0]); }

sub resident_kb
{
	return slurp_file("/proc/$listener/status") =~ /^VmRSS:\s*(\d+)/m ? $1 : die 'no VmRSS';
}

like(anonymous("*11\r\n"), qr/^-ERR Protocol error: [^\n]*\n\z/, 'eleven arguments before login');
like(anonymous("*2\r\n\$4\r\nAUTH\r\n\$20000\r\n"), qr/^-ERR Protocol error/, 'or 20 kB');
like(anonymous('x' x 17_000), qr/^(-ERR Protocol error|\z)/, 'or as long a line');
is(anonymous("POST / HTTP/1.1\r\nAUTH app secret\r\nPING\r\n"), '', 'POST closes');
is(anonymous("GET / HTTP/1.1\r\nHost: localhost\r\nAUTH app secret\r\n"),
	"-NOAUTH Authentication required.\r\n", 'and so does Host:');

# Within a block, a backend sees the request instead of the listener.
for my $http ('POST / HTTP/1.1', 'Host: localhost')
{
	is(replies_to(RedisPort->login($port), "MULTI\r\n$http\r\nXADD web * a b\r\nEXEC\r\nQUIT\r\n"),
		$OK, "$http also closes within MULTI");
	is($bystander->call(qw(EXISTS web)), ":0\r\n", 'the commands behind it do not run');
}

is(anonymous("\x16\x03\x01"), '', 'TLS is refused if the server has none');
like(anonymous("AUTH secret\r\nQUIT\r\n"), qr/^-WRONGPASS/, 'there is no default user');
is(anonymous(encode_command('HELLO', 3, "a\r\n+b") . "\r\n\r\nQUIT\r\n"),
	"-ERR Syntax error in HELLO option 'a  +b'\r\n$OK", 'an argument cannot forge a reply');
is(anonymous("AUTH app secret\r\n" . encode_command('EXISTS', ('k' x 500) x 100) . "QUIT\r\n"),
	"$OK:0\r\n$OK", 'the limits do not apply to what follows AUTH');
my $oversized = encode_command('AUTH', 'app', 'p' x 1_000_000);
like(replies_to(RedisPort->login($port), "${oversized}QUIT\r\n"),
	qr/^-ERR [^\n]*\n\+OK\r\n\z/, 'an oversized AUTH after login is an error');

my $slow = RedisPort->connect($port);
$slow->write_bytes($_) for split //, encode_command(qw(AUTH app secret)) . "PING\r\n";
is($slow->reply . $slow->reply, "$OK+PONG\r\n", 'a login may arrive byte by byte');

# A client that never reads is stopped by its socket's buffers.
my $before = resident_kb();
my $deaf = RedisPort->connect($port);
my $sent = 0;
$deaf->{socket}->blocking(0);
$sent++ while $sent < 2000 && $bystander->call('PING') && $deaf->write_bytes("PING\r\n" x 10_000);
cmp_ok($sent, '<', 2000, 'the listener stops reading from a client that does not read');
cmp_ok(resident_kb() - $before, '<', 4096, 'and buffers little for it');
$deaf->disconnect;

my @commands = (
	[qw(AUTH app secret)], [qw(HELLO 3 AUTH app secret SETNAME n)], [qw(HELLO 2)],
	[qw(SELECT 0)], ['RESET'], [qw(CLIENT UNBLOCK 1 ERROR)], ['MULTI'], ['EXEC'],
	[qw(XADD s * a b)], [qw(XREAD BLOCK 1 STREAMS s $)], [qw(XRANGE s - + COUNT 2)], ['INFO']);

sub random_input
{
	my $bytes = '';

	return pack('C*', map { rand(256) } 0 .. rand(3000)) if rand() < 0.2;
	for (0 .. rand(8))
	{
		my $command = $commands[ rand @commands ];

		$bytes .= rand() < 0.3 ? "@$command\r\n" : encode_command(@$command);
	}
	for (1 .. rand(4))
	{
		my @damage = ('', chr(rand(256)), "\r\n", '-1', '99999999999999999999', '*', '$', '"');

		substr($bytes, rand(length($bytes)), rand(3)) = $damage[ rand @damage ];
	}
	return $bytes;
}

for my $round (1 .. 400)
{
	my $client = $round % 2 ? RedisPort->connect($port) : RedisPort->login($port);

	$client->write_bytes(random_input());

	# The others vanish in the middle.
	next if $round % 5 == 0;
	shutdown($client->{socket}, 1);
	1 while sysread($client->{socket}, my $discarded, 65536);
}
ok((wait_for { $bystander->info('connected_clients') == 2 } 'the clients are gone'),
	'random input leaves no client behind');
is(listener_pid($node), $listener, 'the listener has survived');

$node->append_conf('postgresql.conf', "authentication_timeout = '1s'");
$node->reload;
my $silent;
wait_for { ($silent = RedisPort->connect($port))->readable(3) } 'the timeout';
is($silent->reply, '', 'a client that does not log in is closed');

# SELECT needs no backend, whose login could itself take more than that second.
is($bystander->call(qw(SELECT 0)), $OK, 'a silent one that has logged in is not');

done_testing();
