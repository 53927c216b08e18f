# The work of a standby that nothing concerns: blocked readers in more databases than there are
# workers, and the WAL of other tables.
use strict;
use warnings FATAL => 'all';
use NodeTest;
use PostgreSQL::Test::Utils;
use StandbyTest;
use StreamTest;
use Test::More;

my $primary = primary_node('primary');
my @databases = qw(postgres second);

ask($primary, 'CREATE DATABASE second');
ask($primary, 'CREATE EXTENSION stream', 'second');
ask($primary, q{SELECT xadd('s', '{"n":1}'); CREATE TABLE other (n int)}, $_) for @databases;
my $standby =
  standby_node($primary, 'standby', "stream.max_workers = 1\nlog_min_messages = debug2");

sub logged
{
	my ($pattern, $offset) = @_;
	my @matches = slurp_file($standby->logfile, $offset) =~ /$pattern/g;

	return @matches;
}

sub blocked_reader
{
	my ($db) = @_;
	my $waiting = q{SELECT count(*) FROM activity WHERE state = 'waiting'};
	my $before = ask($standby, $waiting, $db);
	my $reader = background($standby, q{CALL xwait('s', '$')}, dbname => $db);

	wait_for { ask($standby, $waiting, $db) > $before } 'the reader';
	return $reader;
}

# --- blocked readers

my @readers = map { blocked_reader($_) } @databases, @databases;
my $replayed = 'SELECT pg_last_wal_replay_lsn()';
my $workers = q{SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'stream worker'};

# A reader that times out is the clock.  A stray WAL record, or a pass that was still due for one,
# costs a worker per database; polling cost about a hundred.
wait_for { ask($standby, 'SELECT count(*) FROM tasks') == 0 } 'the first passes';
my $offset = -s $standby->logfile;
ask($standby, q{CALL xwait('s', '$', '1s')});
cmp_ok(scalar logged(qr/starting background worker process "stream worker/, $offset), '<=', 4,
	'blocked readers do not keep starting workers');

# The reader that runs the passes leaves first.
$standby->append_conf('postgresql.conf', 'stream.max_workers = 0');
$standby->reload;
ask($standby, q{SELECT pg_cancel_backend(pid) FROM pg_stat_activity
	WHERE datname = 'postgres' AND query LIKE 'CALL xwait%' ORDER BY backend_start LIMIT 1});
like((shift(@readers)->())[1], qr/57014/, 'one of them is cancelled');
wait_for { ask($standby, $workers) == 0 } 'the end of the workers';
ask($primary, q{SELECT xadd('s', '{"n":2}')}, $_) for @databases;
like(($_->())[0], qr/^t\|/, 'each of the others is woken without a worker') for @readers;

# --- the WAL of other tables, with changes to streams in the middle of it

my $read = q{SELECT string_agg(key || ':' || xlen(key), ' ' ORDER BY key)
	FROM (SELECT stream FROM streams) s(key)};
my $load = 'INSERT INTO other SELECT generate_series(1, 20000);';
ask($primary, q{BEGIN; SELECT xadd('s', '{"n":3}'); PREPARE TRANSACTION 'p'});
replay($primary, $standby);
is(ask($standby, $read, $_), 's:2', "$_ has a reader") for @databases;
ask($primary, qq{$load SELECT xadd('s', '{"n":3}'), xadd('t', '{"n":1}'); $load}, $_)
  for @databases;
ask($primary, "COMMIT PREPARED 'p'; $load");
replay($primary, $standby);

my $end = ask($standby, $replayed);
wait_for {
	my ($reached) = reverse logged(qr/has read the WAL up to (\S+)/, $offset);

	$reached && ask($standby, "SELECT '$end'::pg_lsn - '$reached' < 32768") eq 't'
} 'the launcher';
$offset = -s $standby->logfile;
is_deeply([ map { ask($standby, $read, $_) } @databases ], [ 's:4 t:1', 's:3 t:1' ],
	'reads find the changes in WAL that the launcher has read');
is_deeply([ map { $_ < 65536 } logged(qr/pass follows (\d+) bytes/, $offset) ], [ 1, 1 ],
	'and read next to none of it again');

done_testing();
