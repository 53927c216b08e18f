# Every call ends, and long scans finish, on a stream that always has open transactions.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "log_statement = none\nstream.max_handlers = 0\n");
my @program = ('/usr/bin/python3', '-B', "$ENV{STREAM_TREE}/test/calls/overlap.py");

$node->safe_psql('postgres', 'CREATE ROLE app LOGIN IN ROLE pg_monitor');
for my $cap (qw(xadd policy delete_acked))
{
	$node->safe_psql('postgres', "CREATE DATABASE $cap");
	my ($out, $err) = run_command([ @program, $node->connstr($cap), $cap ]);

	is($?, 0, "all calls and scans end on a stream capped by $cap") or diag($err);
	like($out, qr/^xdrop waited for [1-9]/m, 'the transactions were in their way');
}

done_testing();
