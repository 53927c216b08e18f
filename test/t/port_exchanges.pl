# Clients of the Redis port share backends, and nothing of one reaches another.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RedisPort;
use StreamTest;
use Test::More;

my $OK = "+OK\r\n";
my $PONG = "+PONG\r\n";
my ($node, $port) = port_node('exchanges', conf => q{
	stream.redis_backends = 1
	stream.redis_database = 'postgres, spare'
	log_min_duration_statement = '900ms'});
my $sql = sub { $node->safe_psql('postgres', $_[0]) };
my $backends = sub {
	$sql->("SELECT $_[0] FROM pg_stat_activity WHERE application_name LIKE 'redis%'");
};

port_role($node, 'other');
$sql->('CREATE DATABASE spare');
$node->safe_psql('spare', q{
	CREATE EXTENSION stream;
	GRANT EXECUTE ON PROCEDURE stream.redis_serve TO app});

my ($one, $two) = map { RedisPort->login($port) } 1, 2;
my $id = $one->call(qw(CLIENT ID));

$one->call(qw(HELLO 3 SETNAME one));
is($two->call(qw(CLIENT GETNAME)), "\$-1\r\n", 'name and protocol do not stay in the backend');
isnt($two->call(qw(CLIENT ID)), $id, 'each client has its own id');
is($one->call(qw(CLIENT GETNAME)) . $one->call(qw(CLIENT ID)) . $one->call(qw(GET missing)),
	"\$3\r\none\r\n${id}_\r\n", 'they travel with the client');

$one->call('MULTI');
like($backends->('application_name'), qr/^redis 127\.0\.0\.1:\d+ one$/, 'the client is shown');
$one->call(qw(XADD s 1-1 a 1));
is($two->call(qw(XLEN s)), ":0\r\n", 'an open MULTI does not hold the backend');
is($one->call('EXEC'), "*1\r\n\$3\r\n1-1\r\n", 'and runs at its EXEC');
is(join('', map { $one->call(@$_) =~ s/ .*/ /r }
		['MULTI'], ['NONE'], ['MULTI'], ['PING'], ['EXEC']),
	"$OK-ERR \n-ERR \n+QUEUED\r\n-EXECABORT \n", 'its errors come once each');

my $command = encode_command('ECHO', 'x' x 100_000);
$one->write_bytes("PING\r\n" . substr($command, 0, 50_000));
is($one->reply . $two->call('PING'), "$PONG$PONG", 'half a command does not hold the backend');
$one->write_bytes(substr($command, 50_000));
is($one->reply, "\$100000\r\n" . 'x' x 100_000 . "\r\n", 'and is completed in a later exchange');

# Both directions exceed the sockets' buffers.
my $large = 'y' x 100_000;
$one->write_bytes(encode_command('ECHO', $large) x 300 . "SELECT 0\r\nPING\r\n");
is((grep { $one->reply eq "\$100000\r\n$large\r\n" } 1 .. 300), 300,
	'a client may send a long pipeline before it reads');
is($one->reply . $one->reply, "$OK$PONG", 'with a command for the listener behind it');

# --- an exchange takes all complete commands ---

port_role($node, 'counted');
$sql->(q{ALTER ROLE counted SET log_min_messages = debug1});
my $counted = RedisPort->login($port, 'counted');
my $offset = -s $node->logfile;
my @job = ('MEMORY USAGE none', 'XLEN none', 'MULTI', 'OBJECT ENCODING none', 'EXEC');

$counted->write_bytes(join('', map { "$_\r\n" } (@job) x 500));
is(join('', map { $counted->reply } (@job) x 500),
	"\$-1\r\n:0\r\n$OK+QUEUED\r\n*1\r\n\$-1\r\n" x 500,
	'commands that join no batch are answered in order');
my $exchanges = () = slurp_file($node->logfile, $offset) =~ /Redis exchange for client/g;
ok($exchanges > 0 && $exchanges < 100, "and share exchanges ($exchanges)");

