# The Node library keeps its queues' sessions apart on a server that has no stream.session_mark.
use strict;
use warnings FATAL => 'all';

use ServerCopy;
use StreamTest;
use Test::More;
use Workers qw(install_clients owned_database start_program check_program);

my $copy = ServerCopy->new;

$copy->install('0.12.0');

my $node = stream_node('sessions', install_path => $copy->install_path);
my $env = owned_database($node, 'sessions');

is($node->safe_psql('postgres', q{SELECT current_setting('stream.session_mark', true) IS NULL}),
	't', 'the server has no mark');
install_clients();
check_program(start_program({ %$env, ONLY => '^on any server' }, 'worker_sessions.mjs'), '0.12.0');

done_testing();
