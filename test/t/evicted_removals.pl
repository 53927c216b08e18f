# Deletions and trims beside checkpoints and eviction keep a stream's counts exact, and xcheck
# finds counts that disagree with the segment rows.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StandbyTest;
use StreamTest;
use Test::More;

my $node = primary_node('main', conf => 'stream.preserve = on');

# The rows, followed by any error.
sub sql { return join('', ($node->psql('postgres', $_[0]))[ 1, 2 ]) }

sub add
{
	my ($key, $from, $to) = @_;

	return ask($node,
		"SELECT FROM generate_series($from, $to) n, xadd('$key', fields('n', n), n || '-0')");
}

sub has_entries
{
	my ($key, $n, $what) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	return is(
		sql("SELECT xlen('$key'), count(fields->>'n') FROM xrange('$key'); SELECT xcheck('$key')"),
		"$n|$n", $what);
}

sub crash
{
	replay($node);
	$node->stop('immediate');
	return $node->start;
}

# --- merged tombstones ---

sub add_people
{
	my ($key) = @_;

	return ask($node, qq{
		SELECT FROM generate_series(1, 3000) n, xadd('$key', fields('n', n,
			'who', CASE WHEN n BETWEEN 250 AND 1749 OR n % 40 = 0 THEN 'Ada' ELSE 'Bob' END));
		SELECT xgroup_create('$key', 'g', '0')});
	evict($node);
}

add_people('open');
my $resume = pause_at($node, 'fold-written', q{CALL erase('open', '{who}', 'Ada')});
has_entries('open', 1462, 'a stream is readable beside its compaction');
$resume->();

add_people('failed');
like(sql(q{SET stream.test_point = 'error:fold-written'; CALL erase('failed', '{who}', 'Ada')}),
	qr/fold-written/, 'a compaction fails late');
has_entries('failed', 1462, 'its stream stays readable');
is(sql(q{SELECT count(*) FROM xconsume('failed', 'g', 'c', count => 3000)}),
	1462, 'and its group gets every job');

add('log', 1, 2000);
evict($node);
ask($node, "SELECT xdel('log', array_agg(id)) FROM xrange('log', '501', '+')");
evict($node);
add('log', 2001, 3000);
ask($node, qq{BEGIN; SELECT xtrim('log', minid => '1950'); PREPARE TRANSACTION 'trim'});
evict($node);
ask($node, q{COMMIT PREPARED 'trim'});
has_entries('log', 1000, 'a trim ends in a merged tombstone, and an eviction precedes its commit');

# --- delete_acked: two transactions remove an entry before its checkpoint ---

my $consume = q{SELECT count(*) FROM xconsume('KEY', 'GROUP', 'c', count => 5)};
my $finish = $consume =~ s/GROUP/g/r;
my $create = q{SELECT xgroup_create('KEY', 'new', '0')};
my $read_new = $consume =~ s/GROUP/new/r;

# name => [set-up, the first transaction, the second, which commits first, the remaining entries]
# A transaction that has to wait for the other one fails by lock_timeout.
my %races = (
	reclaim => [
		"BEGIN; $finish; ROLLBACK",
		q{SELECT xdel('KEY', '3-0')},
		q{SELECT xreclaim('KEY', 'g', '1 hour', 1, 'dead')}, 0, 295
	],
	created_first => [ '', "$create; $read_new", $finish, 1, 300 ],
	created_second => [ '', $finish, "$create; $read_new", 0, 295 ],
	cancelled => [ '', $finish, "$create; SELECT xcancel('KEY', 'new', '3-0')", 0, 295 ],
	rewound => [
		q{SELECT xgroup_create('KEY', 'new', '$')},
		$finish, "SELECT xgroup_setid('KEY', 'new', '0'); $read_new", 0, 295
	]);

for my $key (sort keys %races)
{
	my ($setup, $one, $two, $first, $remaining) = map { s/KEY/$key/gr } @{ $races{$key} };
	my @sessions = map { session($node, q{SET lock_timeout = '10ms'; BEGIN}) } 1, 2;

	# The first entry stays, so that the trim id cannot stand in for the tombstones.
	add($key, 1, 300);
	ask($node, qq{SELECT xdeclare('$key', '{"delete_acked": true}'),
		xgroup_create('$key', 'g', '0');
		SELECT FROM xreadgroup('$key', 'g', 'c', count => 1); $setup});
	answer($sessions[0], $one);
	answer($sessions[1], $two);
	answer($sessions[$first], 'COMMIT');
	evict($node);
	answer($sessions[ 1 - $first ], 'COMMIT');
	$_->quit for @sessions;
	has_entries($key, $remaining, "$key: no entry is deleted twice");
}

# --- missed jobs ---

add($_, 1, 1000) for qw(late moved overlap claimed);
ask($node, qq{
	SELECT xgroup_declare(key, 'g'), xcancel(key, 'g', '1000-0')
	FROM unnest(ARRAY['moved', 'claimed']) key});
