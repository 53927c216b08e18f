# The trims that Redis programs use delete no waiting job: by the last delivered id when a group
# passes entries, and by MAXLEN when repairs have appended some.
use strict;
use warnings FATAL => 'all';

use RedisPort;
use StreamTest;
use Test::More;

my ($node, $port) = port_node('main', conf => "search_path = 'public, stream'");
my $redis = RedisPort->login($port);

sub sql { return $node->safe_psql('postgres', "SET ROLE app; SET synchronous_commit = off; $_[0]") }

# The id that all reports of group g agree on.
sub reported
{
	my ($key) = @_;
	my @replies = ($redis->call(qw(XINFO GROUPS), $key),
		$redis->call(qw(XINFO STREAM), $key, qw(FULL COUNT 1)));
	my %ids = map { $_ => 1 } (map { /last-delivered-id\r\n\S+\r\n(\S+)/ ? $1 : '' } @replies),
	  split /\|/, sql(qq{
		SELECT i.last_delivered_id, v.last_delivered_id,
			xinfo_stream_full('$key', 1) #>> '{groups,0,last-delivered-id}'
		FROM xinfo_groups('$key') i, groups v
		WHERE v.stream = '$key' AND i.name = 'g' AND v.grp = 'g'});

	return join ' or ', sort keys %ids;
}

sub trim_finished
{
	my ($key) = @_;
	my $delivered = reported($key);
	my ($pending) = $redis->call('XPENDING', $key, 'g') =~ /^(\d+-\d+)\r/m;

	return $redis->call('XTRIM', $key, 'MINID',
		sql("SELECT least('$delivered'::streamid, '${\ ($pending // $delivered)}')"));
}

