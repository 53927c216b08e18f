# A hot standby answers every read as the primary does, and refuses writes.  Once promoted, it goes
# on with its groups and background work.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StandbyTest;
use StreamTest;
use Test::More;

my $primary = primary_node('primary');

ask($primary, q{
	SELECT count(xadd('before', fields('n', n), n || '-1')) FROM generate_series(1, 1000) n;
	CREATE FOREIGN TABLE before (id streamid, n int) SERVER stream;
	CREATE ROLE analyst;
	CALL fold()});
my $standby = standby_node($primary, 'standby');
my $cascade =
  standby_node($standby, 'cascade', "stream.test_point = 'no-wal'\nstream.max_workers = 0");

wait_for {
	replay($primary, $standby);
	ask($standby, q{SELECT count(*), (SELECT count(*) FROM tasks) FROM pg_stat_activity
		WHERE (datname, state) = ('postgres', 'idle') AND backend_type = 'stream worker'}) eq '1|0'
} 'the replay task';
ask($primary, q{
	SELECT xtrim('before', 900), xdel('before', '500-1');
	SELECT xadd('before', '{"n":1001}', '1001-1'), xgroup_create('before', 'g');
	SELECT count(*) FROM xreadgroup('before', 'g', 'worker', count => 10);
	SELECT xack('before', 'g', '101-1'), xnack('before', 'g', 'FAIL', '102-1', reason => 'why');
	SELECT xadd('before', '{"n":0}', delay => '1 day'), xgrant('before', 'SELECT', 'analyst')});
replay($primary, $standby, $cascade);

my $parallel = q{SET parallel_setup_cost = 0; SET parallel_tuple_cost = 0;
	SET min_parallel_table_scan_size = 0;};
for my $read (
	q{SELECT xlen('before'), xexists('before'), xexists('none'), xtail('before')},
	q{SELECT xcount('before', '400', '600')},
	q{SELECT * FROM xrange('before')},
	q{SELECT * FROM xrevrange('before', count => 3)},
	q{SELECT * FROM xread('before', '990')},
	q{SELECT * FROM xread_many('{before,none}', '{990,0}')},
	q{CALL xwait('before', '990')},
	q{SELECT count(*), sum(n) FROM before WHERE id > '300'},
	"$parallel SELECT count(*), sum(n) FROM before WHERE n % 2 = 0",
	q{SELECT xinfo_stream('before') - 'radix-tree-keys' - 'radix-tree-nodes'},
	q{SELECT * FROM xinfo_groups('before')},
	q{SELECT name, pending FROM xinfo_consumers('before', 'g')},
	q{SELECT id, consumer, deliveries FROM xpending('before', 'g')},
	q{SELECT * FROM xpending_summary('before', 'g')},
	q{SELECT id, state FROM xjobs('before', 'g')},
	q{SELECT stream, length, first_id, last_id, entries_added FROM streams},
	q{SELECT stream, grp, lag, pending, acked FROM groups},
	q{SELECT stream, id, reason FROM pending},
	q{SELECT * FROM grants},
	q{SELECT * FROM delayed},
	q{SELECT journal_bytes, unsaved_bytes FROM folds},
	q{SET ROLE analyst; SELECT xlen('before')})
{
	my $expected = ask($primary, $read);

	isnt($expected, '', "there is something to compare: $read");
	is(ask($_, $read), $expected, $_->name . ' agrees') for $standby, $cascade;
}
is(ask($standby, 'SELECT * FROM xcheck()'), '', 'xcheck finds nothing');
for my $view (split /\n/, ask($primary,
		q{SELECT oid::regclass FROM pg_class
		  WHERE relkind = 'v' AND relnamespace = 'stream'::regnamespace}))
{
	is(sqlstate($standby, "SELECT * FROM $view"), '', "the view $view can be read");
}
is(ask($standby, 'SELECT * FROM standby'), 't|0|', 'the standby is ready for a failover');
is(ask($primary, 'SELECT * FROM standby'), '', 'the primary has no such row');

for my $write (
	q{SELECT xadd('before', '{"a":1}')}, q{SELECT xdel('before', '200-1')},
	q{SELECT xtrim('before', 0)}, q{SELECT xdeclare('x')}, q{SELECT xdrop('before')},
	q{SELECT xreadgroup('before', 'g', 'c')}, q{SELECT xconsume('before', 'g', 'c', count => 100)},
	q{SELECT xack('before', 'g', '103-1')}, q{CALL xwaitgroup('before', 'g')},
	q{SELECT xlisten('before')}, q{INSERT INTO before (n) VALUES (1)}, q{CALL fold()},
	q{CALL upkeep()}, q{SELECT xexpire('before', '1 day')})
{
	is(sqlstate($standby, $write), '25006', $write);
}

# Every kind of change, with and without a stream checkpoint before the standby reads it.
for my $round (1 .. 2)
{
	change_streams($primary);
	ask($primary, 'CALL fold()') if $round % 2 == 0;
	replay($primary, $standby, $cascade);
	is(logical_state($_), logical_state($primary), "round $round: " . $_->name . ' agrees')
	  for $standby, $cascade;
}
$cascade->restart;
is(logical_state($cascade), logical_state($primary), 'a standby that has restarted agrees');

# A transaction that is open when the primary fails is not on the other side.
ask($primary, q{
	SELECT xadd('aging', '{"n":1}'), xdeclare('aging', '{"maxage": "1 day"}');
	SELECT xadd('due', '{"n":1}', delay => '1 day')});
my $open = session($primary, q{BEGIN; SELECT xadd('before', '{"n":"open"}')});
ask($primary, q{SELECT xadd('before', '{"n":1002}')});
replay($primary, $standby, $cascade);
my $length = ask($primary, q{SELECT xlen('before')});
is(ask($cascade, q{SELECT count(*) FROM xread('before', '1001-1')}), 0, 'it holds cursors back');
ask($primary, q{ALTER SYSTEM SET stream.max_workers = 0; SELECT pg_reload_conf()});
wait_for { ask($primary, 'SHOW stream.max_workers') eq '0' } 'the reload';
ask($primary, q{
	UPDATE delayed SET due = now() WHERE stream = 'due';
	SELECT xdeclare('aging', '{"maxage": "1 ms"}')});
replay($primary, $standby, $cascade);
$primary->stop('immediate');
promote($standby);

# These tables show the background work without a call that would load the streams.
wait_for { ask($standby, 'SELECT count(*) FROM stream.delay') == 1 } 'the delayed entry';
is(ask($standby, q{SELECT xlen('due')}), 1, 'a delayed entry is added without a first call');
wait_for { ask($standby, q{SELECT xlen('aging')}) == 0 } 'retention';
is(ask($standby, q{SELECT xlen('before')}), $length, 'promoted, it has what was committed');
is(ask($standby, q{SELECT id FROM xreadgroup('before', 'g', 'next', count => 2)}),
	"102-1\n111-1", 'the group goes on with its failed entry and at its cursor');
ask($standby, q{SELECT xadd('before', '{"n":1003}')});
replay($standby, $cascade);
is(ask($cascade, q{SELECT string_agg(fields->>'n', ' ') FROM xread('before', '1001-1')}),
	'1002 1003', 'the cascade follows the new timeline, and its cursor is free');

ask($standby, 'CALL fold()');
change_streams($standby);
replay($standby, $cascade);
my $state = logical_state($standby);
is(logical_state($cascade), $state, 'the cascade agrees with the new primary');
$standby->restart;
is(logical_state($standby), $state, 'which restarts with the same streams');

done_testing();
