# Prepared transactions as a hot standby sees them.  Their entries are visible with their rows,
# although they reach the journal one commit later.
use strict;
use warnings FATAL => 'all';
use NodeTest;
use PostgreSQL::Test::Utils;
use StandbyTest;
use StreamTest;
use Test::More;

# Without workers, a transaction whose finish has failed stays unfinished until the next commit that
# changes its stream.
my $primary = primary_node('primary', conf => "stream.max_workers = 0\nwal_keep_size = '256MB'\n");
ask($primary, q{
	CREATE TABLE job (id streamid, n int);
	CREATE INDEX ON job (id);
	CREATE FUNCTION n_of(streamfields) RETURNS int RETURN ($1->>'n')::int;
	SELECT xdeclare('s'), xdeclare('load')});
my $standby = standby_node($primary, 'standby',
	"stream.max_workers = 3\nhot_standby_feedback = on\n");

sub add { return qq{INSERT INTO job SELECT xadd('s', '{"n":$_[0]}'), $_[0];}; }
sub prepare { return ask($primary, 'BEGIN;' . add($_[0]) . "PREPARE TRANSACTION '$_[0]'"); }

sub commit_unfinished
{
	return $primary->psql('postgres',
		"SET stream.test_point = 'error:finish-numbered'; COMMIT PREPARED '$_[0]'");
}

# What a cursor and a range read return of the entries above n, and the rows without an entry.
sub reads
{
	return qq{SELECT array(SELECT n_of(fields) FROM xread('s', '0') WHERE n_of(fields) > $_[0]),
		array(SELECT n_of(fields) FROM xrange('s') WHERE n_of(fields) > $_[0]),
		array(SELECT n FROM job EXCEPT SELECT n_of(fields) FROM xrange('s'));};
}

sub sees
{
	my ($after, $want, $what) = @_;

	replay($primary, $standby);
	return is(ask($standby, reads($after)), $want, $what);
}

sub blocked_reader
{
	my $pos = ask($standby, "SELECT id FROM job WHERE n = $_[0]");
	my $reader = background($standby,
		"SELECT array_agg(n_of(fields)) FROM xread('s', '$pos', block => '2 min')");

	wait_for { ask($standby, q{SELECT count(*) FROM activity WHERE state = 'waiting'}) == 1 }
	  'the reader';
	return $reader;
}

ask($primary, add(1));
prepare(2);
ask($primary, add(3));
sees(0, '{1}|{1,3}|{}', 'a cursor stops before a transaction in doubt');
is(ask($standby, 'SELECT xid FROM activity'),
	ask($primary, 'SELECT transaction FROM pg_prepared_xacts'), 'which stream.activity shows');
ask($primary, 'CALL fold()');
sees(0, '{1}|{1,3}|{}', 'also after a stream checkpoint');

my $reader = blocked_reader(1);
commit_unfinished(2);
sees(0, '{1,2,3}|{1,2,3}|{}', 'after COMMIT PREPARED, a join and a cursor have the entry');
is(($reader->())[0], '{2,3}', 'and a blocked reader gets it');
$standby->restart;
sees(0, '{1,2,3}|{1,2,3}|{}', 'also after a restart of the standby');
$primary->stop('immediate');
$primary->start;
ask($primary, add(4) . add(5) . 'CALL fold()');
sees(0, '{1,2,3,4,5}|{1,2,3,4,5}|{}', 'and once a restarted primary has moved it to the journal');

prepare(6);
ask($primary, add(7));
sees(5, '{}|{7}|{}', 'another one in doubt');
ask($primary, q{ROLLBACK PREPARED '6'});
sees(5, '{7}|{7}|{}', 'ROLLBACK PREPARED releases the cursor');

# The holder of the lower id has the higher xid, and has written no WAL.
my $preparing = session($primary, 'BEGIN; SELECT pg_current_xact_id()');
my $open = session($primary, q{BEGIN; SELECT xadd('s', '{"n":8}')});
answer($preparing, add(9) . q{PREPARE TRANSACTION '9'; COMMIT PREPARED '9'});
sees(7, '{}|{9}|{}', 'a prepared transaction does not let cursors pass an open one');
answer($open, 'COMMIT');
sees(7, '{8,9}|{8,9}|{}', 'until that has ended');
$_->quit for $preparing, $open;

# --- snapshots around the two commits, on a standby that runs no pass between them

