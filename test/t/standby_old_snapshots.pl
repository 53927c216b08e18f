# Some entries reach a standby without a slot in the ring buffer.  Newer commits must not hide them.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use OldSnapshots;
use StandbyTest;
use StreamTest;
use Test::More;

my $node = snapshot_node('8MB');

as_app($node, q{CALL commits('s', 10)});
ask($node, 'CALL fold()');

# Only reads run passes, so the test decides which changes share one.
my $standby = standby_node($node, 'standby',
	"stream.max_workers = 0\nhot_standby_feedback = on\nmax_standby_streaming_delay = -1");

sub replayed
{
	my ($sql) = @_;

	as_app($node, $sql);
	return replay($node, $standby);
}

# Takes a snapshot that runs no pass until there are newer commits.
sub overtaken_snapshot
{
	my ($commits) = @_;

	replay($node, $standby);
	my $session = snapshot($standby);

	replayed("CALL commits('s', $commits)");
	ask($standby, q{SELECT xlen('s')});
	return $session;
}

my $old = overtaken_snapshot(5);

sees($old, 's', 10, 'entries of the first load');
$old->quit;

as_app($node, q{CALL commits('s', 5)});
$old = overtaken_snapshot(300);
sees($old, 's', 20, 'entries that every snapshot sees');
$old->quit;

as_app($node, q{CALL commits('s', 10)});
ask($node, 'CALL fold()');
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
is(tried($before, q{SELECT xlen('s')}), 72000, 'a snapshot from before it is refused');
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
$_->quit for $old, $later;

done_testing();
