# A transaction near the size of stream.memory waits for checkpoints if they can make room for it,
# and otherwise neither waits nor starts any.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StandbyTest qw(pause_at);
use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "search_path = 'public, stream'\nstream.memory = 32MB");

ask($node, 'CREATE ROLE app; GRANT INSERT ON streams TO app; CREATE DATABASE other');
ask($node, q{CREATE EXTENSION stream; GRANT INSERT ON streams TO app}, 'other');

sub sql { return ask($node, "SET ROLE app; $_[0]", $_[1]) }

# The statement that appends so many entries of 1 kB.
sub append
{
	my ($key, $count) = @_;

	return qq{SELECT count(xadd('$key', fields('v', repeat('x', 1000))))
		FROM generate_series(1, $count)};
}

sub error_of { return sqlstate($node, "SET ROLE app; $_[0]") }

sql(q{SELECT xdeclare('import'), xdeclare('audit'); RESET ROLE; CALL fold()});

# The checkpoint frees less than a sixteenth of what this needs, but all that it lacks.
sql(append('audit', 1500));
is(error_of('BEGIN; ' . append('import', 14_800) . q{; PREPARE TRANSACTION 'import';
	ROLLBACK PREPARED 'import'}), '', 'PREPARE waits for a small checkpoint that is enough');

SKIP:
{
	skip 'a few kB are enough to claim a stream', 1 if $ENV{SMALL_BATCH};    # see STREAM_BYTES

	my $savepoints = q{DO $$ BEGIN
		FOR n IN 1..500 LOOP
			BEGIN
				PERFORM xadd('audit', fields('n', n));
			EXCEPTION WHEN unique_violation THEN
			END;
		END LOOP;
	END $$};
	my $import = append('import', 30_000);

	sql(q{BEGIN; SELECT xadd('audit', '{"n": 0}'); PREPARE TRANSACTION 'open'});
	is(error_of("SET lock_timeout = '10s'; BEGIN; $savepoints; $import; COMMIT"),
		'', 'an import does not wait for a stream to which it appends a few kB in savepoints');
	sql(q{ROLLBACK PREPARED 'open'});
}

# A checkpoint of the other database could free a few entries, but no uncommitted deletion.
sql(q{SELECT count(xadd('log', '{"a": 1}', n || '-0')) FROM generate_series(1, 130000) n;
	RESET ROLE; CALL fold()}, 'other');
sql(q{BEGIN;
	SELECT xdel('log', array(SELECT (n || '-0')::streamid FROM generate_series(1, 130000) n));
	PREPARE TRANSACTION 'deletion'}, 'other');
for my $case ([ 14_000, 'at its commit' ], [ 26_000, 'while it appends' ])
{
	my ($count, $when) = @$case;
	my $last_round = 'SELECT last_round FROM folds';

	ask($node, 'CALL fold()', $_) for qw(postgres other);
	sql(append('log', 10), 'other');
	my $before = ask($node, $last_round, 'other');

	is(sql(append('import', $count)), $count, "a transaction that lacks room $when commits");
	is(ask($node, $last_round, 'other'), $before, 'without a checkpoint of another database');
}

sql(q{ROLLBACK PREPARED 'deletion'}, 'other');

# Nothing behind an open producer can be saved.  A small transaction cannot become large instead, so
# it waits even for a checkpoint of a few entries, during which that producer may end.
my $waits = q{SELECT count(*) FROM pg_stat_activity
	WHERE query LIKE '%generate_series%' AND wait_event IN ('Extension', 'StreamMemory')};

# The second size reserves more than a sixteenth of the memory, but appends less.
for my $count (500, 1500)
{
	my $import = append('import', $count);

	sql(q{SELECT xdrop('import'), xdrop('audit'); SELECT xdeclare('import'), xdeclare('audit')});
	ask($node, 'CALL fold()', $_) for qw(postgres other);
	my $open = session($node, q{BEGIN; SELECT xadd('import', '{"n": 0}')});

	wait_for { error_of($import) eq '53200' } 'a full memory';
	my $checkpoint =
	  pause_at($node, 'round-changed', q{SELECT xadd('audit', '{"n": 1}'); CALL fold()});
	my $producer = background($node, "SET ROLE app; $import; SELECT 'done'", go_on => 1);

	wait_for { $producer->('peek') || ask($node, $waits) } 'the producer';
	answer($open, 'COMMIT');
	$open->quit;
	$checkpoint->();
	is_deeply([ $producer->() ], [ "$count\ndone", '' ], "$count entries wait, and then commit");
}

done_testing();
