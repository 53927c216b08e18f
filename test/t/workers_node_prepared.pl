# The Node library's prepared reads and its guard against COMMIT, directly and behind PgBouncer.
# The tests are in test/drivers/worker_{prepared,guard}.mjs.
use strict;
use warnings FATAL => 'all';

use PgBouncer qw(start_pgbouncer);
use StreamTest;
use Test::More;
use Workers qw(install_clients owned_database start_program check_program);

my $node = stream_node('workers_node_prepared', conf => 'max_prepared_transactions = 2');
my %env = map { ($_ => owned_database($node, $_)) } qw(prepared guard);
my $pooler = start_pgbouncer($node->host, $node->port);

install_clients();

my %programs =
  map { ($_ => start_program({ %{ $env{$_} }, POOLER => $pooler }, "worker_$_.mjs")) } keys %env;

check_program($programs{$_}, $_) for sort keys %programs;

done_testing();
