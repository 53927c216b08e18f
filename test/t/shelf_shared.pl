# A group with fair_key keeps the evicted rows that it works through in shared memory.
use strict;
use warnings FATAL => 'all';

use NodeTest qw(evict);
use StreamTest;
use Test::More;

my $node = stream_node('shared',
	conf => "search_path = 'public, stream'\nstream.fold_size = 0\nautovacuum = off\n");
my ($tenants, $each) = (300, 40);
my $jobs = $tenants * $each;

# Each call has a new session, and so no rows of its own.
sub sql { return $node->safe_psql('postgres', shift) }
sub cached { return sql(q{SELECT bytes FROM memory_use WHERE kind = 'cached'}) }

# Returns the number of jobs, and how often the segment table was searched for them.
sub consume
{
	my ($count) = @_;

	return sql(qq{
		BEGIN;
		WITH jobs AS (INSERT INTO done SELECT id, fields FROM xconsume('s', 'g', 'c', $count)
			RETURNING 1) SELECT count(*) FROM jobs;
		SELECT pg_stat_get_xact_numscans('stream.shelf_pkey'::regclass);
		COMMIT}) =~ s/\n/ /r;
}

# One tenant after another has appended its jobs, and the group has served a round.
sub fill
{
	sql(qq{
		SELECT xdrop('s'); TRUNCATE done;
		SELECT xgroup_declare('s', 'g', '{"fair_key": "k"}');
		SELECT count(xadd('s', fields('k', n / $each, 'body', repeat(md5((n + 1)::text), 6)),
			n + 1 || '-0')) FROM generate_series(0, $jobs - 1) n;
		CALL fold()});
	$node->restart;
	consume($tenants);
	return;
}

sql('CREATE TABLE done(id streamid, fields streamfields)');
fill();
my ($consumed, $searches) = split / /, consume(3 * $tenants);
is($consumed, 3 * $tenants, 'another session takes three more rounds');
cmp_ok($searches, '<', $tenants / 3, 'and fetches only the rows that tenants move on to');
cmp_ok(cached(), '>', 1_000_000, 'they count as cached');

# Entries that are removed meanwhile stay in the cached rows.
my $removed = sql(q{
	SELECT xdel('s', ARRAY(SELECT id FROM xrange('s', '1001', '9000') WHERE id NOT IN (
		SELECT id FROM done) AND split_part(id::text, '-', 1)::int % 40 BETWEEN 5 AND 25))});
is(sql(q{SELECT count(fields) FROM xrange('s')}), $jobs - $removed, 'a range leaves them out');
is(sql(q{SELECT count(fields) FROM xrevrange('s')}), $jobs - $removed, 'also backwards');
consume(3 * $tenants);
sql('CALL fold()');
consume(3 * $tenants);
is(sql(q{SELECT count(*) FROM xcheck()}), 0, 'the stream is sound after a checkpoint');

cmp_ok(cached(), '>', 1_000_000, 'the rows are cached again');
evict($node);
is(cached(), 0, 'eviction frees them');

consume($jobs / 2);
consume($jobs);
is( sql(q{SELECT count(*), count(DISTINCT id), count(x.id) FROM done
		LEFT JOIN xrange('s') x USING (id)
		WHERE done.fields->>'body' = repeat(md5(split_part(id::text, '-', 1)), 6)}),
	join('|', ($jobs - $removed) x 3), 'each remaining job is delivered once, with its own fields');
is(cached(), 0, 'a drained group keeps no rows');

fill();
sql(q{SELECT xgroup_destroy('s', 'g')});
is(cached(), 0, 'nor does one that is destroyed');

fill();
sql(q{SELECT xdrop('s')});
cmp_ok(sql('SELECT used FROM memory'), '<', 100_000, 'nor a dropped stream');

# A row's range of ids grows when a later row is saved, so a session's copy can reach further than
# the shared one.  Both must stay usable once the row's last entry is gone.
my $add = q{SELECT xadd('s', fields('k', n % 2), n || '-0') FROM generate_series};
my $take = q{SELECT FROM xconsume('s', 'g', 'c', 1)};

sql(qq{SELECT xdrop('s'); SELECT xgroup_declare('s', 'g', '{"fair_key": "k"}');
	$add(1, 200) n; SELECT FROM xconsume('s', 'g', 'c', 100);
	SELECT xgroup_create('s', 'h', '100-0'); CALL fold()});
$node->restart;
sql(qq{$take; $add(301, 500) n; $take;
	SET stream.test_point = 'leave-all'; CALL fold(); RESET stream.test_point; $take;
	SELECT xdel('s', ARRAY(SELECT id FROM xrange('s', '101', '200')))});
cmp_ok(cached(), '>', 0, 'a row without live entries is cached');
for (
	[ q{sum(lag) FROM xinfo_groups('s')}, 400 ],
	[ q{sum(waiting) FROM queues}, 400 ],
	[ q{id FROM xjobs_range('s', 'h', 'waiting', count => 1)}, '301-0' ],
	[ q{count(*) FROM xconsume('s', 'h', 'c', 0)}, 200 ],
	[ q{count(*) FROM xconsume('s', 'g', 'c', 0)}, 200 ])
{
	my ($query, $expected) = @$_;
	my (undef, $result, $error) = $node->psql('postgres', "SELECT $query");

	is("$result$error", $expected, "... and passed by $query");
}

# A row that the group has left goes about 8,000 jobs later.
($tenants, $each, $jobs) = (20, 1500, 30_000);
fill();
consume(10_000);
my $steady = cached();
consume(15_000);
cmp_ok($steady, '>', 1_000_000, 'a long backlog fills the cache');
cmp_ok(cached(), '<', 1.5 * $steady, 'which then does not grow with the jobs that are done');

done_testing();
