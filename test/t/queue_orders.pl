# A queue on a bad day: thirty orders, and the seventeenth cannot be billed.  Two workers of a
# kind, and no other job; then the same while workers and the server are killed.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "fsync = on\n");
my ($worker) = recipe('A worker in SQL', 'sql');

$node->safe_psql('postgres', 'ALTER DATABASE postgres SET search_path = public, stream');
$node->safe_psql('postgres', $worker);
$node->safe_psql('postgres', q{
	CREATE TABLE prices (n int PRIMARY KEY, amount text);
	CREATE TABLE bill (id streamid, customer text, amount numeric, worker text);
	-- billing order 17 fails until it is repaired
	CREATE FUNCTION price() RETURNS trigger LANGUAGE plpgsql AS $$
	BEGIN
		IF NEW.amount = 17 AND NOT EXISTS (SELECT FROM prices) THEN
			RAISE EXCEPTION 'order 17 has no price';
		END IF;
		RETURN NEW;
	END $$;
	CREATE TRIGGER price BEFORE INSERT ON bill FOR EACH ROW EXECUTE FUNCTION price();
	-- a worker without subtransactions: what fails takes its batch with it
	CREATE PROCEDURE plain(me text) LANGUAGE plpgsql AS $$
	DECLARE
		done bigint;
	BEGIN
		WITH orders AS (
			SELECT id, fields FROM xreadgroup('orders', 'billing', me, count => 10, block => '100 ms')
		), bills AS (
			INSERT INTO bill SELECT id, fields->>'customer', (fields->>'amount')::numeric, me FROM orders
		)
		SELECT xack('orders', 'billing', array_agg(id)) INTO done FROM orders;
	END $$});

sub sql { return $node->safe_psql('postgres', @_) }

sub begin_again
{
	my ($max) = @_;

	sql(qq{
		TRUNCATE bill, prices;
		SELECT xdrop(k) FROM unnest('{orders,orders-dead}'::text[]) k;
		SELECT count(xadd('orders', fields('customer', 'Eve', 'amount', n))) FROM generate_series(1, 30) n;
		SELECT xgroup_create('orders', 'billing');
		SELECT xgroup_declare('orders', 'billing',
			'{"backoff": ["20 ms", "40 ms", "80 ms"], "max_deliveries": $max}')});
	return;
}

# A worker of that kind; one that fails or loses its server comes back, as a service does.
sub workers
{
	my ($kind) = @_;
	my $loop = $kind eq 'plain'
		? q{psql -Xqc "CALL plain('$0')"} : q{psql -Xqc "CALL make_bills('$0')"};

	local %ENV = (%ENV, PGHOST => $node->host, PGPORT => $node->port, PGDATABASE => 'postgres');
	# No pipes: nobody reads them meanwhile, and they would fill up while a server starts.
	return map { IPC::Run::start([ 'setsid', 'sh', '-c', "while kill -0 $$; do $loop; done", $_ ], '<', \undef, '>', '/dev/null', '2>', '/dev/null') } 'ada', 'bob';
}

sub stop_workers
{
	my @workers = @_;

	for my $w (@workers)
	{
		kill 'KILL', -$_->{PID} for @{ $w->{KIDS} };
		$w->finish;
	}
	sql(q{SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE query ~ '^CALL (plain|make_bills)'});
	return;
}

my $done = q{SELECT lag + pending - parked + in_flight + failing FROM stream.groups WHERE grp = 'billing'};
my $bills = 'SELECT count(*), count(DISTINCT amount), sum((amount = 17)::int) FROM bill';

for my $kind ('plain', 'README')
{
	begin_again(4);
	my $before = -s $node->logfile;
	my @workers = workers($kind);
	wait_for { sql(q{SELECT failing + released FROM stream.groups WHERE grp = 'billing'}) > 0 } 'the views to show what fails';
	wait_for { sql($done) eq '0' } 'the end of the orders';
	is(sql($bills), '29|29|0', "$kind: all others are billed, once");
	is(sql(q{SELECT parked, lag FROM stream.groups WHERE grp = 'billing'}), '1|0', 'it is put aside');
	is(sql(q{SELECT deliveries, due, reason FROM stream.pending}), $kind eq 'plain' ? '4|infinity|' : '4|infinity|order 17 has no price', 'after four deliveries');
	my $failures = () = slurp_file($node->logfile, $before) =~ /ERROR:  order 17 has no price/g;
	cmp_ok($failures, '<=', $kind eq 'plain' ? 10 : 0, "$failures transactions have failed");
	sql(q{INSERT INTO prices VALUES (17); SELECT xredrive('orders', 'billing')});
	wait_for { sql($done) eq '0' } 'the repaired one';
	is(sql($bills), '30|30|1', 'repaired, it is billed');
	stop_workers(@workers);
}

# Workers and the server are killed all the time.  Without a limit, since each of these counts as
# a failure of what was being worked on.
begin_again(0);
my @workers = workers('README');
my $victim = q{FROM pg_stat_activity WHERE query ~ '^CALL make_bills' ORDER BY random() LIMIT 1};
for my $n (1 .. 12)
{
	if ($n % 4 == 0)
	{
		$node->stop('immediate');
		$node->start;
	}
	elsif ($n % 4 == 2)
	{
		my $pid;

		wait_for { $pid = sql("SELECT pid $victim") } 'a worker';
		kill_process($node, $pid);
	}
	else
	{
		sql("SELECT pg_terminate_backend(pid, 10000) $victim");
	}
	sql(q{SELECT xadd('orders', fields('customer', 'Eve', 'amount', } . (30 + $n) . '))');
}
wait_for { sql('SELECT count(DISTINCT amount) FROM bill') eq '41' } 'all but one';
sql('INSERT INTO prices VALUES (17)');
wait_for { sql($done) eq '0' } 'the last';
is(sql($bills), '42|42|1', 'killed again and again: each order makes one bill');
stop_workers(@workers);
is(sql('SELECT count(*) FROM xcheck()'), 0, 'and the streams are sound');

done_testing();
