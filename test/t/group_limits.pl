# A group's limits hold for SQL and Redis consumers together, wake their readers, and survive
# restarts, dumps and failovers.
use strict;
use warnings FATAL => 'all';

use POSIX ();
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RedisPort;
use StreamTest;
use Test::More;
use Time::HiRes qw(time);

bound_wakeups();

# With few backends, some Redis readers wait in one and the others are parked.
my ($node, $port) = port_node('primary', streaming => 1, conf => q{
	search_path = 'public, stream'
	max_connections = 40
	stream.redis_backends = 4});
my $dir = PostgreSQL::Test::Utils::tempdir();

sub sql { return $node->safe_psql('postgres', "SET ROLE app; $_[0]"); }

sub queue
{
	my ($key, $jobs, $options) = @_;

	return sql(qq{
		SELECT xgroup_declare('$key', 'g', '$options');
		SELECT count(xadd('$key', fields('n', n), n || '-0')) FROM generate_series(1, $jobs) n});
}

# --- 20 consumers -------------------------------------------------------

# A consumer reports each delivery at once, so that rollbacks and kills hide none.  The delivery
# happened between `asked` and `got`, and the consumer did not let go of it before `worked`.
$node->safe_psql('postgres', q{
	CREATE TABLE ledger (key text, client text, id streamid, asked numeric, got numeric,
		worked numeric, outcome text, committed boolean);
	CREATE FUNCTION epoch() RETURNS numeric RETURN extract(epoch FROM clock_timestamp());

	CREATE PROCEDURE work(key text, me text, committed boolean) LANGUAGE plpgsql AS $$
	DECLARE
		asked numeric;
		got numeric;
		ids streamid[];
		id streamid;
		outcome text;
	BEGIN
		FOR i IN 1..20 LOOP
			asked = epoch();
			ids = ARRAY(SELECT r.id FROM xreadgroup(key, 'g', me, count => 3, block => '200 ms') r);
			got = epoch();
			IF committed THEN COMMIT; END IF;
			EXIT WHEN ids = '{}';
			PERFORM count(*) FROM generate_series(1, 20000);
			outcome = CASE WHEN random() < 0.06 THEN 'kill' WHEN random() < 0.2 THEN 'fail'
				ELSE 'ack' END;
			FOREACH id IN ARRAY ids LOOP
				RAISE INFO 'row %', concat_ws(',', key, 'sql', id, asked, got, epoch(), outcome,
					committed);
			END LOOP;
			IF outcome = 'kill' THEN
				PERFORM pg_terminate_backend(pg_backend_pid());
			ELSIF outcome = 'ack' THEN
				PERFORM xack_owned(key, 'g', me, ids);
			ELSIF committed THEN
				PERFORM xnack_owned(key, 'g', me, 'FAIL', ids);
			ELSE
				ROLLBACK;
			END IF;
			COMMIT;
		END LOOP;
	END $$});

sub sql_consumer
{
	my ($key, $n) = @_;
	my $committed = $n % 3 ? 'false' : 'true';

	return system('psql', '-Xq', '-d', $node->connstr('postgres'),
		'-c', "CALL work('$key', 'sql$n', $committed)");
}

# It ends by dropping its connection, with entries or without.
sub redis_consumer
{
	my ($key, $n) = @_;
	my $client = RedisPort->login($port);

	for (1 .. 20)
	{
		my $asked = time;
		my $reply = $client->call(split ' ',
			rand() < 0.2
			? "XAUTOCLAIM $key g redis$n 400 0 COUNT 3"
			: "XREADGROUP GROUP g redis$n COUNT 3 BLOCK 200 STREAMS $key >");
		my $got = time;
		my @ids = $reply =~ /\*2\r\n\$\d+\r\n(\d+-0)\r\n\*2\r\n\$1\r\nn\r\n/g;
		my $outcome = rand() < 0.06 ? 'kill' : 'ack';

		die $reply if $reply =~ /^-/;
		return if !@ids;
		$client->call('XRANGE', $key, '-', '+');
		printf STDERR "INFO:  row $key,redis,%s,%.6f,%.6f,%.6f,$outcome,t\n", $_, $asked, $got, time
		  for @ids;
		return if $outcome eq 'kill';
		$client->call('XACK', $key, 'g', @ids);
	}
	return;
}

sub start_consumer
{
	my ($key, $n) = @_;
	my $parent = $$;
	my $pid = fork() // die "fork: $!";

	return $pid if $pid;
	srand();
	open(STDERR, '>>', "$dir/$key.$n") or POSIX::_exit(1);
	STDERR->autoflush(1);
	until (-e "$dir/$key.stop" || getppid() != $parent)
	{
		eval { $n % 2 ? sql_consumer($key, $n) : redis_consumer($key, $n); 1 }
		  or POSIX::_exit(print STDERR "ERROR: $@");
	}
	return POSIX::_exit(0);
}

