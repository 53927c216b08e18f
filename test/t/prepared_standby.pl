# Prepared transactions as a hot standby sees them.  Their entries arrive one commit after their
# rows, and no cursor may pass their ids in between.
use strict;
use warnings FATAL => 'all';
use PostgreSQL::Test::Utils;
use StandbyTest;
use StreamTest;
use Test::More;

# Without workers, a transaction whose finish has failed stays unfinished.
my $primary = primary_node('primary', conf => "stream.max_workers = 0\nwal_keep_size = '256MB'\n");
ask($primary, q{
	CREATE TABLE job (id streamid, n int);
	CREATE INDEX ON job (id);
	CREATE FUNCTION n_of(streamfields) RETURNS int RETURN ($1->>'n')::int;
	SELECT xcreate('s'), xcreate('load')});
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

commit_unfinished(2);
sees(0, '{1}|{1,3}|{2}', 'after COMMIT PREPARED, a join lacks the entry and the cursor stays');
ask($primary, add(4));
sees(0, '{1}|{1,3,4}|{2}', 'a later commit does not release it');
$primary->stop('immediate');
$primary->start;
ask($primary, add(5));
sees(0, '{1}|{1,3,4,5}|{2}', 'nor does one after a crash of the primary');
$standby->restart;
sees(0, '{1}|{1,3,4,5}|{2}', 'nor a restart of the standby');
my $reader = blocked_reader(1);
ask($primary, 'CALL fold()');
replay($primary, $standby);
is(($reader->())[0], '{2,3,4,5}', 'the finish wakes a reader, which skips nothing');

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
			PERFORM FROM xread('load', pos, count => 1, block => '1s');
		END LOOP;
	END $$});
$primary->command_ok([ qw(pgbench -n -c 4 -t 500 --random-seed), random_seed(), '-f', $script,
		'postgres' ], 'producers commit in one and in two phases');
my $added = ask($primary, q{SELECT xlen('load')});
ask($primary, q{SELECT xadd('load', '{"end":1}')});
like(($reader->())[1], qr/read $added$/m, 'a cursor on the standby gets every entry, with its row');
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
prepare(12);
prepare(13);
ask($primary, add(14));
commit_unfinished(12);
sees(10, '{}|{14}|{12}', 'two are in doubt and one is unfinished');
$reader = blocked_reader(10);
answer($client, q{BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT xlen('s')});
$primary->stop('immediate');
promote($standby);
is(ask($standby, reads(10)), '{}|{12,14}|{}',
	'the promoted server finishes one, and keeps the reservations of the others');
ask($standby, q{ROLLBACK PREPARED '13'; COMMIT PREPARED '11'});
is(($reader->())[0], '{11,12,14}', 'a reader from before the promotion skips nothing');
is(answer($client, reads(10)), '{}|{12,14}|{}', 'an older snapshot does not see the later commit');
$client->quit;
$standby->restart;
is(ask($standby, reads(10) . 'SELECT * FROM xcheck()'), '{11,12,14}|{11,12,14}|{}',
	'the journal has each entry once');

done_testing();
