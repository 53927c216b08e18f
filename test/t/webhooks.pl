# The guide to webhooks: its examples, and its sender with 1,000 tenants.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;
use Workers qw(install_clients owned_database start_program check_program);

my $node = stream_node('webhooks');

install_clients();
check_program(start_program(owned_database($node, 'webhooks'), 'worker_webhooks.mjs'), 'webhooks');

done_testing();
