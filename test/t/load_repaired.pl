# Loads after a manual repair: commit numbers stay unique, and background work starts.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StreamTest;
use Test::More;

my $node = primary_node('main');
my $add = q{SELECT xadd('s', '{"n": 1}');};

ask($node, q{
	CREATE TABLE done(id streamid);
	CREATE FUNCTION run(job job) RETURNS void LANGUAGE sql
		AS 'INSERT INTO public.done VALUES (job.id)';
	SELECT xdeclare('other')});
ask($node, $add x 2);

# A checkpoint that cannot save one stream saves the others, and keeps the journal.
my $holder = session($node, q{BEGIN; SELECT xdrop('other')});

ask($node, 'CALL fold()');
$holder->quit;
is( ask($node, q{SET stream.repair = on;
		DELETE FROM journal_0 WHERE num = (SELECT max(num) FROM journal_0) RETURNING true}),
	't', 'the last commit is deleted from the journal');
$node->restart;
is(ask($node, q{SELECT xlen('s')}), 2, 'but the state has it');
ask($node, $add);
$node->restart;
is(ask($node, q{SELECT xlen('s')}), 3, 'the next commit is replayed');

# A worker gives up on a corrupt row, so after the repair it is a session that loads.
my $negate = q{SET stream.repair = on; UPDATE catalog SET id = -id WHERE name = 'other'};

ask($node, qq{SELECT xqueue('jobs', 'g'); SELECT xhandle('jobs', 'g', 'run'); $negate});
$node->restart;
$node->wait_for_log(qr/stored streams are corrupt/);
ask($node, $negate);
$holder = session($node, 'BEGIN; LOCK handler');
is(sqlstate($node, q{SET lock_timeout = '10ms'; SELECT xlen('s')}),
	'55P03', 'a load is cancelled in its last step');
$holder->quit;
ask($node, q{SELECT xadd_json('jobs', '{}')});
ok((wait_for { ask($node, 'SELECT count(*) FROM done') } 'the job'), 'handlers start nevertheless');

# Checking the tables' columns must not make a load wait for one that it does not read.
$node->append_conf('postgresql.conf', 'stream.max_workers = 0');
$node->restart;
$holder = session($node, 'BEGIN; LOCK default_privilege');
is(ask($node, q{SET lock_timeout = '1s'; BEGIN READ ONLY; SELECT xlen('s')}),
	3, 'a read-only load passes over a locked table');
$holder->quit;

done_testing();
