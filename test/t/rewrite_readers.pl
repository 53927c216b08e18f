# Each reader of the extension's tables, with a snapshot from before a rewrite of the table.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use PostgreSQL::Test::Utils;
use RedisPort;
use Rewrites;
use StreamTest;
use Test::More;

my ($node, $port) = port_node('main', conf => "search_path = 'public, stream'\nautovacuum = off");
my $as_app = 'SET SESSION AUTHORIZATION app;';

rewrite_schema($node);
my $admin = session($node);
my $app = session($node, $as_app);

sub sql { return ask($node, "$as_app $_[0]"); }

sub wait_for_blocked
{
	my ($table, $process) = @_;

	return wait_for {
		ask($node, "SELECT count(*) FROM pg_locks JOIN pg_stat_activity USING (pid)
			WHERE relation = '$table'::regclass AND NOT granted AND backend_type ~ '$process'")
	}
	"a $process process waits for $table";
}

# Calls $start, and commits a rewrite once that has made a process wait.  Returns its result.
sub across_rewrite
{
	my ($table, $process, $start) = @_;

	$admin->query_safe("BEGIN; CALL rewrite('$table')");
	my $started = $start->();
	wait_for_blocked($table, $process);
	$admin->query_safe('COMMIT');
	return $started;
}

# The rows or the SQLSTATE of a statement that has waited for a rewrite.
sub answer_across
{
	my ($table, $sql) = @_;
	my $reader = across_rewrite($table, 'client', sub { background($node, "$as_app $sql") });
	my ($out, $err) = $reader->();

	return $err =~ /ERROR:\s+(\w+)/ ? $1 : $out;
}

# pg_dump's errors, if the statement runs after its snapshot was taken.
sub dump_across
{
	my ($sql) = @_;
	my $snapshot = $app->query_safe('BEGIN; SELECT pg_export_snapshot()');

	$admin->query_safe($sql);
	my (undef, $err) =
	  run_command([ 'pg_dump', "--snapshot=$snapshot", $node->connstr('postgres') ]);
	$app->query_safe('COMMIT');
	return $err;
}

sub schedule { return sql(q{SELECT xadd_json('later', '{"a": 1}', interval '1 day')}); }

sql(q{SELECT xqueue('later', 'g')});

# --- dumps

# A checkpoint after the snapshot reuses the free slot, so the first row of stream.state is new.
my $checkpoint = q{SELECT xgroup_createconsumer('later', 'g', txid_current()::text); CALL fold();};
ask($node, $checkpoint x 2);
wait_for { !ask($node, q{VACUUM state; SELECT count(*) FROM state WHERE ctid = '(0,1)'}) }
'a free first slot';
is(dump_across("$checkpoint VACUUM FULL state"), '',
	'a dump outlives a checkpoint and VACUUM FULL');
like(dump_across("$checkpoint CALL rewrite('state')"), qr/"stream.state" was rewritten/,
	'but not a checkpoint and a rewrite');

my $tables = ask($node,
	q{SELECT string_agg(tablename, ',') FROM pg_tables WHERE schemaname = 'stream'});
is(dump_across("VACUUM FULL $tables"), '', 'a dump outlives VACUUM FULL, also of empty tables');
schedule();
like(dump_across(q{DELETE FROM delayed; CALL rewrite('delay')}), qr/"stream.delay" was rewritten/,
	'but not the rewrite of a table that was emptied after its snapshot');
schedule();
like(dump_across(q{CALL rewrite('journal_0')}), qr/dump would lack entries/,
	'a dump fails after a rewrite of the journal');
sql(q{SELECT count(xadd('saved', fields('n', n))) FROM generate_series(1, 1000) n});
evict($node);
like(dump_across("CALL rewrite('$_')"), qr/"stream.$_" was rewritten/, "and of $_")
  for qw(delay handler shelf);
is(dump_across('VACUUM FULL delay, shelf; GRANT SELECT ON redis_keys TO pg_monitor'),
	'', 'but not after changes that keep the rows visible');

# --- statements

my $list = q{SELECT count(*) FROM xjobs_range('later', 'g', 'delayed')};
is(answer_across('delay', $list), 1, 'a delayed job is listed');
is(answer_across('delay', q{SELECT delayed FROM queues WHERE stream = 'later'}), 1, 'and counted');
is(answer_across('catalog', 'SELECT stream FROM delayed'), 'later', 'and has its stream');
is(answer_across('catalog', q{
		SELECT FROM pg_settings, set_config(name, 'on', false)
		WHERE name IN ('force_parallel_mode', 'debug_parallel_query');
		SELECT stream FROM delayed}),
	'later', 'also if parallel plans are forced');
is(answer_across('delay', q{SELECT xexport('later') IS NULL}), '40001', 'an export cannot omit it');
is(answer_across('delay', "BEGIN ISOLATION LEVEL REPEATABLE READ; $list"),
	'40001', 'nor can a transaction that keeps its snapshot');
is(answer_across('catalog', "DELETE FROM delayed WHERE id = '@{[ schedule() ]}' RETURNING stream"),
	'later', 'a job is deleted through the view');
is(answer_across($_, "SELECT xcancel('later', 'g', '@{[ schedule() ]}')"),
	1, "xcancel finds its job across a rewrite of $_")
  for qw(delay catalog);
is(answer_across('shelf', q{SELECT * FROM xcheck('saved')}), '', 'xcheck reports no corruption');
is(answer_across('shelf', q{SELECT count(fields) FROM xrange('saved')}),
	1000, 'evicted entries are read');

# --- the Redis port

my $redis = RedisPort->login($port);
$redis->call(qw(HSET hash field value));
for my $case (
	[ 'redis_keys', 'HGETALL hash', qr/value/ ],
	[ 'redis_keys', 'DEL hash', qr/^:1/ ],
	[ 'catalog', 'SCAN 0', qr/saved/ ])
{
	my ($table, $command, $expected) = @$case;

	across_rewrite($table, 'client', sub { $redis->send(split ' ', $command) });
	like($redis->reply, $expected, "$command finds its key");
}

# --- background processes

# The rewriter queues behind the producer, so it has the lock before the worker can see the jobs.
for my $table (qw(catalog delay))
{
	sql("SELECT xdeclare('$table')");
	$app->query_safe(
		"BEGIN; SELECT xschedule('$table', fields('n', n), now()) FROM generate_series(1, 5) n");
	$admin->query_until(qr/locking/, "BEGIN;\n\\echo locking\nLOCK delay;\n");
	wait_for_blocked('delay', 'client');
	$app->query_safe('COMMIT');
	wait_for_blocked('delay', 'stream');
	$admin->query_safe("CALL rewrite('$table'); COMMIT");
	ok(eval { wait_for { sql("SELECT xlen('$table')") == 5 } 'the jobs' },
		"due jobs arrive after a rewrite of $table");
}

sql(q{
	CREATE TABLE done(id streamid);
	CREATE FUNCTION finish(job job) RETURNS void LANGUAGE sql AS 'INSERT INTO done VALUES (job.id)';
	SELECT xqueue('handled', 'g');
	SELECT xhandle('handled', 'g', 'finish');
	SELECT xadd_json('handled', '{"a": 1}')});
wait_for { sql('SELECT count(*) FROM done') == 1 } 'the first job';
across_rewrite('handler', 'handler', sub { sql(q{SELECT xadd_json('handled', '{"a": 2}')}) });
ok(eval { wait_for { sql('SELECT count(*) FROM done') == 2 } 'the job' },
	'a handler keeps running');

$_->quit for $admin, $app;
done_testing();
