# The Python library on connections that go silent.  The program runs many workers at once.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;
use Workers qw(install_clients owned_database start_program output end_program);

my $node = stream_node('silence', conf => 'max_connections = 200');

install_clients();

my $program = start_program(owned_database($node, 'silence'), 'worker_silence.py');
my $status = end_program($program);
my $output = output($program);

ok($1 eq 'passed', $2) while $output =~ /^(passed|failed) (.*)/mg;
ok($status == 0 && $output =~ /^passed/m && $output !~ /^failed/m, 'all has run') or diag($output);

done_testing();
