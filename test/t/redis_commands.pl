# What a comparison with Redis cannot show: transactions, blocking, privileges, and the effect of
# policies and settings made in SQL.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RedisPort;
use StreamTest;
use Test::More;
use Text::ParseWords qw(shellwords);
use Time::HiRes qw(time);

my ($node, $port) = port_node('main',
	conf => "search_path = 'public, stream'\nstream.memory = '16MB'\nautovacuum = off\n");
my $client = RedisPort->login($port);

sub sql
{
	my ($sql) = @_;

	return $node->safe_psql('postgres', $sql);
}

# The next reply in one line, without the lengths of arrays and strings.
sub flat
{
	my ($connection) = @_;

	return $connection->reply =~ s/^[*\$]\d+\r\n//mgr =~ s/\r\n$//r =~ s/\r\n/ /gr;
}

sub post
{
	my ($connection, @commands) = @_;

	return $connection->write_bytes(join '', map { encode_command(shellwords($_)) } @commands);
}

# Sends the commands at once, and returns their replies separated by " | ".
sub ask
{
	my ($connection, @commands) = @_;

	post($connection, @commands);
	return join ' | ', map { flat($connection) } @commands;
}

sub waiters
{
	my ($count) = @_;

	return wait_for { $client->info('blocked_clients') == $count } "$count blocked readers";
}

# Runs the SQL in a transaction that stays open until the result is called.
sub hold
{
	my ($sql) = @_;
	my $session = $node->background_psql('postgres');

	$session->query_safe("BEGIN; $sql");
	return sub { $session->query_safe('ROLLBACK'); $session->quit };
}

# Calls the code with a connection of the role and its statement_timeout in ms, and returns the
# replies.  If they match $too_slow, the machine was, so it doubles the limit and repeats.
sub under_timeout
{
	my ($role, $code, $too_slow) = @_;
	my $replies;

	for my $ms (1000, 2000, 4000, 8000, 16_000)
	{
		sql("ALTER ROLE $role SET statement_timeout = $ms");
		$replies = $code->(RedisPort->login($port, $role), $ms);
		last if $replies !~ $too_slow;
	}
	return $replies;
}

# How many transaction ids the code uses, including those of subtransactions.
sub xids_used
{
	my ($code) = @_;
	my $before = sql('SELECT pg_current_xact_id()');

	$code->();
	return sql('SELECT pg_current_xact_id()') - $before - 1;
}

subtest 'both front ends share the streams' => sub {
	ask($client, 'XGROUP CREATE both g 0 MKSTREAM');
	sql(q{BEGIN; SELECT xadd('both', '1-0', 'from', 'rolled back'); ROLLBACK;
		SELECT xadd('both', '2-0', 'from', 'sql')});
	is(ask($client, 'XREADGROUP GROUP g c STREAMS both >', 'XADD both 3 from redis'),
		'both 2-0 from sql | 3-0', 'a Redis worker reads what SQL committed');
	is(sql(q{SELECT fields->>'from', xack('both', 'g', '2-0') FROM xrange('both', '3', '+')}),
		'redis|1', 'and SQL sees what it did');
	is(ask($client, 'XADD both IDMPAUTO p * a 1 b 2'),
		sql(q{SELECT xadd('both', fields('b', 2, 'a', 1), producer => 'p')}),
		'IDMPAUTO is a producer without iid');
};

subtest 'pipelines' => sub {
	my @triple = ('XADD pipe MAXLEN ~ 1000 * n 1', 'XACK pipe g 1', 'EXPIRE pipe 1000');

	ask($client, 'XGROUP CREATE pipe g 0 MKSTREAM');
	cmp_ok(xids_used(sub { ask($client, (@triple) x 50) }), '<', 10, 'adds share a transaction');
	cmp_ok(xids_used(sub { ask($client, 'MULTI', (@triple) x 50, 'EXEC') }),
		'<', 10, 'and need no subtransactions in MULTI');
	is(ask($client, 'XLEN pipe'), ':100', 'all were added');
	like(ask($client, 'XADD pipe * n 1', 'XACK pipe g x', 'XADD pipe * n 1', 'XLEN pipe'),
		qr/^[\d-]+ \| -ERR Invalid stream ID .* \| [\d-]+ \| :102$/, 'an error fails one command');

	my @ids = split / \| /, ask($client, ('XADD long * n 1') x 2500);

	is(sql(q{SELECT string_agg(id::text, ' ') FROM xrange('long')}),
		"@ids", 'a long pipeline gets the committed ids, in order');
};