evict($node);
ask($node, qq{
	SELECT xgroup_declare('late', 'g', '{"start": "100-0"}'); SELECT xtrim('late', 0);
	SELECT xtrim('moved', 0); SELECT xgroup_setid('moved', 'g', '\$');
	SELECT xtrim('claimed', minid => '301');
	SELECT FROM xclaim('claimed', 'g', 'c', '0', '1-0', last_id => '500-0')});
my $other = session($node, q{BEGIN; SELECT xtrim('overlap', 0)});
ask($node, q{SELECT xgroup_create('overlap', 'g', '200-0')});
answer($other, 'COMMIT');
$other->quit;

my $missed = 'SELECT stream, missed FROM groups WHERE missed > 0 ORDER BY 1';
my $expected = "claimed|300\nlate|900\nmoved|999\noverlap|800";
is(sql($missed), $expected, 'missed counts evicted jobs');
crash();
is(sql($missed), $expected, 'also in a replay');

# Each group has finished all jobs but those of a gap, which then loses these entries.
my %deleted = (empty => '{2-0,3-0}', lost => '{2-0}', purged => '{2-0}');
for my $restart (0, 1)
{
	for my $kind (sort keys %deleted)
	{
		my $key = "gap$restart $kind";

		add($key, 1, 300);
		ask($node, qq{SELECT xgroup_declare('$key', 'g');
			SELECT xcancel('$key', 'g', array_agg(id)) FROM xrange('$key')
			WHERE id NOT IN ('2-0', '3-0');
			SELECT xdel('$key', '$deleted{$kind}'::streamid[])});
	}
	evict($node);
	ask($node, qq{
		SELECT xtrim('gap$restart empty', 10); SELECT xtrim('gap$restart lost', 10);
		SELECT xtrim('gap$restart purged', 0)});
	if ($restart)
	{
		ask($node, 'CALL fold()');
		crash();
	}
	my $these = "stream::text LIKE 'gap$restart %'";
	is(sql("SELECT stream FROM progress WHERE $these AND last_missed IS NOT NULL ORDER BY 1"),
		"gap$restart lost\ngap$restart purged", "an empty gap is no missed job ($restart)");
	is(sql("SELECT stream FROM health WHERE $these AND reason = 'lost jobs'"),
		"gap$restart lost", "health reports only the real loss ($restart)");
}

# --- the count of a lag that has more gaps than one fetch reads rows ---

add('sparse', 1, 12_000);
ask($node, qq{SELECT xgroup_declare('sparse', 'g');
	SELECT xcancel('sparse', 'g', array_agg((n || '-0')::streamid))
	FROM generate_series(4, 12000, 4) n});
evict($node);
ask($node, q{SELECT xtrim('sparse', minid => '402')});
is(sql(q{SELECT lag, missed FROM groups WHERE stream = 'sparse'}), '8699|301',
	'a long count is exact');
has_entries('sparse', 11_599, 'and xcheck agrees');

# --- xcheck ---

# The tables are put back to an earlier checkpoint, which is sound by itself.
add('ahead', 1, 300);
evict($node);
ask($node, "CREATE TABLE old_state AS TABLE state; CREATE TABLE old_rows AS TABLE shelf");
add('ahead', 301, 600);
evict($node);
is( sql(qq{SELECT count(fields->>'n') FROM xrange('ahead');
		SET stream.repair = on; BEGIN; DELETE FROM state; DELETE FROM shelf;
		INSERT INTO state TABLE old_state; INSERT INTO shelf TABLE old_rows;
		SELECT place, problem FROM xcheck('ahead'); ROLLBACK}) =~ s/.*^600\n//msr,
	'memory|the counts of evicted entries disagree with the segment rows',
	'xcheck compares memory with the rows, even if it has read them before');

# Dead rows return, as after a rolled-back compaction that has merged tombstones across them.
ask($node, 'ALTER DATABASE postgres SET stream.test_rows = plain');
add('merged', 1, 3000);
evict($node);
ask($node, q{DROP TABLE old_rows; CREATE TABLE old_rows AS TABLE shelf;
	SELECT xdel('merged', array_agg(id)) FROM xrange('merged')
	WHERE id BETWEEN '201-0' AND '500-0' OR (fields->>'n')::int % 2 = 0});
evict($node);
ask($node, q{SELECT xdel('merged', '2999-0')});
evict($node);
ask($node, q{SET stream.repair = on; INSERT INTO shelf TABLE old_rows ON CONFLICT DO NOTHING});
is(sql(q{SELECT DISTINCT problem FROM xcheck('merged')}),
	'it begins inside a merged tombstone', 'xcheck finds rows that a tombstone spans');
ask($node, q{SET stream.test_rows = auto; CALL compact('merged')});
has_entries('merged', 1349, 'and a compaction repairs that');

done_testing();
