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

ask($node, q{SELECT xqueue('jobs', 'g')});
answer($admin, 'BEGIN; LOCK handler');
my $caller = background($node, q{SELECT xhandle('jobs', 'g', NULL)});
my $waiting = q{SELECT count(*) FROM pg_locks WHERE mode = 'ShareRowExclusiveLock' AND NOT granted};

wait_for { ask($node, $waiting) } 'xhandle';
is(answer($admin, 'DROP EXTENSION stream; COMMIT'), '', 'the extension is dropped');
like(($caller->())[1], qr/55000: the extension was dropped/, 'which a waiting xhandle reports');
$admin->quit;

done_testing();
