# The Node library beside slow, silent and refused logins, and what its jobs leave behind.  The
# tests are in test/drivers/worker_stalls.mjs and worker_resources.mjs.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;
use Workers qw(install_clients owned_database start_program check_program);

my $node = stream_node('node_stalls');
my @names = qw(stalls resources);

install_clients();

my %programs = map { ($_ => start_program(owned_database($node, $_), "worker_$_.mjs")) } @names;

check_program($programs{$_}, $_) for @names;

done_testing();
