# A standby follows names and privileges, restores, and drops of the extension and of databases.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use PostgreSQL::Test::Utils;
use StandbyTest;
use StreamTest;
use Test::More;

my $primary = primary_node('primary');
ask($primary, q{CREATE ROLE analyst; SELECT xadd('a', '{"is":"a"}'), xadd('b', '{"is":"b"}')});
my $standby = standby_node($primary, 'standby');

sub agrees
{
	my ($what, $dbname) = @_;
	my $names = q{SELECT stream, owner, length FROM streams; SELECT * FROM grants ORDER BY 1, 2};

	replay($primary, $standby);
	is(ask($standby, $names, $dbname), ask($primary, $names, $dbname), "$what: names");
	is(logical_state($standby, $dbname), logical_state($primary, $dbname), "$what: contents");
	return;
}

# --- names ---

my $swap = q{SELECT xrename('a', 'temp'), xrename('b', 'a'), xrename('temp', 'b');};
agrees('at first');
ask($primary, $swap);
agrees('two names exchanged');

my $reader = background($standby, q{
	DO $$ BEGIN
		WHILE NOT xexists('stop') LOOP
			ASSERT xexists('a') AND xexists('b'), 'a name is missing';
			COMMIT;
		END LOOP;
	END $$});
my $replace = $swap . q{SELECT xdrop('a'), xadd('a', '{"is":"new"}');};
ask($primary, $replace x 300);
ask($primary, q{SELECT xdeclare('stop')});
is(($reader->())[1], '', 'a name that passes to another stream is never missing');

my $as_analyst = q{SET ROLE analyst; SELECT xlen('a')};
is(sqlstate($standby, $as_analyst), '42501', 'privileges apply');
ask($primary, q{SELECT xgrant('a', 'SELECT', 'analyst'), xowner('b', 'analyst')});
agrees('a grant and an owner');
is(sqlstate($standby, $as_analyst), '', 'a grant arrives');
$reader = background($standby, q{SET ROLE analyst; CALL xwait('a', '$')});
wait_for { ask($standby, q{SELECT count(*) FROM activity WHERE state = 'waiting'}) == 1 } 'xwait';
ask($primary, q{SELECT xrevoke('a', 'SELECT', 'analyst')});
like(($reader->())[1], qr/42501/, 'a revoke ends a wait');

ask($primary, q{
	SELECT count(xgrant('job:' || n, 'SELECT', 'analyst'))
	FROM generate_series(1, 2000) n, xadd('job:' || n, '{"a":1}')});
agrees('many streams');

# Without workers, the rows are gone before a pass can read them.
$standby->append_conf('postgresql.conf', 'stream.max_workers = 0');
$standby->reload;
ask($primary, q{
	SELECT count(xdrop('job:' || n)) FROM generate_series(1, 2000, 3) n;
	SELECT count(xrevoke('job:' || n, 'SELECT', 'analyst')) FROM generate_series(2, 2000, 3) n;
	VACUUM stream.catalog, stream.privilege});
agrees('rows that were vacuumed');
ask($primary, q{
	CALL fold();
	SELECT count(xdrop(stream)) FROM streams WHERE stream > 'job:3' AND stream < 'k';
	VACUUM FULL});
agrees('VACUUM FULL');
ask($primary, q{
	SELECT count(xdrop(stream)) FROM streams WHERE stream LIKE 'job:%';
	VACUUM (TRUNCATE true) stream.catalog, stream.privilege});
agrees('truncated blocks');

# A failed REINDEX CONCURRENTLY leaves an invalid index, which is older than that of the retry.
my $writer = session($primary, 'BEGIN; LOCK stream.catalog, privilege IN ROW EXCLUSIVE MODE');
is(sqlstate($primary, "SET lock_timeout = '50ms'; REINDEX TABLE CONCURRENTLY $_"),
	'55P03', "reindexing $_ fails")
  for qw(stream.catalog privilege);
$writer->quit;
ask($primary, q{
	REINDEX TABLE CONCURRENTLY stream.catalog;
	REINDEX TABLE CONCURRENTLY privilege;
	SELECT xadd('reindexed', '{"a":1}'), xgrant('a', 'SELECT', 'analyst')});
agrees('invalid indexes');
ask($primary, q{SELECT xrevoke('a', 'SELECT', 'analyst')});
agrees('a revoke beside an invalid index');

# After a restart, a new stream can get the number of one that the standby still has.
my $creator = session($primary, q{BEGIN; SELECT xdeclare('never')});
ask($primary, q{SELECT xadd('old', '{"is":"old"}')});
my $number = ask($primary, q{SELECT id FROM stream.catalog WHERE name = 'old'});
agrees('before a drop');
ask($primary, q{SELECT xdrop('old'); CALL fold()});
$creator->quit;
$primary->restart;
ask($primary, qq{SELECT xadd('new$_', '{"is":"new"}')}) for 1, 2;
is(ask($primary, "SELECT name FROM stream.catalog WHERE id = $number"), 'new2', 'it is reused');
agrees('a reused number');

