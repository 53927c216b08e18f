# Error texts cannot stop a queue.  With MEMORY_MB=256, the default memory must hold 1.5 million
# retrying jobs.  A smaller one holds its share of them, after 2 MB for the reserve and fixed costs.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $mb = $ENV{MEMORY_MB} // 8;
my $batches = int(15000 * ($mb - 2) / 254);    # of 100 failed jobs
my $node = stream_node('main', initdb => ['--encoding=UTF8', '--no-locale'], conf => qq{
search_path = 'public, stream'
stream.memory = '${mb}MB'
});

# Returns the output, followed by any warning or error.
sub as_app
{
	my ($sql) = @_;
	my (undef, $out, $err) = $node->psql('postgres', "SET ROLE app; $sql");

	return $out . substr($err, 0, 500);
}

# Jobs arrive 50 ms apart, since consecutive ids take less memory.  One success in each batch keeps
# the circuit breaker closed.
ask($node, q{
	CREATE ROLE app;
	GRANT INSERT ON stream.streams TO app;
	CREATE PROCEDURE outage(queues int, batches int) LANGUAGE plpgsql AS $$
	DECLARE
		ids streamid[];
		key text;
		start timestamptz := now() - interval '1 day';
	BEGIN
		PERFORM xqueue('q' || q, 'g', '{"backoff": ["6h"]}') FROM generate_series(1, queues) q;
		FOR i IN 0..batches - 1 LOOP
			key := 'q' || i % queues + 1;
			PERFORM xadd(key, start + (i / queues * 101 + n) * queues * interval '50 ms',
				'{"n": 1}')
			FROM generate_series(1, 101) n;
			COMMIT;
			ids := array(SELECT id FROM xreadgroup(key, 'g', 'w', count => 101));
			PERFORM xnack(key, 'g', 'FAIL', ids[:100], reason => repeat('x', 500));
			PERFORM xack(key, 'g', ids[101]);
			COMMIT;
		END LOOP;
	END $$;
	CREATE FUNCTION take(n int) RETURNS streamid[] LANGUAGE sql AS $$
		SELECT xdrop('one');
		SELECT xadd('one', '{"n": 1}') FROM generate_series(1, n);
		SELECT xgroup_declare('one', 'g', '{"max_deliveries": 2}');
		SELECT array(SELECT id FROM xreadgroup('one', 'g', 'w', count => n)) $$});

my $long = q{repeat('x', 500)};
my $lengths = q{SELECT octet_length(reason) FROM pending WHERE stream = 'one' ORDER BY id};

sub stored_length
{
	my ($mode, $reason) = @_;

	return as_app("SELECT FROM xnack('one', 'g', '$mode', take(1), reason => $reason); $lengths");
}

sub end_outage
{
	ask($node, 'SELECT xdrop(stream) FROM streams');
	return wait_for { stored_length('FAIL', $long) eq '500' } 'complete reasons';
}

sub set_fold_size
{
	my ($size) = @_;

	ask($node, "ALTER SYSTEM SET stream.fold_size = '$size'; SELECT pg_reload_conf()");
	return wait_for { ask($node, 'SHOW stream.fold_size') eq $size } 'the setting';
}

# The first failure counts the memory.  A count begins with the newest stream, and can be paused
# after 1,000 nodes.
{
	set_fold_size('0');
	ask($node, qq{DO \$\$ BEGIN FOR i IN 1..101 LOOP
			PERFORM xadd('log', fields('p', repeat('x', 1000))) FROM generate_series(1, 3 * $mb);
			PERFORM xadd('small', '{"n": 1}') FROM generate_series(1, 1000);
			COMMIT;
		END LOOP; END \$\$;
		SELECT take(1)});

	my $gate = session($node, 'SELECT pg_advisory_lock(0)');
	my $failure = background($node, qq{
		SELECT id FROM xpending('one', 'g') \\gset
		SET stream.test_point = 'pause:lock-yielded';
		SELECT FROM xnack('one', 'g', 'FAIL', :'id'::streamid, reason => $long); $lengths});
	my $view = background($node, q{SET stream.test_point = 'pause:lock-yielded';
		SELECT bytes FROM memory_use WHERE kind = 'state'});

	wait_for { ask($node, 'SELECT count(*) FROM pg_locks WHERE NOT granted') == 2 } 'both counts';
	ask($node, q{SET stream.test_point = 'leave'; CALL fold()});
	$gate->quit;
	is(($failure->())[0], 500, 'entries that are evicted during the count do not shorten a reason');
	cmp_ok(($view->())[0], '<', 100_000, 'nor does stream.memory_use show them as state');
	set_fold_size('32MB');

	# The pause made that count slow, so it stays valid.  It found room for one reason, but not for
	# these batches, whose jobs then take over a quarter of the memory.
	ask($node, qq{
		SELECT xadd('batch$_', '{"n": 1}') FROM generate_series(1, 500 * $mb);
		SELECT xgroup_declare('batch$_', 'g', '{"backoff": ["6h"]}');
		SELECT xnack('batch$_', 'g', 'FAIL', array_agg(id), reason => $long)
		FROM xreadgroup('batch$_', 'g', 'w', count => 500 * $mb)}) for 1 .. 6;
	is(ask($node, "SELECT FROM xnack('one', 'g', 'FAIL', take(1), reason => $long); $lengths"),
		40, 'shortened reasons lead to a new count too');
}

