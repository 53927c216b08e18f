# A stream as a table, most of which has left memory: queries read the rows of the shelf that
# they need, and no others.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "stream.test_point = 'leave'\nsearch_path = 'public, stream'\nstream.fold_size = 0\nstream.test_rows = plain\n");
my $sql = sub { $node->safe_psql('postgres', $_[0]) };

# An entry each second; a hundred make a row of the shelf.
$sql->(q{
	SELECT count(xadd('log', fields('n', n, 'kind', 'k' || n % 10), (n * 1000 || '-0')::streamid)) FROM generate_series(1, 20000) n;
	CREATE FOREIGN TABLE log(id streamid, at timestamptz, n int, kind text) SERVER stream;
	CALL fold();
	SELECT count(xadd('log', fields('n', n, 'kind', 'k' || n % 10), (n * 1000 || '-0')::streamid)) FROM generate_series(20001, 20050) n});
my $rows = $sql->(q{SELECT count(*) FROM stream.shelf});
cmp_ok($rows, '>=', 100, 'the shelf has many rows');

# The answer, and how many rows of the shelf a new session reads for it.
sub answer
{
	my ($query, $answer, $least, $most, $what) = @_;
	my ($got, $read) = $sql->(qq{BEGIN; $query;
		SELECT coalesce(sum(idx_tup_fetch + seq_tup_read), 0) FROM pg_stat_xact_all_tables WHERE relid = 'stream.shelf'::regclass}) =~ /^(.*)\n(\d+)\z/s;

	is($got, $answer, $what);
	ok($least <= $read && $read <= $most, "$what: by $least to $most rows") or diag("$read rows were read");
}

answer(q{SELECT count(*) FROM log}, 20050, 0, 0, 'all are counted');
answer(q{SELECT max(id), max(at) = max(id) FROM log}, '20050000-0|t', 0, 0, 'the newest');
answer(q{SELECT n FROM log ORDER BY id DESC OFFSET 249 LIMIT 2}, "19801\n19800", 1, 40, 'where memory ends');
answer(q{SELECT min(n) FROM log WHERE id = '7000-0'}, 7, 1, 2, 'one entry');
answer(q{SELECT n FROM log ORDER BY at LIMIT 1}, 1, 1, 10, 'the oldest');
answer(q{SELECT count(*), sum(n) FROM log WHERE at BETWEEN to_timestamp(5000) AND to_timestamp(5299) AND kind = 'k3'}, '30|154440', 3, 10, 'five minutes');
answer(q{SELECT count(*) FROM log WHERE at BETWEEN to_timestamp(5000) AND to_timestamp(15299)}, 10300, 1, 10, 'a range is counted by its ends');
answer(q{SELECT sum(l.n) FROM generate_series(1000, 19000, 6000) i JOIN log l ON l.id = (i * 1000 || '-0')::streamid}, 40000, 4, 8, 'a join by id');
answer(q{SELECT count(fields) FROM xrange('log') WHERE id >= to_timestamp(5000) AND id < to_timestamp(5100)}, 100, 1, 10, 'a range of the function');
answer(q{SELECT count(*), sum(n) FROM log}, '20050|201011275', $rows, $rows + 20, 'everything');

# In blocks, the same entries are in a few rows.
$sql->(q{ALTER DATABASE postgres SET stream.test_rows = auto});
$sql->(q{CALL compact('log')});
$rows = $sql->(q{SELECT count(*) FROM stream.shelf});
cmp_ok($rows, '<=', 10, 'the shelf has few blocks');
answer(q{SELECT min(n) FROM log WHERE id = '7000-0'}, 7, 1, 2, 'one entry of a block');
answer(q{SELECT count(*) FROM log WHERE at BETWEEN to_timestamp(5000) AND to_timestamp(15299)}, 10300, 1, 10, 'a range of blocks is counted by its ends');
answer(q{SELECT count(*), sum(n) FROM log}, '20050|201011275', $rows, $rows + 40, 'all blocks');

# ANALYZE takes some of many entries.
$sql->(q{SELECT count(xadd('log', fields('n', n, 'kind', 'k' || n % 10), (n * 1000 || '-0')::streamid)) FROM generate_series(20051, 60000) n; CALL fold()});
$sql->(q{SET default_statistics_target = 1; ANALYZE log});
is($sql->(q{SELECT reltuples, (SELECT count(*) FROM pg_stats WHERE tablename = 'log' AND attname IN ('n', 'kind') AND null_frac = 0)
	FROM pg_class WHERE relname = 'log'}), '60000|2', 'a sample tells of all columns');
is($sql->(q{SELECT n_distinct FROM pg_stats WHERE tablename = 'log' AND attname = 'kind'}), 10, 'and of their values');

# A DELETE by time is a trim, wherever the entries are.
answer(q{DELETE FROM log WHERE at < to_timestamp(59000); SELECT count(*), min(n) FROM log}, '1001|59000', 1, 100, 'the oldest go');
is($sql->(q{SELECT count(*) FROM xcheck()}), 0, 'the stream is sound');

done_testing();