$two->write_bytes("DBSIZE\r\nMULTI\r\nPING\r\nEX");
is($two->reply . $two->reply . $two->reply, ":1\r\n$OK+QUEUED\r\n", 'half a block follows one');
$two->write_bytes("EC\r\nDBSIZE\r\nXREAD BLOCK 0 STREAMS s \$\r\nECHO behind\r\n");
is($two->reply . $two->reply, "*1\r\n$PONG:1\r\n", 'a blocked read holds back no earlier reply');
wait_for { $one->info('blocked_clients') } 'the read';
$one->call(qw(XADD s 1-2 a 1));
like($two->reply . $two->reply, qr/\n1-2\r.*\nbehind\r\n\z/s, 'and loses no later command');
$one->call(qw(XDEL s 1-2));

$two->write_bytes(' ' x 20000 . "\r\nMULTI\r\nPING\r\n");
is($two->reply . $two->reply . $two->call('EXEC'), "$OK+QUEUED\r\n*1\r\n$PONG",
	'an open block may follow a long empty line');
$two->write_bytes("MULTI\r\n\r\nDBSIZE\r\nMULTI\r\n*0\r\nPING\r\nEXEC\r\n");
like(join('', map { $two->reply } 1 .. 5), qr/nested\r\n\+QUEUED\r\n\*2\r\n:1\r\n\+PONG\r\n\z/,
	'EXEC skips empty commands and a nested MULTI');

my $locker = $node->background_psql('postgres');
$locker->query_safe(q{BEGIN; SELECT stream.xdrop('s')});
$two->write_bytes("CLIENT GETNAME\r\nXTRIM s MAXLEN 9\r\n");
is($two->reply, "\$-1\r\n", 'nor does a command that waits for SQL');
$locker->quit;
is($two->reply, ":0\r\n", 'which is answered afterwards');

my @clients = map { RedisPort->login($port, $_ % 4 ? 'app' : 'other') } 1 .. 12;
for my $i (0 .. $#clients)
{
	$clients[$i]->write_bytes(join('', map { "XADD own$i $_-1 n $_\r\nSELECT 0\r\n" } 1 .. 5));
}
my $expected = join('', map { "\$3\r\n$_-1\r\n$OK" } 1 .. 5);
is( (grep {
			my $client = $_;
			join('', map { $client->reply } 1 .. 10) eq $expected
		} @clients),
	12, 'two roles share one slot, and every client gets its own replies in order');
is($sql->(q{SELECT count(*) FROM stream.streams WHERE owner = 'other'::regrole}),
	3, 'under its own role');

my $half_closed = RedisPort->connect($port);
$half_closed->write_bytes("AUTH app secret\r\nPING\r\n");
shutdown($half_closed->{socket}, 1);
is(join('', map { $half_closed->reply } 1 .. 3), "$OK$PONG", 'input before its end is answered');

$one->call('MULTI');
$backends->('pg_cancel_backend(pid)');
is($one->call('EXEC'), "*0\r\n", 'a cancel between commands does nothing');
$one->call('MULTI');
$one->call(qw(XADD s 2-1 a 1));
$backends->('pg_terminate_backend(pid, 180000)');
is($one->call('EXEC'), "*1\r\n\$3\r\n2-1\r\n", 'terminating an idle backend closes nobody');

my $holder = $node->background_psql('postgres');
$holder->query_safe(q{BEGIN; SELECT stream.xdrop('s')});
$one->send(qw(XADD s 3-1 a 1));
wait_for { $backends->('wait_event_type') eq 'Lock' } 'the wait';
$backends->('pg_terminate_backend(pid)');
is($one->reply, '', 'terminating a busy one closes its client');
$holder->quit;
is($two->call(qw(XLEN s)), ":2\r\n", 'but no other');

# The backend dies while the stopped listener has a command for it pending.
my $listener = listener_pid($node);
stop_process($listener);
$two->send('PING');
$backends->('pg_terminate_backend(pid, 180000)');
kill('CONT', $listener);
is($two->reply, $PONG, 'an exchange that has not begun is repeated in another backend');

is($two->call(qw(SELECT 1)) . $two->call('DBSIZE'), "$OK:0\r\n", 'a client uses another database');
wait_for { $backends->('count(*)') == 0 } 'idle backends have exited';
is(sqlstate($node, 'DROP DATABASE spare'), '', 'an idle client does not prevent DROP DATABASE');
unlike(slurp_file($node->logfile), qr/duration: .*CALL stream\.redis_serve/,
	'an exchange is no slow statement');

done_testing();
