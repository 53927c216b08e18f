# With pg_cron: what was abandoned comes back, what was delivered too often goes
# to the dead-letter stream with its history.
#
# The job is the manual's.  Its schedule, each minute, is the shortest that
# pg_cron 1.4 has; for it to run at once it becomes @reboot here, and the server
# is started again.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

chomp(my $sharedir = `pg_config --sharedir`);
plan skip_all => 'the server has no pg_cron' unless -f "$sharedir/extension/pg_cron.control";

my $node = stream_node('cron', conf => q{
shared_preload_libraries = 'stream, pg_cron'
cron.database_name = 'postgres'
cron.use_background_workers = on
});

$node->safe_psql('postgres', q{
	CREATE EXTENSION pg_cron;
	ALTER DATABASE postgres SET search_path = "$user", public, stream;
});
$node->safe_psql('postgres', q{
	SELECT count(xadd('refunds', fields('number', n), n || '-0')) FROM generate_series(1, 5) n;
	SELECT xgroup_create('refunds', 'billing'), xgroup_create('refunds', 'letters');
	SELECT count(*) FROM xreadgroup('refunds', 'billing', 'gone', count => 3);
	SELECT count(*) FROM xreadgroup('refunds', 'letters', 'gone', count => 3);
	-- 1-0: abandoned an hour ago; 2-0: for the fifth time; 3-0: still at work
	SELECT count(*) FROM xclaim('refunds', 'billing', 'gone', '0', '1-0', idle => '1 hour', retrycount => 1);
	SELECT count(*) FROM xclaim('refunds', 'billing', 'gone', '0', '2-0', idle => '1 hour', retrycount => 5);
});
$node->safe_psql('postgres', s/bookings/refunds/gr) for recipe('Retry policy', 'sql');

# In one transaction, or the job would run if a minute began meanwhile.
my ($example) = map { s/bookings/refunds/gr } recipe('Reclaiming with pg_cron', 'pgsql');
$node->safe_psql('postgres', "BEGIN; $example" . q{
	CREATE TABLE scheduled AS SELECT jobname, schedule, active FROM cron.job;
	SELECT cron.alter_job(jobid, schedule => '@reboot') FROM cron.job;
	COMMIT});
is($node->safe_psql('postgres', 'TABLE scheduled'), "reclaim|* * * * *|t", 'the job is scheduled');
is($node->safe_psql('postgres', q{SELECT pending FROM xpending_summary('refunds', 'billing')}), '3', 'nothing has come back');

# Starts the server again and waits for the jobs; returns what became of them.
sub run_jobs
{
	my $before = $node->safe_psql('postgres', q{SELECT coalesce(max(runid), 0) FROM cron.job_run_details});
	my $runs = qq{SELECT j.jobname, d.status, d.return_message FROM cron.job_run_details d JOIN cron.job j USING (jobid)
		WHERE runid > $before AND status IN ('succeeded', 'failed') ORDER BY jobid};

	$node->restart;
	wait_for { 1 == split /\n/, $node->safe_psql('postgres', $runs) } 'the jobs';
	return $node->safe_psql('postgres', $runs);
}

is(run_jobs(), "reclaim|succeeded|SELECT 2", 'the job has run');

is($node->safe_psql('postgres', q{SELECT id, consumer FROM xpending('refunds', 'billing') WHERE consumer <> ''}), '3-0|gone', 'what is at work stays');
is($node->safe_psql('postgres', q{SELECT name, released, dead FROM xinfo_groups('refunds') ORDER BY name}),
	"billing|1|1\nletters|0|0", 'one is released, one dead');
is($node->safe_psql('postgres', q{SELECT id, fields->>'number', deliveries FROM xreadgroup('refunds', 'billing', 'next', count => 2)}),
	"1-0|1|1", 'the next reader gets what was abandoned, alone');
is($node->safe_psql('postgres', q{SELECT fields FROM xrange('refunds-dead')}),
	'{"number": "2", "dead-stream": "refunds", "dead-group": "billing", "dead-id": "2-0", "dead-deliveries": "5", "dead-consumer": "gone"}',
	'the dead letter has its history');
is($node->safe_psql('postgres', q{SELECT xack('refunds', 'billing', '2-0')}), '0', 'and is pending no more');

# Now the group that the pg_cron example declares; what the first run has done is not done again.
$node->safe_psql('postgres', q{
	SELECT count(*) FROM xclaim('refunds', 'letters', 'gone', '0', '2-0', idle => '1 hour', retrycount => 5);
	SELECT count(*) FROM xclaim('refunds', 'letters', 'gone', '0', '3-0', idle => '1 hour', retrycount => 4)});
is(run_jobs(), "reclaim|succeeded|SELECT 2", 'the job has run again');
is($node->safe_psql('postgres', q{SELECT name, released, dead FROM xinfo_groups('refunds') ORDER BY name}),
	"billing|0|1\nletters|1|1", 'each in its group');
is($node->safe_psql('postgres', q{SELECT fields->>'dead-group', fields->>'dead-id' FROM xrange('refunds-dead')}), "billing|2-0\nletters|2-0",
	'a dead letter is one once');

# Health shows one reason, so the group's other jobs are out of the way first.
$node->safe_psql('postgres', q{SELECT xack('refunds', 'letters', '{1-0,3-0}'), xcancel('refunds', 'letters', '{4-0,5-0}')});
is($node->safe_psql('postgres', q{
	SELECT state FROM xjob('refunds', '2-0') WHERE grp = 'letters';
	SELECT dead FROM queues WHERE grp = 'letters';
	SELECT reason FROM health WHERE grp = 'letters';
	SELECT xredrive('refunds', 'letters')}), "dead\n1\ndead jobs\n1", 'the dead job is visible, and can be redriven');

done_testing();
