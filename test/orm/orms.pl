# The Node library with ORMs, in the application that install.sh has made.
use strict;
use warnings FATAL => 'all';

use IPC::Run ();
use StreamTest;
use Test::More;
use Workers qw(owned_database start_command await_output end_program);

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

# postgres.js listens on a connection of its own, and repeats only LISTEN when it reconnects.
my $listener = start_command(owned_database($node, 'listen'), 'listen',
	'node', "$ENV{STREAM_ORM}/app/listen.mjs");
my $round = 0;

sub is_notified
{
	my ($when) = @_;

	$round++;
	await_output($listener, qr/^listening $round$/m);
	$node->safe_psql('listen', "SET ROLE app; SELECT stream.xadd('news', '$round-0', 'a', '1')");
	return ok(await_output($listener, qr/^notified $round-0$/m), "postgres.js is notified $when");
}

is_notified('after LISTEN alone');
$node->safe_psql('listen',
	q{SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'app'});
is_notified('after a reconnect');
$node->restart;
is_notified('after a restart of the server');
end_program($listener, 'TERM');

done_testing();