# Of 3,000 jobs, the last 100 have keys of their own, and the others share 20.
for my $option (qw(fair_key priority_key order_key))
{
	my $take = "SELECT count(*) FROM xconsume('$option', 'g', 'c', count => 50)";
	my $own = "SELECT last_delivered_id FROM xinfo_groups('$option')";

	sql(qq{SELECT xgroup_declare('$option', 'g', '{"$option": "k"}');
		SELECT count(xadd('$option', fields('k', k), n || '-0')) FROM generate_series(1, 3000) n,
			LATERAL (SELECT CASE WHEN n > 2900 THEN n - 2900 ELSE n % 20 - 20 END) key (k)});
	my ($done, $inside) = split /\n/, sql("BEGIN; $take; $own; COMMIT");
	my $first = sql("SELECT oldest_undelivered FROM groups WHERE stream = '$option'");

	is(reported($option), ($first =~ s/-0//r) - 1 . '-0', "$option: it stays below $first");
	is($inside, reported($option), "$option: also for the transaction that reads");

	sql("SELECT xcopy('$option', 'copy'); SELECT ximport('imported', xexport('$option'))");
	is(sql(q{SELECT DISTINCT last_delivered_id, lag, pending FROM groups
			WHERE stream IN ('copy', 'imported')}),
		"$inside|" . (3000 - $done) . '|0', "$option: copies owe the same jobs");
	sql(q{SELECT xdrop('copy'), xdrop('imported')});

	my $move = sub {
		($node->psql('postgres', "BEGIN; SELECT xgroup_setid('$option', 'g', '$_[0]')"))[2];
	};
	like($move->($first), qr/WARNING: .* finished jobs again/, "$option: a move above it warns");
	is($move->($_), '', "$option: a move to $_ does not") for qw(0 $);

	for (1 .. 3)
	{
		trim_finished($option);
		$done += sql($take);
	}
	sql(qq{DO \$\$ BEGIN WHILE ($take) > 0 LOOP COMMIT; END LOOP; END \$\$});
	is(sql("SELECT delivered, missed FROM groups WHERE stream = '$option'"),
		'3000|0', "$option: trims by it lose no job");
	is(reported($option), '3000-0', "$option: and it catches up");
}

# Job 1 is replaced by job 5, 2 is redriven, 3 is moved ahead, and 6 passes them all.
sql(q{SELECT xgroup_declare('r', 'g', '{"priority_key": "k"}');
	SELECT xadd('r', fields('k', 0), n || '-0') FROM generate_series(1, 4) n;
	SELECT xnack('r', 'g', 'FATAL', array_agg(id)) FROM xreadgroup('r', 'g', 'c', count => 2);
	SELECT xreplace('r', 'g', '1-0', fields('k', 0));
	SELECT xadd('r', fields('k', -9)); SELECT count(*) FROM xconsume('r', 'g', 'c', count => 1);
	SELECT xredrive('r', 'g'), xrun('r', 'g', '3-0')});
trim_finished('r');
is(sql(q{SELECT xcancel('r', 'g', '{2-0,3-0,4-0}'::streamid[])}), 3, 'requeued jobs stay');
trim_finished('r');
is(sql(q{SELECT count(*) FROM xconsume('r', 'g', 'c', count => 0)}), 1, 'so does a replacement');

my $open = $node->background_psql('postgres');

sql(q{SELECT xgroup_declare('held', 'g');
	SELECT xadd('held', fields('n', n), '7-' || n) FROM generate_series(1, 3) n;
	SELECT count(*) FROM xconsume('held', 'g', 'c', count => 1)});
$open->query_safe(q{BEGIN; SELECT count(*) FROM xconsume('held', 'g', 'c', count => 1)});
sql(q{SELECT count(*) FROM xconsume('held', 'g', 'c', count => 1)});
is(reported('held'), '7-1', 'a delivery that may roll back holds it');
$open->query_safe('COMMIT');
is(reported('held'), '7-3', 'until it commits');

sql(q{SELECT xgroup_declare('late', 'g', '{"in_order": false}')});
$open->query_safe(q{BEGIN; SELECT xadd('late', fields('n', 1), '7-1')});
sql(q{SELECT xadd('late', fields('n', 2), '7-2');
	SELECT count(*) FROM xconsume('late', 'g', 'c', 100)});
is(reported('late'), '7-0', 'so does an entry that may still commit');
$open->query_safe('ROLLBACK');
is(reported('late'), '7-2', 'until it rolls back');
$open->quit;

# Of 900 jobs, g replaces 500, while h has read none.
sub crowd
{
	sql(q{SELECT xdrop('q'); SELECT xgroup_declare('q', 'g'), xgroup_declare('q', 'h');
		SELECT count(xadd('q', fields('n', n), n || '-0')) FROM generate_series(1, 900) n;
		SELECT xnack('q', 'g', 'FATAL', array_agg(id)) FROM xreadgroup('q', 'g', 'c', count => 500);
		SELECT count(xreplace('q', 'g', (n || '-0')::streamid, fields('n', 0)))
		FROM generate_series(1, 500) n});
	return;
}

my $of_h = q{SELECT lag, missed FROM groups WHERE stream = 'q' AND grp = 'h'};
my $drain = q{SELECT count(*) FROM unnest('{g,h}'::text[]) g, xconsume('q', g, 'c', count => 0)};

for my $case (
	[ 901, 'XADD q MAXLEN 1000 * n 1' ],
	[ 901, 'XADD q MAXLEN ~ 1000 * n 1' ],
	[ 901, q{SELECT xadd('q', fields('n', 1), maxlen => 1000, refs => 'KEEPREF')} ],
	[ 901, q{SELECT xadd_many('q', ARRAY[fields('n', 1)], maxlen => 1000)} ],
	[ 900, 'XTRIM q MAXLEN 1000' ],
	[ 900, q{SELECT xtrim('q', 1000, approx => true)} ],
	[ 900, q{SELECT xdeclare('q', '{"maxlen": 1000, "refs": "DELREF"}'); CALL upkeep()} ])
{
	my ($lag, $call) = @$case;

	crowd();
	$call =~ /^X/ ? $redis->call(split ' ', $call) : $node->safe_psql('postgres', $call);
	is(sql($of_h), "$lag|0", $call);
}

crowd();
is(sql(q{SELECT xtrim('q', 800)}), 100, 'jobs above the limit still go');
is(sql($of_h), '800|100', 'and count as missed');
sql($drain);
is(sql(q{SELECT xtrim('q', 10, approx => true, trim_limit => 300) BETWEEN 1 AND 300}),
	't', 'finished jobs go within the limit of a trim');
sql(q{SELECT xtrim('q', 700)});
is(sql(q{SELECT xtrim('q', 10), xlen('q')}), '690|10', 'and get no room');

crowd();
is($redis->call(qw(XTRIM q MAXLEN 0)), ":1400\r\n", 'MAXLEN 0 empties the stream');

crowd();
sql(q{SELECT xdeclare('q', '{"delete_acked": true}')} . "; $drain");
sql(q{SELECT count(xdel('q', id)) FROM xrange('q');
	SELECT count(xadd('q', fields('n', n))) FROM generate_series(1, 30) n});
is(sql(q{SELECT xtrim('q', 10)}), 20, 'the room ends when the repaired jobs are deleted');
is($node->safe_psql('postgres', 'SELECT count(*) FROM xcheck()'), 0, 'the streams are sound');

done_testing();