my $lazy = standby_node($primary, 'lazy', "hot_standby_feedback = on\n");
my $snapshot = 'BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1';
my $join = q{SELECT xcount('between'), (SELECT count(*) FROM job WHERE n = 0)};
ask($primary, q{SELECT xdeclare('between')});
for my $bytes (1, 20000)
{
	ask($primary, qq{BEGIN; SELECT xadd('between', fields('v', repeat('x', $bytes)));
		INSERT INTO job (n) VALUES (0); PREPARE TRANSACTION 'p'});
	replay($primary, $lazy);
	my $count = ask($lazy, q{SELECT xlen('between')});
	my $before = session($lazy, $snapshot);
	commit_unfinished('p');
	replay($primary, $lazy);
	my $between = session($lazy, $snapshot);
	ask($primary, q{SELECT xadd('between', '{"n":0}'); INSERT INTO job (n) VALUES (0)});
	replay($primary, $lazy);
	is_deeply([ ask($lazy, $join), answer($between, $join), answer($before, $join) ],
		[ map { "$_|$_" } $count + 2, $count + 1, $count ], "each is exact, with $bytes bytes");
	$_->quit for $before, $between;
}
ask($primary, 'DELETE FROM job WHERE n = 0');
$lazy->stop;

# --- each operation is applied once, and survives a rebuild

my $state = q{SELECT xlen('work'), acked, pending, lag FROM groups WHERE stream = 'work';
	SELECT id, consumer, deliveries FROM xpending('work', 'g')};
sub same
{
	replay($primary, $standby);
	return is(ask($standby, $state), ask($primary, $state), $_[0]);
}
ask($primary, q{CALL fold();
	SELECT xadd('work', fields('n', n), n || '-0') FROM generate_series(1, 9) n;
	SELECT xgroup_create('work', 'g'); SELECT xreadgroup('work', 'g', 'a', count => 2)});
ask($primary, q{BEGIN; SELECT xclaim('work', 'g', 'b', '0', '{1-0}'), xack('work', 'g', '2-0');
	SELECT xreadgroup('work', 'g', 'b', count => 2), xdel('work', '9-0'); PREPARE TRANSACTION 'p'});

# The state is from before that transaction, and reaches the standby after it.
my $resume = pause_at($primary, 'fold-written', 'CALL fold()');
commit_unfinished('p');
same('deliveries and deletions are visible before the finish');
$resume->();
same('also in a stream that is rebuilt');
is(ask($standby, 'SELECT count(*) FROM prepared'), 1, 'meanwhile');

# The rows of stream.prepared are gone before the next pass.
$standby->append_conf('postgresql.conf', 'hot_standby_feedback = off');
$standby->reload;
wait_for { ask($primary, 'SELECT count(backend_xmin) FROM pg_stat_replication') == 0 } 'feedback';
ask($standby, 'SELECT pg_wal_replay_pause()');
ask($primary, q{SELECT xack('work', 'g', '3-0'); VACUUM prepared});
ask($standby, 'SELECT pg_wal_replay_resume()');
same('their journal row is not applied again');
$standby->append_conf('postgresql.conf', 'hot_standby_feedback = on');
$standby->reload;

# --- remote_apply

ask($primary, q{ALTER SYSTEM SET synchronous_standby_names = '*'; SELECT pg_reload_conf()});
wait_for { ask($primary, 'SELECT sync_state FROM pg_stat_replication') eq 'sync' } 'the standby';
prepare(10);
my $client = session($standby);
ask($primary, q{SET synchronous_commit = remote_apply; COMMIT PREPARED '10'});
is(answer($client, reads(9)), '{10}|{10}|{}', 'remote_apply waits for the entry');
ask($primary, q{ALTER SYSTEM RESET synchronous_standby_names; SELECT pg_reload_conf()});

# --- under load

my $script = PostgreSQL::Test::Utils::tempdir() . '/load.sql';
append_to_file($script, <<'END');
\set dice random(1, 10)
BEGIN;
INSERT INTO job SELECT xadd('load', '{"n":1}');
\if :dice <= 3
COMMIT;
\else
PREPARE TRANSACTION 'p:client_id';
\if :dice = 4
ROLLBACK PREPARED 'p:client_id';
\else
COMMIT PREPARED 'p:client_id';
\endif
\endif
END
$reader = background($standby, q{
	DO $$
	DECLARE
		pos streamid := '0';
		entry record;
		n int := 0;
	BEGIN
		LOOP
			FOR entry IN SELECT x.id, x.fields, EXISTS (SELECT FROM job WHERE id = x.id) AS has_row
				FROM xread('load', pos) x
			LOOP
				IF entry.fields ? 'end' THEN RAISE NOTICE 'read %', n; RETURN; END IF;
				ASSERT entry.has_row, 'an entry without its row';
				pos := entry.id;
				n := n + 1;
			END LOOP;
			ASSERT (SELECT count(*) FROM job WHERE job.n IS NULL) =
				(SELECT count(*) FROM xrange('load') WHERE fields ? 'n'), 'a row without its entry';
			PERFORM FROM xread('load', pos, count => 1, block => '1s');
		END LOOP;
	END $$});
