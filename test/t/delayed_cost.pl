# How many rows of stream.delay our own work reads: with the statistics of a drained table, and
# under an old snapshot.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "search_path = 'public, stream'\nautovacuum = off\n");
my $relations = q{(SELECT indexrelid AS oid FROM pg_index WHERE indrelid = 'stream.delay'::regclass
	UNION ALL SELECT 'stream.delay'::regclass::oid) relations};

sub sql { return $node->safe_psql('postgres', shift) }

sub schedule
{
	my ($key, $count, $due) = @_;

	return sql(
		qq{SELECT count(xschedule('$key', fields('n', n), $due)) FROM generate_series(1, $count) n}
	);
}

sub wait_length
{
	my ($key, $length) = @_;

	return wait_for { sql("SELECT xlen('$key')") == $length } "$length entries in $key";
}

# A worker has reported its statistics when it has exited.
sub rows_read_so_far
{
	my $workers = q{SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'stream worker'};

	wait_for { sql($workers) == 0 } 'the workers to exit';
	return sql("SELECT sum(pg_stat_get_tuples_returned(oid)) FROM $relations");
}

sql(q{SELECT xgroup_declare('later', 'g'), xgroup_declare('few', 'g')});
schedule('later', 5000, q{'2999-01-01'});
sql(q{DELETE FROM delayed; VACUUM ANALYZE stream.delay});
schedule('later', 5000, q{'2999-01-01'});
schedule('few', 1, q{'2999-01-01'});
my $id = sql(q{SELECT max(id) FROM delayed WHERE stream = 'later'});

for my $call (
	"xcancel('later', 'g', '$id')",
	"xrun('later', 'g', '$id')",
	"xreplace('later', 'g', '$id', fields('n', 0))",
	"count(*) FROM xjob('later', '$id')",
	"count(*) FROM xjobs('few', 'g', 'delayed')",
	"delayed FROM queues WHERE stream = 'few'")
{
	my ($result, $rows) = split /\n/, sql(
		qq{BEGIN; SELECT $call;
		SELECT sum(pg_stat_get_xact_tuples_returned(oid)) FROM $relations; ROLLBACK});

	like($result, qr/^(1|$id)$/, "$call finds the job");
	cmp_ok($rows, '<', 50, 'and reads no others');
}

# The snapshot keeps 5,000 rows that were appended, and 5,000 that were cancelled.
my $old = $node->background_psql('postgres');
$old->query_safe('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
sql(q{DELETE FROM delayed});
schedule('soon', 5000, 'clock_timestamp()');
wait_length('soon', 5000);
schedule('soon', 1, 'clock_timestamp()');
wait_length('soon', 5001);

my $before = rows_read_so_far();
for my $length (5002 .. 5006)
{
	schedule('soon', 1, 'clock_timestamp()');
	wait_length('soon', $length);
}
my $rows = rows_read_so_far() - $before;
cmp_ok($rows, '>=', 5, 'the worker reads the rows that are due');
cmp_ok($rows, '<', 1000, 'but not those that an old snapshot keeps');

for my $due (q{now() - interval '1 day'}, q{'1970-01-01'})
{
	my $length = sql(q{SELECT xlen('soon')});

	schedule('soon', 1, $due);
	ok(wait_length('soon', $length + 1), "an entry that was due at $due is appended");
}

# The next row lies behind more cancelled ones than a pass looks at.
sql(q{
	BEGIN;
	SELECT xdeclare('behind');
	SELECT xschedule('behind', fields('n', n), clock_timestamp() + interval '300 ms')
	FROM generate_series(1, 100) n;
	DELETE FROM delayed WHERE (fields->>'n')::int < 100;
	COMMIT});
ok(wait_length('behind', 1), 'an entry behind cancelled ones is appended');

# A pass that had to leave a locked row does not count as complete.
my $locker = $node->background_psql('postgres');
$id = sql(q{SELECT xschedule('locked', fields('n', 1), clock_timestamp() + interval '2 s')});
$locker->query_safe("BEGIN; SELECT FROM stream.delay WHERE id = '$id' FOR UPDATE");
sql(qq{SELECT xschedule('locked', fields('n', 2),
	coalesce((SELECT due FROM delayed WHERE id = '$id'), now()) + interval '100 ms')});
wait_for { sql(q{SELECT xlen('locked')}) > 0 } 'the entry behind the locked one';
$locker->query_safe('ROLLBACK');
ok(wait_length('locked', 2), 'a row that was locked is appended later');

$_->quit for $old, $locker;
done_testing();