# A row's block is read before its transaction commits, and the commit changes no block.
my $resume = pause_at($primary, 'xact-journaled', q{
	SELECT xdrop('b'), count(xadd('late', fields('v', md5(n::text))))
	FROM generate_series(1, 5000) n});
agrees('before a commit');
$resume->();
agrees('after it');

# --- a restore, which fills one table after the other ---

my $dump = PostgreSQL::Test::Utils::tempdir() . '/dump';
change_streams($primary);
ask($primary, 'CALL fold()');
change_streams($primary);
system_or_bail('pg_dump', '-Fc', '-f', $dump, '-d', $primary->connstr('postgres'));
ask($primary, 'CREATE DATABASE restored');
system_or_bail('pg_restore', '--section=pre-data', '-d', $primary->connstr('restored'), $dump);
my ($list) = run_command([ 'pg_restore', '--list', $dump ]);
for my $item (grep { /TABLE DATA|SEQUENCE SET/ } split /\n/, $list)
{
	unlink "$dump.list";
	append_to_file("$dump.list", "$item\n");
	system_or_bail('pg_restore', '-L', "$dump.list", '-d', $primary->connstr('restored'), $dump);
	replay($primary, $standby);
	$standby->psql('restored', 'SELECT * FROM streams');
}
is(logical_state($standby, 'restored'), logical_state($primary), 'reads in between do no harm');
change_streams($primary, 'restored');
agrees('the first writes after a restore', 'restored');

# --- drops ---

$standby->append_conf('postgresql.conf', 'stream.max_workers = 3');
$standby->reload;
my $fill = q{SELECT count(xadd('big', fields('v', repeat('x', 1000))))
			 FROM generate_series(1, 10000)};

sub used
{
	return ask($standby, 'SELECT used FROM memory');
}

my $workers = q{SELECT count(*) FROM pg_stat_activity
				WHERE backend_type = 'stream worker' AND datname = 'restored'};
my $logged;
for my $drop ('DROP EXTENSION stream CASCADE', 'DROP DATABASE restored')
{
	my $before = used();

	ask($primary, "CREATE EXTENSION IF NOT EXISTS stream; $fill", 'restored');
	replay($primary, $standby);
	is(ask($standby, q{SELECT xlen('big')}, 'restored'), 10000, 'a database has streams');
	cmp_ok(used(), '>', $before + 9e6, 'in memory');
	$reader = background($standby, q{CALL xwait('big', '$')}, dbname => 'restored');
	wait_for { ask($standby, 'SELECT count(*) FROM activity', 'restored') == 1 } 'xwait';
	wait_for { replay($primary, $standby); ask($standby, $workers) == 1 } 'the worker';
	$logged = -s $standby->logfile;
	ask($primary, $drop, $drop =~ /DATABASE/ ? 'postgres' : 'restored');
	replay($primary, $standby);
	like(($reader->())[1], qr/55000|57P04/, "$drop ends a wait");
	ok((wait_for { used() < $before + 1e6 } 'free memory'), 'and frees the memory');
}
ok((wait_for { ask($standby, 'SELECT count(*) FROM tasks') == 0 } 'the tasks'),
	'the dropped database has no tasks');
unlike(slurp_file($standby->logfile, $logged), qr/FATAL: .*database .* does not exist/,
	'and no worker is started for it');

# --- a database is dropped and copied again under its OID ---

my $append = q{SELECT xadd('s', '{"a":1}')};

# Replay does both in one go, so that the launcher is unlikely to see the database missing.
sub copy_again
{
	ask($standby, 'SELECT pg_wal_replay_pause()');
	ask($primary, 'DROP DATABASE IF EXISTS work; CREATE DATABASE work TEMPLATE golden OID 50000');
	ask($standby, 'SELECT pg_wal_replay_resume()');
	return;
}

ask($primary, 'CREATE DATABASE golden');
ask($primary, "CREATE EXTENSION stream; $append", 'golden');
for my $n (1, 2)
{
	copy_again();
	agrees("copy $n", 'work');
	ask($primary, $append, 'work');
	agrees("a write to copy $n", 'work');
}

$reader = background($standby, q{CALL xwait('s', '$')}, dbname => 'work');
wait_for { ask($standby, 'SELECT count(*) FROM activity', 'work') == 1 } 'xwait';
ask($primary, 'DROP EXTENSION stream CASCADE', 'work');
replay($primary, $standby);
like(($reader->())[1], qr/55000/, 'the extension is dropped first');
copy_again();
agrees('the next copy has it again', 'work');

done_testing();
