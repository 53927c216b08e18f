# Streams that rest while the server uses more than 2^31 transaction ids, and a commit when it has
# none left.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $library = compile_library('skip_xids');
my $node = primary_node('main');
my $add = q{SELECT count(xadd('s', fields('p', md5(n::text)))) FROM generate_series(1, 5000) n};

ask($node, qq{
	CREATE FUNCTION skip_xids() RETURNS bigint LANGUAGE C AS '$library';
	ALTER DATABASE template0 ALLOW_CONNECTIONS true;
	$add});

my $report = session($node, 'BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
like(ask($node, 'CALL fold(); SELECT held_by FROM folds'), qr/snapshot/, 'the journal is kept');
$report->quit;

for (1 .. 3)
{
	ask($node, 'SELECT skip_xids(); SELECT pg_current_xact_id()');
	system_or_bail('vacuumdb', '--all', '--freeze', '--quiet', '--host', $node->host, '--port',
		$node->port);
}
cmp_ok(ask($node, 'SELECT pg_current_xact_id()'), '>', 2**31, 'half of the ids have passed');

ask($node, "$add; CALL fold()");
is(ask($node, 'SELECT journal_bytes, held_by FROM folds'), '8192|', 'the journal is truncated');
is(ask($node, q{SELECT count(fields) FROM xrange('s')}), 10000, 'all entries are visible');

# A commit takes a second transaction id if a newer transaction has reserved an earlier entry id.
# No other transaction may end meanwhile, so there are no workers.
$node->append_conf('postgresql.conf', 'stream.max_workers = 0');
$node->restart;
ask($node, "CREATE FUNCTION refuse_xids() RETURNS void LANGUAGE C AS '$library'");
my $older = session($node, 'BEGIN; SELECT pg_current_xact_id()');
my $newer = session($node, q{BEGIN; SELECT xadd('s', '{"by":"newer"}')});
my $added = q{SELECT fields->>'by' FROM xread('s', '0', count => 20000) OFFSET 10000};

answer($older, q{SELECT xadd('s', '{"by":"older"}'), refuse_xids()});
is(answer($older, 'COMMIT'), '54000', 'a commit fails if it gets no transaction id');
is(answer($older, 'SELECT pg_current_xact_id_if_assigned() IS NULL'), 't', 'its transaction ends');
is(answer($newer, "COMMIT; $added"), 'newer', 'only the other one adds its entry');
$_->quit for $older, $newer;
$node->restart;
is(ask($node, $added), 'newer', 'the journal agrees');

done_testing();