$primary->command_ok([ qw(pgbench -n -c 4 -t 500 --random-seed), random_seed(), '-f', $script,
		'postgres' ], 'producers commit in one and in two phases');
my $added = ask($primary, q{SELECT xlen('load')});
ask($primary, q{SELECT xadd('load', '{"end":1}')});
like(($reader->())[1], qr/read $added$/m, 'joins are exact, and a cursor gets every entry');
ask($primary, 'DELETE FROM job WHERE n IS NULL');

# --- a standby with too little memory for a transaction in doubt

my $small = standby_node($primary, 'small', "stream.memory = '8MB'\nstream.max_workers = 3\n");
is(ask($small, 'SELECT promotable FROM standby'), 't', 'a small standby can be promoted');
ask($primary, q{BEGIN;
	SELECT count(xadd('load', fields('v', repeat('x', 1000)))) FROM generate_series(1, 10000);
	PREPARE TRANSACTION 'large'});
replay($primary, $small, $standby);
is(ask($small, 'SELECT promotable FROM standby'), 'f', 'but not with a large transaction in doubt');
is(ask($standby, 'SELECT promotable FROM standby'), 't', 'unlike a standby with enough memory');
promote($small);
like(($small->psql('postgres', q{SELECT xlen('s')}))[2], qr/prepared transaction \d+ does not fit/,
	'after a promotion the error names it');
$small->append_conf('postgresql.conf', "stream.memory = '64MB'");
$small->restart;
is(ask($small, q{COMMIT PREPARED 'large'; SELECT xlen('load')}), $added + 10001,
	'with more memory it commits');
$small->stop;
ask($primary, q{ROLLBACK PREPARED 'large'});

# --- promotion, with connected readers

prepare(11);
ask($primary, q{SELECT xdeclare('alone'); CALL fold(); BEGIN; SELECT xadd('alone', '{"n":12}');} .
	  add(12) . q{PREPARE TRANSACTION '12'});
prepare(13);
ask($primary, add(14));
commit_unfinished(12);
sees(10, '{}|{12,14}|{}', 'two are in doubt and one is unfinished');
$reader = blocked_reader(10);
answer($client, q{BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT xlen('s')});
$primary->stop('immediate');
promote($standby);
is(ask($standby, reads(10)), '{}|{12,14}|{}',
	'the promoted server has the entry of one, and keeps the reservations of the others');
wait_for { ask($standby, 'SELECT count(*) FROM prepared') == 0 } 'the finish';
is(ask($standby, q{SELECT xlen('alone'); CALL fold()}), 1, 'it is not applied again');
ask($standby, q{ROLLBACK PREPARED '13'; COMMIT PREPARED '11'});
is(($reader->())[0], '{11,12,14}', 'a reader from before the promotion skips nothing');
is(answer($client, reads(10)), '{}|{12,14}|{}', 'an older snapshot does not see the later commit');
$client->quit;
$standby->restart;
is(ask($standby, reads(10) . 'SELECT * FROM xcheck()'), '{11,12,14}|{11,12,14}|{}',
	'the journal has each entry once');
is(ask($standby, q{SELECT xlen('alone')}), 1, 'a checkpoint has saved what the standby applied');

# --- a restore delivers an unfinished transaction after the standby has read the rest

$standby->append_conf('postgresql.conf', 'stream.max_workers = 0');
$standby->restart;
ask($standby, 'BEGIN;' . add(15) . q{PREPARE TRANSACTION '15'});
ask($standby, add(16) . 'CALL fold()');
$standby->psql('postgres', q{SET stream.test_point = 'error:finish-begun'; COMMIT PREPARED '15'});
my $dump = PostgreSQL::Test::Utils::tempdir() . '/dump';
system_or_bail('pg_dump', '-Fc', '-f', $dump, $standby->connstr('postgres'));
my @items = split /^/, (run_command([ 'pg_restore', '-l', $dump ]))[0];
ask($standby, 'CREATE DATABASE restored');
my $second = standby_node($standby, 'second');
for my $last (0, 1)
{
	append_to_file("$dump.$last", join '', grep { $last == !!/DATA stream prepared / } @items);
	system_or_bail('pg_restore', '-e', '-L', "$dump.$last", '-d', $standby->connstr('restored'),
		$dump);
	replay($standby, $second);
	is(ask($second, reads(14), 'restored'), $last ? '{15,16}|{15,16}|{}' : '{16}|{16}|{15}',
		$last ? 'then a cursor skips nothing' : 'the standby has read a partial restore');
}

done_testing();
