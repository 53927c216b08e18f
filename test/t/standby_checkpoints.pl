# A standby while the primary checkpoints its streams: old snapshots, running scans, too little
# memory, and conflicts with WAL replay.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StandbyTest;
use StreamTest;
use Test::More;

my $primary = primary_node('primary');
ask($primary, q{
	CREATE TABLE made (n int);
	CREATE PROCEDURE make(count int) LANGUAGE sql AS $$
		WITH i AS (INSERT INTO made SELECT generate_series(1, count) RETURNING n)
		SELECT count(xadd('s', fields('n', n, 'pad', repeat('x', 200)))) FROM i $$;
	CALL make(1)});

# Without workers, only the reads of this test run passes.
my $standby = standby_node($primary, 'standby', q{
	stream.max_workers = 0
	stream.memory = '8MB'
	max_standby_streaming_delay = -1});
my $both = q{SELECT xlen('s'), (SELECT count(*) FROM xrange('s')), (SELECT count(*) FROM made)};
my $repeatable = 'BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1';

# --- old snapshots ---

my $old = session($standby, $repeatable);
ask($primary, 'CALL make(2)');
replay($primary, $standby);
is(ask($standby, $both), '3|3|3', 'a read sees the entries of the rows that it sees');
is(answer($old, $both), '1|1|1', 'an older snapshot sees no entry without its row');
ask($primary, 'CALL fold()');
replay($primary, $standby);
is(ask($standby, $both), '3|3|3', 'the stream is rebuilt from its state');
is(answer($old, $both), '1|1|1', 'the older snapshot stays exact');

ask($primary, 'CALL make(4); CALL fold()');
replay($primary, $standby);
is(ask($standby, $both), '7|7|7', 'rows that were truncated unseen come with the state');
is(answer($old, $both), '72000', 'a snapshot whose journal is gone is refused');
is(answer($old, "ROLLBACK; $both"), '7|7|7', 'the next one works');

answer($old, $repeatable);
ask($primary, q{ALTER SYSTEM SET stream.fold_size = '64kB'; SELECT pg_reload_conf()});
wait_for { ask($primary, 'SHOW stream.fold_size') eq '64kB' } 'the reload';
my $round = ask($primary, 'SELECT last_round FROM folds');
ask($primary, 'CALL make(1000)');
wait_for { ask($primary, 'SELECT last_round FROM folds') ne $round } 'a background checkpoint';
ask($primary, q{ALTER SYSTEM SET stream.fold_size = 0; SELECT pg_reload_conf()});
replay($primary, $standby);
is(ask($standby, $both), '1007|1007|1007', 'after a background checkpoint');
is(answer($old, $both), '7|7|7', 'its rows are still there, so the older snapshot stays exact');
answer($old, 'COMMIT');

# No pass ever finds this stream.
ask($primary, q{SELECT xadd('brief', fields('n', 1))});
replay($primary, $standby);
answer($old, $repeatable);
ask($primary, q{SELECT xdrop('brief')});
replay($primary, $standby);
is(ask($standby, q{SELECT xexists('brief')}), 'f', 'a stream has come and gone');
is(answer($old, q{SELECT xexists('brief'), xlen('brief')}), 't|1', 'a snapshot in between sees it');
answer($old, 'COMMIT');

# --- running scans ---

# The scan's first batch is small; the segment rows behind it are deleted by a checkpoint.
ask($primary, 'CALL make(9000); CALL fold()');
replay($primary, $standby);
answer($old, q{BEGIN; DECLARE c CURSOR FOR SELECT 1 FROM xrange('s'); FETCH 1 FROM c});
is(answer($old, q{SELECT count(*) FROM pg_locks l JOIN pg_class c ON c.oid = l.relation
				  WHERE l.pid = pg_backend_pid() AND c.relnamespace = 'stream'::regnamespace}),
	0, 'a reader keeps no lock on the tables of the extension');
ask($primary, q{SELECT xtrim('s', 10); DELETE FROM made});
replay($primary, $standby);
ask($standby, $both);
ask($primary, 'CALL fold()');
replay($primary, $standby);
is(scalar(split /\n/, answer($old, 'FETCH ALL FROM c')),
	10006, 'a scan still finds the segment rows that a checkpoint has deleted');
answer($old, 'COMMIT');

# Here the standby does not even know of the trim when it reads the segment table.
ask($primary, 'CALL make(9000); CALL fold()');
replay($primary, $standby);
answer($old, "$repeatable; SELECT xlen('s')");
ask($primary, q{SELECT xtrim('s', 1000)});
my $resume = pause_at($primary, 'round-covered', 'CALL fold()');
replay($primary, $standby);
is(answer($old, q{SELECT count(*) FROM xrange('s')}), 9010, 'also before it knows of the trim');
answer($old, 'COMMIT');
$resume->();

