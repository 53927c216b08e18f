# The answers to the queries of docs/dashboards.md, for the page's own role, and its pg_cron job.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

chomp(my $sharedir = `pg_config --sharedir`);
my $has_cron = -f "$sharedir/extension/pg_cron.control";
my $node = stream_node('dashboards', conf => "timezone = 'UTC'\n" . ($has_cron ? q{
shared_preload_libraries = 'stream, pg_cron'
cron.database_name = 'postgres'
cron.use_background_workers = on
} : ''));

sub block
{
	my ($heading, $language) = @_;

	slurp_file("$ENV{STREAM_TREE}/docs/dashboards.md") =~
	  /^#+ \Q$heading\E\n.*?^```\Q$language\E\n(.*?)^```$/ms or die "no block under $heading";
	return $1;
}

sub panel { return $node->safe_psql('postgres', 'SET ROLE grafana;' . block($_[0], 'sql')) }

$node->safe_psql('postgres', block($_, 'sql')) for 'SQL dashboards', 'History with pg_cron';

is(panel('Throughput') =~ s/2026-01-05 //gr, "10:00:00+00|2\n10:01:00+00|0\n10:02:00+00|1",
	'arrivals per minute');
is(panel('Payload aggregates'), "1767607200|DE|30\n1767607200|NO|12.5\n1767607320|NO|7.5",
	'revenue per minute');
like(panel('Consumer lag'), qr/^orders\|billing\|3\|[1-9][\d.]+\|0\|0$/, 'lag');
is(sqlstate($node, q{SELECT FROM stream.xrange('orders') WHERE id > '2026-01-05T10:00:00Z'}),
	'22P02', 'the time filter needs its cast');

# Two samples, a minute and three jobs apart.
$node->safe_psql('postgres', q{
	CALL sample_queues();
	SELECT count(*) FROM stream.xconsume('orders', 'billing', 'w');
	CALL sample_queues();
	UPDATE queue_history SET at = timestamptz '2026-01-05 10:00+00' + acked * interval '20 s'});
like(panel('Lag over time'), qr/billing\|3\n.*billing\|0\z/, 'lag over time');
like(panel('Jobs per second'), qr/billing\|\n.*billing\|0\.050*\z/, 'jobs per second');

SKIP:
{
	skip 'the server has no pg_cron', 1 unless $has_cron;

	# The job runs at once if its schedule is @reboot.
	$node->safe_psql('postgres', 'CREATE EXTENSION pg_cron;'
		  . block('History with pg_cron', 'sql pg_cron') . q{
		UPDATE queue_history SET at = now() - interval '31 days';
		UPDATE cron.job SET schedule = '@reboot'});
	$node->restart;
	ok($node->poll_query_until('postgres',
		q{SELECT bool_and(acked = 3 AND at > now() - interval '1 day') FROM queue_history}),
		'pg_cron takes a sample and deletes old ones');
}

done_testing();
