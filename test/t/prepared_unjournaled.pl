# A committed prepared transaction cannot be moved to the journal, as on a full disk.  Its streams
# stay readable, and nothing that builds on it is stored before it.
use strict;
use warnings FATAL => 'all';
use NodeTest qw(ask session answer);
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

# The test point is the full disk: it fails every attempt, those of workers too.
my $node = stream_node('main', conf => q{
	search_path = 'public, stream'
	stream.fold_size = 0
	stream.test_point = 'error:finish-deleted'});
my $room = q{SET stream.test_point = '';};
my $jobs = 0;

sub prepare
{
	$jobs++;
	return ask($node, qq{BEGIN; INSERT INTO job VALUES ($jobs);
		SELECT xadd(key, fields('n', $jobs))
		FROM unnest('{@{[ join ',', 'jobs', @_ ]}}'::text[]) key;
		PREPARE TRANSACTION 'p'});
}

sub commit { return ($node->psql('postgres', q{COMMIT PREPARED 'p'}))[2]; }
sub unfinished { return ask($node, 'SELECT count(DISTINCT xid) FROM prepared'); }

sub crash
{
	$node->stop('immediate');
	return $node->start;
}

my $reads = q{SELECT count(*), xlen('jobs'), (SELECT count(*) FROM xread('jobs', '0')) FROM job};
ask($node, q{CREATE TABLE job (n int);
	SELECT xgroup_create('jobs', 'g', mkstream => true), xdeclare('large'), xdeclare('other')});

# --- reads

prepare('large');
my $old = session($node, 'BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
my $reader = background($node, q{SELECT count(*) FROM xread('jobs', '0', block => '0')});
wait_for { ask($node, q{SELECT count(*) FROM activity WHERE state = 'waiting'}) == 1 } 'the reader';
like(commit(), qr/WARNING:  could not move/, 'COMMIT PREPARED warns');
is(($reader->())[0], 1, 'a blocked reader gets the entry');
is(ask($node, $reads), '1|1|1', 'so do all other reads');
is(answer($old, $reads), '0|0|0', 'except with an older snapshot');
$old->quit;
wait_for { ask($node, q{SELECT max(failures) > 0 FROM tasks WHERE task = 'prepared'}) eq 't' }
  'the failure in stream.tasks';
crash();
is(ask($node, $reads), '1|1|1', 'also after a crash');

# --- writes

my $consume = q{SELECT count(*) FROM xconsume('jobs', 'g', 'c', count => 100);};
is(sqlstate($node, $consume), 'P0001', 'a change to the stream fails like the finish');
is(sqlstate($node, "SET lock_timeout = '50ms'; BEGIN; $consume PREPARE TRANSACTION 'q'"), '55P03',
	'and cannot be prepared');
is(sqlstate($node, q{SELECT xadd('other', '{"n":0}')}), '', 'other streams can be changed');
is(sqlstate($node, q{SELECT xdrop('large')}), '', 'and its streams can be dropped');
is(unfinished(), 1, 'all that before the finish');

is(ask($node, $room . $consume), 1, 'once there is room, a consumer commits');
is(unfinished(), 0, 'and has finished the transaction');
crash();
is(ask($node, "$reads; SELECT acked, lag FROM groups; SELECT * FROM xcheck()"), "1|1|1\n1|0",
	'the journal has both, in order');

# --- checkpoints

ask($node, q{CALL fold(); SELECT xgroup_createconsumer('jobs', 'g', 'd')});
prepare();
my $gate = session($node, 'SELECT pg_advisory_lock(0)');
my $fold = background($node, q{SET stream.test_point = 'pause:fold-rows'; CALL fold()});
my $folder = q{FROM pg_stat_activity WHERE query LIKE 'CALL fold%' AND backend_xid IS NOT NULL};
wait_for { ask($node, "SELECT wait_event $folder") eq 'advisory' } 'the checkpoint';
commit();
is(ask($node, $reads), '2|2|2', 'a transaction is applied during a checkpoint');
$gate->quit;
wait_for { ask($node, "SELECT wait_event_type $folder") eq 'Extension' } 'its wait';
ask($node, "SELECT pg_cancel_backend(pid) $folder");
like(($fold->())[1], qr/57014/, 'which waits for the finish');

my $last_round = ask($node, 'SELECT last_round FROM folds');
$node->append_conf('postgresql.conf', "stream.fold_size = '64kB'");
$node->reload;
wait_for {
	ask($node, q{SELECT count(xadd('other', fields('v', md5(n::text))))
		FROM generate_series(1, 2000) n});
	ask($node, 'SELECT last_round FROM folds') ne $last_round
} 'a background checkpoint';
like(ask($node, 'SELECT held_by FROM folds'), qr/a commit is under way/, 'a later one skips it');
crash();
is(ask($node, "$reads; SELECT * FROM xcheck()"), '2|2|2', 'so a restart applies it once');

# --- a worker finishes it, while a transaction waits to be prepared

my $preparing = background($node, "BEGIN; $consume PREPARE TRANSACTION 'q'");
my $waiting = q{SELECT count(*) FROM pg_stat_activity WHERE query LIKE 'PREPARE%'};
wait_for { ask($node, $waiting) == 1 } 'PREPARE TRANSACTION';
$node->append_conf('postgresql.conf', "stream.test_point = ''");
$node->reload;
is_deeply([ $preparing->() ], [ 1, '' ], 'PREPARE TRANSACTION waits for a worker to finish it');
crash();
is(ask($node, "COMMIT PREPARED 'q'; $reads; SELECT acked, lag FROM groups"), "2|2|2\n2|0",
	'and commits after a crash');

# --- the finish does not fail, but waits

prepare();
my $locker = session($node, 'BEGIN; LOCK journal_0, journal_1 IN SHARE MODE');
my $committing = background($node, q{COMMIT PREPARED 'p'});
wait_for { ask($node, 'SELECT count(*) FROM job') == 3 } 'the commit';
is(ask($node, $reads), '3|3|3', 'reads go on while the journal is locked');
$locker->quit;
is(($committing->())[1], '', 'and the finish follows');
wait_for { unfinished() == 0 } 'the finish';
ask($node, 'CALL fold()');
crash();
is(ask($node, "$reads; SELECT * FROM xcheck()"), '3|3|3', 'a checkpoint then saves it');

done_testing();
