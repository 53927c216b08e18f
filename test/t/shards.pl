# Runs the recipes of docs/scaling.md#sharding and its routers on two shards, and moves one.
use strict;
use warnings FATAL => 'all';

use List::Util qw(sum0);
use PostgreSQL::Test::Utils;
use Replication qw(replication_conf run_in start_follower subscribe switch_over copy_sequences);
use StreamTest;
use Test::More;

my %db = map { ($_ => [ stream_node($_, conf => replication_conf(), extension => 0), 'shop' ]) }
  qw(router shard0 shard1 shard2);
my @shards = qw(shard0 shard1);
my $has_plproxy = -f $db{router}[0]->config_data('--sharedir') . '/extension/plproxy.control';

sub on { my ($name, $sql) = @_; return run_in($db{$name}, $sql) }
sub fails { my ($sql) = @_; return sqlstate($db{router}[0], $sql, dbname => 'shop') }

# A code block of the manual, with the addresses of our servers.
sub manual
{
	my ($heading, $n) = @_;
	my $sql = (recipe($heading, 'pgsql'))[ $n // 0 ];

	for my $name (grep { /^shard/ } keys %db)
	{
		my ($host, $port) = ($db{$name}[0]->host, $db{$name}[0]->port);

		$sql =~ s/(SET |)host '$name'/$1host '$host', $1port '$port'/g;
		$sql =~ s/host=$name/host=$host port=$port/g;
	}
	return $sql;
}

sub remote_sql
{
	my ($sql) = @_;

	return join("\n", on('router', "EXPLAIN (VERBOSE) $sql") =~ /Remote SQL: (.*)/g);
}

# How many rows the shards send for a query.
sub rows_fetched
{
	my ($sql) = @_;
	my $plan = on('router', "EXPLAIN (ANALYZE, COSTS OFF, TIMING OFF) $sql");

	return sum0($plan =~ /Foreign Scan.* \(actual rows=([\d.]+)/g);
}

sub start_workers
{
	my ($shard, $batches) = @_;

	return map {
		background($db{$shard}[0], "CALL work('worker $_', $batches)", dbname => 'shop')
	} 1 .. 2;
}

sub work_off
{
	my @errors = map { ($_->())[1] } map { start_workers($_, 1_000_000) } @shards;

	return is(join('', @errors), '', 'workers drain the shards');
}

# Each n from 1 to $total has one bill, and each tenant has them in order on one shard.
sub check_bills
{
	my ($total, $name) = @_;
	my (%last, %home, %seen, @wrong);

	for my $shard (@shards)
	{
		for (split /\n/, on($shard, 'SELECT tenant, n FROM bill ORDER BY turn'))
		{
			my ($tenant, $n) = split /\|/;

			$home{$tenant} //= $shard;
			push @wrong, "$shard: $_"
			  if $seen{$n}++ || $n <= ($last{$tenant} // 0) || $home{$tenant} ne $shard;
			$last{$tenant} = $n;
		}
	}
	return is_deeply([ @wrong, grep { !$seen{$_} } 1 .. $total ], [], $name);
}

$db{$_}[0]->safe_psql('postgres', 'CREATE DATABASE shop') for 'router', @shards;
on($_, manual('Shards') . manual('Routing with PL/Proxy') . q{
	CREATE TABLE bill(turn bigserial, tenant int, n bigint);
	CREATE PROCEDURE work(me text, batches int) LANGUAGE plpgsql AS $$
	BEGIN
		FOR i IN 1 .. batches LOOP
			INSERT INTO bill(tenant, n) SELECT (fields->>'tenant')::int, (fields->>'n')::bigint
			FROM stream.xconsume('events', 'billing', me, 5);
			EXIT WHEN NOT FOUND AND (SELECT lag + in_flight + pending = 0 FROM stream.groups);
			IF i % 9 = 0 THEN ROLLBACK; ELSE COMMIT; END IF;
		END LOOP;
	END $$}) for @shards;
is(on('shard0', 'SELECT max_deliveries FROM stream.groups'), 10, 'no job blocks its key for ever');

# The workers roll back on purpose, and must not wait for the default backoff.
on($_, q{SELECT stream.xqueue('events', 'billing', '{"backoff": ["1 ms"]}')}) for @shards;
on('router', manual('Routing with postgres_fdw') . manual('Monitoring all shards'));

# --- postgres_fdw ---

on('router', q{
	INSERT INTO events(at, tenant, n)
	SELECT now() - interval '40 days', n % 20, n FROM generate_series(1, 1000) n;
	COPY events(tenant, n) FROM stdin;
} . join('', map { $_ % 20 . "\t$_\n" } 1001 .. 2000) . "\\.\n");
like(on('router', 'INSERT INTO events(tenant, n) VALUES (1, 2001) RETURNING id'),
	qr/^\d{13}-\d+$/, 'the shard assigns the id');
on('router', q{
	BEGIN; INSERT INTO events(tenant, n) SELECT n, -n FROM generate_series(1, 20) n; ROLLBACK});
is(on('router', 'SELECT sum(lag), count(*) FILTER (WHERE lag > 0) FROM all_groups'),
	'2001|2', 'one view has the lag of both shards, and a rollback adds nothing');

like(remote_sql(q{SELECT n FROM events WHERE at > (SELECT now() - interval '1 hour')}),
	qr/\(at > \$1.*\n.*\(at > \$1/, 'a time in a subquery is sent to the shards');
unlike(remote_sql('SELECT n FROM events WHERE at > now()'), qr/WHERE/, 'a bare now() is not');
like(remote_sql(q{SELECT n FROM events WHERE id > '5-0' AND tenant = 1}),
	qr/\A.* WHERE .*\(id > '5-0'.*\z/, 'an id is sent, to the shard of the tenant alone');
on('shard0', q{CREATE VIEW blocking AS SELECT id FROM stream.xread('events', '$', block => '1s')});
is(fails(q{IMPORT FOREIGN SCHEMA public LIMIT TO (blocking) FROM SERVER s0 INTO s0;
	TABLE s0.blocking}), '25001', 'a remote transaction cannot block');

my $chart = manual('Dashboards through the router');
my $recent = q{FROM events WHERE at > (SELECT now() - interval '1 hour')};
my $plain = "SELECT date_trunc('minute', at), count(*) $recent GROUP BY 1 ORDER BY 1";
my $buckets = on('router', "SELECT count(DISTINCT (tableoid, date_trunc('minute', at))) $recent");
is(on('router', $chart), on('router', $plain), "the manual's chart has the right counts");
is(rows_fetched($plain), 1001, 'a plain chart fetches every recent entry');
is(rows_fetched($chart), $buckets, "the manual's fetches one row for each shard and minute");
is(rows_fetched($chart =~ s/date_bin\(.*?\)/date_trunc('minute', at)/gr),
	1001, 'but not with date_trunc');
on('router', 'ANALYZE events');
is(rows_fetched($chart), $buckets, 'statistics do not change that');

my @workers = map { start_workers($_, 1_000_000) } @shards;
wait_for { on('shard1', 'SELECT count(*) FROM bill') > 0 } 'the first bills';
$db{shard1}[0]->stop('immediate');
$_->() for @workers;

my ($up, $down) = map {
	on('router', "SELECT min(t) FROM generate_series(0, 19) t
		WHERE satisfies_hash_partition('events'::regclass, 2, $_, t)")
} 0, 1;
is(fails("INSERT INTO events(tenant, n) VALUES ($up, 2002)"), '', 'a shard is down: others work');
is(fails("SELECT * FROM events WHERE tenant = $up"), '', 'for reading too');
is(fails("INSERT INTO events(tenant, n) VALUES ($up, -1), ($down, -2)"),
	'08001', 'a statement that needs it fails');
is(on('shard0', 'SELECT count(*) FROM events WHERE n < 0'), 0, 'and leaves nothing on the others');
$db{shard1}[0]->start;

# A stopped postmaster lets connections hang.
my $by_libpq = on('router', 'SHOW server_version_num') < 160000;
my ($postmaster) = slurp_file($db{shard1}[0]->data_dir . '/postmaster.pid') =~ /(\d+)/;
kill 'STOP', $postmaster;
my $hung = eval {
	fails(($by_libpq ? '' : "SET statement_timeout = '5s';") . "BEGIN;
		INSERT INTO events(tenant, n) VALUES ($up, -1);
		INSERT INTO events(tenant, n) VALUES ($down, -2)");
};
kill 'CONT', $postmaster;
is($hung, $by_libpq ? '08001' : '57014', 'a shard hangs: the timeout ends the transaction');
work_off();
check_bills(2002, 'exactly once and in order by key, with rollbacks and a crash');

is(fails(q{DELETE FROM events WHERE at < now() - interval '30 days'}),
	'0A000', 'a DELETE that the shards cannot evaluate is refused');
on('router', manual('Retention through the router'));
is(on('router', 'SELECT min(n), count(*), (SELECT sum(length) FROM all_streams) FROM events'),
	'1001|1002|1002', 'retention through the router removes just the old entries');

# --- PL/Proxy ---

my $total = 2002;
SKIP:
{
	skip 'the server has no PL/Proxy', 4 unless $has_plproxy;
	on('router', manual('Routing with PL/Proxy', 1));
	on('router', 'SELECT place_order(n % 20, n) FROM generate_series(2003, 2200) n');
	on('router', 'BEGIN; SELECT place_order(1, 2201); ROLLBACK');
	$total = 2201;
	is(on('router', 'SELECT count(*) FROM events WHERE tenant = 1 AND n = 2201'),
		1, 'a call commits by itself, on the shard that the partitions choose');
	isnt(fails('SELECT place_order(1, 2201)'), '', 'a duplicate order fails on its shard');
	work_off();
	check_bills($total, 'both routes together keep the order of each key');
}

# --- moving a shard ---

start_follower($db{shard1}, $db{shard2});
subscribe($db{shard1}, $db{shard2});
on('router', "INSERT INTO events(tenant, n)
	SELECT n % 20, n FROM generate_series($total + 1, 2600) n");
$_->() for start_workers('shard1', 10);
my $entries = q{SELECT md5(string_agg(e::text, '' ORDER BY n)) FROM events e};
my $before = on('router', $entries);

switch_over($db{shard1}, $db{shard2});
copy_sequences($db{shard1}, $db{shard2});
$db{shard1}[0]->stop;
on('router', manual('Moving a shard'));
@shards = qw(shard0 shard2);
is(on('router', $entries), $before, 'a moved shard keeps its entries and ids');
on('router', 'INSERT INTO events(tenant, n) SELECT n % 20, n FROM generate_series(2601, 2700) n');
work_off();
check_bills(2700, 'and its group continues where it was');
is(on('router', 'SELECT sum(lag + pending) FROM all_groups'), 0, 'nothing is left');

on($_, manual('A worker on each shard')) for @shards;
on('router', 'INSERT INTO events(tenant, n) SELECT n % 20, n FROM generate_series(2701, 2800) n');
wait_for { on('router', 'SELECT sum(lag + pending) FROM all_groups') == 0 } 'the handlers';
check_bills(2800, "the manual's handlers take over");

done_testing();
