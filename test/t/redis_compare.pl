# Random commands get the same replies from the port as from a real Redis.
#
#	ROUNDS=n			of 300 commands each
#	REDIS_SERVER=path	Redis 8.8, which is sent more commands than 7.0, or Valkey
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RedisPort;
use RedisServer;
use StreamTest;
use Test::More;

my ($node, $port) = port_node('main', conf => 'stream.redis_backends = 4');
my $redis = RedisServer->start;
my $rounds = $ENV{ROUNDS} || 60;

# With more clients than backends, their commands share transactions.
for my $run ([ 1, $rounds ], [ 30, $rounds ], [ 1, $rounds / 10, 'port-in-pieces' ])
{
	my ($clients, $count, $test_point) = @$run;

	if ($test_point)
	{
		$node->append_conf('postgresql.conf', "stream.test_point = '$test_point'");
		$node->restart;
		wait_port($port);
	}
	my ($out, $err) = run_command([
		'/usr/bin/python3', "$ENV{STREAM_TREE}/test/redis/compare.py", '--port', $port,
		'--redis', $redis->socket_path, '--seed', random_seed(), '--clients', $clients,
		'--rounds', int($count / $clients) || 1 ]);

	is($err, '', "$clients clients: no reply differs");
	like($out, qr/^\d{3,} commands agree/, 'the comparison ran to its end');
	note($out);
}
is($node->safe_psql('postgres', 'SELECT count(*) FROM stream.xcheck()'), 0, 'nothing is corrupt');

undef $redis;
done_testing();