# --- interrupted passes ---

for my $point (qw(pass-row pass-rebuilt))
{
	ask($primary, q{
		SELECT xadd('short', '{"a":1}'); SELECT xtrim('s', 0); DELETE FROM made; CALL make(3);
		CALL fold(); CALL make(1); CALL make(1)});
	replay($primary, $standby);
	is(sqlstate($standby, "SET stream.test_point = 'error:$point'; $both"), 'P0001', $point);
	ask($primary, q{SELECT xdrop('short')});
	replay($primary, $standby);
	is(logical_state($standby), logical_state($primary), 'the next pass completes the work');
	is(ask($standby, 'SELECT stream FROM streams'), 's', 'and notices the drop');
}

# --- too little memory ---

my $large = q{SELECT count(xadd('large', fields('v', repeat('x', 1000))))
			  FROM generate_series(1, 10000)};
ask($primary, q{SELECT count(xadd('large', fields('v', repeat('x', 1000))))
				FROM generate_series(1, 1000)});
replay($primary, $standby);
answer($old, q{BEGIN; DECLARE c CURSOR FOR SELECT 1 FROM xrange('large'); FETCH 1 FROM c});
ask($primary, "$large; CALL make(1)");
replay($primary, $standby);
is(sqlstate($standby, q{SELECT xlen('large')}), '53200', 'a stream that does not fit is refused');
is(answer($old, 'FETCH ALL FROM c'), '53200', 'also in the middle of a scan');
is(ask($standby, q{SELECT status, reason FROM health WHERE stream = 'large'}),
	'unknown|not loaded', 'and stream.health says so');
answer($old, 'ROLLBACK');
is(ask($standby, $both), '6|6|6', 'the others go on');
is(ask($standby, 'SELECT stream FROM streams'), 's', 'views leave it out');
is(ask($standby, 'SELECT * FROM standby'), 'f|1|', 'stream.standby reports it');
ask($primary, 'CALL fold()');
replay($primary, $standby);
is(ask($standby, q{SELECT count(*) FROM xrange('large')}), 11000, 'a checkpoint brings it back');
is(ask($standby, 'SELECT * FROM standby'), 't|0|', 'and the standby is ready again');

# --- replay ---

# The commit of a truncation is delayed, so replay keeps its lock on the journal table.
$resume = pause_at($primary, 'journal-emptying', 'CALL make(1); CALL fold()');
replay($primary, $standby);
ask($standby, q{ALTER SYSTEM SET recovery_min_apply_delay = '1h'});
$standby->restart;
$resume->();
ask($primary, 'CALL make(1)');
wait_for {
	ask($standby, q{SELECT count(*) FROM pg_locks WHERE mode = 'AccessExclusiveLock'}) > 0
} 'the lock of the truncation';
is(ask($standby, "SET statement_timeout = '30s'; $both; SELECT count(*) FROM folds"),
	"7|7|7\n1", 'a delayed standby answers while a journal table is locked');
ask($standby, 'ALTER SYSTEM RESET recovery_min_apply_delay; SELECT pg_reload_conf()');
replay($primary, $standby);
is(ask($standby, $both), '8|8|8', 'and catches up');

ask($standby, 'SELECT pg_wal_replay_pause()');
wait_for { ask($standby, 'SELECT pg_get_wal_replay_pause_state()') eq 'paused' } 'the pause';
ask($primary, 'CALL make(1)');
is(ask($standby, $both), '8|8|8', 'reads answer while replay is paused');
ask($standby, 'SELECT pg_wal_replay_resume()');
replay($primary, $standby);

# Replay would wait for this reader for ever, and the reader for replay.
my $reader = background($standby, q{SELECT count(*) FROM xread('s', '$', block => '0')});
my $waiter = background($standby, q{CALL xwait('s', '$')});
wait_for { ask($standby, q{SELECT count(*) FROM activity WHERE state = 'waiting'}) == 2 } 'readers';
ask($primary, 'DELETE FROM made; VACUUM (TRUNCATE false) made');
replay($primary, $standby);
is_deeply([ $reader->() ], [ 0, '' ], 'a blocked xread gives way to replay');
ask($primary, 'CALL make(1)');
like(($waiter->())[0], qr/^t\|/, 'xwait holds no snapshot, and has waited on');

# --- promotion of a standby that is too small ---

ask($primary, $large);
replay($primary, $standby);
is(ask($standby, 'SELECT promotable FROM standby'), 'f', 'the standby is too small');
my $state = logical_state($primary);
$primary->stop;
promote($standby);
is(sqlstate($standby, q{SELECT xadd('s', '{"a":1}')}), '53200', 'promoted, it refuses all streams');
$standby->append_conf('postgresql.conf', "stream.memory = '64MB'");
$standby->restart;
is(logical_state($standby), $state, 'with more memory, nothing is lost');

done_testing();
