# A new delayed entry is inserted without the executor.  It must still reach every index and a
# follower, and obey whatever has been added to the table.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use Replication qw(replication_conf run_in subscribe catch_up switch_over);
use StreamTest;
use Test::More;

my $conf = replication_conf() . "search_path = 'public, stream'\ntrack_functions = all\n";
my $node = stream_node('old', conf => $conf);
my ($old, $new) = ([ $node, 'postgres' ], [ stream_node('new', conf => $conf), 'postgres' ]);
my $ROWS = 'SELECT id, due, stream_id, md5(fields::text), dedup_key FROM delay ORDER BY id';
my $LARGE = q{(SELECT fields('v', string_agg(md5(n::text), '')) FROM generate_series(1, 1000) n)};
my $round = 0;

run_in($_, 'CREATE ROLE app') for $old, $new;
ask($node, 'GRANT INSERT ON streams TO app; CREATE PUBLICATION everything FOR ALL TABLES');
run_in($new, 'CALL follow()');
subscribe($old, $new);
catch_up($old, $new);

# Schedules an entry in each of four ways.  Returns how many went through the table's trigger.
sub through_executor
{
	$round++;
	return ask($node, qq{
		BEGIN;
		SET LOCAL ROLE app;
		SELECT xadd_json('q', '{"n": 1}', delay => '1 day') AS a,
			xschedule('q', $LARGE, '2900-01-01') AS b,
			xschedule('q', '{"n": 3}', '2900-01-01', dedup_key => 'key $round') AS c,
			xadd_once('q', '{"n": 4}', 'key $round', '2900-01-01') AS d \\gset
		SELECT coalesce(pg_stat_get_xact_function_calls('stream.guard'::regproc), 0);
		COMMIT});
}

# Does a scan of this index find all rows for which the condition holds?
sub index_is_complete
{
	my ($index, $condition, $order) = @_;
	my $query = "SELECT id FROM delay WHERE $condition ORDER BY $order";
	my $forced = 'SET enable_seqscan = off; SET enable_sort = off; SET enable_bitmapscan = off';

	like(ask($node, "$forced; EXPLAIN $query"), qr/using $index /, "$index is scanned");
	return is(ask($node, "$forced; SELECT count(*) FROM ($query) q"),
		ask($node, "SET enable_indexscan = off; SET enable_bitmapscan = off;
			SELECT count(*) FROM delay WHERE $condition"), 'and has all its rows');
}

is(through_executor(), 0, 'new entries are inserted directly');
ask($node, 'ALTER INDEX delay_due RENAME TO by_time; DROP INDEX delay_stream');
is(through_executor(), 0, 'also with a renamed and a dropped index');
ask($node, 'CREATE INDEX by_stream ON delay (stream_id)');
is(through_executor(), 0, 'and with one that was created again');
index_is_complete('delay_pkey', 'true', 'id');
index_is_complete('by_time', 'true', 'due, id');
index_is_complete('by_stream', 'true', 'stream_id');
index_is_complete('delay_dedup', 'dedup_key IS NOT NULL', 'dedup_key, stream_id');

ask($node, 'CREATE INDEX delay_due ON delay (due DESC, stream_id) WHERE dedup_key IS NULL');
is(through_executor(), 4, 'another index needs the executor, even under one of our names');
index_is_complete('delay_due', 'dedup_key IS NULL', 'due DESC, stream_id');
ask($node, 'DROP INDEX delay_due');

ask($node, q{ALTER TABLE delay ADD CONSTRAINT near CHECK (due < '3000-01-01')});
is(sqlstate($node, q{SELECT xschedule('q', '{"n": 1}', '3001-01-01')}), '23514', 'a check holds');
ask($node, 'ALTER TABLE delay DROP CONSTRAINT near');

ask($node, q{
	SET ROLE app;
	BEGIN;
	SAVEPOINT s;
	SELECT xadd_once('q', '{"n": "undone"}', 'again', '2900-01-01');
	ROLLBACK TO s;
	SELECT xadd_once('q', '{"n": "kept"}', 'again', '2900-01-01');
	COMMIT});
catch_up($old, $new);
is(run_in($new, 'SELECT count(*) FROM delay'), 17, 'a follower gets the committed rows');
is(run_in($new, $ROWS), ask($node, $ROWS), 'with all their values');

switch_over($old, $new);
is( run_in($new, q{
		SET ROLE app;
		SELECT xadd_once('q', '{"n": 5}', 'again') = id FROM delayed WHERE fields->>'n' = 'kept'}),
	't', 'and knows their keys after its promotion');

$node = $new->[0];
ask($node, 'SET stream.repair = on; ALTER TABLE delay ADD note int; ALTER TABLE delay
	ALTER note SET DEFAULT 7');
through_executor();
is(ask($node, 'SELECT count(*) FROM delay WHERE note = 7'), 4, 'an added column gets its default');

done_testing();
