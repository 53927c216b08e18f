# stream.throughput keeps an hour, and its memory stops growing then.  The server's clock is faked.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use FakeClock qw(set_clock with_fake_clock);
use StreamTest;
use Test::More;

my $groups = $ENV{THROUGHPUT_GROUPS} // 200;
my $conf = "search_path = 'public, stream'\nstream.memory = '256MB'\n";
my $minute = 0;

set_clock($minute, 30);
my $node = with_fake_clock(sub { stream_node('main', conf => $conf) });

sub sql { return $node->safe_psql('postgres', shift) }

# In each minute, every group finishes one job.  Returns the memory that is used afterwards.
sub work
{
	my ($minutes) = @_;

	for (1 .. $minutes)
	{
		$minute++;
		set_clock($minute, 30);
		sql(qq{
			SELECT xadd('s' || n, '{"a": 1}') FROM generate_series(1, $groups / 100) n;
			DO \$\$ BEGIN FOR s IN 1..$groups / 100 LOOP
				PERFORM FROM generate_series(1, 100) g, xconsume('s' || s, 'g' || g, 'c', 100);
				COMMIT;
			END LOOP; END \$\$});
	}
	return sql('CALL fold(); SELECT used FROM memory');
}

sql(qq{DO \$\$ BEGIN FOR s IN 1..$groups / 100 LOOP
	PERFORM xgroup_declare('s' || s, 'g' || g) FROM generate_series(1, 100) g;
	PERFORM xdeclare('s' || s, '{"delete_acked": true}');
	COMMIT;
END LOOP; END \$\$});

my ($first, $hour, $later) = (work(1), work(61), work(10));
note "bytes per group: $_" for map { ($_ - $first) / $groups } $hour, $later;
cmp_ok(($hour - $first) / $groups, '<', 1700, 'the history of a group is small');
cmp_ok(($later - $hour) / $groups, '<', 24, 'and does not grow after an hour');
is( sql(q{SELECT count(*), max(minute) - min(minute), sum(added), sum(finished) FROM throughput}),
	join('|', 61 * $groups, '01:00:00', 61 * $groups, 61 * $groups),
	'it has the last hour of every group');
is(sql('SELECT DISTINCT finished, recent_finished FROM progress'), '72|6', 'the totals go on');

$minute += 30;
set_clock($minute, 30);
is( sql(q{SELECT count(*), (SELECT sum(recent_finished) FROM progress) FROM throughput}),
	31 * $groups . '|0',
	'old minutes of an idle group drop out');

done_testing();
