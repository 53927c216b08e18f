# Redis commands on a hot standby, and after its promotion.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RedisPort;
use StreamTest;
use Test::More;

my ($primary, $primary_port) = port_node('primary', streaming => 1);
my $writer = RedisPort->login($primary_port);
my $port = PostgreSQL::Test::Cluster::get_free_port();
my $standby = PostgreSQL::Test::Cluster->new('standby');

$writer->call(qw(XADD s 1 n 1));
$writer->call(qw(XGROUP CREATE s g 0));
$writer->call(qw(XREADGROUP GROUP g c STREAMS s >));
$primary->backup('base');
$standby->init_from_backup($primary, 'base', has_streaming => 1);
$standby->append_conf('postgresql.conf', "stream.redis_port = $port\nlog_min_messages = debug1");
$standby->start;
wait_port($port);

my $client = RedisPort->login($port);

for my $read ('XLEN s', 'XRANGE s - +', 'XREAD STREAMS s 0', 'XPENDING s g', 'XINFO GROUPS s',
	'KEYS *', 'TYPE s', 'TTL s')
{
	is($client->call(split / /, $read), $writer->call(split / /, $read), $read);
}
for my $write ('XADD s * n 1', 'XREADGROUP GROUP g c STREAMS s 0', 'XACK s g 1', 'DEL s',
	'EXPIRE s 1', 'XGROUP CREATE s h 0')
{
	is($client->call(split / /, $write),
		"-READONLY You can't write against a read only replica.\r\n", $write);
}
is($client->info('role'), 'slave', 'INFO names the role');
like($client->call('ROLE'), qr/^slave\r$/m, 'ROLE too');
like($client->call('HELLO'), qr/^replica\r$/m, 'and HELLO');

my $offset = -s $standby->logfile;

$client->write_bytes("XLEN s\r\nMULTI\r\nXLEN s\r\nEXEC\r\n" x 500);
is(join('', map { $client->reply } 1 .. 2000), ":1\r\n+OK\r\n+QUEUED\r\n*1\r\n:1\r\n" x 500,
	'a pipeline is answered');
my $exchanges = () = slurp_file($standby->logfile, $offset) =~ /Redis exchange for client/g;
ok($exchanges > 0 && $exchanges < 100, "in few exchanges ($exchanges)");

my $reader = RedisPort->login($port);

$reader->send(qw(XREAD BLOCK 0 STREAMS s $));
wait_for { $client->info('blocked_clients') } 'the reader';
$writer->call(qw(XADD s 2 n 2));
like($reader->reply, qr/^2-0\r$/m, 'a blocked reader gets what is replayed');

$reader->send(qw(XREAD BLOCK 0 STREAMS s 2));
$standby->promote;
is($client->call(qw(XADD s 3 n 3)), "\$3\r\n3-0\r\n", 'after promotion an open connection writes');
like($reader->reply, qr/^3-0\r$/m, 'and the blocked reader gets that');
is($client->info('role'), 'master', 'the role has changed');

done_testing();