sub drain
{
	my ($key, $jobs, $rate, $burst, $max_active) = @_;

	queue($key, $jobs, qq({"rate": $rate, "burst": $burst, "max_active": $max_active,
		"retry": "400ms", "backoff": ["10ms"], "jitter": 0.5}));
	my @pids = map { start_consumer($key, $_) } 1 .. 20;
	wait_for { sql("SELECT waiting + active + retrying FROM queues WHERE stream = '$key'") == 0 }
	"$key to drain";
	append_to_file("$dir/$key.stop", '');
	waitpid($_, 0) for @pids;

	my $log = join '', map { slurp_file("$dir/$key.$_") } 1 .. 20;
	is(join('', $log =~ /^(.*ERROR.*)$/mg), '', "$key: no consumer gets an error");
	my $rows = join '', $log =~ /^INFO:  row (.*\n)/mg;
	$node->safe_psql('postgres', "COPY ledger FROM STDIN (FORMAT csv);\n$rows\\.\n");
	is($node->safe_psql('postgres', qq{
		SELECT count(DISTINCT id) FROM ledger WHERE key = '$key' AND outcome = 'ack'}),
		$jobs, "$key: every job is done, so no slot has leaked");

	# All windows from the start of one read to the end of another.
	is($node->safe_psql('postgres', qq{
		SELECT asked, got, deliveries
		FROM (SELECT DISTINCT asked FROM ledger WHERE key = '$key') a, LATERAL (
			SELECT got, count(*) OVER (ORDER BY got) AS deliveries FROM ledger
			WHERE key = '$key' AND asked >= a.asked) w
		WHERE deliveries > $rate * (got - a.asked) + $burst ORDER BY got - asked LIMIT 5}),
		'', "$key: no window exceeds the rate");

	# A committed delivery can end early: by its timeout, or by a former owner's XACK.
	cmp_ok($node->safe_psql('postgres', qq{
		WITH held AS (
			SELECT id, got, least(worked, CASE WHEN committed THEN asked + 0.398 END,
				min(worked) FILTER (WHERE outcome = 'ack') OVER (PARTITION BY id)) AS until
			FROM ledger WHERE key = '$key')
		SELECT max((SELECT count(DISTINCT id) FROM held WHERE got <= t.got AND t.got < until))
		FROM held t}),
		'<=', $max_active, "$key: no moment exceeds max_active");
	return;
}

drain('rated', 300, 150, 5, 40);
drain('narrow', 300, 5000, 50, 8);
is($node->safe_psql('postgres', q{
	SELECT string_agg(DISTINCT client, ' '), string_agg(DISTINCT outcome, ' ') FROM ledger}),
	'redis sql|ack fail kill', 'both kinds of client took part, with failures and kills');

# --- waking -------------------------------------------------------------

# The listener repeats one parked read a second.  With these, it reaches no other in time.
my $redis = RedisPort->login($port);
my @idle = map { RedisPort->login($port) } 1 .. 200;
$idle[$_]->send(split ' ', "XREAD BLOCK 0 STREAMS idle$_ \$") for 0 .. $#idle;
wait_for { $redis->info('blocked_clients') == @idle } 'idle readers';

