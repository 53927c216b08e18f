# The manual's recipes on one stream, run by an ordinary role beside writers and crashes: change
# capture with its backfill, a copy, a rollup, an index, a rebuild, an erasure and an archive.  Each
# result must agree with the captured table.
use strict;
use warnings FATAL => 'all';

use IPC::Run ();
use List::Util qw(pairs);
use NodeTest;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $KEY = q{'sale-changes'};
my $AS_APP = 'SET SESSION AUTHORIZATION app;';
my $seed = random_seed();
my $dir = PostgreSQL::Test::Utils::tempdir();
my ($node, $writers);

sub sql
{
	my ($statements) = @_;

	return ask($node, "$AS_APP $statements");
}

# The SQL under a heading of the manual.  Each pattern must occur in it, and is replaced.
sub adapted
{
	my ($heading, @changes) = @_;
	my $sql = join '', recipe($heading, 'sql');

	for my $change (pairs @changes)
	{
		my ($old, $new) = @$change;

		$sql =~ s/$old/$new/g or die "\"$heading\" has no $old";
	}
	return $sql;
}

# The server's clock is behind by one second for each byte of this file.
sub set_day
{
	my ($day) = @_;

	truncate("$dir/clock", (50 - $day) * 24 * 60 * 60) or die "truncate: $!";
	return;
}

# Writers lock rows in ascending order, and leave the first hundred alone.
append_to_file("$dir/writer", <<'END');
\set a random(101, 2500)
\set b random(2501, 3000)
\set n random(0, 19)
BEGIN;
UPDATE sale SET cents = cents + 1, shop = 'shop ' || :n WHERE id = :a;
DELETE FROM sale WHERE id = :b;
INSERT INTO sale(shop, cents) VALUES ('shop ' || :n, :a);
\sleep :n ms
\if :n = 0
ROLLBACK;
\else
COMMIT;
\endif
END

sub await_writes
{
	my $goal = sql('SELECT max(id) + 30 FROM sale');

	return wait_for { sql('SELECT max(id) FROM sale') >= $goal } 'the writers';
}

sub start_writers
{
	$writers = IPC::Run::start(
		[ qw(pgbench -n -U app -c 3 -t 1000000), '--random-seed=' . $seed++, '-f', "$dir/writer",
			$node->connstr('postgres') ], '>&', "$dir/writers.log");
	return await_writes();
}

sub crash
{
	await_writes();
	unlike(slurp_file("$dir/writers.log"), qr/error/i, 'no writer has had an error');
	kill_process($node, ask($node, q{SELECT min(pid) FROM pg_stat_activity
		WHERE usename = 'app' AND backend_type = 'client backend'}));
	return $writers->kill_kill;
}

sub difference
{
	my ($one, $other) = @_;

	return sql("(($one) EXCEPT ALL ($other)) UNION ALL (($other) EXCEPT ALL ($one)) LIMIT 5");
}

# The rows that result from these entries.
sub rows_from
{
	my ($entries) = @_;

	return qq{
		SELECT r.* FROM (SELECT DISTINCT ON (fields->>'id') fields FROM $entries
			ORDER BY fields->>'id', id DESC) latest, unpack_row(NULL::sale, fields) r
		WHERE fields->>'tg_op' <> 'DELETE'};
}

sub check_results
{
	my ($when, %logs) = @_;

	wait_for { sql('SELECT sum(waiting + active + retrying) FROM queues') == 0 } 'the handlers';
	is(difference('TABLE sale', 'TABLE price_copy'), '', "$when: the copy");
	is( difference(
			'SELECT shop, count(*), sum(cents) FROM sale GROUP BY 1',
			'SELECT * FROM shop_total WHERE (sales, cents) <> (0, 0)'),
		'', "$when: the rollup");
	is(difference('TABLE sale', rows_from($logs{$_})), '', "$when: the $_") for sort keys %logs;
	is(sql('SELECT sum(missed), sum(dead) FROM groups'), '0|0', "$when: no job is lost");
	return;
}

my %LOGS = (
	log => "xrange($KEY)",
	index => '(SELECT e.* FROM shop_total, events_of(shop) e) found');

append_to_file("$dir/clock", '');
{
	local @ENV{qw(LD_PRELOAD CLOCK_BACK_FILE)} = (compile_library('clock_back'), "$dir/clock");

	$node = primary_node('main', conf => "jit = off\n");
}
set_day(0);    # only now, or pg_ctl would take the server for an older one
ask($node, q{
	CREATE ROLE app LOGIN;
	GRANT CREATE ON SCHEMA public TO app;
	GRANT INSERT ON streams TO app;
	GRANT EXECUTE ON ROUTINE xhandle, erase, compact TO app});

