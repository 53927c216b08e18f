# A job that was deleted with KEEPREF is not lost when its pending record goes, but a trimmed one
# is.  Replay, checkpoints, eviction and a standby all keep the two apart.
use strict;
use warnings FATAL => 'all';

use NodeTest qw(evict);
use PostgreSQL::Test::Cluster;
use StreamTest;
use Test::More;

my $node = stream_node('primary', streaming => 1, conf => 'stream.max_workers = 0');
my $standby = PostgreSQL::Test::Cluster->new('standby');

$node->backup('base');
$standby->init_from_backup($node, 'base', has_streaming => 1);
$standby->start;

sub sql
{
	my ($text, $on) = @_;

	return ($on // $node)->safe_psql('postgres', "SET search_path = public, stream; $text");
}

sub crash
{
	$node->stop('immediate');
	$node->start;
	return;
}

sub check
{
	my ($on, $what) = @_;

	is( sql(q{
		SELECT count(*), string_agg(s, ', ') FILTER (WHERE missed IS DISTINCT FROM lost
			OR pending > 0 OR (lost > 0) <> (h.reason IS NOT DISTINCT FROM 'lost jobs'))
		FROM cases JOIN groups g ON g.stream = s JOIN health h ON h.stream = s}, $on),
		'24|', $what);
	return;
}

# Jobs 1 and 3 are deleted, and job 2 is lost or acknowledged.  Large counts take wide records.
sql(q{
	CREATE TABLE cases AS
	SELECT concat_ws(' ', state, refs, lost, tries) AS s, *
	FROM unnest('{held,FAIL,FATAL}'::text[]) state, unnest('{DELREF,KEEPREF}'::text[]) refs,
		generate_series(0, 1) lost, unnest('{1,100000}'::int[]) tries});

for my $round ('in memory', 'evicted', 'checkpointed')
{
	sql(q{
		SELECT xdrop(s) FROM cases;
		SELECT xadd(s, fields('n', n), n || '-0') FROM cases, generate_series(1, 4) n ORDER BY n;
		SELECT xgroup_create(s, 'g') FROM cases;
		SELECT FROM cases, xreadgroup(s, 'g', 'c');
		SELECT xack(s, 'g', '4-0') FROM cases;
		SELECT xack(s, 'g', '2-0') FROM cases WHERE lost = 0;
		SELECT xnack(s, 'g', state, '{1-0,2-0,3-0}') FROM cases WHERE state <> 'held'});
	evict($node) if $round eq 'evicted';
	sql(q{SELECT FROM cases, xdelex(s, '{1-0,3-0}', 'KEEPREF')});
	if ($round eq 'checkpointed')
	{
		sql(q{SELECT xtrim(s, 1, refs => refs) FROM cases WHERE refs = 'KEEPREF'});
		evict($node);
		crash();
	}
	sql(q{
		SELECT xnack(s, 'g', 'FAIL', '{1-0,2-0,3-0}', retrycount => tries)
		FROM cases WHERE refs = 'KEEPREF' OR tries > 1;
		SELECT xtrim(s, minid => '4-0', refs => refs) FROM cases;
		SELECT FROM cases, xreadgroup(s, 'g', 'c')});
	check($node, $round);
	$node->wait_for_catchup($standby);
	check($standby, "$round: on the standby");
	crash();
	check($node, "$round: after replay");
}

# Job 1 is deleted.  Jobs 2 and 3 are trimmed while pending, with or without an entry after them.
for my $copy (q{xcopy('from', 'to')}, q{xrestore('to', xdump('from'))},
	q{ximport('to', xexport('from'))})
{
	for my $case ([ 0, 'resident' ], [ 1, 'resident' ], [ 0, 'evicted' ], [ 1, 'evicted' ])
	{
		my ($left, $where) = @$case;

		sql(qq{
			SELECT xdrop('from'), xdrop('to');
			SELECT xadd('from', fields('n', n), n || '-0') FROM generate_series(1, 3 + $left) n;
			SELECT xgroup_create('from', 'g');
			SELECT FROM xreadgroup('from', 'g', 'c', count => 3);
			SELECT FROM xdelex('from', '{1-0}', 'KEEPREF');
			SELECT xtrim('from', $left, refs => 'KEEPREF');
			SELECT $copy});
		evict($node) if $where eq 'evicted';
		is( sql(q{SELECT FROM xautoclaim('to', 'g', 'c', '0');
				SELECT pending, missed FROM groups WHERE stream = 'to'}),
			'0|2', "$copy: trimmed jobs are missed beside $left $where entries");
	}
}

done_testing();
