# Background work is done on time, in many databases, with few workers and no client; and
# nothing that one database does blocks another.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main', streaming => 1, conf => "autovacuum = off\n");
my $workers = q{FROM pg_stat_activity WHERE backend_type = 'stream worker'};

sub sql { my ($query, $db) = @_; return $node->safe_psql($db // 'postgres', $query) }

sub configure
{
	my ($name, $value) = @_;
	sql("ALTER SYSTEM SET $name = '$value'");
	$node->reload;
	return wait_for { sql("SHOW $name") eq $value } "$name = $value";
}

sub delay_sql { my ($delay) = @_; return qq{SELECT stream.xadd('s', '{"a":1}', delay => '$delay')} }

sub arrives
{
	my ($db) = @_;
	my $last = sql(q{SELECT coalesce(stream.xtail('s'), '0-0')}, $db);
	sql(delay_sql('10 ms'), $db);
	return sql(qq{SELECT count(*) FROM stream.xread('s', '$last', block => '2 min')}, $db);
}

# --- after a restart or promotion, with no call of the extension ---

configure('stream.max_workers', '0');
wait_for { sql("SELECT count(*) $workers") eq '0' } 'no workers';
sql(delay_sql('0') . q{;
	SELECT stream.xadd('old', '{"a":1}'), stream.xdeclare('old', '{"maxage": "1 s"}')});
is(sql(q{SELECT state, late > '0' FROM stream.tasks WHERE task = 'delayed'}),
	'waiting|t', 'a task without a worker shows as waiting');
sql(q{ALTER SYSTEM RESET stream.max_workers; ALTER SYSTEM SET stream.fold_age = '1s'});
$node->stop;
$node->backup_fs_cold('cold');
my $standby = PostgreSQL::Test::Cluster->new('standby');
$standby->init_from_backup($node, 'cold');
$standby->set_standby_mode;
$standby->start;
$standby->promote;
$node->start;
for my $server ($node, $standby)
{
	my $name = $server->name;

	# These two read tables, and do not load the streams.
	ok($server->poll_query_until('postgres', 'SELECT count(*) = 0 FROM stream.delay'),
		"$name: the delayed entry is added");
	ok( $server->poll_query_until(
			'postgres', 'SELECT count(*) > 0 FROM stream.state WHERE stream_id > 0'),
		"$name: a checkpoint runs");
	ok( $server->poll_query_until(
			'postgres', q{SELECT stream.xlen('old') = 0 AND stream.xlen('s') = 1}),
		"$name: maxage is enforced");
}
$standby->stop;
configure('stream.fold_age', '30min');
sql(q{SELECT stream.xadd('old', '{"a":2}')});
ok($node->poll_query_until('postgres', q{SELECT stream.xlen('old') = 0}),
	'an entry added to an empty stream expires too');

# --- fifty databases, each with delayed entries and a listener ---

sql('CREATE EXTENSION stream', 'template1');
my @dbs = map { "d$_" } 1 .. 50;
sql(join '', map { "CREATE DATABASE $_ STRATEGY file_copy;" } @dbs);
my %listener = map { $_ => $node->background_psql($_) } @dbs;
$listener{$_}->query_safe(q{LISTEN "stream.s"; SELECT stream.xlisten('s');} . delay_sql('1 day'))
  for @dbs;
my %heard = map { $_ => scalar $listener{$_}->query_safe(delay_sql('200 ms')) } @dbs;
for my $db (@dbs)
{
	wait_for {
		($heard{$db} .= $listener{$db}->query_safe('SELECT 1')) =~ /notification "stream.s"/
	} "a notification in $db";
}
is(join('', map { scalar $listener{$_}->query_safe(q{SELECT stream.xlen('s')}) } @dbs),
	'1' x 50, 'each database has its entry and its notification');
cmp_ok(sql("SELECT count(*) $workers"), '<=', 3, 'with at most stream.max_workers workers');
like(
	sql(q{
		SELECT set_config(name, 'on', false) FROM pg_settings
		WHERE name IN ('force_parallel_mode', 'debug_parallel_query');
		EXPLAIN ANALYZE SELECT 1}),
	qr/Workers Launched: 1/,
	'a parallel query still gets a worker');
$_->quit for values %listener;
wait_for { sql("SELECT count(*) $workers") eq '0' } 'the workers to exit';
my $scheduled = q{SELECT count(*) FROM stream.tasks WHERE task = 'delayed' AND state = 'scheduled'};
is(sql($scheduled), 50, 'entries that are due tomorrow need no worker');
sql('CREATE ROLE app');
is(sql("SET ROLE app; $scheduled", 'd1'), 1, 'other roles see the tasks of their database only');

# --- databases that are dropped, copied or oddly configured ---

sql("DROP DATABASE d$_") for 43 .. 50;
is(sql($scheduled), 42, 'the tasks of a database are dropped with it');
sql('CREATE DATABASE copied TEMPLATE d42');
ok($node->poll_query_until('postgres', $scheduled, '43'), 'and copied with it');

sql(q{
	CREATE FUNCTION stream.add_due(int) RETURNS timestamptz RETURN NULL::timestamptz;
	SELECT format('ALTER DATABASE d1 SET %I = %L', name, value) FROM (VALUES
		('default_transaction_read_only', 'on'), ('role', 'app'), ('transaction_timeout', '1'),
		('default_transaction_isolation', 'serializable'), ('statement_timeout', '1'),
		('session_replication_role', 'replica')) s(name, value)
	WHERE current_setting(name, true) IS NOT NULL \gexec
}, 'd1');
{
	local $ENV{PGOPTIONS} = join ' ', map { "-c $_" }
	  qw(default_transaction_read_only=off role=none statement_timeout=0),
	  'default_transaction_isolation=read\ committed',
	  sql(q{SELECT name || '=0' FROM pg_settings WHERE name = 'transaction_timeout'}) || ();
	is(arrives('d1'), 1, "a database's settings and functions do not affect delayed entries");
	sql(q{SELECT count(stream.xadd('s', stream.fields('a', repeat('x', 1000))))
		FROM generate_series(1, 20000)}, 'd1');
	ok($node->poll_query_until('d1', 'SELECT last_round IS NOT NULL FROM stream.folds'),
		'nor checkpoints');
}

my @lockers = map { $node->background_psql("d$_") } 2 .. 5;
configure('stream.max_workers', '0');
$_->query_safe(delay_sql('200 ms') . '; BEGIN; LOCK stream.delay') for @lockers;
configure('stream.max_workers', '3');
ok( $node->poll_query_until(
		'postgres', q{SELECT count(*) = 4 FROM stream.tasks WHERE error LIKE '%lock timeout%'}),
	'locked tables show as failing tasks');
is(arrives('d6'), 1, 'and block no other database');
$_->quit for @lockers;
ok($node->poll_query_until('postgres', 'SELECT sum(failures) = 0 FROM stream.tasks'),
	'the tasks recover');

sql(q{SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity
	WHERE backend_type = 'stream launcher'});
is(arrives('d7'), 1, 'a terminated launcher is restarted');

done_testing();