subtest 'MULTI' => sub {
	my $reader = RedisPort->login($port);

	post($reader, 'XREAD BLOCK 0 STREAMS multi 0');
	waiters(1);
	is( ask($client, 'MULTI', 'XADD multi 1 n 1', 'XREAD BLOCK 0 STREAMS multi $',
			'XADD multi 2 n 2', 'EXEC') =~ s/.*\| //r,
		'1-0 *-1 2-0', 'BLOCK does not wait');
	is(flat($reader), 'multi 1-0 n 1 2-0 n 2', 'others see all of it at once');
	like(ask($client, 'MULTI', 'XADD multi 3 n 3', $_, 'EXEC', 'XLEN multi'),
		qr/\| -ERR Command not allowed .* \| -EXECABORT .* \| :2$/, "$_ aborts it")
	  for 'SELECT 0', 'AUTH app secret', 'HELLO 2 AUTH app secret';
	like(ask($client, 'WATCH multi'), qr/^-ERR WATCH is not supported/, 'WATCH is refused');
	like(ask($client, 'SELECT 0', 'EXEC', 'MULTI', 'XADD multi 3 n 3', 'UNWATCH', 'EXEC'),
		qr/\| -EXECABORT .* WATCH/, 'and so is the next transaction, also in a later exchange');
	like(ask($client, 'MULTI', 'XLEN multi', 'EXEC'), qr/\| :2$/, 'but only that one');
	like(ask($client, 'WATCH multi', @$_, 'MULTI', 'XLEN multi', 'EXEC'),
		qr/\| :2$/, "@$_ forgets the refusal")
	  for ['UNWATCH'], [ 'MULTI', 'DISCARD' ], [ 'RESET', 'AUTH app secret' ];
	post($reader, 'MULTI', 'XADD multi 3 n 3', 'QUIT', 'EXEC');
	is(join(',', map { flat($reader) } 1 .. 4), '+OK,+QUEUED,+OK,', 'QUIT closes at once');
	is(ask($client, 'XLEN multi'), ':2', 'and discards the queue');
};

subtest 'BLOCK' => sub {
	my $reader = RedisPort->login($port);

	ask($client, 'XADD wait 1 n 1', 'XGROUP CREATE wait g $');
	post($reader, 'PING', 'XREAD BLOCK 0 STREAMS other wait $ $', 'ECHO after');
	is(flat($reader), '+PONG', 'earlier replies are sent first');
	waiters(1);
	wait_for {
		!sql(q{SELECT count(*) FROM pg_stat_activity
			WHERE usename = 'app' AND (xact_start IS NOT NULL OR backend_xmin IS NOT NULL)})
	}
	'a reader without a transaction or snapshot';
	sql(q{SELECT xadd('wait', '2-0', 'n', '2')});
	is(flat($reader) . ' | ' . flat($reader), 'wait 2-0 n 2 | after', '$ is the end at the call');

	my $start = time;

	is(ask($reader, 'XREAD BLOCK 50 STREAMS wait $'), '*-1', 'a timeout gives nil');
	cmp_ok(time - $start, '>=', 0.05, 'and not too early');

	is(ask($reader, 'XREADGROUP GROUP g a BLOCK 0 STREAMS wait >'), 'wait 2-0 n 2', 'no wait');
	like(ask($reader, 'XREADGROUP GROUP g b BLOCK 0 CLAIM 100 STREAMS wait >'),
		qr/^wait 2-0 n 2 :\d{3,} :1$/, 'CLAIM wakes when an entry is idle');

	my $dead = RedisPort->login($port);

	post($dead, 'XREADGROUP GROUP g dead BLOCK 0 STREAMS wait >');
	waiters(1);
	post($reader, 'XREADGROUP GROUP g alive BLOCK 0 STREAMS wait >');
	waiters(2);
	$dead->disconnect;
	waiters(1);    # a read that is already in a backend could still take the entry
	ask($client, 'XADD wait 3 n 3');
	is(flat($reader), 'wait 3-0 n 3', 'a reader that has gone takes nothing');
	is(sql(q{SELECT deliveries FROM xpending('wait', 'g', '3', '3')}), 1, 'nor counts a delivery');

	post($reader, 'XREADGROUP GROUP g c BLOCK 0 STREAMS pipe wait > >');
	flat($reader);
	post($reader, 'XREADGROUP GROUP g c BLOCK 0 STREAMS pipe wait > >');
	waiters(1);
	ask($client, 'XGROUP DESTROY wait g');
	like(flat($reader), qr/^-NOGROUP No such key 'wait' or consumer group 'g' in/,
		'destroying the group ends the wait');
};

