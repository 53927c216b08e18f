# The README from top to bottom, as a newcomer copies it.
use strict;
use warnings FATAL => 'all';

use List::Util qw(uniq);
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;
use Workers qw(install_clients start_program end_program);

my $node = stream_node('main', extension => 0);
my $readme = slurp_file("$ENV{STREAM_TREE}/README.md");

# The owner of a database needs only the grants of the installation steps.
$node->safe_psql('postgres', 'CREATE ROLE shopper LOGIN; CREATE DATABASE shop OWNER shopper');
$node->safe_psql('shop', 'CREATE EXTENSION stream;' . (recipe('Granting privileges', 'pgsql'))[0] =~ s/\bapp\b/shopper/gr);
$node->safe_psql('shop', join('', $readme =~ /^```sql\n(.*?)^```$/msg),
	extra_params => [qw(-U shopper)]);
wait_for { $node->safe_psql('shop', 'SELECT count(*) FROM bill') } 'the bill of an ordinary role';
is($node->safe_psql('shop', 'SELECT customer, amount FROM bill'), 'Ada|12.5', 'the documented grants suffice');
$node->safe_psql('postgres', 'DROP DATABASE shop (FORCE)');

is(check_page($node, 'README.md', 'postgres'), 5, 'the stream, the queue and the dashboard ran');
like($node->safe_psql('postgres', (recipe('A dashboard query', 'sql'))[0]),
	qr/\A[^|]+\|1\|12\.5\z/, 'the dashboard shows the purchase');
is($node->safe_psql('postgres',
		q{SELECT lag, pending, acked FROM stream.groups WHERE grp = 'shipping'}),
	'0|0|1', 'the purchase is delivered and acknowledged');

my ($purchase, undef, $consume) = $readme =~ /^```sql\n(.*?)^```$/msg;
$node->safe_psql('postgres', $purchase =~ s/^CREATE.*//mgr =~ s/COMMIT/ROLLBACK/r);
is($node->safe_psql('postgres', q{SELECT count(*), stream.xlen('purchases') FROM purchase}),
	'1|1', 'its row and its entry commit or roll back together');

# The consumer crashed an hour ago, before its xack.  With @reboot, pg_cron need not wait a minute.
SKIP:
{
	my ($sharedir) = run_command([qw(pg_config --sharedir)]);
	skip 'the server has no pg_cron', 1 unless -f "$sharedir/extension/pg_cron.control";

	my ($schedule) = $readme =~ /^```pgsql\n(.*?)^```$/ms;
	my $cron = stream_node('cron',
		conf => "shared_preload_libraries = 'stream,pg_cron'\ncron.use_background_workers = on");

	$cron->safe_psql('postgres', $purchase . $consume =~ s/SELECT stream.xack.*//sr . qq{
		SELECT stream.xclaim('purchases', 'shipping', 'worker-1', '0', id, idle => '1 hour')
		FROM stream.xrange('purchases');
		CREATE EXTENSION pg_cron;
		BEGIN;
		$schedule
		SELECT cron.alter_job(jobid, schedule => '\@reboot') FROM cron.job;
		COMMIT});
	$cron->restart;
	wait_for {
		$cron->safe_psql('postgres',
			q{SELECT count(*) FROM cron.job_run_details WHERE status = 'succeeded'})
	} 'the job of pg_cron';
	is($cron->safe_psql('postgres', q{SELECT released FROM stream.xinfo_groups('purchases')}),
		1, 'pg_cron reclaims the entry');
	$cron->stop;
}

# The worker that it shows works, and what it takes is billed once.
$node->safe_psql('postgres', q{SELECT count(stream.xadd('orders', stream.fields('customer', 'Eve', 'amount', n))) FROM generate_series(1, 50) n});
wait_for { $node->safe_psql('postgres', q{SELECT lag + pending + in_flight FROM stream.groups WHERE grp = 'billing'}) eq '0' } 'the bills';
is($node->safe_psql('postgres', 'SELECT count(*), count(DISTINCT id), sum(amount) FROM bill'), '51|51|1287.5', 'each order makes one bill');
$node->safe_psql('postgres', q{SELECT stream.xhandle('orders', 'billing', NULL)});

append_to_file(install_clients() . '/readme.mjs', $readme =~ /^```js\n(.*?)^```/ms);
my $library = start_program({ PGHOST => $node->host, PGPORT => $node->port, PGDATABASE => 'postgres' },
	'readme.mjs');
$node->safe_psql('postgres', q{SELECT stream.xadd('orders', stream.pack_text('{"customer": "Kim", "amount": 7}'))});
wait_for { $node->safe_psql('postgres', 'SELECT count(*) FROM bill') > 51 } 'the bill from Node';
is($node->safe_psql('postgres', q{SELECT amount FROM bill WHERE customer = 'Kim'}), 7, 'so does the worker in Node');
end_program($library, 'TERM');

is($node->safe_psql('postgres', q{SELECT maxage, refs FROM stream.streams WHERE stream = 'orders'}),
	'7 days|ACKED', 'the queue has retention that spares unfinished jobs');

# With fewer batches, and no wait for each.
my ($procedure) = recipe('A worker in SQL', 'sql');
$node->safe_psql('postgres', $procedure =~ s/make_bills/few_bills/r =~ s/1\.\.10000/1..3/r =~ s/'5s'/'1ms'/r);
is(sqlstate($node, q{SET statement_timeout = '60s'; CALL few_bills('ada')}), '', 'the worker in SQL returns');

# A reader follows its links, then those of the manual's index, and stays in the same database.  The
# queries of the troubleshooting page are for streams with problems.  Notices depend on how far a
# page's handlers have come.
my $index = slurp_file("$ENV{STREAM_TREE}/docs/README.md") =~ s{\]\(}{](docs/}gr;
$node->safe_psql('postgres', 'ALTER DATABASE postgres SET client_min_messages = warning');
for my $page (uniq "$readme$index" =~ m{\]\((docs/[\w-]+\.md)}g)
{
	check_page($node, $page, 'postgres') if $page ne 'docs/troubleshooting.md';
	$node->safe_psql('postgres', 'SELECT stream.xhandle(stream, grp, NULL) FROM stream.handlers');
}

done_testing();
