# The Node library with ORMs, in the application that install.sh has made.
use strict;
use warnings FATAL => 'all';

use IPC::Run ();
use StreamTest;
use Test::More;
use Workers qw(owned_database);

my $node = stream_node('orms');

for my $name (qw(orms rollbacks))
{
	my $env = owned_database($node, $name);
	my $output;

	local @ENV{ keys %$env } = values %$env;
	my $exited = IPC::Run::run([ 'node', "$ENV{STREAM_ORM}/app/$name.mjs" ], '>', \$output, '2>&1');

	ok(!defined $1, $2) while $output =~ /^(not )?ok (.*)/mg;
	ok($exited && $output =~ /^ok /m && $output !~ /^not ok /m, "$name: passes and exits")
	  or diag($output);
}

done_testing();
