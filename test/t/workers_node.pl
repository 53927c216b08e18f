# The Node worker library.  Each program (test/drivers/worker_NAME.mjs) has a database of its own,
# and prints "ok" or "not ok" with the name of each of its tests.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;
use Workers qw(install_clients start_program output end_program);

my $node = stream_node('workers_node');
my @names = qw(db time crash queues adding turn);

install_clients();
$node->safe_psql('template1', "CREATE DATABASE node_$_ TEMPLATE postgres") for @names;

my %programs = map {
	my $env = { PGHOST => $node->host, PGPORT => $node->port, PGDATABASE => "node_$_" };

	($_ => start_program($env, "worker_$_.mjs"));
} @names;

for my $name (@names)
{
	my $status = end_program($programs{$name});
	my $output = output($programs{$name});

	ok(!defined $1, "$name: $2") while $output =~ /^(not )?ok (.*)/mg;
	ok($status == 0 && $output =~ /^ok /m && $output !~ /^not ok /m, "$name: passes and exits")
	  or diag($output);
}

done_testing();
