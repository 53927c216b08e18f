# Skips reach a follower and a standby, from the journal and from a checkpoint, while a prepared
# producer has an id below them.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use Replication qw(replication_conf run_in start_follower subscribe wait_copied switch_over);
use StreamTest;
use Test::More;

my $conf = replication_conf() . "search_path = 'public, stream'\nmax_prepared_transactions = 2\n";
my $node = stream_node('main', streaming => 1, conf => $conf);
my $source = [ $node, 'postgres' ];
my $follower = [ stream_node('follower', conf => $conf, extension => 0), 'copy' ];
my $state = q{SELECT key, name, last_delivered_id, entries_read, lag, pending
	FROM unnest('{saved,journaled}'::text[]) key, xinfo_groups(key) ORDER BY 1, 2};
my $drain = q{SELECT s, grp, string_agg(fields->>'n', ' ')
	FROM unnest('{saved,journaled}'::text[]) s, unnest('{g,other}'::text[]) grp,
		xconsume(s, grp, 'c', count => 20) GROUP BY 1, 2 ORDER BY 1, 2};

$node->backup('base');
my $standby = PostgreSQL::Test::Cluster->new('standby');
$standby->init_from_backup($node, 'base', has_streaming => 1);
$standby->append_conf('postgresql.conf', 'hot_standby_feedback = on');
$standby->start;
start_follower($source, $follower);
subscribe($source, $follower);
wait_copied($follower);

for my $key (qw(saved journaled))
{
	run_in(
		$source, qq{
		SELECT xgroup_declare('$key', 'g'), xgroup_declare('$key', 'other');
		SELECT xadd('$key', fields('n', n), n || '-0') FROM generate_series(1, 6) n;
		SELECT count(*) FROM unnest('{g,other}'::text[]) grp,
			xconsume('$key', grp, 'c', count => 1);
		BEGIN; SELECT xadd('$key', fields('n', 'late')); PREPARE TRANSACTION 'late';
		SELECT xcancel('$key', 'g', '3-0'), xrun('$key', 'g', '6-0'),
			xreplace('$key', 'g', '4-0', fields('n', 'new'));
		SELECT xclaim('$key', 'other', 'c', '0', '1-0', last_id => '2-0');
		COMMIT PREPARED 'late'});
	run_in($source, 'CALL fold()') if $key eq 'saved';
}

my $expected = join "\n", map { ("$_|g|1-0|4|4|1", "$_|other|2-0|2|5|0") } qw(journaled saved);
my $jobs = join "\n", map { ("$_|g|6 2 5 late new", "$_|other|3 4 5 6 late") } qw(journaled saved);

is(run_in($source, $state), $expected, 'the primary');
$node->wait_for_catchup($standby);
ok($standby->poll_query_until('postgres', $state, $expected), 'a standby shows the same');
$standby->promote;
is($standby->safe_psql('postgres', $drain), $jobs, 'and delivers those jobs once it is promoted');

run_in($source, 'CALL fence()');
switch_over($source, $follower);
is(run_in($follower, $state), $expected, 'a follower shows the same');
is(run_in($follower, $drain), $jobs, 'and delivers those jobs');
is(run_in($follower, 'SELECT count(*) FROM xcheck()'), 0, 'its streams are sound');

done_testing();
