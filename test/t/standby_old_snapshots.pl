# Some entries reach a standby without a slot in the ring buffer.  Newer commits must not hide them.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use OldSnapshots;
use StandbyTest;
use StreamTest;
use Test::More;

my $node = snapshot_node('8MB');

as_app($node, q{SELECT xdeclare('s')});
my $horizon = snapshot($node);    # prevents recovery conflicts, and truncations of the journal
my $slow = session($node, q{SET ROLE app; BEGIN; SELECT add('s', 1, 0)});

as_app($node, q{CALL commits('s', 10)});
ask($node, 'CALL fold()');

# Only reads run passes, so the test decides which changes share one.
my $standby = standby_node($node, 'standby', 'stream.max_workers = 0');

sub replayed
{
	my ($sql) = @_;

	as_app($node, $sql);
	return replay($node, $standby);
}

# Takes a snapshot that runs no pass until there are newer commits.  $first makes the first one.
sub overtaken_snapshot
{
	my ($commits, $first) = @_;

	replay($node, $standby);
	my $session = snapshot($standby);

	$first->() if $first;
	replayed("CALL commits('s', $commits)");
	ask($standby, q{SELECT xlen('s')});
	return $session;
}

my $old = overtaken_snapshot(4, sub { $slow->query_safe('COMMIT') });

sees($old, 's', 10, 'entries of the first load, above an unseen one');
$_->quit for $old, $slow;

# The oldest transaction commits first, but has the higher ids and the later journal row.
my $oldest = session($node, 'SET ROLE app; BEGIN; SELECT pg_current_xact_id()');
my $commit = pause_at($node, 'xact-journaled', q{SELECT add('s', 1, 0)});

$oldest->query_safe(q{SELECT add('s', 5, 0); COMMIT});
$oldest->quit;
$old = overtaken_snapshot(299, $commit);
sees($old, 's', 20, 'entries that every snapshot sees');
$_->quit for $old, $horizon;

as_app($node, q{CALL commits('s', 10)});
my $journal = '(SELECT num FROM journal_0 UNION ALL SELECT num FROM journal_1) j';
my $unread = ask($node, "SELECT max(num) FROM $journal");

wait_for {
	ask($node, q{SELECT xadd('other', '{"v": 1}'); CALL fold()});
	ask($node, "SELECT count(*) FROM $journal WHERE num BETWEEN 1 AND $unread") == 0
} 'the truncation';
$horizon = snapshot($node);
$old = overtaken_snapshot(5);
sees($old, 's', 330, 'entries whose journal rows the standby has missed');
replayed(q{CALL commits('s', 300)});
is(ask($standby, q{SELECT xlen('s')}), 635, 'a new snapshot sees later commits');
sees($old, 's', 330, 'and the old one passes them in few steps');
$old->quit;

my $before = snapshot($standby);

as_app($node, q{SELECT add('s', 1200, 10000)});
$old = overtaken_snapshot(5);
sees($old, 's', 1835, "a large transaction's entries");
is(tried($before, q{SELECT xlen('s')}), 635, 'a snapshot from before it rebuilds');
$before->quit;

replayed(q{CALL commits('s', 300)});
ask($standby, q{SELECT xlen('s')});
ask($node, 'CALL fold()');
as_app($node, q{BEGIN; SELECT add('s', 1, 0); PREPARE TRANSACTION 'early';
	BEGIN; SELECT add('s', 1, 0); PREPARE TRANSACTION 'late'; CALL commits('s', 2)});
my $later = overtaken_snapshot(300);

sees($old, 's', 1835, 'a checkpoint that brings nothing new adds no steps');
replayed(q{COMMIT PREPARED 'early'});
is(ask($standby, q{SELECT xlen('s')}), 2443, 'a prepared transaction commits');
sees($later, 's', 2142, 'and hides no entry above its own');

promote($standby);
as_app($standby, q{CALL commits('s', 300); COMMIT PREPARED 'late'; CALL commits('s', 300)});
sees($old, 's', 1835, 'a snapshot outlasts the promotion');
sees($later, 's', 2142, 'and the commit of a recovered transaction');
is(ask($standby, q{SELECT xlen('s'), wrong('s')}), '3044|', 'a new snapshot sees everything');
$_->quit for $old, $later, $horizon;

done_testing();