# --- a log, a copy, an index and a rollup begin on a busy table

sql(adapted('The handler') . q{
	INSERT INTO sale(shop, cents)
	SELECT CASE WHEN n <= 50 THEN 'Ada' ELSE 'shop ' || n % 20 END, n
	FROM generate_series(3, 3000) n});
start_writers();
sql(qq{CREATE TRIGGER changes AFTER INSERT OR UPDATE OR DELETE ON sale
	FOR EACH ROW EXECUTE FUNCTION xcapture($KEY, 'json', 'old')});
await_writes();
sql(adapted('Keeping order',
	'CREATE (TABLE price\(|TRIGGER)[^;]*;' => '', "'prices'" => $KEY, '\bprice\b' => 'sale'));
sql(adapted('An index on a field', "'events'" => $KEY, "'customer'" => "'shop'"));

# The backfill meets a row whose newer version already has its entry.
my $open = session($node, "$AS_APP BEGIN; UPDATE sale SET cents = 0 WHERE id = 51");
my $backfill = background($node, $AS_APP . adapted('Backfilling existing rows',
	"'account-changes'" => $KEY, account => 'sale', 'owner, balance' => 'shop, cents'));
wait_for { ask($node, q{SELECT count(*) FROM pg_stat_activity
	WHERE wait_event = 'transactionid' AND query LIKE 'DO%'}) } 'the wait of the backfill';
$open->query_safe('COMMIT');
$open->quit;
is(($backfill->())[1], '', 'the backfill succeeds');
sql(adapted('Start it', '"delete_acked": true, ' => '', 'CREATE TRIGGER[^;]*;' => ''));
crash();
check_results('after the backfill', %LOGS);
cmp_ok(sql('SELECT count(*) FROM event_block'), '>=', 25, 'the index covers the backfill');

# --- a rebuild after a job has failed twice, with a later change of its row behind it

start_writers();
sql(q{
	ALTER TABLE price_copy ADD CONSTRAINT bug CHECK (cents >= 0);
	UPDATE sale SET cents = -1 WHERE id = 52;
	UPDATE sale SET cents = 1 WHERE id = 52;
	DELETE FROM price_copy WHERE id = 53});
wait_for { sql("SELECT count(*) FROM xjobs($KEY, 'copy', 'retrying') WHERE deliveries >= 2") }
'two failures';
sql('ALTER TABLE price_copy DROP CONSTRAINT bug');

my $rebuild = adapted('Rebuilding a projection',
	"'scans'" => $KEY, tracking => 'copy', tracked => 'price_copy');
sql($rebuild);
crash();
check_results('after a rebuild', %LOGS);

# --- an erasure, and a rebuild that must not undo it

start_writers();
sql(q{DELETE FROM sale WHERE shop = 'Ada'});
wait_for {
	sql(q{SELECT sales, (SELECT count(*) FROM price_copy WHERE shop = 'Ada')
		FROM shop_total WHERE shop = 'Ada'}) eq '0|0'
}
'the deletions';
sql(adapted('Erasing entries by value',
	'(?s)SELECT stream.xadd[^;]*"email".*' => '', 'SELECT stream.xadd[^;]*;' => '',
	"'tickets'" => $KEY, customer => 'shop'));
sql(adapted('Rebuilding the index', "'events'" => $KEY) . $rebuild =~ s/^DO .*^END \$\$;//msr);
crash();
check_results('after an erasure', %LOGS);
is( sql(qq{SELECT count(*) FROM xrange($KEY) WHERE fields::text LIKE '%Ada%';
		SELECT count(*) FROM event_block WHERE hashtext('Ada') = ANY (customer_hashes)}),
	"0\n0", 'neither the stream nor its index has the erased value');

# --- an archive, which keeps entries for longer than a queue does

sql(adapted('Archiving continuously', "'visits'" => $KEY));
sql("SELECT xqueue($KEY, 'totals')");    # as at every start
my $archive = q{CALL archive_visits('30 days');};
my $old = sql("SELECT xlen($KEY)");

for my $case ([ 10, 0 ], [ 35, $old ])
{
	my ($day, $archived) = @$case;

	set_day($day);
	start_writers();
	ask($node, 'CALL upkeep()');
	sql($archive x 2);
	crash();
	check_results("on day $day", archive => 'all_visits');
	is(sql('SELECT count(*) FROM visit_archive'), $archived, "day $day: old entries are copied");
}
wait_for { sql("$archive SELECT count(*) FROM xrange($KEY) JOIN visit_archive USING (id)") <= 1 }
'the trim';
check_results('after the trim', archive => 'all_visits');

done_testing();
