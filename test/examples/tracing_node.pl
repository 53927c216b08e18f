# Runs tracing.mjs with the wrappers of clients/examples/tracing.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;
use Workers qw(install_clients owned_database start_program check_program);

my $dir = install_clients();
my $node = stream_node('tracing');

for my $packages (qw(node_modules/@opentelemetry node_modules/@sentry))
{
	symlink("$ENV{STREAM_EXAMPLES}/$packages", "$dir/$packages") or die "symlink: $!";
}
system_or_bail('cp', "$ENV{STREAM_TREE}/test/examples/tracing.mjs",
	glob(qq{"$ENV{STREAM_TREE}"/clients/examples/tracing/*.mjs}), $dir);

check_program(start_program(owned_database($node, 'tracing'), 'tracing.mjs'), 'tracing');

done_testing();