for my $queues (1, 50)
{
	end_outage();

	# Entries fill the memory too, but can be evicted.
	as_app(q{SELECT FROM generate_series(1, 500) n,
		xadd('log', fields('n', n, 'p', repeat('x', 1000)));} x (2 * $mb));
	is(as_app(qq{CALL outage($queues, $batches);
		SELECT sum(retrying) FROM queues WHERE stream ~ '^q'}),
		100 * $batches, "$queues queues hold all retrying jobs");

	my ($whole, $missing) = split /\|/, as_app(q{
		SELECT count(*) FILTER (WHERE length(reason) = 500), count(*) - count(reason)
		FROM pending});
	my $share = $whole * 600 / ($mb * 1024 * 1024);

	is($missing, 0, 'each has a reason');
	ok($share > 0.15 && $share < 0.3, 'which is complete until a quarter of the memory is taken');
	note("$whole complete; state: "
		  . ask($node, q{SELECT bytes FROM memory_use WHERE kind = 'state'}));
}

is(stored_length('FAIL', $long), 40, 'a reason in another stream is shortened too');
is(stored_length('SILENT', $long), 40, 'also if the failure costs no attempt');
is(stored_length('FAIL', 'repeat(chr(233), 200)'), 39, 'no character is split');
is(stored_length('FAIL', 'repeat(chr(233), 300)'), 39, 'nor at the end of a longer reason');
for my $case ([ 300, 'first ' . 'x' x 31 . '...', 'start' ],
	[ 600, '...' . 'x' x 32 . ' last', 'end' ])
{
	my ($bytes, $kept, $end) = @$case;

	is(as_app(qq{
		SELECT FROM xnack('one', 'g', 'FAIL', take(1),
			reason => 'first ' || repeat('x', $bytes) || ' last');
		SELECT reason FROM pending WHERE stream = 'one'}), $kept, "$bytes bytes keep their $end");
}
is(stored_length('FAIL', q{'bad'}), 3, 'a short reason stays');
is(stored_length('FATAL', $long), 500, 'so does a fatal error');
is(as_app(qq{
	SELECT take(3) AS ids \\gset
	SELECT FROM xclaim('one', 'g', 'w', '0', (:'ids'::streamid[])[2]);
	SELECT FROM xnack('one', 'g', 'FAIL', :'ids'::streamid[], reason => $long); $lengths}),
	"40\n500\n40", 'and the error of a last attempt, among others');
is(as_app('SELECT (take(1))[1] AS id \gset' . qq{
	SELECT FROM xfail('one', 'g', 'w', :'id', $long, conflict => true);
	SELECT FROM xreadgroup('one', 'g', 'w');} x 3 . q{
	SELECT reason FROM pending WHERE stream = 'one'}),
	'x' x 37 . "...\nCONTEXT: serialization failures in a row: 3", 'conflicts are still counted');

$node->restart;
is(as_app(q{SELECT count(reason) FROM pending WHERE stream ~ '^q'}), 100 * $batches,
	'all are loaded');
is(stored_length('FAIL', $long), 40, 'and count after a restart');

end_outage();
is(as_app(qq{
	SELECT FROM take(500 * $mb) ids, generate_series(1, 500 * $mb, 500) i,
		xnack('one', 'g', 'FAIL', ids[i:i + 499], reason => $long);
	SELECT min(length(reason)), max(length(reason)) FROM pending}),
	'40|500', 'the reasons of one large transaction count');

# A commit reserves no more for its reasons than they take.
end_outage();
is( as_app(qq{
	SELECT FROM take(1000 * $mb) ids, xnack('one', 'g', 'FAIL', ids, reason => 'SMTP 451');
	SELECT count(reason) FROM pending}),
	1000 * $mb, 'one transaction keeps the short reasons of many jobs');

# Memory is full of entries whose checkpoint waits for a lock.
end_outage();
as_app('SELECT take(1000)');

my $blocker = session($node, 'BEGIN; LOCK stream.shelf IN SHARE MODE');

set_fold_size('0');
like(as_app(q{DO $$ BEGIN LOOP PERFORM xadd('one', fields('p', repeat('x', 7000))); COMMIT;
	END LOOP; END $$}), qr/is full/, 'memory is full');
set_fold_size('32MB');

my $commit = background($node, qq{
	SELECT xnack('one', 'g', 'FAIL', array(SELECT id FROM xpending('one', 'g')), reason => $long)});
my $waits = q{SELECT count(*) FROM pg_stat_activity
	WHERE query LIKE 'SELECT xnack%' AND wait_event_type = 'Extension'};
my $waited = 0;

wait_for { ($waited = ask($node, $waits)) || $commit->('peek') ne '' } 'the commit';
is($waited, 0, 'a commit waits for no checkpoint to store reasons');
like(join('|', $commit->()), qr/^1000\|.*failure reasons were not stored/, 'it warns instead');

$commit = background($node, q{
	SELECT xnack('one', 'g', 'FAIL', array(SELECT id FROM xpending('one', 'g')), reason => 'kept'),
		xgroup_create('one', 'second')});
wait_for { ask($node, $waits) || $commit->('peek') ne '' } 'a commit that needs memory anyway';
$blocker->quit;
$commit->();
is(as_app(q{SELECT count(*) FROM pending WHERE reason = 'kept'}), 1000,
	'one that must wait keeps them');

done_testing();
