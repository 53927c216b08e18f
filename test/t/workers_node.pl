# The Node worker library.  Each program (test/drivers/worker_NAME.mjs) has a database of its own,
# runs as its ordinary owner, and prints "ok" or "not ok" with the name of each of its tests.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;
use Workers qw(install_clients owned_database start_program check_program);

my $node = stream_node('workers_node');
my @names = qw(db time crash queues adding turn context batch split empty rows feed);

install_clients();

my %programs =
  map { ($_ => start_program(owned_database($node, "node_$_"), "worker_$_.mjs")) } @names;

# With this flag, enterWith changes the current resource instead of the current call's context.
my $flagged =
  { %{ owned_database($node, 'node_hooks') }, NODE_OPTIONS => '--no-async-context-frame' };

check_program(start_program($flagged, 'worker_context.mjs'), 'context without frames');
check_program($programs{$_}, $_) for @names;

done_testing();
