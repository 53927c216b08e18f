# Setting the system clock back stops nothing.  Each step is an hour, which outlasts all waits.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RedisPort;
use StandbyTest;
use StreamTest;
use Test::More;

my $clock = PostgreSQL::Test::Utils::tempdir() . '/clock';
my ($node, $port, $standby);

sub step_back { return append_to_file($clock, ' ' x 3600); }

append_to_file($clock, '');
{
	local @ENV{qw(LD_PRELOAD CLOCK_BACK_FILE)} = (compile_library('clock_back'), $clock);

	($node, $port) = port_node('main', streaming => 1, conf => q{
search_path = 'public, stream'
wal_keep_size = '256MB'
stream.memory = '24MB'
stream.fold_age = '1s'
});
	$standby = standby_node($node, 'standby', q{stream.memory = '8MB'});
}

my $sql = session($node);
my $reader = session($standby);
my ($producer, $consumer) = map { RedisPort->login($port) } 1, 2;

sub eventually
{
	my ($session, $query, $what) = @_;

	return ok(eval { wait_for { answer($session, $query) eq 't' } $what }, $what);
}

# Appends 100 kB in each transaction, followed by $then.  Returns '', or the SQLSTATE.
sub append
{
	my ($key, $transactions, $then) = @_;

	$then //= '';
	return answer($sql, qq{DO \$\$ BEGIN FOR i IN 1..$transactions LOOP
		PERFORM xadd('$key', fields('p', repeat('x', 1000))) FROM generate_series(1, 100);
		COMMIT; $then END LOOP; END \$\$});
}

ask($node, q{
	CREATE TABLE handled(round text);
	CREATE FUNCTION handle(job job) RETURNS void LANGUAGE sql
		AS $$ INSERT INTO handled VALUES (job.fields->>'round') $$;
	SELECT xqueue('jobs', 'g'), xhandle('jobs', 'g', 'handle')});

my $listener = session($node, q{SELECT xlisten('news'); LISTEN "stream.news"});

sub check_background_work
{
	my ($round) = @_;
	my $id = ask($node, q{SELECT xadd('news', '{"n": 1}')});

	ask($node, qq{
		SELECT xadd('jobs', fields('round', '$round'), delay => '100 ms');
		SELECT xadd('aged $round', '{"n": 1}'), xdeclare('aged $round', '{"maxage": "1 s"}')});
	ok(eval { wait_for { answer($listener, 'SELECT') =~ /"$id"/ } 'NOTIFY' }, "$round: NOTIFY");
	eventually($sql, "SELECT '$round' IN (TABLE handled)", "$round: a delayed job is handled");
	eventually($sql, "SELECT xlen('aged $round') = 0", "$round: retention");
	eventually($sql, 'SELECT unsaved_bytes = 0 FROM folds', "$round: a checkpoint by age");
	eventually($reader, "SELECT max(id) = '$id' FROM xrange('news')", "$round: a standby follows");

	# A task that is running during a step takes its next time from the new clock.
	wait_for { answer($sql, 'SELECT count(pid) FROM tasks') eq '0' } 'idle workers';
	return;
}

check_background_work('before');
$producer->call(qw(XGROUP CREATE port g $ MKSTREAM));
$consumer->send(qw(XREADGROUP GROUP g c BLOCK 0 STREAMS port >));
wait_for { $producer->info('blocked_clients') == 1 } 'a blocked client';
$producer->send(qw(XREAD BLOCK 500 STREAMS port $));
step_back();
is(answer($sql, q{SELECT max(id) > now() + '50 min' FROM xrange('news')}), 't', 'time went back');

is($producer->reply, "*-1\r\n", 'BLOCK on the Redis port times out');
$producer->call(qw(XADD port * from redis));
like($consumer->reply, qr/redis/, 'a blocked Redis client is woken');
check_background_work('back');
like(answer($sql, q{SELECT xadd('news', now(), '{"n": 1}')}), qr/^\d+-\d+$/, 'an append at now()');
is(append('log', 300), '', 'more is appended than fits in memory');

truncate($clock, 0) or die $!;
check_background_work('forward');

# The rest needs entries that are not checkpointed.
ask($node, q{ALTER SYSTEM SET stream.fold_size = 0; SELECT pg_reload_conf(), xdrop('log')});
wait_for { answer($sql, 'SHOW stream.fold_size') eq '0' } 'the setting';
ask($node, 'CALL fold()');

for my $key (qw(first second))
{
	append($key, 55);
	replay($node, $standby);
	answer($reader, "SELECT xlen('$key')");
}
is(answer($reader, 'SELECT promotable FROM standby'), 'f', 'a stream does not fit on the standby');
step_back();
ask($node, q{SELECT xdrop('first')});
eventually($reader, 'SELECT promotable FROM standby', 'it is loaded once there is room');
$reader->quit;
$standby->stop;

# Returns the most memory that is used while appends displace checkpointed entries.
sub peak_use
{
	ask($node, q{SELECT xdrop('log'); TRUNCATE levels});
	append('log', 100);
	ask($node, 'CALL fold()');

	my $error = append('log', 150, 'INSERT INTO levels SELECT used FROM memory;');

	die "an append failed with $error" if $error ne '';
	return ask($node, 'SELECT max(used) FROM levels');
}

# A session that found nothing to evict pauses its attempts.  One round can end within the pause.
is(append('second', 300), '53200', 'memory is full');
my $full = ask($node, 'SELECT used FROM memory');

step_back();
ask($node, q{SELECT xdrop('second'); CREATE TABLE levels(used bigint)});
ok(eval { wait_for { $full - peak_use() > 300_000 } 'eviction' },
	'the session appends, and evicts in advance') or diag($@);

answer($sql, 'BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT');
my $checkpoint = background($node, q{SELECT xadd('log', '{"n": 1}'); CALL fold(); SELECT 'done'});

ok(eval { wait_for { step_back(); $checkpoint->('peek') =~ /done/ } 'a checkpoint' },
	'a checkpoint stops waiting for an old snapshot');
$_->quit for $sql, $listener;
$checkpoint->();

done_testing();
