# Delayed entries over time: the worker that adds them comes, sleeps, is woken, killed, and
# comes again after a restart.  Each entry is added once.  Then dumps and a subscriber.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "wal_level = logical\nmax_wal_senders = 5\nmax_replication_slots = 5\nfsync = on\n");
my $dir = PostgreSQL::Test::Utils::tempdir();

sub sql { return $node->safe_psql('postgres', @_) }

$node->safe_psql('postgres', 'ALTER DATABASE postgres SET search_path = public, stream');
my $worker = q{SELECT pid FROM pg_stat_activity WHERE backend_type = 'stream worker'};

# --- the worker ------------------------------------------------------------

sql(q{SELECT xadd('jobs', '{"n":"late"}', delay => '1 hour')});
sql(q{SELECT xadd('jobs', '{"n":"soon"}', delay => '300 ms')});
is(sql(q{SELECT fields->>'n' FROM xread('jobs', '0', block => '1 min')}), 'soon', 'an earlier one wakes the worker');
is(sql(q{SELECT fields->>'n' FROM delayed}), 'late', 'the other waits');
# (its time is over before the end of the transaction)
sql(q{
	BEGIN;
	SELECT xadd('jobs', '{"n":"slow"}', delay => '1 ms');
	DO $$ BEGIN WHILE clock_timestamp() < (SELECT min(due) FROM delayed) LOOP END LOOP; END $$;
	COMMIT});
wait_for { sql(q{SELECT fields->>'n' FROM xrevrange('jobs', count => 1)}) eq 'slow' } 'one that is committed after its time';
is(sql(q{SELECT count(*) FROM delayed}), 1, 'it comes at once');

# --- killed ----------------------------------------------------------------

sql(q{SELECT count(xadd('many', fields('n', n), delay => n * interval '0.2 ms')) FROM generate_series(1, 10000) n});
for my $n (1 .. 6)
{
	my $pid;

	wait_for { sql(q{SELECT xadd('wake', '{"a":1}', delay => '0')}); $pid = sql("$worker LIMIT 1") } 'a worker';
	if ($n == 3)
	{
		$node->stop('immediate');
		$node->start;
		sql(q{SELECT xlen('many')});	# a database is looked at when its streams are
	}
	else
	{
		$n % 2 ? kill('TERM', $pid) : kill_process($node, $pid);
		sql(q{SELECT xlen('many')});
	}
}
wait_for { sql(q{SELECT count(*) FROM delayed WHERE stream = 'many'}) eq '0' } 'all of them';
is(sql(q{SELECT count(*), count(DISTINCT fields->>'n') FROM xrange('many')}), '10000|10000', 'each came once, whatever was killed');

# --- one that cannot be added --------------------------------------------

sql(q{SELECT xadd('last', '{"a":1}', '18446744073709551615-18446744073709551615')});
sql(q{
	BEGIN;
	SELECT xadd('last', '{"n":"never"}', delay => '0');
	SELECT xadd('jobs', '{"n":"next"}', delay => '0');
	COMMIT});
wait_for { sql(q{SELECT fields->>'n' FROM xrevrange('jobs', count => 1)}) eq 'next' } 'the one behind it';
is(sql(q{SELECT fields->>'n' FROM delayed WHERE stream = 'last'}), 'never', 'what cannot be added stays and keeps nobody');
ok($node->poll_query_until('postgres', q{SELECT error ~ '"last" has no ids left' FROM tasks WHERE task = 'delayed'}), 'stream.tasks says why');

# --- dumps and subscribers -------------------------------------------------

sql(q{UPDATE delayed SET due = now() + interval '1 hour'; CREATE PUBLICATION all_tables FOR ALL TABLES});
my $before = sql(q{SELECT stream, id, due, fields FROM delayed ORDER BY id});
command_ok([ 'pg_dump', '-f', "$dir/dump", '-d', $node->connstr('postgres') ], 'pg_dump');
$node->safe_psql('postgres', 'CREATE DATABASE restored');
command_ok([ 'psql', '-Xq', '-v', 'ON_ERROR_STOP=1', '-f', "$dir/dump", '-d', $node->connstr('restored') ], 'it is restored');
is($node->safe_psql('restored', q{SELECT stream, id, due, fields FROM stream.delayed ORDER BY id}), $before, 'they wait there, too');
is($node->safe_psql('restored', q{SELECT stream.xadd('jobs', '{"n":"new"}', delay => '1 day') > (SELECT max(id) FROM stream.delayed)}), 't', 'and have their own numbers');

my $other = stream_node('other');
$other->safe_psql('postgres', sprintf(q{CREATE SUBSCRIPTION all_tables CONNECTION $$%s$$ PUBLICATION all_tables WITH (copy_data = false)}, $node->connstr('postgres')));
sql(q{SELECT xadd('jobs', '{"n":"here"}', delay => '1 day')});
$node->wait_for_catchup('all_tables');
is($other->safe_psql('postgres', 'SELECT count(*) FROM stream.delay'), 0, "a subscriber does not add its publisher's jobs");
$other->safe_psql('postgres', 'DROP SUBSCRIPTION all_tables');

is(sql('SELECT count(*) FROM xcheck()'), 0, 'the streams are sound');
done_testing();
