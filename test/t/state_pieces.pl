# A checkpoint writes only the changed pieces of a large state.  A standby, which builds the stream
# from them, and a restart find the same pending entries as the primary had.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StandbyTest qw(replay);
use StreamTest;
use Test::More;

random_seed();
my $primary = stream_node('primary', streaming => 1, conf => "stream.max_workers = 0\n");
$primary->backup('b');
my $standby = PostgreSQL::Test::Cluster->new('standby');
$standby->init_from_backup($primary, 'b', has_streaming => 1);
$standby->start;

sub sql { return $primary->safe_psql('postgres', shift) }

my $added = 0;

sub add_pending
{
	my ($n) = @_;
	my $from = $added + 1;

	$added += $n;
	sql(qq{SELECT count(stream.xadd('s', stream.fields('n', n), '1-' || n))
			FROM generate_series($from, $added) n;
		SELECT count(*) FROM stream.xreadgroup('s', 'g', 'c', count => $n)});
	return;
}

sub ids { return "ARRAY(SELECT ('1-' || n)::stream.streamid FROM generate_series($_[0]) n)" }
sub ack { return sql("SELECT stream.xack('s', 'g', " . ids(shift) . ')') }

# A longer count of deliveries makes each record grow.
sub claim
{
	return sql("SELECT count(*) FROM stream.xclaim('s', 'g', 'other', '0', " . ids(shift)
		  . ', retrycount => 100000000000)');
}

my $pending = q{SELECT count(*), md5(string_agg(concat_ws(' ', id, consumer, deliveries), ','))
	FROM stream.pending};

# Returns the share of the state's bytes that the checkpoint wrote.
sub checkpoint
{
	my ($what) = @_;

	sql('CALL stream.fold()');
	replay($primary, $standby);
	is($standby->safe_psql('postgres', $pending), sql($pending), "$what: the standby agrees");
	return sql(
		q{SELECT sum(length(bytes)) FILTER (WHERE xmin = (SELECT xmin FROM stream.state
			WHERE stream_id > 0 AND piece = 0))::float8 / sum(length(bytes))
		FROM stream.state WHERE stream_id > 0});
}

sql(q{SELECT stream.xgroup_create('s', 'g', mkstream => true)});
add_pending(10);
add_pending(80_000);
is(checkpoint('the first state'), 1, 'all of it is written');

for my $change (
	[ 'the oldest and others are acknowledged', sub { ack('1, 10'); ack('99, 80000, 20000') } ],
	[ 'records grow', sub { claim('30000, 32000') } ],
	[ 'records change in place', sub { claim('30000, 32000') } ],
	[ 'entries are delivered', sub { add_pending(1000) } ],
	[ 'whole pieces vanish', sub { ack('1, 6000') } ])
{
	$change->[1]->();
	cmp_ok(checkpoint($change->[0]), '<', 0.15, 'little is written');
}

sql(q{SET stream.repair = on;
	UPDATE stream.state SET crc = crc # 1 WHERE stream_id > 0 AND piece = 50});
ack('7000, 7000');
checkpoint('a piece has a wrong checksum');
is(sql('SELECT * FROM stream.xcheck()'), '', 'it is replaced');

for my $round (1 .. 8)
{
	my $from = int rand $added;
	my $range = "$from, $from + " . int(rand 12_000) . ', ' . (1 + int rand 2);

	rand() < 0.6 ? ack($range) : claim($range);
	add_pending(1 + int rand 3000);
	checkpoint("round $round");
}
ack("1, $added - 20000");
checkpoint('most are acknowledged');
cmp_ok(sql('SELECT avg(length(bytes)) FROM stream.state WHERE stream_id > 0'),
	'>', 3000, 'empty pieces do not pile up');

my $before = sql($pending);
$primary->stop('immediate');
$primary->start;
is(sql($pending), $before, 'a restart finds the same');
is(sql('SELECT * FROM stream.xcheck()'), '', 'and nothing is wrong');

done_testing();
