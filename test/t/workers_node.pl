# The Node worker library.  Each program (test/drivers/worker_NAME.mjs) has a database of its own,
# runs as its ordinary owner, and prints "ok" or "not ok" with the name of each of its tests.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;
use Workers qw(install_clients owned_database start_program output end_program);

my $node = stream_node('workers_node');
my @names = qw(db time crash queues adding turn);

install_clients();

my %programs =
  map { ($_ => start_program(owned_database($node, "node_$_"), "worker_$_.mjs")) } @names;

for my $name (@names)
{
	my $status = end_program($programs{$name});
	my $output = output($programs{$name});

	ok(!defined $1, "$name: $2") while $output =~ /^(not )?ok (.*)/mg;
	ok($status == 0 && $output =~ /^ok /m && $output !~ /^not ok /m, "$name: passes and exits")
	  or diag($output);
}

done_testing();
