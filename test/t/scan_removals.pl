# A scan returns exactly its snapshot, whatever is removed meanwhile: from the ring of recent
# removals, or from a rebuilt stream.  A trim removes only what its snapshot sees.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StandbyTest;
use StreamTest;
use Test::More;

my $node = primary_node('main', conf => "jit = off\nmax_prepared_transactions = 2\n"
	  . "stream.memory = 32MB\n");
my $as_app = 'SET SESSION AUTHORIZATION app;';
my $rr = 'BEGIN ISOLATION LEVEL REPEATABLE READ;';

sub sql { return ask($node, "$as_app $_[0]"); }

ask($node, q{
	CREATE ROLE app LOGIN;
	GRANT SET ON PARAMETER stream.test_point TO app;
	GRANT CREATE ON SCHEMA public TO app;
	GRANT INSERT ON streams TO app});
sql(q{
	CREATE FOREIGN TABLE events(id streamid, n int) SERVER stream;
	CREATE TABLE saved(id streamid);
	CREATE PROCEDURE add(first int, last int) LANGUAGE sql AS $$
		SELECT count(xadd('events', n || '-0', 'n', n::text, 'pad', repeat('x', 100)))
		FROM generate_series(first, last) n
	$$;
	CREATE FUNCTION pause(id streamid, at streamid) RETURNS boolean LANGUAGE plpgsql PARALLEL SAFE
	AS $$
	BEGIN
		IF id = at THEN
			PERFORM pg_advisory_xact_lock_shared(1);
		END IF;
		RETURN true;
	END $$});

