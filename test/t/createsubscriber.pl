# A move with pg_createsubscriber and pg_upgrade, while background work is due all the time.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Replication qw(replication_conf);
use StandbyTest qw(standby_node);
use StreamTest;
use Test::More;

plan skip_all => 'pg_createsubscriber is new in PostgreSQL 17'
  if PostgreSQL::Test::Cluster->new('probe')->pg_version < 17;

my $conf = replication_conf() . "search_path = 'public, stream'\nstream.fold_age = '1s'\n";
my $old = stream_node('old', streaming => 1, conf => $conf);

$old->safe_psql('postgres', q{
	CREATE TABLE orders(n int);
	CREATE TABLE bill(n int);
	CREATE FUNCTION add(n int) RETURNS void LANGUAGE sql AS
		$$ INSERT INTO orders SELECT i FROM generate_series(1, n) i, xadd('s', fields('n', i)) $$;
	SELECT xgroup_declare('s', 'g'), add(100);
	SELECT xadd('timer', fields('n', n), delay => n * interval '50 ms')
	FROM generate_series(1, 3000) n});

my $copy = standby_node($old, 'copy');
$copy->stop;
command_ok(
	[ 'pg_createsubscriber', '--pgdata', $copy->data_dir, '--database=postgres',
		'--publisher-server', $old->connstr('postgres'), '--socketdir', $copy->host,
		'--subscriber-port', $copy->port, '--subscription=move' ],
	'pg_createsubscriber succeeds');
$copy->start;

$old->safe_psql('postgres', q{
	INSERT INTO bill SELECT (fields->>'n')::int FROM xconsume('s', 'g', 'w', count => 100);
	SELECT add(25)});
wait_for { $copy->safe_psql('postgres', 'SELECT count(*) FROM orders') == 125 } 'the orders';
is($copy->safe_psql('postgres', 'SELECT state FROM following'), 'streaming', 'the copy follows');
is(sqlstate($copy, q{SELECT xlen('s')}), '55000', 'and serves no streams');
$copy->stop;

my $new = stream_node('new', conf => $conf, extension => 0);
my $bindir = $new->config_data('--bindir');
$new->stop;
chdir PostgreSQL::Test::Utils::tempdir() or die "chdir: $!";
command_ok(
	[ 'pg_upgrade', '--no-sync', '-b', $bindir, '-B', $bindir, '-d', $copy->data_dir,
		'-D', $new->data_dir, '-s', $new->host, '-p', $copy->port, '-P', $new->port ],
	'pg_upgrade succeeds');
chdir $ENV{TESTDIR} or die "chdir: $!";
$new->start;
$new->safe_psql('postgres', 'ALTER SUBSCRIPTION move ENABLE');

$old->safe_psql('postgres', 'SELECT add(25); CALL fence()');
wait_for { $new->safe_psql('postgres', 'SELECT ready FROM following') eq 't' } 'the fence';
$new->safe_psql('postgres', 'DROP SUBSCRIPTION move; CALL promote()');
is( $new->safe_psql('postgres', q{
		SELECT (SELECT count(*) FROM orders), (SELECT count(*) FROM bill), xlen('s'), waiting
		FROM queues WHERE stream = 's'}),
	'150|100|150|50', 'no job is lost or billed again');
is( $new->safe_psql('postgres', q{
		SELECT count(*), count(DISTINCT fields->>'n')
		FROM (SELECT fields FROM delayed UNION ALL SELECT fields FROM xrange('timer')) e}),
	'3000|3000', 'nor is a delayed entry');

done_testing();
