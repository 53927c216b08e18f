# Streams and a launcher that rest while the server uses more than 2^31 transaction ids, and a
# commit when it has none left.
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
	SELECT xdeclare('jobs');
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

# The launcher, which takes hardly any snapshots, watches prepared transactions.
ask($node, q{ALTER SYSTEM SET synchronous_standby_names = 'absent';
	ALTER SYSTEM SET synchronous_commit = local; SELECT pg_reload_conf()});
wait_for { ask($node, 'SHOW synchronous_commit') eq 'local' } 'the settings';
ask($node, q{BEGIN; SELECT xadd('jobs', '{"n":1}'); PREPARE TRANSACTION 'p'});

# The checkpointer announces the new setting to commits, before it serves this request.
ask($node, 'CHECKPOINT');
my $manager = background($node, q{SET synchronous_commit = on; COMMIT PREPARED 'p'});
my $waiting = q{FROM pg_stat_activity WHERE wait_event = 'SyncRep'};
my $launcher =
  ask($node, q{SELECT pid FROM pg_stat_activity WHERE backend_type = 'stream launcher'});

wait_for { ask($node, "SELECT count(*) $waiting") } 'the wait for the standby';
my $polls = switches($launcher);
wait_for { switches($launcher) > $polls + 2 } 'the launcher';
ask($node, 'SELECT pg_current_xact_id(); SELECT pg_current_xact_id()');
is(ask($node, q{SELECT count(*) FROM xrange('jobs')}), 0, 'a commit waits for its standby');
is(sqlstate($node, q{SELECT xadd('jobs', '{"n":2}')}), '', 'and its stream stays usable');
ask($node, "SELECT pg_cancel_backend(pid) $waiting; ALTER SYSTEM RESET ALL");
$manager->();
is(ask($node, q{SELECT count(*) FROM xrange('jobs')}), 2, 'it is applied afterwards');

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
