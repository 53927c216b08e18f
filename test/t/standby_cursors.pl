# A cursor on a standby never passes an id that the primary can still commit, and is not left stuck
# by a rollback or a crash there.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StandbyTest;
use StreamTest;
use Test::More;

my $primary = primary_node('primary');
ask($primary, q{SELECT xdeclare('other')});
my $standby = standby_node($primary, 'standby');

sub add
{
	my ($key, $n) = @_;

	return "SELECT xadd('$key', fields('n', $n));";
}

sub read_now
{
	my ($key) = @_;

	return ask($standby, "SELECT string_agg(fields->>'n', ' ') FROM xread('$key', '0')");
}

sub cursor
{
	my ($key) = @_;

	replay($primary, $standby);
	return read_now($key);
}

# Entry 1 is committed, entry 2 is reserved by the session that is returned, entry 3 is committed.
sub hold
{
	my ($key) = @_;

	ask($primary, add($key, 1));
	my $holder = session($primary, 'BEGIN; SAVEPOINT s;' . add($key, 2));
	ask($primary, add($key, 3));
	return $holder;
}

my $holder = hold('commit');
is(cursor('commit'), '1', 'a cursor stops before an open transaction');
is(ask($standby, q{SELECT xlen('commit'), xtail('commit') = min(id) FROM xrange('commit')}),
	'2|t', 'ranges do not, and $ is below the reservation');
is(ask($standby, q{SELECT xid, pid IS NULL FROM activity WHERE stream = 'commit'}),
	answer($holder, 'SELECT pg_current_xact_id()::xid') . '|t', 'stream.activity shows its xid');
answer($holder, 'COMMIT');
is(cursor('commit'), '1 2 3', 'and goes on after its commit');

$holder = hold('rollback');
is(cursor('rollback'), '1', 'held');
answer($holder, 'ROLLBACK');
is(cursor('rollback'), '1 3', 'a rollback frees the cursor');

$holder = hold('savepoint');
answer($holder, 'ROLLBACK TO s');
ask($primary, add('savepoint', 4));
is(cursor('savepoint'), '1 3 4', 'after ROLLBACK TO, the next commit frees it');
answer($holder, add('savepoint', 5));
ask($primary, add('savepoint', 6));
is(cursor('savepoint'), '1 3 4', 'the same transaction holds it again');
answer($holder, 'COMMIT');
is(cursor('savepoint'), '1 3 4 5 6', 'until it commits');

# The journal row that named the holder is gone, so the state must name it.
$holder = hold('checkpoint');
ask($primary, 'CALL fold()');
is(cursor('checkpoint'), '1', 'a stream checkpoint keeps the hold');
$standby->restart;
is(read_now('checkpoint'), '1', 'so does a restart of the standby');
is(ask($_, 'SELECT * FROM xcheck()'), '', 'such a state is sound') for $primary, $standby;
answer($holder, 'COMMIT');
is(cursor('checkpoint'), '1 2 3', 'its entry arrives');

# The holder is the newest transaction and has written no WAL.  No other commit may follow.
ask($primary, add('unknown', 1));
my $writer = session($primary, 'BEGIN; SELECT pg_current_xact_id()');
$holder = session($primary, 'BEGIN;' . add('unknown', 2));
answer($writer, add('unknown', 3) . 'COMMIT');
replay_flushed($primary, $standby);
is(read_now('unknown'), '1', 'a holder that is younger than the writer is known');
answer($holder, 'COMMIT');
is(cursor('unknown'), '1 2 3', 'and its entry arrives');

# More holders than fit into the buffer on the stack.
ask($primary, add('many', 0));
my $gate = session($primary, 'SELECT pg_advisory_lock(1)');
my @many = map {
	background($primary, 'BEGIN;' . add('many', 1) . 'SELECT pg_advisory_lock_shared(1); COMMIT')
} 1 .. 70;
wait_for { ask($primary, q{SELECT count(*) FROM activity WHERE reserved > 0}) == 70 } 'holders';
ask($primary, add('many', 2));
is(cursor('many'), '0', '70 transactions hold a cursor');
is(ask($standby, q{SELECT count(*) FROM activity WHERE stream = 'many'}), 70, 'all are known');
$gate->quit;
$_->() for @many;
is(cursor('many'), join(' ', 0, (1) x 70, 2), 'and all arrive');

# Commits that queue behind a hung one still have their reservations, but need not be named.
ask($primary, add('queued', 0));
my $resume = pause_at($primary, 'xact-journaled', add('queued', 1));
ask($primary, add('queued', 2) x 200);
is(ask($primary, q{
	SELECT max(size) - min(size) < 10 FROM (
		SELECT num, length(bytes) AS size FROM journal_0 UNION ALL
		SELECT num, length(bytes) FROM journal_1 ORDER BY num DESC NULLS LAST LIMIT 200) j}),
	't', 'journal rows do not grow behind a hung commit');
is(cursor('queued'), '0', 'it holds the cursor');
$resume->();
is(cursor('queued'), join(' ', 0, 1, (2) x 200), 'and then all arrive');

# --- blocked readers ---

sub blocked
{
	my ($key, $statement) = @_;
	my $reader = background($standby, $statement);
	my $waiting = "SELECT count(*) FROM activity WHERE stream = '$key' AND state = 'waiting'";

	wait_for { ask($standby, $waiting) == 1 } 'a blocked reader';
	return $reader;
}

for my $workers (3, 0)
{
	my $key = "blocked$workers";
	my $next = "SELECT string_agg(fields->>'n', ' ') FROM xread('$key', '\$', block => '0')";

	ask($standby, "ALTER SYSTEM SET stream.max_workers = $workers; SELECT pg_reload_conf()");
	wait_for {
		$workers > 0 ||
		  ask($standby, q{SELECT count(*) FROM pg_stat_activity
						  WHERE backend_type = 'stream worker'}) == 0
	} 'the end of the workers';

	my $reader = blocked($key, $next);
	ask($primary, add($key, 0));
	is(($reader->())[0], '0', "$workers workers: a reader of a missing stream is woken");

	$reader = blocked($key, "CALL xwait('$key', '\$')");
	ask($primary, add($key, 1));
	like(($reader->())[0], qr/^t\|/, 'so is xwait');

	$holder = session($primary, 'BEGIN;' . add($key, 2));
	$reader = blocked($key, $next);
	ask($primary, add($key, 3));
	replay($primary, $standby);
	answer($holder, 'ROLLBACK');
	is(($reader->())[0], '3', 'a rollback wakes the reader behind it');
	is(ask($standby, "SELECT count(*) FROM xread('$key', '\$', block => '250 ms')"),
		0, 'a timeout ends the wait');
}

# A crash writes no abort record, and nothing is committed afterwards.
$holder = hold('crash');
is(cursor('crash'), '1', 'held');
$primary->stop('immediate');
is(read_now('crash'), '1', 'the hold stays while the primary is down');
$primary->start;
ok((wait_for { read_now('crash') eq '1 3' } 'a free cursor'), 'its recovery frees the cursor');

done_testing();