subtest 'settings of the role' => sub {
	port_role($node, $_) for qw(hasty impatient reading);
	sql(q{ALTER ROLE hasty SET default_transaction_isolation = 'serializable';
		ALTER ROLE impatient SET lock_timeout = '10ms';
		ALTER ROLE reading SET default_transaction_read_only = on;
		SELECT xdeclare('held'), xdeclare('free'), xgroup_create('held', 'g');
		SELECT xgrant(key, 'ALL', role) FROM unnest('{held,free}'::text[]) key,
			unnest('{app,hasty,impatient,reading}'::regrole[]) role});

	my ($impatient, $reading) = map { RedisPort->login($port, $_) } qw(impatient reading);
	my $timed_out = qr/-ERR canceling statement due to statement timeout/;
	my $wait = sub { ask($_[0], 'XREAD BLOCK ' . ($_[1] + 200) . ' STREAMS held $') };
	my $pipeline = sub {
		sql(q{SELECT xtrim('free', 0)});
		return ask($_[0], 'XADD free * n 1', 'XADD held * n 1', 'XTRIM free MAXLEN 0');
	};

	is(under_timeout('hasty', $wait, qr/^$timed_out/),
		'*-1', 'neither statement_timeout nor the isolation level prevents a wait');
	like(ask($reading, 'XADD free * n 1'), qr/^-READONLY /, 'a read-only role cannot write');

	my $release = hold(q{SELECT xsetid('held', '5-0')});

	like(under_timeout('hasty', $pipeline, qr/^$timed_out|$timed_out$/),
		qr/^[\d-]+ \| $timed_out \| :1$/,
		'statement_timeout fails one command of a pipeline');
	like(ask($impatient, 'XADD free * n 1', 'XADD held * n 1', 'XLEN free'),
		qr/^[\d-]+ \| -TRYAGAIN [^|]* \| :1$/, 'so does lock_timeout');
	like(ask($impatient, 'MULTI', 'XADD free * n 1', 'XADD held * n 1', 'EXEC', 'XLEN free'),
		qr/QUEUED \| -TRYAGAIN [^|]* \| :1$/, 'which fails all of a MULTI');

	post($client, 'XADD held * password hunter2');
	wait_for { sql(q{SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'}) }
	'the blocked add';
	is(sql(q{SELECT query FROM pg_stat_activity WHERE wait_event_type = 'Lock'}),
		'XADD held', 'pg_stat_activity shows no values');
	$release->();
	like(flat($client), qr/^\d+-0$/, 'the add proceeds afterwards');
};

subtest 'privileges' => sub {
	port_role($node, 'guest');
	sql(q{SELECT xdeclare('secret'), xdeclare('inbox'), xgrant('inbox', 'INSERT', 'guest');
		SELECT xgrant(key, 'SELECT', 'guest') FROM unnest('{held,free}'::text[]) key;
		REVOKE INSERT ON stream.streams FROM guest});

	my $guest = RedisPort->login($port, 'guest');

	like(ask($guest, $_), qr/^-NOPERM permission denied/, $_)
	  for 'XADD new * n 1', 'XADD inbox MAXLEN 1 * n 1', 'XRANGE inbox - +', 'DEL inbox',
	  'XREAD STREAMS inbox 0', 'XGROUP CREATE inbox g 0', 'XINFO STREAM inbox', 'DUMP inbox',
	  'EXPIRE inbox 1', 'RENAME inbox free', 'MEMORY USAGE inbox', 'COPY secret free REPLACE';
	like(ask($guest, 'XADD inbox * n 1'), qr/^\d+-0$/, 'what was granted works');
	is(ask($guest, 'KEYS *', 'DBSIZE', 'SCAN 0'), 'held free | :2 | 0 held free',
		'lists show only readable streams');
};

subtest 'policies set in SQL' => sub {
	ask($client, 'XADD jobs 1 n 1', 'XGROUP CREATE jobs g 0');
	sql(q{SELECT xgroup_declare('jobs', 'g',
		'{"retry": "50 ms", "max_deliveries": 2, "dead_letter": "dlq"}')});
	is(ask($client, ('XREADGROUP GROUP g c BLOCK 0 STREAMS jobs >') x 2),
		'jobs 1-0 n 1 | jobs 1-0 n 1', 'the visibility timeout redelivers');
	post($client, 'XREADGROUP GROUP g c BLOCK 0 STREAMS jobs >');
	wait_for { sql(q{SELECT xlen('dlq')}) } 'the dead letter';
	sql(q{SELECT xschedule('jobs', fields('n', 2), now() + '50 ms')});
	like(flat($client), qr/^jobs [\d-]+ n 2$/, 'a read that dead-letters waits on');

	sql(q{SELECT xgroup_declare('jobs', 'g', '{"paused": true}')});
	like(ask($client, ('XAUTOCLAIM jobs g d 0 0') x 2, 'XREADGROUP GROUP g d STREAMS jobs 0'),
		qr/( n 2\b.*){3}/, 'claims and the history are not subject to policies');

	ask($client, 'XADD nack 1 n 1', 'XADD nack 2 n 2', 'XGROUP CREATE nack g 0',
		'XREADGROUP GROUP g c STREAMS nack >', 'XNACK nack g FATAL IDS 1 1',
		'XNACK nack g FAIL IDS 1 2');
	is(ask($client, 'XREADGROUP GROUP g c STREAMS nack >'),
		'nack 2-0 n 2', 'plain reads get released entries, except FATAL ones');
	sql(q{SELECT xgroup_declare('nack', 'g', '{"max_deliveries": 5}')});
	is(ask($client, 'XAUTOCLAIM nack g d 3600000 0 JUSTID'), '0-0', 'max_deliveries parks those');
	sql(q{SELECT xgroup_declare('nack', 'g', '{"max_deliveries": null}')});
	is(ask($client, 'XAUTOCLAIM nack g d 3600000 0 JUSTID'), '0-0 1-0', 'or a claim gets them');
	ask($client, 'XNACK nack g FATAL IDS 1 1');
	like(ask($client, 'XREADGROUP GROUP g d CLAIM 3600000 STREAMS nack >'),
		qr/^nack 1-0 n 1 /, 'as does a read with CLAIM');
};

subtest 'limits of a read' => sub {
	my $value = 'x' x 1000;
	my $ids = sub { join ' ', ask($client, @_) =~ /\b(\d+)-0\b/g };

	ask($client, (map { "XADD big $_ v $value" } 1 .. 300), 'XGROUP CREATE big g 0');
	is($ids->('XREAD MAXSIZE 1 STREAMS big 0'), '1', 'MAXSIZE gives at least one entry');
	is($ids->('XREAD MAXSIZE 2500 STREAMS big big 298 0'), '299 300 1', 'over all streams');
	is($ids->('XREAD COUNT 2 MAXCOUNT 3 STREAMS big big 0 9'), '1 2 10', 'MAXCOUNT');
	is($ids->('XREADGROUP GROUP g c MAXSIZE 2500 STREAMS big >'), '1 2 3', 'MAXSIZE of a group');
	is($ids->('XREADGROUP GROUP g c STREAMS big >'), "@{[ 4 .. 300 ]}", 'no COUNT means all');
	is($ids->('XREADGROUP GROUP g c STREAMS big 0'), "@{[ 1 .. 300 ]}", 'also in the history');
	like(ask($client, 'XREAD MAXSIZE 0 STREAMS big 0', 'XREAD COUNT 2 MAXCOUNT 1 STREAMS big 0'),
		qr/^-ERR MAXSIZE must be a positive .* \| -ERR MAXCOUNT must be greater/, 'bad limits');
	like(ask($client, 'XINFO STREAM big FULL COUNT 1'),
		qr/^(?!.*(idmp|nacked)).* entries-read :300 lag :0 /, 'XINFO omits unused newer fields');
	ask($client, map { 'XCLAIM big g d' . $_ % 100 . " 0 $_ JUSTID" } 1 .. 300);
	is(join(' ', ask($client, 'XINFO STREAM big FULL COUNT 2') =~ s/.*consumers//sr =~ /(\d+)-0/g),
		join(' ', map { ($_ || 100, ($_ || 100) + 100) } sort 0 .. 99),
		'XINFO lists the first entries of each of many consumers');
};

subtest 'SCAN' => sub {
	my ($cursor, $pages, %seen) = (0, 0);

	ask($client, map { "XADD scan:$_ * n 1" } 1 .. 50);
	do
	{
		($cursor, my @keys) = split / /, ask($client, "SCAN $cursor MATCH scan:*");
		$seen{$_}++ for @keys;
		ask($client, "DEL $keys[0]") if @keys;
		$pages++;
	} while ($cursor);
	is_deeply(\%seen, { map { ("scan:$_" => 1) } 1 .. 50 }, 'each stream once, despite drops');
	cmp_ok($pages, '>', 4, 'in pages');
	ask($client, map { "XADD scan:$_ * n 1" } 51 .. 100);
	like(ask($client, 'SCAN 0 COUNT 2'), qr/^[1-9]\d* \S+ \S+$/, 'of COUNT streams');
	like(ask($client, 'MULTI', 'XADD own:a 1 n 1', 'RENAME scan:99 own:b', 'DEL scan:98',
			'SCAN 0 COUNT 1000 MATCH own:*', 'SCAN 0 COUNT 1000 MATCH scan:9[89]', 'EXEC'),
		qr/:1 0 (own:a own:b|own:b own:a) 0\W*$/, 'SCAN sees the changes of its MULTI');
	is(ask($client, 'SCAN 18446744073709551615'), ask($client, 'SCAN 0 TYPE set'), 'the end');
	is(ask($client, 'MULTI', 'XADD new:a 1 n 1', 'RENAME new:a new:b', 'KEYS new:*', 'EXEC')
		  =~ s/.*\| //r, '1-0 +OK new:b', 'KEYS sees the changes of its MULTI');
};

subtest 'bad input' => sub {
	my $forged = "x\r\n+OK";

	for my $command ([$forged], [ 'CLIENT', $forged ], [ 'XPENDING', $forged, $forged ],
		[ 'XCLAIM', 'big', 'g', 'c', 0, 1, $forged ], [ 'DUMP', 'big', 'VERSION', $forged ])
	{
		like($client->call(@$command) . $client->call('PING'),
			qr/^-[^\r\n]*x  \+OK[^\r\n]*\r\n\+PONG\r\n\z/, 'a name cannot forge a reply');
	}
	like($client->call('XADD', $_, '*', 'n', 1), qr/^-ERR names? of .*(NUL|512)/, 'names are text')
	  for "a\0b", 'k' x 513;
	like($client->call(@$_, '*' x 5000), qr/^-ERR a pattern must not/, "a long pattern of @$_")
	  for ['KEYS'], [qw(SCAN 0 MATCH)], [qw(CONFIG GET)];
	like($client->call('XADD', 'huge', '*', 'v', 'x' x 20_000_000),
		qr/^-OOM command not allowed/, 'an entry larger than the memory');
	$client->write_bytes("\r\n\nXADD inline 1 'a b' \"\\x41\"\r\nXRANGE inline - +\n");
	is(flat($client) . ' | ' . flat($client), '1-0 | 1-0 a b A', 'inline commands');

	my $broken = RedisPort->login($port);

	$broken->write_bytes(encode_command(qw(XADD inline 2 n 2)) . "*1\r\n\$x\r\nPING\r\n");
	is(join(',', map { flat($broken) } 1 .. 3), '2-0,-ERR Protocol error: invalid bulk length,',
		'a protocol error closes the connection after the earlier replies');
};

subtest 'every command, with random arguments' => sub {
	my @words = ('', qw(big jobs missing g c 0 1 -1 2 1-1 * $ > + - ~ 9223372036854775807 COUNT IDS
		  STREAMS GROUP MAXLEN FULL FORCE IDLE FAIL REPLACE MATCH IDMP CLAIM SETNAME NX PX LIMIT
		  WITHSCORES inf c3f8721cbb97f72bc19e972846bd7aaf91901658));
	my @names = grep { !/^(auth|hello|quit|reset|select|multi|client\|unblock)$/ }
	  $client->call('COMMAND') =~ /^\*10\r\n\$\d+\r\n(\S+)/mg;

	random_seed();
	cmp_ok(scalar @names, '>', 80, 'COMMAND lists them');
	for my $name (@names)
	{
		my @commands = map { [ split(/\|/, $name), map { $words[ rand @words ] } 1 .. rand 9 ] }
		  1 .. 100;

		$client->write_bytes(join '', map { encode_command(@$_) } @commands, [ 'ECHO', $name ]);
		$client->reply for @commands;
		is(flat($client), $name, "$name gives one reply each");
	}
};

unlike(slurp_file($node->logfile), qr/Redis command .* failed|redis \S+ \w{5} (ERROR|WARNING)/,
	'the mistakes of clients are not logged, and there were no others');

done_testing();
