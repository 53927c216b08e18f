# A scan sees each concurrent removal entirely or not at all, or fails with 40001.  A trim removes
# only what its snapshot sees.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StandbyTest;
use StreamTest;
use Test::More;

my $node = primary_node('main', conf => "jit = off\nmax_prepared_transactions = 2\n");
my $as_app = 'SET SESSION AUTHORIZATION app;';
my $rr = 'BEGIN ISOLATION LEVEL REPEATABLE READ;';

sub sql { return ask($node, "$as_app $_[0]"); }

ask($node, q{
	CREATE ROLE app LOGIN;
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
my $cap = q{SELECT xdeclare('events', '{"maxlen": 5000}');};
my $group = q{SELECT xgroup_declare('events', 'g');};
my $jobs = q{ARRAY(SELECT id FROM xreadgroup('events', 'g', 'c', count => 5000))};

# --- READ COMMITTED

for my $case (
	[ 'a trim', $forward, $purge, 40001 ],
	[ 'a trim, in reverse', $backward, $purge, 40001 ],
	[ 'a drop', $forward, q{SELECT xdrop('events')}, 40001 ],
	[ 'a DELETE of rows', $table, 'DELETE FROM events WHERE n % 2 = 0', 40001 ],
	[ 'a DELETE of a range', $table, q{DELETE FROM events WHERE id > '2-0'}, 40001 ],
	[ 'TRUNCATE', $forward, 'TRUNCATE events', 40001 ],
	[ 'xdel of both ends', $forward, q{SELECT xdel('events', '1-0', '5000-0')}, 40001 ],
	[ 'xdelex of both ends', $forward, q{SELECT xdelex('events', '{1-0,5000-0}')}, 40001 ],
	[   'a trim that later removals have pushed out of the record',
		$forward,
		q{SELECT xtrim('events', 2000);}
		  . join('', map { "SELECT xdel('events', '$_-0');" } 4001 .. 4006),
		40001
	],
	[ 'retention that overtakes it', $forward, "$cap CALL add(5001, 9000)", 40001 ],
	[ 'retention that overtakes it, in reverse', $backward, "$cap CALL add(5001, 11000)", 40001 ],
	[ 'a trim of what it has read', $forward, q{SELECT xtrim('events', 4900)}, 5000 ],
	[ 'a trim that lies ahead', $backward, q{SELECT xtrim('events', 2000)}, 2000 ],
	[ 'a DELETE that lies ahead', $table, q{DELETE FROM events WHERE n > 3000}, 3000 ],
	[   'single deletions', $forward,
		q{SELECT xdel('events', '1-0'); SELECT xdel('events', '4000-0')}, 4999
	],
	[ 'a rename', $forward, q{SELECT xrename('events', 'old')}, 5000 ],
	[ 'a trim that is rolled back', $forward, "BEGIN; $purge; ROLLBACK", 5000 ],
	[   'a trim that is rolled back to a savepoint',
		$forward, "BEGIN; SAVEPOINT s; $purge; ROLLBACK TO s; CALL add(5001, 5001); COMMIT", 5000
	])
{
	my ($name, $scan, $removal, $result) = @$case;

	refill();
	is(beside($node, $scan, $removal), $result, "beside $name");
}

# The record has room for four removals.  Making room must not turn harmless ones into an error.
sub deletions { return join '', map { "SELECT xdel('events', $_);" } @_; }

my $earlier = deletions(q{'4000-0', '4001-0'});
my $at_head = deletions(map { "'1$_-0', '2$_-0'" } 5, 4, 3, 2, 1, 6, 7, 8);

for my $case (
	[   'scattered single deletions', $forward,
		deletions(map { "'$_-0'" } 1, 4900, 2, 3000, 3, 4),
		4996
	],
	[   'small trims', $forward,
		join('', map { "SELECT xtrim('events', minid => '$_');" } 2 .. 9), 4998
	],
	[ 'deletions of what it has read', $forward, $at_head, 4998 ],
	[   'deletions outside an old snapshot\'s range',
		"$rr SELECT count(*) FROM xrange('events', '1001') WHERE pause(id, '1005-0');",
		$at_head, 3998
	])
{
	my ($name, $scan, $removals, $result) = @$case;

	refill($earlier);
	is(beside($node, $scan, $removals), $result, "after a deletion ahead, beside $name");
}
refill();
is( beside($node, $forward,
		deletions(q{'1-0', '5000-0'}, map { "'$_-0'" } 2, 4999, 3, 4998, 4, 4997)),
	40001, 'single deletions do not hide a larger one');

my $kept = q{SELECT xcount('events', '-', '5000')};

refill($cap);
is(beside($node, $backward, 'CALL add(5001, 8000)'), sql($kept), 'retention that lies ahead');

refill();
evict($node);
is(beside($node, $forward, $purge), 40001, 'evicted entries beside a trim');

refill();
evict($node);
sql(q{DELETE FROM events WHERE id > '4000-0'; CALL add(5001, 5100)});
is( beside($node,
		"$rr SELECT pause('1-0', '1-0'); SELECT count(*) FROM xrange('events', '4500');",
		q{SELECT xtrim('events', 100)}),
	100, 'a range above the last evicted entry, beside a trim of them all');

refill(q{INSERT INTO saved SELECT id FROM events});
is( beside($node,
		q{SET enable_hashjoin = off; SET enable_mergejoin = off; SET enable_material = off;
		SELECT count(*) FROM saved s JOIN xrange('events') USING (id) WHERE pause(s.id, '5-0');},
		$purge),
	40001, 'lookups by id beside a trim');

# The first batch has fewer than 600 entries, and retention may pass it by 300.
refill($cap);
like(beside($node, $forward, 'CALL add(5001, 5700)'), qr/^4[789]\d\d$/, 'retention slightly ahead');

for my $case (
	[ 'xackdel', "SELECT count(*) FROM xackdel('events', 'g', $jobs)" ],
	[   'delete_acked',
		qq{SELECT xdeclare('events', '{"delete_acked": true}'); SELECT xack('events', 'g', $jobs)}
	],
	[   'xdel with xack',
		"SELECT xack('events', 'g', ids), xdel('events', ids) FROM (SELECT $jobs ids OFFSET 0) j"
	])
{
	refill($group);
	like(beside($node, "$rr $forward", $case->[1]), qr/^\d{3}$/, "no error beside $case->[0]");
}

refill();
is( beside($node,
		q{WITH d AS (DELETE FROM events WHERE pause(id, '5-0') RETURNING id)
		SELECT count(*) FROM d;},
		q{SELECT xdel('events', ARRAY(SELECT id FROM events WHERE n BETWEEN 101 AND 4100))}),
	1000, 'DELETE skips what another transaction has deleted');

# --- parallel workers

my $parallel = q{SET parallel_setup_cost = 0; SET parallel_tuple_cost = 0;
	SET min_parallel_table_scan_size = 0; SET parallel_leader_participation = off;
	SET max_parallel_workers = 1;};

refill();
for my $scan ($forward, $table)
{
	like(sql("$parallel EXPLAIN $scan"), qr/Gather/, 'the scan has workers');
	is(beside($node, "$parallel $scan", q{SELECT xdel('events', '4000-0')}), 4999, 'xdel ahead');
	is(beside($node, "$parallel $scan", q{SELECT xtrim('events', 4800)}), 40001, 'a small trim');
	refill();
	is(beside($node, "$parallel $scan", "$cap CALL add(5001, 9000)"), 40001, 'retention');
	refill();
}

# --- REPEATABLE READ

my $old = session($node, $as_app);

# What a statement says under a snapshot that is older than the removal.
sub after
{
	my ($removal, $statement) = @_;

	$old->query_safe("$rr SELECT");
	sql($removal);

	my $answer = answer($old, "$statement;");

	$old->query_safe('ROLLBACK');
	return $answer;
}

my $n = 0;

refill();
for my $case (
	[ q{SELECT count(*) FROM xrange('events')}, 40001 ],
	[ q{SELECT count(fields) FROM xrange('events')}, 40001 ],
	[ q{SELECT count(*) FROM xrevrange('events') WITH ORDINALITY}, 40001 ],
	[ q{SELECT min(id) FROM xrange('events')}, 40001 ],
	[ q{SELECT xcount('events')}, 40001 ],
	[ q{SELECT count(*) FROM events}, 40001 ],
	[ q{SELECT sum(n) FROM events}, 40001 ],
	[ "$parallel SELECT sum(n) FROM events", 40001 ],
	[ q{DELETE FROM events}, 40001 ],
	[ q{DELETE FROM events WHERE n > 0}, 40001 ],
	[ q{SELECT max(id) FROM xrange('events')}, '5000-0' ],
	[ q{SELECT id FROM xrevrange('events', '101', count => 1)}, '101-0' ],
	[ q{SELECT xcount('events', '1001')}, 4000 ],
	[ q{SELECT n FROM events WHERE id = '100-0'}, 100 ],
	[ q{DELETE FROM events WHERE id > '1000-0'}, '' ])
{
	my ($statement, $result) = @$case;

	$n++;
	is(after("SELECT xtrim('events', 5000 - $n)", $statement), $result, "after a trim: $statement");
}
is(after(q{SELECT xdel('events', '200-0')}, q{SELECT n FROM events WHERE id = '200-0'}),
	40001, 'a lookup of a deleted entry');
is(after(q{CALL add(5001, 5001); SELECT xdel('events', '5001-0')}, q{SELECT xcount('events')}),
	4999 - $n, 'a deleted entry that the snapshot has never seen');
refill($cap);
is(after('CALL add(5001, 6000)', q{SELECT count(fields) FROM xrange('events')}),
	sql($kept), 'retention is exempt');

# A DELETE that waits for another transaction.
for my $delete ('DELETE FROM events;', q{DELETE FROM events WHERE n = 7;})
{
	refill();
	$old->query_safe(q{BEGIN; SELECT xdel('events', '7-0')});
	is(beside($node, "$rr $delete", sub { $old->query_safe('COMMIT') }), 40001, "waiting $delete");
}

# erase takes its snapshot, and then waits for a delayed entry.
ask($node, 'GRANT EXECUTE ON PROCEDURE erase, compact TO app');
refill(q{SELECT xschedule('events', '{"n": "4000"}', now() + interval '1 day')});
$old->query_safe('BEGIN; DELETE FROM delayed');
is( beside($node,
		q{SET default_transaction_isolation = 'repeatable read';
		CALL erase('events', '{n}', '4000'); SELECT xlen('events');},
		sub { sql(q{SELECT xtrim('events', 2000)}); $old->query_safe('ROLLBACK'); }),
	1999, 'erase passes a trim');

# The record's oldest item stands for several transactions.  An older one that stays open is none.
refill();
$old->query_safe('BEGIN; SELECT pg_current_xact_id()');
my @deleters = map { session($node, "$as_app BEGIN; SELECT xdel('events', '$_-0')") } 1 .. 6;

$_->query_safe('COMMIT'), $_->quit for @deleters;
is(sql("$rr SELECT xcount('events')"), 4994, 'a new snapshot succeeds beside an open transaction');
$old->query_safe('ROLLBACK');

# Nor is one that ends after the snapshot, if the removals have followed each other.  The first
# three are far apart, so the last two share an item.
my $scattered = deletions(map { "'${_}000-0'" } 2, 4, 3);
my $later_count = "$rr SELECT pause('5-0', '5-0'); SELECT xcount('events');";

refill();
$old->query_safe('BEGIN; SELECT pg_current_xact_id()');
sql($scattered . deletions(q{'1-0'}, q{'2-0'}));
is(beside($node, $later_count, sub { $old->query_safe('COMMIT') }),
	4995, 'a snapshot that sees all removals succeeds after an unrelated commit');
refill();
$old->query_safe(q{BEGIN; SELECT xdel('events', '2-0')});
sql($scattered . deletions(q{'1-0'}));
is(beside($node, $later_count, sub { $old->query_safe('COMMIT') }),
	40001, 'a removal does not hide one that began before it');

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

# --- a restart forgets which removals of a prepared transaction were explicit

refill("BEGIN; $purge; PREPARE TRANSACTION 'purge'");
$old->quit;
$node->restart;
sql(q{SELECT xlen('events')});		# or a wait for the load would pass for the pause
is(beside($node, $forward, q{COMMIT PREPARED 'purge'}), 40001, 'beside a recovered trim');

# --- a standby applies changes when another session reads

my $standby = standby_node($node, 'standby', 'hot_standby_feedback = on');

for my $case (
	[ 'a trim', $purge, qr/^40001$/ ],
	[ 'a small trim', q{SELECT xtrim('events', 4900)}, qr/^5000$/ ],
	[ 'a trim that comes with a state', "$purge; CALL fold(); CALL fold()", qr/^40001$/ ],
	[ 'consumers', "SELECT count(*) FROM xackdel('events', 'g', $jobs)", qr/^\d{3}$/ ])
{
	my ($name, $removal, $result) = @$case;
	my $apply = sub {
		ask($node, $removal);
		replay($node, $standby);
		ask($standby, q{SELECT xlen('events')});
	};

	refill($group);
	replay($node, $standby);
	like(beside($standby, $forward, $apply), $result, "on a standby, beside $name");
}

done_testing();