sub refill { return sql(q{SELECT xdrop('events'); CALL add(1, 5000);} . ($_[0] // '')); }

# Runs a script until it calls pause() or waits for a lock, then the code, and returns the script's
# last line or its SQLSTATE.
sub beside
{
	my ($server, $script, $code) = @_;
	my $holder = session($server, 'SELECT pg_advisory_lock(1)');
	my $reader = background($server, "$as_app $script");

	wait_for { ask($server, 'SELECT count(*) FROM pg_locks WHERE NOT granted') } 'the pause';
	ref $code ? $code->() : sql($code);
	$holder->quit;

	my ($out, $err) = $reader->();

	return $err =~ /ERROR:\s+(\w+)/ ? $1 : (split /\n/, $out)[-1];
}

my $forward = q{SELECT count(*) FROM xrange('events') WHERE pause(id, '5-0');};
my $backward = q{SELECT count(*) FROM xrevrange('events') WHERE pause(id, '4995-0');};
my $table = q{SELECT count(*) FROM events WHERE pause(id, '5-0');};
my $purge = q{SELECT xtrim('events', 0)};
my $drop = q{SELECT xdrop('events')};
my $cap = q{SELECT xdeclare('events', '{"maxlen": 5000}');};
my $group = q{SELECT xgroup_declare('events', 'g');};
my $queue = qq{$group SELECT xdeclare('events', '{"delete_acked": true}');};
my $parallel = q{SET parallel_setup_cost = 0; SET parallel_tuple_cost = 0;
	SET min_parallel_table_scan_size = 0; SET parallel_leader_participation = off;
	SET max_parallel_workers = 1;};

sub jobs
{
	my ($count, $grp) = (@_, 'g');

	return "ARRAY(SELECT id FROM xreadgroup('events', '$grp', 'c', count => $count))";
}

sub point { return "SET stream.test_point = '$_[0]';"; }

# --- a removal in the middle of a scan, at READ COMMITTED

for my $case (
	[ 'a trim', $forward, $purge ],
	[ 'a drop', $forward, $drop ],
	[ 'a drop, in reverse', $backward, $drop ],
	[ 'a DELETE of rows', $table, 'DELETE FROM events WHERE n % 2 = 0' ],
	[ 'retention, in reverse', $backward, "$cap CALL add(5001, 8000)" ],
	[ 'retention, in workers', "$parallel $table", "$cap CALL add(5001, 9000)" ],
	[ 'a drop, in workers', "$parallel $forward", $drop ],
	[ 'a compaction', $forward, sub { sql($purge); ask($node, q{CALL compact('events')}); } ],
	[   'lookups by id',
		q{SET enable_hashjoin = off; SET enable_mergejoin = off; SET enable_material = off;
		SELECT count(*) FROM saved s JOIN xrange('events') USING (id) WHERE pause(s.id, '5-0');},
		$purge
	])
{
	my ($name, $scan, $removal) = @$case;

	refill('TRUNCATE saved; INSERT INTO saved SELECT id FROM events');
	is(beside($node, $scan, $removal), 5000, "beside $name");
}

refill();
like(sql("$parallel EXPLAIN $_"), qr/Gather/, 'the scan has workers') for $forward, $table;
is( beside($node,
		q{WITH d AS (DELETE FROM events WHERE pause(id, '5-0') RETURNING id)
		SELECT count(*) FROM d;},
		q{SELECT xdel('events', ARRAY(SELECT id FROM events WHERE n BETWEEN 101 AND 4100))}),
	1000, 'DELETE skips what another transaction has deleted');

# --- every read says the same after a removal as before it, from each source

my $digest = q{count(*), md5(string_agg(id || fields::text, ''))};
my $reads = join("\n",
	q{SELECT xlen('events'), xexists('events'), xcount('events', '95', '2050');},
	"SELECT $digest FROM xrange('events');",
	"SELECT $digest FROM xrevrange('events', '2500', '50');",
	"SELECT $digest FROM xread('events', '90', count => 300);",
	q{SELECT count(*), min(id), max(id) FROM xrange('events', '(7-0');},
	q{SELECT count(*), sum(n) FROM events;},
	q{SELECT n % 3, count(*) FROM events WHERE id > '60-0' GROUP BY 1 ORDER BY 1;},
	q{SELECT id FROM events WHERE n = 150;},
	q{SELECT id FROM xrevrange('events') WHERE fields ->> 'n' = '3';},
	q{SELECT sum(n) FROM events WHERE id IN ('1-0', '2-0', '199-0', '3000-0', '5000-0');});
my @sources = ('check-past', 'tiny-ring', 'rebuild');
my %readers;

sub readers_of
{
	my ($server) = @_;

	return @{ $readers{ $server->name } //= [ map { session($server, $as_app) } 0 .. @sources ] };
}

# $rebuilds says whether a reader without a test point needs a rebuild.
sub same_after
{
	my ($server, $name, $removal, $rebuilds, $expected) = @_;
	my ($plain, @others) = readers_of($server);

	$_->query_safe("$rr SELECT") for @others;
	$expected //= answer($plain, "$rr $reads");
	ref $removal ? $removal->() : sql($removal);
	subtest $name => sub {
		like($expected, qr/^\d+\|t\|/, 'the reads work');
		is(answer($plain, $reads), $expected, 'the same');
		is( 0 + (answer($plain, q{EXPLAIN ANALYZE SELECT * FROM xrange('events');}) =~ /Rebuilds/),
			$rebuilds, 'rebuilds');
		is(answer($others[$_], point($sources[$_]) . $reads), $expected, $sources[$_])
		  for 0 .. $#sources;
	};
	$_->query_safe('ROLLBACK') for $plain, @others;
}

my $some = q{SELECT xdel('events', ARRAY(SELECT id FROM events WHERE n % 50 = 0))};
my $trim = q{SELECT xtrim('events', 4850);};
my $pending = "$group SELECT xack('events', 'g', (${\ jobs(600)})[2:]);";
my $large = q{SELECT xadd('events', '5001-0', 'n', '1', 'pad', repeat('y', 70000))};
my $fold = sub { ask($node, 'CALL fold(); CALL fold()'); };

# name, what comes before the snapshot, whether that is evicted, the removal, rebuilds
my @removals = (
	[ 'a trim', '', 0, $trim, 0 ],
	[ 'a trim of evicted entries', '', 1, $trim, 0 ],
	[ 'a trim of all evicted entries', 'CALL add(5001, 5001)', 1, $purge, 0 ],
	[ 'deletions', '', 0, $some, 0 ],
	[ 'deletions of evicted entries', '', 1, $some, 0 ],
	[ 'retention', $cap, 0, 'CALL add(5001, 5400)', 0 ],
	[ 'retention behind a pending job', $pending, 0, "$cap CALL add(5001, 5400)", 0 ],
	[ 'the same, evicted', $pending, 1, "$cap CALL add(5001, 5400)", 0 ],
	[ 'xackdel', $group, 0, "SELECT count(*) FROM xackdel('events', 'g', ${\ jobs(300)})", 0 ],
	[ 'delete_acked', $queue, 0, "SELECT xack('events', 'g', (${\ jobs(300)})[3:])", 0 ],
	[ 'delete_acked, evicted', $queue, 1, "SELECT xack('events', 'g', ${\ jobs(300)})", 0 ],
	[ 'xconsume', $queue, 0, q{SELECT count(*) FROM xconsume('events', 'g', 'c', 300)}, 0 ],
	[ 'a large entry', $large, 0, q{SELECT xdel('events', '5001-0')}, 0 ],
	[ 'a rename', '', 0, qq{$trim SELECT xdrop('old'); SELECT xrename('events', 'old')}, 0 ],
	[ 'a prepared trim', '', 0, "BEGIN; $trim PREPARE TRANSACTION 't'; COMMIT PREPARED 't'", 0 ],
	[ 'more than a set may record', '', 0, $purge, 1 ],
	[ 'a trim across tombstones', '', 1, qq{SELECT xdel('events', '9-0'); $trim}, 1 ],
	[ 'a trim of later rows', '', 0, sub { evict($node); sql($trim); $fold->(); }, 1 ],
	[ 'a compaction', '', 1, sub { sql($some); ask($node, q{CALL compact('events')}); }, 1 ],
	[   'reused ids', '', 1,
		q{DELETE FROM events WHERE n > 4900;
		SELECT xsetid('events', '4900-0', max_deleted_id => '1-0');
		CALL add(4901, 4950)}, 1
	],
	[ 'a drop', '', 1, sub { sql($drop); $fold->(); }, 1 ],
	[ 'a new stream of that name', '', 0, "$drop; CALL add(1, 10)", 1 ]);

for my $case (@removals)
{
	my ($name, $before, $evicted, $removal, $rebuilds) = @$case;

	refill($before);
	evict($node) if $evicted;
	same_after($node, $name, $removal, $rebuilds);
}

refill();
same_after($node, 'deletions between reads, in falling order', sub {
		for my $ids (q{'4000-0', '150-0'}, q{'3000-0', '3-0'}, q{'199-0', '5000-0', '1-0'})
		{
			sql("SELECT xdel('events', $ids)");
			answer((readers_of($node))[0], q{SELECT xlen('events');});
		}
	}, 0);

# --- a snapshot sees a commit, and misses one that was numbered before it

my $two = qq{$queue SELECT xgroup_declare('events', 'h'); SELECT ${\ jobs(3)}, ${\ jobs(3, 'h')};};
my $first_ids = q{SELECT xlen('events'), ARRAY(SELECT id FROM xrange('events', count => 3));};

sub ack { return "SELECT xack('events', '$_[0]', '2-0')"; }

for my $case (
	[ 'two acknowledgements', $two, ack('g'), ack('h'), '5000|{1-0,2-0,3-0}' ],
	[   'two jobs', "$queue SELECT ${\ jobs(3)}", ack('g'), q{SELECT xack('events', 'g', '3-0')},
		'4999|{1-0,2-0,4-0}'
	],
	[ 'a deletion, then delete_acked', "$queue SELECT ${\ jobs(3)}",
		q{SELECT xdel('events', '2-0')}, ack('g'), '4999|{1-0,3-0,4-0}' ],
	[ 'delete_acked, then a deletion', "$queue SELECT ${\ jobs(3)}",
		ack('g'), q{SELECT xtrim('events', minid => '4', refs => 'DELREF')}, '4997|{4-0,5-0,6-0}' ],
	[   'a deleted consumer, then an acknowledgement', $two,
		q{SELECT xgroup_delconsumer('events', 'g', 'c')}, ack('h'), undef
	])
{
	my ($name, $before, $missed, $seen, $expected) = @$case;
	my @readers = readers_of($node);

	refill($before);

	my $first = pause_at($node, 'xact-journaled', $missed);
	my $second = background($node, $seen);

	# One that waits for the first cannot pass it.
	$second->();
	$_->query_safe("$rr SELECT") for @readers;
	$first->();
	$expected //= '5000|{1-0,2-0,3-0}';
	is(answer($readers[$_], point(('', @sources)[$_]) . $first_ids), $expected, "$name, source $_")
	  for 0 .. $#readers;
	$_->query_safe('ROLLBACK') for @readers;
}

# --- removing what others have removed, above READ COMMITTED

my ($old) = readers_of($node);

# What statements say under a snapshot that is older than the removal.
sub after
{
	my ($removal, $statements, $first) = @_;

	$old->query_safe("$rr " . ($first // 'SELECT'));
	sql($removal);

	my $answer = answer($old, "$statements;");

	$old->query_safe('ROLLBACK');
	return (split /\n/, $answer)[-1] // '';
}

my $scan = q{SELECT count(fields) FROM xrange('events')};
my $length = q{SELECT xlen('events'), (SELECT count(n) FROM events)};
my $xdel = q{SELECT xdel('events', '7-0', '300-0')};

for my $case (
	[ $trim, 'DELETE FROM events', undef, 40001 ],
	[ $trim, 'DELETE FROM events WHERE n > 0', undef, 40001 ],
	[ $drop, 'DELETE FROM events WHERE n > 0', undef, 40001 ],
	[ $trim, "DELETE FROM events WHERE id > '1000-0'; $length", undef, '1000|1000' ],
	[ $trim, "TRUNCATE events; $length", undef, '0|0' ],

	# Two archivers must not both succeed.
	[ $purge, $purge, $scan, 40001 ],
	[ $trim, q{SELECT xtrim('events', minid => '100')}, $scan, 40001 ],
	[ $trim, $xdel, $scan, 40001 ],
	[ $trim, q{SELECT xdelex('events', '{7-0}')}, $scan, 40001 ],
	[ $drop, $purge, undef, 40001 ],
	[ $purge, $drop, $scan, 40001 ],
	[ $drop, $drop, undef, 40001 ],
	[ "$drop; CALL add(1, 3)", $drop, $scan, 40001 ],
	[ "$drop; CALL add(1, 3)", q{SELECT xrename('events', 'mine')}, $scan, 40001 ],
	[ $trim, q{SELECT xrename('events', 'mine'); SELECT xtrim('mine', 0)}, $scan, 40001 ],
	[ $trim, q{SELECT xrename('events', 'mine'); SELECT xdel('mine', '7-0')}, $scan, 40001 ],
	[ $trim, q{SELECT xrename('events', 'mine'); SELECT xdrop('mine')}, $scan, 40001 ],
	[ $trim, $purge, q{SELECT length(xdump('events'))}, 40001 ],
	[ 'CALL add(5001, 5001)', "$drop; $length", $scan, '0|0' ],
	[ $trim, "SELECT xdel('events', '300-0', '9999-0'); $length", $scan, '4999|4999' ],
	[   q{SELECT xdel('events', '900-0')}, "SELECT xtrim('events', minid => '11'); $length", $scan,
		'4990|4990'
	],

	# Without a scan they succeed, and hide the entries.
	[ $purge, "$purge; $length", undef, '0|0' ],
	[ $trim, "SELECT xtrim('events', 4900); $length", undef, '4900|4900' ],
	[ $trim, "SELECT xtrim('events', minid => '11'); $length", undef, '4990|4990' ],
	[ $trim, "$xdel; $length", undef, '4998|4998' ],
	[ $trim, point('rebuild') . "$xdel; CALL add(5001, 5005); $length", undef, '5003|5003' ],
	[ $trim, "SAVEPOINT s; $xdel; ROLLBACK TO s; $length", undef, '5000|5000' ])
{
	my ($removal, $statements, $first, $result) = @$case;

	refill();
	is(after($removal, $statements, $first), $result, "after $removal: $statements");
}

for my $delete ('DELETE FROM events;', q{DELETE FROM events WHERE n = 7;}, "$scan; $xdel;")
{
	refill();
	$old->query_safe(q{BEGIN; SELECT xdel('events', '7-0')});
	is(beside($node, "$rr $delete", sub { $old->query_safe('COMMIT') }), 40001, "waiting $delete");
}

# The removal waits for a transaction that takes the name from the stream.
for my $change ($drop, "$drop; CALL add(1, 9)", q{SELECT xdrop('old'), xrename('events', 'old')})
{
	for my $removal ('DELETE FROM events', 'DELETE FROM events WHERE n = 7', 'TRUNCATE events',
		map { "$scan; $_" } $xdel, $purge, $drop)
	{
		sql("$drop; CALL add(1, 9)");
		$old->query_safe("BEGIN; $change");
		is(beside($node, "$rr $removal; SELECT 1;", sub { $old->query_safe('COMMIT') }),
			40001, "$removal waits for $change");
	}
}

# The stream has expired when the wait ends.
for my $removal ('DELETE FROM events', "$scan; $purge")
{
	sql("$drop; CALL add(1, 9)");
	$old->query_safe(q{BEGIN; SELECT xtrim('events', 5), xexpire('events', '1 ms')});
	is(beside($node, "$rr $removal; SELECT 1;", sub { $old->query_safe('COMMIT') }),
		40001, "$removal waits for an expiry");
}

# --- a copy has the entries of the snapshot, and groups that fit them

my $copies = q{SELECT xcopy('events', 'a'), ximport('b', xexport('events')),
	xrestore('c', xdump('events'))};
my $lengths = q{SELECT xlen('a'), xlen('b'), xlen('c')};

# Jobs are running, failed, parked, cancelled, pinned, and waiting below the cursor.
my $busy = qq{SELECT xgroup_declare('events', 'g', '{"backoff": ["1h"]}');
	SELECT xgroup_declare('events', 'h', '{"order_key": "pad"}');
	SELECT ${\ jobs(9)}, ${\ jobs(9, 'h')};
	SELECT xnack('events', 'g', 'FAIL', '2-0'), xnack('events', 'g', 'FATAL', '3-0');
	SELECT xcancel('events', 'g', '20-0'), xrun('events', 'g', '30-0');};
my $whole = q{SELECT xcopy('events', 'a');
	SELECT xlen('a'), md5(xexport('events')), md5(xdump('events')),
		ARRAY(SELECT (name, pending, lag) FROM xinfo_groups('a'));};

$old->query_safe('SET client_min_messages = error');
for my $case (
	[ 'a trim', 0, q{SELECT xtrim('events', 4850, refs => 'DELREF')} ],
	[ 'a trim of all, evicted', 1, q{SELECT xtrim('events', 0, refs => 'DELREF')} ],
	[ 'consumers', 0, q{SELECT xackdel('events', 'g', '{1-0,2-0,3-0,4-0}', refs => 'DELREF')} ],
	[   'reused ids', 0, q{DELETE FROM events WHERE n > 4900;
		SELECT xsetid('events', '4900-0', entries_added => 4900, max_deleted_id => '1-0')}
	])
{
	my ($name, $evicted, $removal) = @$case;

	refill($busy);
	evict($node) if $evicted;

	my $expected = after('SELECT', $whole);

	like($expected, qr/^(5000|4999)\|/, 'the copies work');
	is(after($removal, $whole), $expected, "copies after $name");
}

for my $case (
	[ $trim, "$copies; $lengths", '5000|5000|5000' ],
	[ $trim, "CALL add(5001, 5001); SELECT xcopy('events', 'a')", 40001 ],
	[ $drop, q{SELECT xdump('events')}, 40001 ],
	[ "$drop; CALL add(1, 3)", q{SELECT xcopy('events', 'a')}, 40001 ],
	[ q{SELECT xadd('later', fields('n', 1))}, q{SELECT xcopy('later', 'a')}, 'f' ])
{
	refill();
	is(after($case->[0], $case->[1]), $case->[2], "after $case->[0]: $case->[1]");
}

for my $own ('', q{xadd('events', fields('n', 1)),})
{
	refill();
	is( beside($node, qq{BEGIN; SELECT pause('1-0', '1-0'), $own xcopy('events', 'a');
			SELECT xcount('a', '-', '5000');}, $trim),
		5000, "a copy at READ COMMITTED, after $own a trim");
}

# --- a trim obeys its snapshot

my $copy = q{INSERT INTO saved SELECT id FROM xrange('events') WHERE pause(id, '5-0')};
my $outcome = q{SELECT count(*), xlen('events') FROM saved;};

for my $case (
	[ "WITH copied AS ($copy) $purge;", '5000|3' ],
	[ "$rr $copy; $purge; COMMIT;", '5000|3' ],
	[ "$rr $copy; SELECT xtrim('events', 10); COMMIT;", '5000|13' ],
	[ "$rr $copy; SELECT xtrim('events', minid => '9999'); COMMIT;", '5000|3' ],
	[ "$group $rr $copy; SELECT xgroup_setid('events', 'g', '9999');
		SELECT xtrim('events', 10, refs => 'ACKED'); COMMIT;", '5000|13' ])
{
	refill('TRUNCATE saved');
	is(beside($node, "$case->[0] $outcome", 'CALL add(5001, 5003)'), $case->[1], $case->[0]);
}

# --- names and privileges

sql($drop);
is(after('CALL add(1, 3)', q{SELECT xexists('events'), xlen('events')}), 'f|0', 'a later stream');

my $guest = session($node, 'CREATE ROLE guest; SET SESSION AUTHORIZATION guest');
my $grant = q{SELECT xgrant('events', 'SELECT', 'guest');};
my $rename = q{SELECT xdrop('old'); SELECT xrename('events', 'old');};

for my $case (
	[ 'a dropped stream', $grant, $drop, 5000 ],
	[ 'a dropped stream that was denied', '', "$grant $drop", 42501 ],
	[ 'a renamed stream', $grant, $rename, 5000 ],
	[ 'a revoked one', $grant, qq{$trim SELECT xrevoke('events', 'SELECT', 'guest')}, 42501 ],
	[   'a renamed and revoked one', $grant,
		"$rename SELECT xrevoke('old', 'SELECT', 'guest')", 42501
	],
	[ 'a successor that is granted', '', "$drop; CALL add(1, 3); $grant", 42501 ])
{
	my ($name, $before, $change, $result) = @$case;

	refill($before);
	$guest->query_safe("$rr SELECT");
	sql($change);
	is(answer($guest, "$scan;"), $result, "privileges on $name");
	$guest->query_safe('ROLLBACK');
}
$guest->quit;

refill(q{SELECT xexpire('events', interval '1 hour')});
is(after($drop, $length), '5000|5000', 'a dropped stream with a TTL');

# --- erase

# erase takes its snapshot, and then waits for a delayed entry.
ask($node, 'GRANT EXECUTE ON PROCEDURE erase, compact TO app');
refill(q{SELECT xschedule('events', '{"n": "4000"}', now() + interval '1 day')});
$old->query_safe('BEGIN; DELETE FROM delayed');
is( beside($node,
		q{SET default_transaction_isolation = 'repeatable read';
		CALL erase('events', '{n}', '4000'); SELECT xlen('events');},
		sub { sql(q{SELECT xtrim('events', 2000)}); $old->query_safe('ROLLBACK'); }),
	1999, 'erase passes a trim');

# That the ring has no copy shows in the rebuild, without which it could not answer.
refill();
same_after($node, 'erase', sub { ask($node, q{CALL erase('events', '{n}', '150')}); }, 1);
is(sql('SELECT count(*) FROM events WHERE n = 150'), 0, 'no new snapshot finds the value');

# --- rebuilds share a budget

# Each of these needs about a quarter of stream.memory.
sql(qq{$drop;
	SELECT count(xadd('events', fields('pad', repeat('x', 3000)))) FROM generate_series(1, 1400)});

my @holders = map { session($node, "$as_app $rr SELECT") } 1 .. 8;
my $private = q{SELECT coalesce(sum(total_bytes), 0) FROM pg_backend_memory_contexts
	WHERE name = 'stream rebuilt';};

sql($drop);

my @answers = map { answer($_, "SAVEPOINT s; $scan;") } @holders;
my $held = 0;

like("@answers", qr/^(1400 )+(53200 ?)+$/, 'readers beyond the budget get 53200');
for my $holder (@holders)
{
	$held += $holder->query_safe("ROLLBACK TO s; RESET SESSION AUTHORIZATION; $private");
}
cmp_ok($held, '>', 16 << 20, 'the others have used most of it');
cmp_ok($held, '<', 32.5 * (1 << 20), 'and no more');
$holders[$_]->query_safe('COMMIT') for 0, 1;
is(answer($holders[-1], "$scan;"), 1400, 'the end of a transaction returns its share');
$_->quit for @holders;

# --- a standby applies changes when another session reads

my $standby = standby_node($node, 'standby',
	"hot_standby_feedback = on\nwal_receiver_status_interval = 1");
my $follow = sub { replay($node, $standby); ask($standby, q{SELECT xlen('events')}); };

for my $case (
	[ 'a trim', $trim, 0 ],
	[ 'consumers', "SELECT xack('events', 'g', ${\ jobs(300)})", 0 ],
	[ 'a rename', $rename, 0 ],
	[ 'a drop', $drop, 1 ],
	[ 'a trim that comes with a state', $trim, 1, 'CALL fold()' ])
{
	my ($name, $removal, $rebuilds, $then) = @$case;

	refill($queue);
	$follow->();
	same_after($standby, "on a standby, $name", sub {
			# The primary must know of the snapshots before it may truncate its journal.
			my $xmin =
			  ask($standby, 'SELECT min(backend_xmin::text::bigint) FROM pg_stat_activity');

			wait_for { ask($node, "SELECT count(*) FROM pg_stat_replication
					WHERE backend_xmin::text::bigint <= $xmin") } 'feedback' if $then;
			sql($removal);
			ask($node, $then) if $then;
			$follow->();
		}, $rebuilds);
}
$_->quit for map { @$_ } values %readers;

done_testing();
