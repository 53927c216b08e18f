# Histories of Redis clients that share keys are linearizable, on Redis and on the port.
#
#	HISTORIES=n		how many to check on the port
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RedisPort;
use RedisServer;
use StreamTest;
use Test::More;

my ($node, $port) = port_node('main');
my $redis = RedisServer->start;
my $histories = $ENV{HISTORIES} || 400;
my $seed = random_seed();

sub check
{
	my ($what, $count, @server) = @_;
	my ($out, $err) = run_command([
		'/usr/bin/python3', "$ENV{STREAM_TREE}/test/redis/linearizable.py", @server,
		'--seed', $seed, '--histories', $count ]);

	return is($out, "$count of $count histories are linearizable", $what) || diag($err);
}

# The roles have their own backends and rounds, but own the same streams and side keys.
port_role($node, 'other', 'IN ROLE app');
$node->safe_psql('postgres', 'ALTER ROLE other SET role = app');
my @port = ('--port', $port, '--roles', 'app', 'other');

check('Redis', 100, '--redis', $redis->socket_path);
check('the port', $histories, @port);
$node->append_conf('postgresql.conf', q{stream.test_point = 'port-in-pieces'});
$node->restart;
wait_port($port);
check('the port, in pieces', int($histories / 4), @port);
is($node->safe_psql('postgres', 'SELECT count(*) FROM stream.xcheck()'), 0, 'nothing is corrupt');

undef $redis;
done_testing();
