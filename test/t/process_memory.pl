# A transaction runs out of process memory under a savepoint, and goes on.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use PostgreSQL::Test::Utils;
use Test::More;

plan skip_all => 'needs prlimit' if $^O ne 'linux';

my $node = primary_node('main', conf => "stream.memory = '256MB'\n");

sub create_consumers
{
	my ($from, $to) = @_;

	return qq{SELECT count(xgroup_createconsumer('s', 'g', 'c' || n))
		FROM generate_series($from, $to) n};
}

ask($node, q{SELECT xgroup_declare('s', 'g')});

# The next call must double the transaction's array of consumers.
my $session = session($node, 'BEGIN; ' . create_consumers(1, 8193) . '; SAVEPOINT a');
my $pid = answer($session, 'SELECT pg_backend_pid()');
my ($kb) = slurp_file("/proc/$pid/status") =~ /^VmSize:\s*(\d+)/m;

system_or_bail('prlimit', "--pid=$pid", '--as=' . ($kb + 200) * 1024 . ':');
is(answer($session, create_consumers(8193, 8193)), '53200', 'the array cannot grow');
system_or_bail('prlimit', "--pid=$pid", '--as=unlimited:');

is(answer($session, 'ROLLBACK TO a; ' . create_consumers(8194, 20000) . '; COMMIT'),
	20000 - 8193, 'the transaction goes on');
is(ask($node, 'SELECT consumers FROM groups'), 20000, 'and commits every consumer');
$session->quit;

done_testing();
