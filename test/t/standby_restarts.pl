# A restarted primary reuses numbers that its old journal table still has.  A standby, which reads
# that table too, must not mix the old rows with the new ones.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StandbyTest;
use StreamTest;
use Test::More;

# Without workers, passes happen only where the test reads.
my $primary = primary_node('primary', conf => "stream.max_workers = 0\n");
my $add_pieces = q{SELECT xadd('docs',
	fields('body', (SELECT string_agg(md5(random()::text), '') FROM generate_series(1, 1000))))};

# The session's snapshot keeps the old table from being truncated.
sub checkpoint_and_restart
{
	my ($holder) = @_;

	ask($primary, 'CALL fold()');
	$holder->quit;
	$primary->restart;
	return;
}

# --- the number of a set of pieces ---

my $holder = session($primary, 'BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');

ask($primary, $add_pieces);
checkpoint_and_restart($holder);
ask($primary, $add_pieces);
is( ask($primary, q{SELECT count(*) FROM journal_0 JOIN journal_1 USING (piece_set, piece)
		WHERE piece_set > 0 AND piece = 0}),
	1, 'both journal tables have a set with the same number');

my $standby = standby_node($primary, 'standby');

replay($primary, $standby);
is(sqlstate($standby, q{SELECT xlen('docs')}), '', 'a standby takes the stream for sound');

# --- the number of a stream ---

ask($primary, 'CALL fold()');
replay($primary, $standby);
is(logical_state($standby), logical_state($primary), 'and has its entries');

# While a creator is open, a checkpoint does not record the later streams' numbers as used.
$holder = session($primary,
	q{BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT xadd('never', '{"is": "never"}')});
ask($primary, q{SELECT xadd('old', '{"is": "old"}')});

my $number = ask($primary, q{SELECT id FROM stream.catalog WHERE name = 'old'});

ask($primary, q{SELECT xdrop('old')});
checkpoint_and_restart($holder);
ask($primary, qq{SELECT xadd('new$_', '{"is": "new"}')}) for 1, 2;
is(ask($primary, "SELECT name FROM stream.catalog WHERE id = $number"),
	'new2', 'a new stream has the number of a dropped one');
replay($primary, $standby);
is(ask($standby, q{SELECT fields->>'is' FROM xrange('new2')}), 'new', 'but not its entries');

promote($standby);
is(logical_state($standby), logical_state($primary), 'a promotion keeps all streams');

done_testing();
