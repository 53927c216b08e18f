# xhandle and CALL work report a function whose schema another session drops during the call.
# A function that is recreated between a read and its call costs the job no attempt.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StreamTest;
use Test::More;

my $node = primary_node('main', conf => "stream.max_handlers = 0\n");
my $admin = session($node, 'SET client_min_messages = warning');
my $function = q{run(job job) RETURNS void LANGUAGE plpgsql AS 'BEGIN END'};

# The argument waits after the function has been looked up, and lets no invalidation in.
my $options = q{nullif(pg_advisory_xact_lock(1)::text, '')::jsonb};

ask($node, "CREATE FUNCTION $function; SELECT xqueue('jobs', 'g')");
for my $call ("SELECT xhandle('jobs', 'g', '%s.run', $options)",
	"CALL work('jobs', 'g', '%s.run', $options, '0')")
{
	answer($admin, "CREATE SCHEMA tenant; CREATE FUNCTION tenant.$function");
	answer($admin, 'SELECT pg_advisory_lock(1)');

	# The first call fills the caches.  The second caches the function, but not its schema.
	my $caller = background($node, sprintf($call =~ s/\Q$options/'{}'/r, 'public') . q{;
		SELECT pg_get_function_result('tenant.run'::regproc), pg_advisory_xact_lock(2)::text;
		SELECT nullif(''::text, '')::jsonb;} . sprintf($call, 'tenant'));

	wait_for { ask($node, 'SELECT count(*) FROM pg_locks WHERE NOT granted') } 'the call';
	answer($admin, 'DROP SCHEMA tenant CASCADE; SELECT pg_advisory_unlock(1)');
	like(($caller->())[1], qr/ERROR:  42883/, $call =~ s/\(.*//r);
}

ask($node, q{SELECT xqueue('once', 'g', '{"max_deliveries": 1}'), xadd('once', '{"n": 1}')});
answer($admin, 'SELECT pg_advisory_lock(1)');

my $worker = background($node, q{SET stream.test_point = 'pause-unlocked';
	CALL work('once', 'g', 'run')});

wait_for { ask($node, 'SELECT count(*) FROM pg_locks WHERE NOT granted') } 'the read';
answer($admin, "DROP FUNCTION run; CREATE FUNCTION $function; SELECT pg_advisory_unlock(1)");
is(($worker->())[0], '1|0', 'the new function does the job');
$admin->quit;

done_testing();
