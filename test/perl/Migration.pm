# Moves streams between a real Redis and the port.  REDIS_SERVER=path tries another version.
package Migration;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';
use IPC::Run ();
use RedisPort;
use RedisServer;
use StreamTest;
use Test::More;

our @EXPORT = qw(check_moves);

# Runs the named tests of test/migration/moves.py, or all of them.
sub check_moves
{
	my (@tests) = @_;
	my ($node, $port) = port_node('migration', conf => "stream.memory = '16MB'");
	my $redis = RedisServer->start;
	my $report;

	ok( IPC::Run::run(
			[
				'/usr/bin/python3', "$ENV{STREAM_TREE}/test/migration/moves.py",
				$redis->socket_path, $port, $node->connstr('postgres'), random_seed(),
				map { "Moves.test_$_" } @tests
			],
			'>&', \$report),
		'streams move in and back') or diag($report);
	note($report);

	# What was restored is ordinary journal content.
	my $state = logical_state($node);
	$node->stop('immediate');
	$node->start;
	is(logical_state($node), $state, 'they survive a crash');
	is($node->safe_psql('postgres', 'SELECT * FROM stream.xcheck()'), '', 'nothing is corrupt');
	return;
}

1;
