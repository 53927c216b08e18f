# Runs tracing.mjs with the code of docs/guides/tracing.md.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;
use Workers qw(install_clients owned_database start_program check_program);

my $dir = install_clients();
my $node = stream_node('tracing');

for my $sdk (qw(OpenTelemetry Sentry))
{
	my $packages = 'node_modules/@' . lc $sdk;

	symlink("$ENV{STREAM_EXAMPLES}/$packages", "$dir/$packages") or die "symlink: $!";
	append_to_file("$dir/$sdk.mjs", (recipe("$sdk in Node", 'js'))[0]);
}
system_or_bail('cp', "$ENV{STREAM_TREE}/test/examples/tracing.mjs", $dir);

check_program(start_program(owned_database($node, 'tracing'), 'tracing.mjs'), 'tracing');

done_testing();
