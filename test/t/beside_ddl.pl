# Checkpoints, xhandle and background work beside DROP EXTENSION and ALTER DATABASE.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StandbyTest qw(pause_at);
use StreamTest;
use Test::More;

my $node = primary_node('main');
my $add = q{SELECT xadd('s', '{"n": 1}');};

# The old extension's commit numbers are ahead of the new one's.
ask($node, $add x 5);
my $checkpoint = pause_at($node, 'round-changed', 'CALL fold()');

ask($node, "DROP EXTENSION stream; CREATE EXTENSION stream; $add");
like(($checkpoint->())[1], qr/55000: streams were closed/, 'a checkpoint ends with its extension');
ask($node, $add);
$node->restart;
is(ask($node, q{SELECT count(*) FROM xrange('s')}), 2, 'and leaves the tables of the next alone');

my $admin = session($node);

for my $case ([ 'ALTER DATABASE postgres CONNECTION LIMIT 50', '' ],
	[ 'SAVEPOINT trial; ALTER DATABASE postgres RENAME TO other', '0A000' ])
{
	my ($command, $result) = @$case;

	is(answer($admin, "BEGIN; $command"), $result, $command);
	ask($node, q{SELECT xdrop('later'); SELECT xadd('later', '{"n": 1}', delay => '1 ms')});
	ok((wait_for { ask($node, q{SELECT xlen('later')}) } 'the delayed entry'),
		'background work goes on while its transaction is open');
	answer($admin, 'ROLLBACK');
}

# A handler that always has a job must leave a database that is closed.
ask($node, 'CREATE ROLE app LOGIN; CREATE DATABASE closing OWNER app');
ask($node, q{CREATE EXTENSION stream; GRANT INSERT ON streams TO app;
	GRANT EXECUTE ON FUNCTION xhandle TO app; SET ROLE app;
	CREATE FUNCTION again(job job) RETURNS void LANGUAGE sql
		AS $$ SELECT stream.xadd('endless', '{"n": 1}') $$;
	SELECT xqueue('endless', 'g'), xhandle('endless', 'g', 'again'), xadd('endless', '{"n": 1}')},
	'closing');
my $handler = q{SELECT pid FROM pg_stat_activity WHERE usename = 'app' LIMIT 1};

ask($node, 'CREATE ROLE stranger CREATEDB');
for my $case ([ stranger => 'ALTER DATABASE closing RENAME TO mine' ],
	[ stranger => 'ALTER DATABASE closing ALLOW_CONNECTIONS false' ],
	[ stranger => 'CREATE DATABASE mine TEMPLATE closing' ],
	[ app => 'ALTER DATABASE closing RENAME TO mine' ])
{
	my ($role, $command) = @$case;
	my $pid;

	wait_for { $pid = ask($node, $handler) } 'the handler';
	answer($admin, "SET ROLE $role");
	is(answer($admin, $command), '42501', "$role may not $command");
	is(ask($node, "SELECT count(*) FROM pg_stat_activity WHERE pid = $pid"), 1,
		'and the handler keeps its process');
}
answer($admin, 'RESET ROLE');
for my $option ('ALLOW_CONNECTIONS false', 'CONNECTION LIMIT 0')
{
	my $pid;

	wait_for { $pid = ask($node, $handler) } 'the handler';
	my $connected = "SELECT count(*) FROM pg_stat_activity WHERE pid = $pid";

	ask($node, "ALTER DATABASE closing $option");
	ok((wait_for { !ask($node, $connected) } 'its end'), "$option ends a handler's process");
	ask($node, 'ALTER DATABASE closing ALLOW_CONNECTIONS true CONNECTION LIMIT -1');
}
ask($node, 'DROP DATABASE closing');

ask($node, q{SELECT xqueue('jobs', 'g')});
answer($admin, 'BEGIN; LOCK handler');
my $caller = background($node, q{SELECT xhandle('jobs', 'g', NULL)});
my $waiting = q{SELECT count(*) FROM pg_locks WHERE mode = 'ShareRowExclusiveLock' AND NOT granted};

wait_for { ask($node, $waiting) } 'xhandle';
is(answer($admin, 'DROP EXTENSION stream; COMMIT'), '', 'the extension is dropped');
like(($caller->())[1], qr/55000: the extension was dropped/, 'which a waiting xhandle reports');
$admin->quit;

done_testing();
