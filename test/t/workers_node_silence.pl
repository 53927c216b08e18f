# The Node library on connections that go silent.  The tests are in test/drivers/worker_silence.mjs.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;
use Workers qw(install_clients owned_database start_program check_program);

# The server keeps the sessions of silent connections until the test ends.
my $node = stream_node('workers_node_silence', conf => 'max_connections = 400');

install_clients();
check_program(start_program(owned_database($node, 'silence'), 'worker_silence.mjs'), 'silence');

done_testing();
