# The figures of the sizing table in docs/configuration.md are those that stream.memory shows.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "stream.fold_size = 0\nsearch_path = 'public, stream'\n");
my $page = slurp_file("$ENV{STREAM_TREE}/docs/configuration.md");
my $n = 5000;

# The statement creates $n of the item, each with $text bytes that the page counts separately.
# Returns what one takes without those.
sub costs
{
	my ($item, $text, $sql) = @_;
	my ($allowed) = $page =~ /^\| \Q$item\E(?:,[^|]*)? \| (\d+) bytes/m
	  or return fail("$item has a figure");
	my $before = $node->safe_psql('postgres', 'SELECT used FROM memory');

	$node->safe_psql('postgres', $sql);
	my $each = ($node->safe_psql('postgres', 'SELECT used FROM memory') - $before) / $n - $text;

	ok($each > $allowed / 2 && $each <= $allowed, "$item takes $each of $allowed bytes");
	return $each;
}

$node->safe_psql('postgres', qq{
	SELECT count(xadd('s', fields('n', n), 1000 * n || '-0')) FROM generate_series(1, 3 * $n) n;
	SELECT xgroup_declare('s', 'g');
	CALL fold()});
costs('a pending entry', 0, "SELECT count(*) FROM xreadgroup('s', 'g', 'c', count => $n)");
costs('a failure reason', 40, q{
	SELECT count(xnack('s', 'g', 'FAIL', id, reason => rpad(id::text, 40)))
	FROM xpending('s', 'g')});
costs('a consumer', 20, qq{
	SELECT count(xgroup_createconsumer('s', 'g', rpad(md5(n::text), 20)))
	FROM generate_series(1, $n) n});
costs('a tombstone', 0,
	"SELECT xdel('s', array_agg(1000 * ($n + 2 * n) || '-0')) FROM generate_series(1, $n) n");
costs('a stream', 0, "SELECT count(xdeclare('user:' || n)) FROM generate_series(1, $n) n");

my $jobs = "FROM generate_series(1, $n) n, fields('v', md5(n::text)) f";

$node->safe_psql('postgres', qq{
	SELECT xgroup_declare('plain', 'g'), xqueue('once', 'g'), xdeclare('keyed');
	SELECT xdeclare('keyed', '{"idmp_duration": "1 day", "idmp_maxsize": $n}')});
my $entry = 32 + costs('an entry', 32, "SELECT count(xadd('plain', f)) $jobs");

costs('an idempotency key', $entry,
	"SELECT count(xadd('keyed', f, producer => 'p', iid => n::text)) $jobs");
costs('a key from `xadd_once`', $entry, "SELECT count(xadd_once('once', f, n::text)) $jobs");
$node->safe_psql('postgres', qq{
	SELECT xnack('plain', 'g', 'FATAL', array_agg(id))
	FROM xreadgroup('plain', 'g', 'c', count => $n)});
costs('a redriven job', 0, "SELECT xredrive('plain', 'g')");

$n = 200;
costs('a consumer group', 0,
	"SELECT count(xgroup_declare('user:' || n, 'billing')) FROM generate_series(1, $n) n");
costs('a queue from `xqueue`', 0, qq{
	SELECT count(xqueue('queue:' || n, 'billing', '{"fair_key": "tenant"}'))
	FROM generate_series(1, $n) n});

# The first read builds the index.  Its consumer and the stream's node exist before that.
$node->safe_psql('postgres', qq{
	SELECT xadd('queue:' || n, fields('tenant', t)),
		xgroup_createconsumer('queue:' || n, 'billing', 'c')
	FROM generate_series(1, $n) n, generate_series(1, 3) t});
costs('the index of a group with `fair_key` or `priority_key`', 0, qq{
	SELECT count(*)
	FROM generate_series(1, $n) n, xconsume('queue:' || n, 'billing', 'c', count => 1)});

done_testing();
