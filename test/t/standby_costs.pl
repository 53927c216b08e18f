# What must not grow on a standby: the journal blocks that a rebuild reads, the blocks of a scrape,
# and the processes that a trickle of changes starts.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use PostgreSQL::Test::Utils;
use StandbyTest;
use StreamTest;
use Test::More;
use Time::HiRes qw(clock_gettime CLOCK_MONOTONIC);

my $primary = primary_node('primary',
	conf => "stream.compression = off\nstream.test_rows = plain\nsynchronous_commit = off");

ask($primary, q{
	CREATE PROCEDURE commits(key text, count int, size int) LANGUAGE plpgsql AS $$
	BEGIN
		FOR n IN 1..count LOOP
			PERFORM xadd(key, fields('n', n, 'pad', repeat('x', size)));
			COMMIT;
		END LOOP;
	END $$;
	CALL commits('s', 1, 1)});

# Without workers, only the reads of this test run passes.
my $standby = standby_node($primary, 'standby', 'stream.max_workers = 0');

sub catch_up
{
	ask($primary, q{SET synchronous_commit = on; SELECT pg_logical_emit_message(true, 'test', '')});
	return replay_flushed($primary, $standby);
}

# The blocks of these tables that a query reads on the standby.
sub blocks
{
	my ($query, @tables) = @_;
	my $fetched = join(' + ', map { "pg_stat_get_xact_blocks_fetched('$_'::regclass)" } @tables);

	return (split /\n/, ask($standby, "BEGIN; $query; SELECT $fetched"))[-1];
}

# --- a journal that an old snapshot keeps ---

my $report = session($primary, 'BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
my $read = q{SELECT xlen('s')};
my @journals = qw(journal_0 journal_1);
my @costs;

# Each round fills 50 blocks.  The entry after the checkpoint makes the rebuild need the journal.
for (1 .. 8)
{
	ask($primary, q{CALL commits('s', 200, 1900)});
	catch_up();
	ask($standby, $read);
	ask($primary, q{CALL fold(); CALL commits('s', 1, 1)});
	catch_up();
	push @costs, blocks($read, @journals);
}
note("blocks: @costs");
cmp_ok(ask($primary, q{SELECT pg_relation_size('journal_1') / 8192}), '>', 300,
	'the journal is kept');
cmp_ok($costs[-1], '<', 120, 'a rebuild reads only the blocks of the last two checkpoints');
is(logical_state($standby), logical_state($primary), 'and finds all rows');

# Passes see these rows while the checkpoint runs, long before the rebuild that needs them.  The
# small ones land in old blocks, where VACUUM has found room, and the large one has pieces.
ask($primary, 'VACUUM journal_0, journal_1');
for my $rewrite ('', 'VACUUM FULL journal_1')
{
	my $resume = pause_at($primary, 'fold-written', q{CALL commits('s', 1, 1); CALL fold()});

	for my $size (1, 1, 100_000, 1)
	{
		ask($primary, "CALL commits('s', 3, $size)");
		catch_up();
		ask($standby, $read);
	}
	ask($primary, $rewrite) if $rewrite;
	$resume->();
	catch_up();
	is(logical_state($standby), logical_state($primary), "rows after a state are found $rewrite");
}
$report->quit;

# --- deleted segment rows ---

# Each entry is a node, and a block of the segment table.  The limits leave many, few and no rows.
for my $maxlen (100, 10, 0)
{
	my $key = "keep$maxlen";
	my $size = "SELECT disk_bytes FROM streams WHERE stream = '$key'";

	ask($primary, qq{CALL commits('$key', 600, 5000); CALL fold();
		SELECT xtrim('$key', $maxlen); CALL fold()});
	catch_up();
	cmp_ok(blocks($size, 'shelf'), '<', 60, "$maxlen entries: disk_bytes skips the deleted rows");
	cmp_ok(abs(ask($standby, $size) - 5000 * $maxlen), '<', 10_000, 'and is about right');
}

# --- a trickle ---

# Appends an entry every 50 ms or so in both databases.  Returns how long that took in all.
sub trickle
{
	my $start = clock_gettime(CLOCK_MONOTONIC);
	my $script = 'SET synchronous_commit = on;'
	  . q{SELECT xadd('s', '{"n":1}'); CALL xwait('s', '$', '50 ms');} x 60;
	my $beside = background($primary, $script, dbname => 'second');

	ask($primary, $script);
	($beside->())[1] eq '' or die 'the second trickle has failed';
	return clock_gettime(CLOCK_MONOTONIC) - $start;
}

# With more databases than workers, no worker stays for its next pass.
ask($primary, 'CREATE DATABASE second');
ask($primary, q{CREATE EXTENSION stream; SELECT xadd('s', '{"n":1}')}, 'second');
catch_up();
$standby->append_conf('postgresql.conf', q{
	stream.max_workers = 1
	stream.fold_size = 32MB
	log_min_messages = debug2});
$standby->restart;
catch_up();
ask($standby, $read, $_) for qw(postgres second);

# After t seconds without notable changes, passes are t / 10 apart.  So the number of processes
# grows with the logarithm of the time, however slow the machine is.  One every 200 ms would be 30.
my $notable = qr/passes have found notable changes/;
my $before = trickle();
my $start = clock_gettime(CLOCK_MONOTONIC);
my $offset = -s $standby->logfile;

trickle();
my $log = slurp_file($standby->logfile, $offset);
my $during = clock_gettime(CLOCK_MONOTONIC) - $start;
my $workers = () = $log =~ /starting background worker process "stream worker/g;

note("$workers workers in $during s, after $before s");
cmp_ok($workers, '<=', 2 * (10 * log(1 + $during / $before) + 3),
	'a trickle starts ever fewer workers');
unlike($log, $notable, 'it is not notable');

ask($primary, q{CALL commits('s', 600, 1900)});
catch_up();
ok((wait_for { slurp_file($standby->logfile, $offset) =~ $notable } 'a background pass'),
	'a megabyte is, so passes become frequent again');

done_testing();
