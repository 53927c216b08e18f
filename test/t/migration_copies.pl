# tools/migrate.py when clients write to an unfinished copy, or its source is deleted.  The tests
# are in test/migration/copies.py.
use strict;
use warnings FATAL => 'all';

use IPC::Run ();
use RedisPort;
use RedisServer;
use StreamTest;
use Test::More;

my ($node, $port) = port_node('copies');
my $redis = RedisServer->start;
my @command = (
	'/usr/bin/python3', '-B', "$ENV{STREAM_TREE}/test/migration/copies.py",
	$redis->socket_path, $port, $node->connstr('postgres'), random_seed());
my $report;

ok(IPC::Run::run(\@command, '>&', \$report), 'nothing is lost or left unreported') or diag($report);

done_testing();
