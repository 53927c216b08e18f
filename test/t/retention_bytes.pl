# maxbytes goes by the real sizes of the remaining entries, in memory or evicted.
use strict;
use warnings FATAL => 'all';

use NodeTest qw(evict);
use StreamTest;
use Test::More;

my $seed = random_seed();
my $node = stream_node('bytes', conf => "search_path = 'public, stream'\nstream.fold_size = 0\n");
my $limit = 400_000;

$node->safe_psql('postgres', q{
	CREATE FUNCTION add(n int, bytes int) RETURNS bigint LANGUAGE sql AS
		$$ SELECT count(xadd('s', fields('v', repeat('x', bytes)))) FROM generate_series(1, n) $$;
	CREATE VIEW entries AS SELECT id, length(fields->>'v') AS bytes FROM xrange('s');

	-- Append once.  An entry takes up to 40 bytes more than its value.
	CREATE FUNCTION verdict(maxbytes int) RETURNS text LANGUAGE plpgsql AS $$
	DECLARE
		before bigint := xlen('s');
	BEGIN
		PERFORM add(1, 1);
		RETURN CASE
			WHEN count(*) <= before AND sum(bytes + 40) < maxbytes * 0.95
				THEN 'too small: ' || sum(bytes)
			WHEN sum(bytes) > maxbytes * 17 / 16 + greatest(max(bytes), 4096)
				THEN 'too large: ' || sum(bytes)
			ELSE 'fits' END FROM entries;
	END $$});

my $reset = qq{SELECT xdrop('s'); SELECT xdeclare('s', '{"maxbytes": $limit}');};
my $evict = "SET stream.test_point = 'leave-all'; CALL fold();";
my $delete_large = q{SELECT xdel('s', array(SELECT id FROM entries WHERE bytes > 9000));};
my %removal = (
	trimmed => q{SELECT xtrim('s', 0);},
	deleted => $delete_large,
	'cut off by xsetid' =>
	  "$delete_large SELECT xsetid('s', max(id), max_deleted_id => '0-1') FROM entries;");

for my $how (sort keys %removal)
{
	my $history = "SELECT add(300, 1), add(30, 10000); $evict $removal{$how}" x 4;
	$node->safe_psql('postgres', "$reset $history SELECT add(5000, 10)");
	evict($node);
	my $length = $node->safe_psql('postgres', q{SELECT xlen('s')});
	$node->restart;
	is($node->safe_psql('postgres', q{SELECT add(1, 1); SELECT xlen('s') - 1}),
		"1\n$length", "large entries that were $how do not count");
}

my $script = $reset;
for (1 .. 150)
{
	my $bytes = (100, 500, 3000, 20_000)[ rand 4 ];
	my $count = 1 + int(rand($limit / 2) / $bytes);
	my ($skip, $take) = map { int rand 500 } 1, 2;

	$script .= "SELECT add($count, $bytes);\n";
	$script .= "$evict\n" if rand() < 0.6;
	$script .= "SELECT xdel('s', array(SELECT id FROM entries OFFSET $skip LIMIT $take));\n"
	  if rand() < 0.3;
	$script .= "SELECT verdict($limit);\n";
}
is_deeply([ $node->safe_psql('postgres', $script) =~ /^(fits|too .*)$/mg ],
	[ ('fits') x 150 ], "random sizes, deletions and evictions (SEED=$seed)");

done_testing();