# Each starts a reader that has no timeout, and returns a function that waits for its result.
my %readers = (
	xreadgroup => sub {
		my $psql = blocked($_[0], "SELECT id FROM xreadgroup('$_[0]', 'g', 'w', count => 1,
			block => '0')");
		return sub { ($psql->())[0] };
	},
	xwaitgroup => sub {
		my $psql = blocked($_[0], "CALL xwaitgroup('$_[0]', 'g', '1 h') \\gset
			SELECT id FROM xreadgroup('$_[0]', 'g', 'w', count => 1)");
		return sub { ($psql->())[0] };
	},
	parked => sub {
		my $client = RedisPort->login($port);

		$client->send(split ' ', "XREADGROUP GROUP g w COUNT 1 BLOCK 0 STREAMS $_[0] >");
		wait_for { $redis->info('blocked_clients') > @idle } 'a parked reader';
		return sub { ($client->reply =~ /^(\d+-0)/m)[0] };
	});

sub blocked
{
	my ($key, $script) = @_;
	my $waiting = "SELECT count(*) FROM activity WHERE stream = '$key' AND state = 'waiting'";
	my $before = sql($waiting);
	my $psql = background($node, $script);

	wait_for { sql($waiting) > $before } 'a blocked reader';
	return $psql;
}

for my $key (sort keys %readers)
{
	my $declare = sub { sql("SELECT xgroup_declare('$key', 'g', $_[0])") };
	my $holder = $node->background_psql('postgres');

	queue($key, 9, '{"max_active": 1}');
	$holder->query_safe("BEGIN; SELECT count(*) FROM xreadgroup('$key', 'g', 'h')");
	my $reader = $readers{$key}->($key);
	$holder->quit;
	is($reader->(), '1-0', "$key: woken when a session ends that held the slot");

	$reader = $readers{$key}->($key);
	sql("SELECT xack('$key', 'g', '1-0')");
	is($reader->(), '2-0', "$key: by an acknowledgement");

	$reader = $readers{$key}->($key);
	$declare->(q{'{"retry": "300ms"}'});
	is($reader->(), '2-0', "$key: by a timeout while there is no free slot");

	$declare->(q{'{"retry": null, "max_active": null, "paused_until": "2100-01-01"}'});
	$reader = $readers{$key}->($key);
	$declare->(q{jsonb_build_object('paused_until', clock_timestamp() + '200 ms')});
	is($reader->(), '3-0', "$key: by the end of a pause");
	is(sql(qq{SELECT clock_timestamp() > (options->>'paused_until')::timestamptz FROM options
		WHERE stream = '$key' AND grp = 'g'}), 't', "$key: and not before");

	$declare->(q{'{"rate": 1, "rate_period": "1d"}'});
	sql("SELECT count(*) FROM xreadgroup('$key', 'g', 'h')");
	$reader = $readers{$key}->($key);
	$declare->(q{'{"rate_period": "500ms"}'});
	is($reader->(), '5-0', "$key: by the next token");
}

# The readers fall asleep with a full bucket and nothing to read.
queue('later', 0, '{"rate": 20, "burst": 1}');
my @readers = map { $readers{xreadgroup}->('later') } 1 .. 4;
sql(q{SELECT count(xadd('later', fields('n', n), n || '-0')) FROM generate_series(1, 4) n});
is(join(' ', sort map { $_->() } @readers), '1-0 2-0 3-0 4-0', 'each reader passes the timer on');

queue('quiet', 2, '{"rate": 1, "rate_period": "1d"}');
sql(q{SELECT count(*) FROM xreadgroup('quiet', 'g', 'h')});
my $quiet = $readers{xreadgroup}->('quiet');
my $pid = sql(q{SELECT pid FROM activity WHERE stream = 'quiet'});
wait_for {
	my $before = switches($pid);

	sql(q{CALL xwaitgroup('quiet', 'g', '500 ms')});
	switches($pid) == $before
} 'a reader that does not poll';
sql(q{SELECT xgroup_declare('quiet', 'g', '{"rate": null}')});
is($quiet->(), '2-0', 'a reader sleeps until the limit is lifted');
@idle = ();

# --- restarts, dumps and failovers --------------------------------------

$node->backup('base');
my $standby = PostgreSQL::Test::Cluster->new('standby');
$standby->init_from_backup($node, 'base', has_streaming => 1);
$standby->append_conf('postgresql.conf', 'stream.redis_port = 0');
$standby->start;

queue('kept:rate', 9, '{"rate": 1, "rate_period": "1d", "burst": 2, "jitter": 0.25}');
queue('kept:slots', 9, '{"max_active": 2}');
queue('kept:pause', 9, '{}');
sql(q{
	SELECT count(*) FROM xreadgroup('kept:slots', 'g', 'c', count => 1);
	BEGIN; SELECT count(*) FROM xreadgroup('kept:rate', 'g', 'c'); ROLLBACK;
	SELECT xgroup_declare('kept:pause', 'g', '{"paused_until": "2100-01-01"}')});

my $options = q{SELECT * FROM options WHERE grp = 'g' ORDER BY stream};
my $declared = sql($options);

sub check_kept
{
	my ($server, $database, $what) = @_;

	is($server->safe_psql($database, $options), $declared, "the options survive $what");
	is($server->safe_psql($database, q{
		BEGIN;
		SELECT key, id FROM xreadgroup_many('{kept:rate,kept:slots,kept:pause}', 'g', 'c');
		ROLLBACK}), 'kept:slots|2-0', 'and hold, with no new burst');
	return;
}

$node->wait_for_catchup($standby);
is($standby->safe_psql('postgres', q{SELECT stream FROM stalled WHERE reason = 'paused'}),
	'kept:pause', 'a standby shows a timed pause');
$standby->promote;
check_kept($standby, 'postgres', 'a failover');

$node->stop('immediate');
$node->start;
check_kept($node, 'postgres', 'a crash');
$node->safe_psql('postgres', 'CALL fold()');
$node->restart;
check_kept($node, 'postgres', 'a checkpoint');

$node->safe_psql('postgres', 'CREATE DATABASE restored');
$node->command_ok([ 'pg_dump', '-Fc', '-f', "$dir/dump", 'postgres' ], 'pg_dump');
$node->command_ok([ 'pg_restore', '-d', 'restored', "$dir/dump" ], 'pg_restore');
check_kept($node, 'restored', 'a dump');

done_testing();
