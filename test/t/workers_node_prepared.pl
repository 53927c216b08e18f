# The Node library's prepared reads.  The tests are in test/drivers/worker_prepared.mjs.
use strict;
use warnings FATAL => 'all';

use PgBouncer qw(start_pgbouncer);
use PostgreSQL::Test::Utils;
use ServerCopy;
use StreamTest;
use Test::More;
use Workers qw(install_clients owned_database start_program check_program);

# One test updates the extension, and reaches an older version through the first one's script.
my $copy = ServerCopy->new;

system_or_bail('cp', "$ENV{STREAM_TREE}/test/data/stream--0.1.0.sql", $copy->extension_dir);

my $node = stream_node('workers_node_prepared', install_path => $copy->install_path);
my $env = owned_database($node, 'prepared');
my $pooler = start_pgbouncer($node->host, $node->port);

install_clients();
check_program(start_program({ %$env, POOLER => $pooler }, 'worker_prepared.mjs'), 'prepared');

done_testing();
