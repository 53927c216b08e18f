# Scheduling beside a stream that is expiring, and xadd_once beside a job that is rescheduled.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StreamTest;
use Test::More;

my $node = primary_node('main');

ask($node, 'CREATE ROLE app; GRANT INSERT ON streams TO app');

sub sql { return ask($node, "SET ROLE app; $_[0]") }

my $holder = session($node, 'SET ROLE app');

# Leaves the holder's transaction open past the deadline, so that it keeps the stream alive.
sub hold_past_deadline
{
	my ($key) = @_;

	for (my $ttl = 100;; $ttl *= 2)
	{
		sql("SELECT xdrop('$key'), xadd('$key', '{\"n\": 1}', '1-0'), xexpire('$key', '$ttl ms')");
		$holder->query_safe("BEGIN; SELECT xadd('$key', '{\"n\": 2}')");
		last if $holder->query_safe("SELECT xlen('$key')") == 2;
		$holder->query_safe('ROLLBACK');
	}
	return wait_for {
		sql("SELECT expires_at + '2 ms' < now() FROM streams WHERE stream = '$key'") eq 't'
	} 'the deadline';
}

for my $case ([ expires => 'COMMIT', 0 ], [ persists => q{SELECT xpersist('persists'); COMMIT}, 2 ])
{
	my ($key, $end, $length) = @$case;
	my $schedule = "SELECT xschedule('$key', '{\"n\": 3}', '2900-01-01')";

	hold_past_deadline($key);
	is(sqlstate($node, "SET ROLE app; SET lock_timeout = 10; $schedule"), '55P03',
		"xschedule waits to learn that a stream $key");
	my $late = background($node, "SET ROLE app; $schedule");

	wait_for { $late->('peek') || ask($node, 'SELECT count(*) FROM pg_locks WHERE NOT granted') }
	'the call';
	$holder->query_safe($end);
	$late->();
	is(sql("SELECT xlen('$key'), count(*) FROM delayed WHERE stream = '$key'"), "$length|1",
		'and its entry is kept');
}

hold_past_deadline('own');
is(answer($holder, q{SELECT xschedule('own', '{"n": 3}', '2900-01-01') IS NOT NULL; COMMIT}), 't',
	'the transaction that keeps a stream alive does not wait');

# With stream.preserve, a stream outlasts its deadline, so there is nothing to wait for.
hold_past_deadline('preserved');
ask($node, 'ALTER SYSTEM SET stream.preserve = on');
$node->reload;
wait_for { $holder->query_safe('SHOW stream.preserve') eq 'on' } 'the reload';
my $preserved = q{SELECT xschedule('preserved', '{"n": 3}', '2900-01-01') IS NOT NULL};

is(sql("SET lock_timeout = '10s'; $preserved"), 't', 'nor does a call under stream.preserve');
$holder->query_safe('ROLLBACK');
is(sql($preserved), 't', 'even if no transaction keeps the stream alive');
$holder->quit;

# A search for the key must not miss the job's row while a new version of it commits.
my $job = q{'sync', '{"user": 7}', 'user 7'};

sql("SELECT xadd_once($job, now() + '1 day')");
my $adder = background($node, qq{
	SET ROLE app;
	\\echo started
	DO \$\$ BEGIN
		WHILE NOT xexists('done') LOOP PERFORM xadd_once($job); COMMIT; END LOOP;
	END \$\$});

wait_for { $adder->('peek') } 'the second producer';
sql(qq{
	SET synchronous_commit = off;
	DO \$\$ BEGIN
		FOR i IN 1 .. 5000 LOOP
			PERFORM xadd_once($job, clock_timestamp() + '1 day', replace => true);
			COMMIT;
		END LOOP;
		PERFORM xdeclare('done');
	END \$\$});
is(($adder->())[1], '', 'xadd_once runs beside the rescheduling of its job');
is(sql(q{SELECT xlen('sync'), count(*) FROM delayed WHERE stream = 'sync'}), '0|1',
	'and never adds the job again');

done_testing();
