# What a repair appends to a capped stream displaces no job: beside open transactions, after
# two-phase commit, a crash and a checkpoint.  Repairs under an old snapshot see no later job.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;

my $node = stream_node('main',
	conf => "search_path = 'public, stream'\nmax_prepared_transactions = 3\n");
my $lags = q{SELECT string_agg(format('%s %s %s', grp, lag, missed), ', ' ORDER BY grp)
	FROM groups WHERE stream = 's'};

sub sql { return $node->safe_psql('postgres', shift) }

# A bulk append trims exactly.
sub produce
{
	my ($jobs) = @_;
	return "SELECT count(xadd('s', fields('n', n))) FROM generate_series(1, $jobs) n";
}

# Each group has 300 dead letters whose originals are gone.
sql(q{SELECT xdeclare('s', '{"maxlen": 1000, "refs": "DELREF"}')});
sql(qq{SELECT xgroup_declare('s', '$_', '{"max_deliveries": 2, "dead_letter": "dead-$_"}')})
	for qw(g h);
sql(produce(300));
sql(qq{SELECT xnack('s', '$_', 'FATAL', array_agg(id)) FROM xreadgroup('s', '$_', 'c', count => 0);
	SELECT xreclaim('s', '$_', '0', count => 1000)})
	for qw(g h);
sql(q{SELECT xtrim('s', 0)});

sql('BEGIN; ' . produce(550) . "; PREPARE TRANSACTION 'producer'");
sql("BEGIN; SELECT xredrive('s', '$_'); PREPARE TRANSACTION '$_'") for qw(g h);
sql("COMMIT PREPARED 'g'");
$node->stop('immediate');
$node->start;
sql("COMMIT PREPARED '$_'") for qw(producer h);
sql(produce(150));
is(sql($lags), 'g 1000 0, h 1000 0', 'two redrives beside an open producer');

$node->stop('immediate');
$node->start;
sql(produce(150));
is(sql($lags), 'g 1150 0, h 1150 0', 'the journal has the headroom');

sql('CALL fold()');
$node->restart;
sql(produce(150));
is(sql($lags), 'g 1300 0, h 1300 0', 'so has a checkpoint');

sql(produce(3000));
sql(produce(200));
cmp_ok(sql(q{SELECT xlen('s')}), '<=', 1100, 'it lapses with the repaired jobs');

# Jobs 1 to 3 are visible.  Job 4 commits last, between two calls that have met the others.
sql(q{SELECT xgroup_declare('t', 'g');
	SELECT xadd('t', fields('n', n), n || '-0') FROM generate_series(1, 3) n;
	BEGIN; SELECT xadd('t', fields('n', 4), '4-0'); PREPARE TRANSACTION 'late'});
my $operator = $node->background_psql('postgres');

sub cancel
{
	my ($first, $last) = @_;
	return $operator->query_safe(qq{SELECT sum(xcancel('t', 'g', (n || '-0')::streamid))
		FROM generate_series($first, $last) n});
}

sub commit_each
{
	return sql(join ';', map { "SELECT xadd('t', fields('n', $_), '$_-0')" } @_);
}

$operator->query_safe(q{SET client_min_messages = warning;
	BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1});
commit_each(5 .. 40);
is(cancel(1, 2), 2, 'an old snapshot cancels the jobs that it sees');
commit_each(41 .. 200);
sql("COMMIT PREPARED 'late'");
is(cancel(4, 200), 0, 'but none that was committed since, even between its calls');
is(cancel(3, 3), 1, 'and still the older ones');

$operator->query_safe('COMMIT; BEGIN');
$operator->query_safe(q{DECLARE old CURSOR FOR
	SELECT sum(xcancel('t', 'g', (n || '-0')::streamid)) FROM generate_series(200, 240) n});
commit_each(201 .. 240);
is($operator->query_safe('FETCH old'), 1, 'a cursor has its own snapshot');
is(cancel(201, 240), 40, 'and the next statement a new one');
$operator->query_safe('COMMIT');
$operator->quit;
is(sql('SELECT count(*) FROM xcheck()'), 0, 'the streams are sound');

done_testing();
