# Every call sees a commit that has returned, although an earlier one keeps it from being applied.
# KINDS=all runs every call in every kind of group.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main', conf => q{
log_statement = none
max_connections = 200
stream.max_handlers = 0
stream.max_workers = 0
});

$node->safe_psql('postgres', 'CREATE ROLE app LOGIN IN ROLE pg_monitor; CREATE DATABASE stale');
my ($out, $err) = run_command([
	'/usr/bin/python3', '-B', "$ENV{STREAM_TREE}/test/calls/stale_answers.py",
	$node->connstr('stale'), $ENV{KINDS} // random_seed() ]);

is($?, 0, 'no call gives a stale answer') or diag($out, $err);
like($out, qr/ [1-9]\d{2,} waited/, 'the held commits were in their way');
note($out =~ /(.*)\z/);

done_testing();
