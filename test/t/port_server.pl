# The Redis port and the life of the server: start, crashes, few files, standby and promotion.
use strict;
use warnings FATAL => 'all';

use IO::Socket::INET;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RedisPort;
use StreamTest;
use Test::More;

my $node = stream_node('primary', streaming => 1, fsync => 1, conf => 'max_connections = 20');
my $sql = sub { $node->safe_psql('postgres', $_[0]) };
my $gone = sub {
	my ($pid) = @_;

	# An orphan may stay a zombie in a container.
	return wait_for { (eval { slurp_file("/proc/$pid/stat") } // ') Z') =~ /\) Z/ } "$pid to end";
};

port_role($node, 'app');
is($sql->('SHOW stream.redis_port'), 0, 'the port is closed by default');
unlike(slurp_file($node->logfile), qr/Redis/, 'and has no process');
is(sqlstate($node, "ALTER SYSTEM SET stream.redis_$_"), '22023', "$_ is refused")
  for q{database = ''}, q{database = 'a,,b'}, q{address = ''}, "user = '" . 'n' x 64 . "'";

my $port = PostgreSQL::Test::Cluster::get_free_port();
my $squatter = IO::Socket::INET->new(LocalAddr => '127.0.0.1', LocalPort => $port, Listen => 1)
  or die "could not listen: $!";
$node->append_conf('postgresql.conf', "stream.redis_port = $port");
$node->restart;
wait_for { slurp_file($node->logfile) =~ /could not listen for Redis clients.*in use/ } 'the error';
is($sql->(q{SELECT stream.xlen('s')}), 0, 'SQL works while the port is taken');
close($squatter);
is(RedisPort->connect($port)->call('QUIT'), "+OK\r\n", 'the port opens when it is free');

my $listener = listener_pid($node);
is(slurp_file("/proc/$listener/environ"), '', 'the listener has an empty environment');
my $maps = slurp_file("/proc/$listener/maps");
$maps =~ s/^.*\.counters$//m if $ENV{STREAM_COVERAGE};
unlike($maps, qr/ rw-s /, 'and no shared memory');

# --- the listener is killed -------------------------------------------------

my $session = background($node, q{CALL stream.xwait('go', '0')});
my ($idle, $blocked, $in_multi) = map { RedisPort->login($port) } 1 .. 3;
$blocked->send(qw(XREAD BLOCK 0 STREAMS s $));
wait_for { $in_multi->info('blocked_clients') == 1 } 'a blocked reader';
$in_multi->call('MULTI');
kill('KILL', $listener);
is($idle->reply . $blocked->reply . $in_multi->reply, '', 'its clients are closed');
wait_port($port);
is(RedisPort->login($port)->call(qw(XADD go 1-1 a 1)), "\$3\r\n1-1\r\n", 'a new listener starts');
like(($session->())[0], qr/^t/, 'a SQL session has noticed nothing');

$listener = listener_pid($node);
my $supervisor = (split ' ', slurp_file("/proc/$listener/stat") =~ s/.*\)//sr)[1];
kill('TERM', $supervisor);
ok($gone->($listener) && wait_port($port), 'it ends and returns with its supervisor');

# --- kill -9 after a reply ----------------------------------------------------

my $client = RedisPort->login($port);
$client->call(qw(XGROUP CREATE s g 0 MKSTREAM));
$client->write_bytes(encode_command(qw(XADD s * a 1)) x 50);
my @ids = map { $client->reply =~ /(\d+-\d+)/ } 1 .. 50;
$client->call(qw(XREADGROUP GROUP g c COUNT 2 STREAMS s >));
is($client->call(qw(XACK s g), $ids[0]), ":1\r\n", 'a client adds, reads and acknowledges');
$listener = listener_pid($node);
$node->kill9;
ok($gone->($listener), 'the listener ends with the postmaster');
start_again($node);
wait_port($port);
is($sql->(q{SELECT string_agg(id::text, ' ') FROM stream.xrange('s')}), "@ids", 'no entry is lost');
is($sql->('SELECT id FROM stream.pending'), $ids[1], 'nor the delivery or acknowledgement');

$client = RedisPort->login($port);
$client->send(qw(XREAD BLOCK 0 STREAMS s $));
my $backend;
wait_for {
	$backend = $sql->(q{SELECT max(pid) FROM pg_stat_activity WHERE application_name ~ '^redis '})
} 'the backend that checks the reader';
kill_process($node, $backend);
wait_port($port);
is(RedisPort->login($port)->call(qw(XLEN s)), ":50\r\n", 'the port reopens after a backend crash');

# --- standby -------------------------------------------------------------------

my $standby = PostgreSQL::Test::Cluster->new('standby');
my $standby_port = PostgreSQL::Test::Cluster::get_free_port();
$node->backup('base');
$standby->init_from_backup($node, 'base', has_streaming => 1);
$standby->append_conf('postgresql.conf', qq{
	stream.redis_port = $standby_port
	default_transaction_isolation = serializable});
$standby->start;
wait_port($standby_port);
$client = RedisPort->login($standby_port);
is($client->info('role'), 'slave', 'the port is open on a standby');
like($client->call(qw(XADD s * a 1)), qr/^-READONLY/, 'which refuses writes');

my @readers = map { RedisPort->login($standby_port) } 1 .. 10;
my $block_readers = sub {
	$_->send(qw(XREAD BLOCK 0 STREAMS s $)) for @readers;
	wait_for { $client->info('blocked_clients') == 10 } 'blocked readers';
};
$block_readers->();
$sql->(q{SELECT stream.xadd('s', '{"from": "primary"}')});
is((grep { $_->reply =~ /primary/ } @readers), 10, 'its readers get what the primary adds');

port_role($node, 'leaver');
$node->wait_for_catchup($standby);
my $leaver = RedisPort->login($standby_port, 'leaver');
$leaver->call('MULTI');
$sql->('ALTER ROLE leaver NOLOGIN');
$node->wait_for_catchup($standby);
is($leaver->call('EXEC'), '', 'a replicated NOLOGIN closes a client');

$block_readers->();
$standby->promote;
is($client->info('role'), 'master', 'after promotion');
like($client->call(qw(XADD s * from promoted)), qr/^\$\d+/, 'the same connection can write');
is($client->call(qw(XLEN s)), ":52\r\n", 'to the replicated stream');
is((grep { $_->reply =~ /promoted/ } @readers), 10, 'and readers that were waiting get the entry');

$client->send(qw(XREAD BLOCK 0 STREAMS s $));
$listener = listener_pid($standby);
$standby->stop('fast');
ok($gone->($listener), 'the listener ends at shutdown');

# --- more clients than the listener has files for ---------------------------------

$listener = listener_pid($node);
$supervisor = (split ' ', slurp_file("/proc/$listener/stat") =~ s/.*\)//sr)[1];
system_or_bail('prlimit', "--pid=$supervisor", '--nofile=150:150');
kill('KILL', $listener);
wait_for { listener_pid($node) != $listener } 'a new listener';
my @clients = (RedisPort->login($port));
my $max = $clients[0]->info('maxclients');
cmp_ok($max, '<', 150, 'the limit on clients follows the limit on files');
my @anonymous = map { RedisPort->connect($port) } 2 .. $max;
push @clients, RedisPort->login($port);
is($anonymous[0]->reply, '', 'a full port drops the oldest client that has not logged in');
like($anonymous[1]->call('PING'), qr/^-NOAUTH/, 'and no other');
push @clients, RedisPort->login($port) while @clients < $max;
is(RedisPort->connect($port)->reply, "-ERR max number of clients reached\r\n", 'then it refuses');
is((grep { $_->call('PING') eq "+PONG\r\n" } @clients), $max, 'and serves those that it has');

done_testing();
