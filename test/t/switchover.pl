# A switchover loses nothing: promote() asks the publisher, and fence() ends the changes there.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use Replication qw(replication_conf run_in subscribe catch_up);
use StreamTest;
use Test::More;

my $conf = replication_conf() . "search_path = 'public, stream'\nstream.fold_size = 0\n";
my $old_node = stream_node('old', conf => $conf);
my $new_node = stream_node('new', conf => $conf, extension => 0);
my $old = [ $old_node, 'postgres' ];

sub on_old { my ($sql) = @_; return run_in($old, $sql) }

sub follower
{
	my ($name) = @_;
	my $new = [ $new_node, $name ];

	$new_node->safe_psql('postgres', "CREATE DATABASE $name");
	run_in($new, 'CREATE EXTENSION stream; CALL follow()');
	subscribe($old, $new);
	catch_up($old, $new);
	return $new;
}

sub disable { my ($db) = @_; return run_in($db, "ALTER SUBSCRIPTION $db->[1] DISABLE") }
sub enable { my ($db) = @_; return run_in($db, "ALTER SUBSCRIPTION $db->[1] ENABLE") }

# DISABLE leaves the worker running for a moment.
sub stop_following
{
	my ($db) = @_;

	disable($db);
	return wait_for {
		run_in($db, "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_subscription
			WHERE subname = '$db->[1]'") == 0
	} 'the worker to exit';
}

# What the call writes to stderr.
sub messages
{
	my ($db, $sql) = @_;

	return ($db->[0]->psql($db->[1], "\\set VERBOSITY verbose\n$sql"))[2];
}

sub shows
{
	my ($db, $columns, $want, $name) = @_;
	my $sql = "SET ROLE watcher; SELECT $columns FROM following";

	return ok((wait_for { run_in($db, $sql) eq $want } $name), $name);
}

my $behind = qr/55000: cannot promote.*only come to.*force_promote/s;

$_->safe_psql('postgres', 'CREATE ROLE watcher IN ROLE pg_monitor') for $old_node, $new_node;
on_old(q{
	CREATE PUBLICATION everything FOR ALL TABLES;
	SELECT xadd('s', '{"n": 1}'), xgroup_create('s', 'g'), xdeclare('later');
	SELECT xdeclare('aging', '{"maxage": "1 s"}')});

# --- without a fence ---

my $new = follower('unfenced');
is(on_old('SELECT count(*) FROM following'), 0, 'stream.following is empty on a publisher');
shows($new, 'subscription, state, tables = tables_copied, ready', 'unfenced|streaming|t|f',
	'and has a row on a follower');

for my $change (
	q{SELECT xreadgroup('s', 'g', 'c')},
	q{SELECT xadd('later', '{"n": 1}', delay => '1 day')},
	q{SELECT xrename('aging', 'aged')},
	q{SELECT xgrant_default('SELECT', 'watcher')},
	q{SET synchronous_commit = off; SELECT xadd('s', '{"n": 2}')},
	q{BEGIN; SELECT xadd('s', '{"n": 3}'); PREPARE TRANSACTION 'p'; COMMIT PREPARED 'p'})
{
	stop_following($new);
	on_old($change);
	like(messages($new, 'CALL promote()'), $behind, "promote() misses: $change");
	enable($new);
	catch_up($old, $new);
}
my $last = on_old('SELECT lsn FROM last_change()');
shows($new, "applied_lsn >= '$last'", 't', 'the view shows the position');

# A follower without the library must not replace the role either.
$new_node->append_conf('postgresql.conf', "shared_preload_libraries = ''");
$new_node->restart;
my $offset = -s $new_node->logfile;
on_old(q{CREATE ROLE reports; SELECT xgrant('s', 'SELECT', 'reports'), xadd('s', '{"n": 4}')});
$new_node->wait_for_log(qr/role "reports" does not exist/, $offset);
like(slurp_file($new_node->logfile, $offset), qr/ERROR: +role "reports"/,
	'a missing role stops the subscription, even without the library');
$new_node->append_conf('postgresql.conf', "shared_preload_libraries = 'stream'");
$new_node->restart;
shows($new, 'state', 'stopped', 'which the view shows');
disable($new);
$old_node->restart;
like(messages($new, 'CALL promote()'), $behind, 'a restart of the publisher hides no change');
run_in($new, 'CREATE ROLE reports');
enable($new);
catch_up($old, $new);

on_old(q{SELECT xadd('later', '{"n": 2}', delay => '1 day');
	BEGIN; SELECT xadd('s', '{"n": 5}'); PREPARE TRANSACTION 'doubt'});
catch_up($old, $new);
disable($new);
like(messages($new, 'CALL promote()'), qr/55000.*still prepared on the publisher/s,
	'promote() refuses while a transaction is in doubt there');
on_old(q{ROLLBACK PREPARED 'doubt'});

# The procedure of 0.3.0 stops only the clients, so background work goes on.
$old_node->append_conf('postgresql.conf', 'stream.max_workers = 0');
$old_node->reload;
my $workers = q{SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'stream worker'};
wait_for { on_old($workers) == 0 } 'the workers to exit';
on_old(q{SELECT xadd('aged', '{"n": 1}'), xschedule('later', '{"n": 3}', now())});
enable($new);
catch_up($old, $new);
stop_following($new);
$old_node->append_conf('postgresql.conf', 'stream.max_workers = 3');
$old_node->reload;
my $background_work = q{SELECT xlen('later'), xlen('aged')};
wait_for { on_old($background_work) eq '1|0' } 'background work';
like(messages($new, 'CALL promote()'), qr/\A\S+ NOTICE:  00000: the publisher still accepts/,
	'background work does not prevent a promotion');
wait_for { run_in($new, $background_work) eq '1|0' } 'the follower to repeat it';
is(run_in($new, q{SELECT xlen('s'), grantee FROM grants WHERE stream = 's'}), '4|reports',
	'nothing is missing');
run_in($new, 'DROP SUBSCRIPTION unfenced');

# --- the fence ---

($new, my $forced, my $silent, my $orphan) = map { follower($_) } qw(fenced forced silent orphan);
stop_following($forced);

for my $call (qw(fence unfence force_promote))
{
	like(messages($old, "GRANT EXECUTE ON PROCEDURE $call TO watcher; SET ROLE watcher;
		CALL $call()"), qr/42501: must be superuser/, "$call() needs a superuser");
	is(sqlstate($old_node, "BEGIN; CALL $call()"), '25001', 'and no transaction block');
}
like(messages($new, "CALL $_()"), qr/55000.*follows another/, "a follower refuses $_()")
  for qw(fence unfence);

my %open = (
	'an entry' => q{SELECT xadd('s', '{"n": "late"}')},
	'a new stream' => q{SELECT xdeclare('late')},
	'a delayed entry' => q{SELECT xadd('later', '{"n": "late"}', delay => '1 day')});
my %session = map { ($_ => $old_node->background_psql('postgres', on_error_stop => 0)) } keys %open;
on_old(q{BEGIN; SELECT xadd('s', '{"n": 6}'); PREPARE TRANSACTION 'before'});
$session{$_}->query_safe("BEGIN; $open{$_}") for keys %open;

my $fence = background($old_node, 'CALL fence()');
wait_for { on_old(q{SELECT count(*) FROM pg_locks WHERE NOT granted}) > 0 } 'fence() to wait';
for my $name (sort keys %open)
{
	my $end = $name eq 'an entry' ? q{PREPARE TRANSACTION 'late'} : 'COMMIT';

	is($session{$name}->query("$end;\n\\echo :SQLSTATE"), '25006', "$name is refused at $end");
	$session{$name}->quit;
}
catch_up($old, $new);
is(run_in($new, 'SELECT ready FROM following'), 'f', 'fence() waits for a prepared transaction');
on_old(q{COMMIT PREPARED 'before'});
is(($fence->())[1], '', 'and returns when that has committed');

on_old('CALL fence()');
$old_node->stop('immediate');
$old_node->start;
is(sqlstate($old_node, $_), '25006', "after a crash the fence refuses: $_")
  for q{SELECT xadd('s', '{"n": 0}')}, q{SELECT xreadgroup('s', 'g', 'c')}, q{SELECT xdrop('s')},
  q{DELETE FROM delayed}, q{SELECT xgrant_default('INSERT', 'watcher')}, 'CALL fold()';
is(sqlstate($old_node, 'DELETE FROM fence'), '55000', 'its table is guarded');
is(on_old(q{SELECT xlen('s'), fenced FROM last_change()}), '5|t', 'reads go on');

shows($_, 'ready', 't', 'a follower with the fence is ready') for $new, $silent, $orphan;
disable($_) for $new, $silent, $orphan;
$old_node->restart;
is(messages($new, 'CALL promote()'), '', 'it is promoted without a message');
is(logical_state($new_node, 'fenced'), logical_state($old_node), 'with the same streams');
is(sqlstate($new_node, q{SELECT xadd('s', '{"n": 7}')}, dbname => 'fenced'), '', 'and no fence');

like(messages($forced, 'CALL promote()'), $behind, 'another one is behind');
is(run_in($forced, q{CALL force_promote(); SELECT xlen('s')}), 4, 'and needs force_promote()');

# --- background work under a fence ---

on_old(q{CALL unfence(); CALL unfence()});
$old_node->append_conf('postgresql.conf', 'stream.max_workers = 0');
$old_node->restart;
on_old(q{
	SELECT xadd('aged', '{"n": 2}'), xschedule('later', '{"n": 4}', now()); CALL fence()});
my $retention = q{SELECT count(*) FROM tasks WHERE task = 'retention'};
wait_for { on_old($retention) > 0 } 'a request for retention';
$old_node->append_conf('postgresql.conf', 'stream.max_workers = 3');
$old_node->reload;
wait_for { on_old('SELECT count(*) FROM tasks') == 0 } 'the tasks to end without an error';
is(on_old($background_work), '1|1', 'a fence suspends delayed entries and retention');
on_old('CALL unfence()');
ok((wait_for { on_old($background_work) eq '2|0' } 'background work'), 'unfence() resumes them');
like(messages($silent, 'CALL promote()'), $behind, 'promote() notices that the fence was lifted');

# --- a publisher that cannot be asked ---

my ($postmaster) = split /\n/, slurp_file($old_node->data_dir . '/postmaster.pid');
$new_node->append_conf('postgresql.conf', 'wal_receiver_timeout = 200ms');
$new_node->restart;
kill('STOP', $postmaster);
my $warning = messages($silent, 'CALL promote()');
kill('CONT', $postmaster);
like($warning, qr/\A\S+ WARNING: .*no answer within.*still fenced/s, 'a hung publisher: a warning');
$old_node->stop;
like(messages($orphan, 'CALL promote()'), qr/\A\S+ WARNING: .*could not ask the publisher/,
	'a stopped publisher: a warning');
is(run_in($_, q{SELECT xlen('s')}), 5, 'the follower is promoted') for $silent, $orphan;

done_testing();
