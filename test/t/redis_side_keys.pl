# Side keys and FLUSHDB among their neighbours.  redis_compare.pl checks their ordinary replies.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RedisPort;
use Replication qw(replication_conf run_in start_follower subscribe catch_up switch_over);
use StreamTest;
use Test::More;

my $release = 'EVALSHA c3f8721cbb97f72bc19e972846bd7aaf91901658 1';
my $conf = replication_conf() . "stream.redis_backends = 4\nautovacuum = off\n";
my ($node, $port) = port_node('main', streaming => 1, conf => $conf);
my ($other, $other_port) = port_node('other',
	conf => "${conf}stream.redis_database = 'postgres,restored,followed'");

port_role($_, 'shop') for $node, $other;
my $app = RedisPort->login($port);
my $shop = RedisPort->login($port, 'shop');

sub sql { my ($sql) = @_; return $node->safe_psql('postgres', $sql) }

# The next reply's values, joined by spaces.
sub flat
{
	my ($client) = @_;

	return join ' ', map { s/^[+:]//r =~ s/^\$-1$/nil/r } grep { !/^[*\$]\d+$/ } split /\r\n/,
	  $client->reply;
}

# Sends commands as a pipeline.
sub ask
{
	my ($client, @commands) = @_;

	$client->write_bytes(join '', map { encode_command(split / /) } @commands);
	return join ', ', map { flat($client) } @commands;
}

sub wait_for_locks
{
	my ($count) = @_;

	return wait_for { sql('SELECT count(*) FROM pg_locks WHERE NOT granted') == $count } 'waiters';
}

sub rows
{
	my ($pattern) = @_;

	return sql("SELECT count(*) FROM stream.redis_keys WHERE key LIKE '$pattern'");
}

# The expired key "lease" shows when the setting has arrived.
sub preserve
{
	my ($value) = @_;

	sql("ALTER SYSTEM SET stream.preserve = $value; SELECT pg_reload_conf()");
	return wait_for { (ask($app, 'EXISTS lease') ? 'on' : 'off') eq $value } 'the reload';
}

# No stream has been written yet, so the retention task does not run.
subtest 'expiry' => sub {
	ask($app, (map { ("HSET old$_ a 1 b 2") } 1 .. 25), 'SET lease a');
	ask($app, map { "PEXPIRE $_ 50" } (map { "old$_" } 1 .. 25), 'lease');
	wait_for { ask($app, 'EXISTS lease') eq '0' } 'the deadline';
	is(ask($app, 'HGETALL old1', 'TTL old1', 'PERSIST old1', 'GET old1', "$release lease a"),
		', -2, 0, nil, 0', 'an expired key is missing');
	preserve('on');
	is(ask($app, 'SET kept v', 'HGETALL old1'), 'OK, a 1 b 2', 'except under stream.preserve');
	preserve('off');
	is(ask($app, 'SET lease b NX', 'HSET old25 c 3', 'HGETALL old25', 'TTL old25'),
		'OK, 1, c 3, -1', 'its name starts afresh');
	ask($app, 'SET new v');
	is(rows('old%'), 2, 'three new keys have removed the others');
	ask($app, 'FLUSHDB');
};

subtest 'privileges' => sub {
	is(ask($app, 'SET k mine'), 'OK', 'a role writes a key');
	like(ask($shop, $_), qr/^-NOPERM .*"k" of role "app"/, "another role cannot $_")
	  for 'GET k', 'GETDEL k', 'SET k v', 'SET k v NX', 'SET k v XX', 'HSET k a 1', 'HGETALL k',
	  'ZADD k 1 m', 'ZCOUNT k 0 1', 'ZPOPMIN k', 'ZREM k m', 'EXISTS k', 'TYPE k', 'TTL k',
	  'EXPIRE k 1', 'PERSIST k', 'DEL k', "$release k mine";
	is(ask($shop, 'XADD k 1 n 1', 'DEL k', 'ZADD z 1 m'), '1-0, 1, 1', 'but can drop its stream');
	is(ask($app, 'GET k'), 'mine', 'which leaves the key');
	is(sqlstate($node, 'SET ROLE app; TABLE stream.redis_keys'), '42501', 'the table is closed');
	sql('REVOKE INSERT ON stream.streams FROM shop');
	like(ask($shop, $_), qr/^-NOPERM/, "$_ needs the privilege to create streams")
	  for 'SET a b', 'HSET a b c', 'ZADD z 2 n';
	is(ask($shop, 'ZPOPMIN z'), 'm 1', 'removal does not');
	sql('GRANT INSERT ON stream.streams TO shop');
};

subtest 'roles that share keys' => sub {
	port_role($_, 'clerk', 'IN ROLE shop') for $node, $other;
	port_role($_, 'web', 'IN ROLE shop') for $node, $other;
	sql('ALTER ROLE web SET role = shop');
	my ($clerk, $web) = map { RedisPort->login($port, $_) } qw(clerk web);
	my $owners = q{SELECT DISTINCT owner::text FROM stream.redis_keys
		WHERE key IN ('due', 'mutex')};

	ask($web, 'ZADD due 1 m', 'SET mutex web NX EX 9000');
	is(ask($clerk, 'ZCOUNT due 0 9', 'SET mutex clerk NX', 'ZADD due 2 n', 'SET mutex clerk'),
		'1, nil, 1, OK', 'a member uses the keys of its role');
	is(ask($shop, 'ZCARD due', 'GET mutex') . ' ' . sql($owners), '2, clerk shop',
		'which keeps them');
	is(ask($clerk, 'DEL due mutex', 'SET mutex clerk'), '2, OK', 'a new key is its creator\'s');
	like(ask($shop, 'GET mutex'), qr/^-NOPERM/, 'alone');
	ask($clerk, 'PEXPIRE mutex 1');
	wait_for { ask($clerk, 'EXISTS mutex') eq '0' } 'the deadline';
	is(ask($shop, 'GET mutex', 'SET mutex shop NX', 'DEL mutex'), 'nil, OK, 1', 'until it expires');
};

# Releases before 0.16.0 gave each role its own names, and their SQL objects lack the index.
for my $change ('SELECT', 'DROP INDEX stream.redis_keys_name')
{
	subtest "one name of two roles after $change" => sub {
		my $holder = $node->background_psql('postgres');

		sql($change);
		$holder->query_safe(q{BEGIN; SET stream.repair = on; INSERT INTO stream.redis_keys
			VALUES ('app', 0, NULL, NULL, 's', 'twice', '', '', 'a')});
		is(ask($shop, 'GET twice'), 'nil', 'an uncommitted key is invisible');
		$shop->send(qw(SET twice b NX));
		wait_for_locks(1);
		$holder->query_safe('COMMIT');
		like(flat($shop), qr/^-NOPERM/, 'but another role cannot create it meanwhile');
		$holder->query_safe(q{INSERT INTO stream.redis_keys
			VALUES ('shop', 0, NULL, NULL, 's', 'twice', '', '', 'b')});
		$holder->quit;
		is(ask($shop, 'SET twice c', 'GET twice') . ' ' . ask($app, 'GET twice'),
			'OK, c a', 'each role keeps a key that it already has');
		like(ask($shop, 'DEL twice', 'SET twice d'), qr/^1, -NOPERM/, 'until it is deleted');
		ask($app, 'DEL twice');
	};
}
sql('CREATE INDEX redis_keys_name ON stream.redis_keys (key, tag, owner, origin)');

subtest 'streams come first' => sub {
	is(ask($app, 'XADD k 1 n 1', 'TYPE k'), '1-0, stream', 'a stream hides a side key');
	like(ask($app, $_), qr/^-WRONGTYPE/, $_) for 'GET k', 'SET k v', "$release k mine";
	is(ask($app, 'EXPIRE k 100 XX', 'EXPIRE k 100 GT', 'RENAME k l', 'TTL k', 'GET k'),
		'0, 0, OK, -1, mine', 'until it is gone');
	is(ask($app, 'RENAME l k', 'DEL k', 'EXISTS k'), 'OK, 1, 0', 'DEL deletes both');
};

subtest 'an absolute expiry' => sub {
	is(ask($app, 'SET at v EXAT 4102444800', 'PEXPIRETIME at', 'SET at w PXAT 4102444800123',
			'PEXPIRETIME at', 'GET at'),
		'OK, 4102444800000, OK, 4102444800123, w', 'is kept as given');
	is(ask($app, 'SET at x PXAT 1', 'GET at'), 'OK, nil', 'removes the key if it has passed');
	ask($app, 'SET at v', 'DEL at');
};

subtest 'options that the port lacks' => sub {
	is(ask($app, "SET lacking v NX $_"), '-ERR SET ' . uc(s/ .*//r) . ' is not supported', $_)
	  for 'GET', 'keepttl', 'IFEQ a', 'IFNE a', 'IFDEQ a', 'IFDNE a';
	is(ask($app, 'SET lacking v NONSENSE', 'ZADD lacking GT 1 a', 'EXISTS lacking'),
		'-ERR syntax error, -ERR ZADD GT is not supported, 0', 'are told from mistakes');
};

subtest 'limits' => sub {
	my $large = 'x' x (64 * 1024 * 1024 + 1);

	like($app->call(@$_, $large), qr/^-ERR value is too large.*limit is 67108864/, "@$_")
	  for [qw(SET big)], [qw(HSET big a 1 b)], [qw(ZADD big 1 a 2)];
	like($app->call('SET', 'k' x 513, 'v'), qr/^-ERR name .* too long/, 'a long name');
	is(rows('%'), 0, 'nothing is stored');
	like(ask($app, 'EVALSHA 1234 0'), qr/^-ERR Lua is not supported/, 'another script');
	like(ask($app, $release), qr/^-ERR this script takes/, 'the script without arguments');
	like(ask($app, 'ZADD z GT 1 m'), qr/^-ERR ZADD GT is not supported/, 'an unsupported option');
};

subtest 'polling is free' => sub {
	my $next_xid = 'SELECT pg_snapshot_xmax(pg_current_snapshot())';

	ask($app, 'SET held token');

	# Background work may take one, too.
	ok( (wait_for {
			my $before = sql($next_xid);

			ask($app, 'DEL no', 'ZCOUNT no 0 1', 'ZPOPMIN no', 'EXPIRE no 1', 'SET held other NX');
			sql($next_xid) == $before
		} 'polls without a transaction ID'),
		'these commands take no transaction ID');
};

subtest 'expired keys of idle and dropped roles' => sub {
	port_role($node, 'gone');
	ask(RedisPort->login($port, 'gone'), 'SET idle v PX 1', 'SET stays v EX 9000');
	sql('DROP OWNED BY gone; DROP ROLE gone');
	is(ask($shop, 'GET stays', 'SET stays w NX', 'DEL stays'), 'nil, OK, 1', 'block no name');
	ok((wait_for { rows('idle%') == 0 } 'the sweep'), 'are deleted in the background');

	# Only EXPIRE follows these, since a new key would delete them.
	ask($app, map { "HSET idle$_ a 1 b 2" } 1 .. 120);
	ask($shop, map { "HSET idle$_ a 1 b 2" } 121 .. 240);
	ask($app, map { "PEXPIRE idle$_ 100" } 1 .. 120);
	ask($shop, map { "PEXPIRE idle$_ 100" } 121 .. 240);
	ok((wait_for { rows('idle%') == 0 } 'the sweep'), 'with their members, in several batches');
	sql(q{SET stream.repair = on;
		UPDATE stream.redis_keys SET owner = 'app' WHERE owner::text NOT IN
			(SELECT rolname FROM pg_roles)});
	is(ask($app, 'GETDEL stays'), 'v', 'a live key stays, and can go to another role');
};

subtest 'a command that waits affects only its client' => sub {
	my $holder = $node->background_psql('postgres');
	my @crowd = map { RedisPort->login($port) } 1 .. 12;
	my ($creator, $rival) = map { RedisPort->login($port) } 1, 2;

	ask($app, 'XADD busy 1 n 1');
	$holder->query_safe(q{BEGIN; SELECT stream.xadd('busy', '{"n": 2}')});
	$creator->write_bytes("MULTI\r\nSET lock first NX\r\nDEL busy\r\nEXEC\r\n");
	wait_for_locks(1);
	is(ask($app, 'GET lock', 'SET free v'), 'nil, OK', 'an uncommitted key is invisible');
	$rival->send(qw(SET lock second NX));
	wait_for_locks(2);
	$holder->query_safe('COMMIT');
	like(join(', ', (map { flat($creator) } 1 .. 4), flat($rival)),
		qr/^OK, QUEUED, QUEUED, (OK 1, nil|nil 1, OK)$/, 'of two SET NX that waited, one succeeds');

	$holder->query_safe(q{BEGIN; SELECT FROM stream.redis_keys WHERE key = 'lock' FOR UPDATE});
	$_->send(qw(XADD crowd * n 1)) for @crowd[ 0 .. 5 ];
	$rival->send(qw(EXPIRE lock 1000));
	$_->send(qw(XADD crowd * n 1)) for @crowd[ 6 .. 11 ];
	is(scalar(grep { flat($_) =~ /^\d+-\d+$/ } @crowd), 12, 'others pass a waiting EXPIRE');
	ok(!$rival->readable, 'which still waits');
	$holder->query_safe('COMMIT');
	is(flat($rival), 1, 'until the key is free');
	$holder->quit;
};

subtest 'MULTI blocks that change keys in opposite orders' => sub {
	my $holder = $node->background_psql('postgres');
	my ($one, $two) = map { RedisPort->login($port) } 1, 2;
	my $lock = 'SELECT FROM stream.redis_keys WHERE key =';

	ask($app, map { "SET $_ 0" } qw(x gate y));
	$holder->query_safe("BEGIN; $lock 'gate' FOR UPDATE");
	$one->write_bytes("MULTI\r\nSET x 1\r\nSET gate 1\r\nSET y 1\r\nEXEC\r\n");
	wait_for_locks(1);
	$two->write_bytes("MULTI\r\nSET y 2\r\nSET x 2\r\nEXEC\r\n");
	wait_for_locks(2);
	is(ask($app, 'SET y 4'), 'OK', 'the second rolls back before it waits for the first');
	like(ask($shop, 'SET x 3'), qr/^-NOPERM/, 'another role does not wait');
	$holder->query_safe('COMMIT');
	$holder->quit;
	is((map { flat($one) } 1 .. 5)[-1], 'OK OK OK', 'the first commits');
	is((map { flat($two) } 1 .. 4)[-1], 'OK OK', 'and the second');
	like(ask($app, 'GET x', 'GET y'), qr/^(\d), \1$/, 'one after the other');
};

subtest 'contention' => sub {
	my @clients = map { RedisPort->login($port) } 1 .. 6;

	$_->write_bytes(join '', map { "SET race$_ v NX\r\nZADD jobs NX $_ $_\r\n" } 1 .. 50)
	  for @clients;
	my @replies = map { flat($_) } map { ($_) x 100 } @clients;

	is(scalar(grep { $_ eq 'OK' } @replies), 50, 'each key is created once');
	is(scalar(grep { $_ eq '1' } @replies), 50, 'and each member');
	$_->write_bytes("ZPOPMIN jobs\r\n" x 10) for @clients;
	is_deeply([ sort { $a <=> $b } map { flat($_) =~ /^(\d+) / } map { ($_) x 10 } @clients ],
		[ 1 .. 50 ], 'each member is popped once');
	is(ask($app, 'MULTI', (map { "SET many$_ v" } 1 .. 3000), 'EXEC') =~ tr/K//, 3001,
		'a transaction can write more keys than the server has locks');
};

subtest 'FLUSHDB' => sub {
	ask($shop, 'XADD theirs 1 n 1', 'SET k theirs');
	sql('GRANT shop TO app');
	is(ask($app, 'MULTI', 'XADD fresh 1 n 1', 'FLUSHDB ASYNC', 'EXEC', 'KEYS *'),
		'OK, QUEUED, QUEUED, 1-0 OK, theirs', "spares even the streams of the role's groups");
	is(rows('%') . ' ' . ask($shop, 'GET k'), '1 theirs', 'and the keys of other roles');
	sql('REVOKE shop FROM app');
};

# --- copies of the database ---

my $long = join '', map { chr(97 + rand 26) } 1 .. 20_000;
my @reads = ('GET s', 'PEXPIRETIME s', 'HGETALL h', 'ZRANGEBYSCORE z -inf inf WITHSCORES');

sub client_of
{
	my ($database, $role) = @_;
	my $client = RedisPort->login($other_port, $role);

	$client->call('SELECT', $database);
	return $client;
}

ask($app, "SET s $long EX 9000", 'HSET h a 1 b 2', "ZADD z 0.1 a 2 $long 3 c");
my $contents = ask($app, @reads);

like($contents, qr/^$long, \d{13}, a 1 b 2, a 0.1 $long 2 c 3$/, 'keys of each type');
ask($app, 'SET overdue v EX 9000');
sql(q{SET stream.repair = on; UPDATE stream.redis_keys SET expires_ms = 1 WHERE key = 'overdue'});
$node->stop('immediate');
$node->start;
wait_port($port);
$app = RedisPort->login($port);
is(ask($app, @reads), $contents, 'survive a crash');
ok((wait_for { rows('overdue') == 0 } 'the sweep'), 'expired ones are deleted after it');

subtest 'a standby' => sub {
	my $standby_port = PostgreSQL::Test::Cluster::get_free_port();
	my $standby = PostgreSQL::Test::Cluster->new('standby');

	$node->backup('base');
	$standby->init_from_backup($node, 'base', has_streaming => 1);
	$standby->append_conf('postgresql.conf', "stream.redis_port = $standby_port");
	$standby->start;
	wait_port($standby_port);
	my $client = RedisPort->login($standby_port);

	is(ask($client, @reads), $contents, 'has them');
	like(ask($client, $_), qr/^-READONLY/, $_) for 'SET s v NX', 'ZPOPMIN z', 'FLUSHDB';
	like(ask($client, 'MULTI', 'SET a v', 'SET b v', 'EXEC'), qr/-READONLY.* -READONLY/, 'MULTI');
	$standby->promote;
	is(ask($client, 'ZPOPMIN z'), 'a 0.1', 'and changes them once promoted');
	$standby->stop;
};

subtest 'a follower' => sub {
	my ($source, $target) = ([ $node, 'postgres' ], [ $other, 'followed' ]);

	start_follower($source, $target);
	subscribe($source, $target);
	catch_up($source, $target);
	ask($app, 'EXPIRE s 8000', 'HSET h a 5', 'ZPOPMIN z', "ZADD z 7 $long", 'SET t v', 'DEL t');
	$contents = ask($app, @reads);
	sql('CALL stream.fence()');
	like(ask($app, $_), qr/^-READONLY/, "the fence refuses $_")
	  for 'SET s v', 'ZPOPMIN z', 'DEL h', 'EXPIRE s 1', "$release s v", 'FLUSHDB';
	like(ask(client_of(2), 'SET s v'), qr/^-ERR .* follows another/, 'and so does the follower');
	switch_over($source, $target);
	is(ask(client_of(2), @reads, 'EXISTS t', 'HSET h a 6'), "$contents, 0, 0", 'until promoted');
	sql('CALL stream.unfence()');
};

subtest 'dropped roles and a dump' => sub {
	my $file = PostgreSQL::Test::Utils::tempdir() . '/dump.sql';

	for my $round (1, 2)
	{
		port_role($node, 'gone');
		is(ask(RedisPort->login($port, 'gone'), 'SET left v NX'), 'OK', 'a new role has no keys');
		sql('DROP OWNED BY gone; DROP ROLE gone');
	}
	system_or_bail('pg_dump', '--no-publications', "--file=$file", $node->connstr('postgres'));
	$other->safe_psql('postgres', 'CREATE DATABASE restored');
	run_in([ $other, 'restored' ], "SET client_min_messages = error;\n\\i '$file'");
	is(ask(client_of(1), @reads), $contents, 'the dump has the keys');
	like(ask(client_of(1, 'shop'), 'GET k', 'GET s'), qr/^theirs, -NOPERM/, 'with their owners');
	sql(q{SET stream.repair = on; DELETE FROM stream.redis_keys
		WHERE owner::text NOT IN (SELECT rolname FROM pg_roles)});
	is(rows('left') . ' ' . rows('k'), '0 1', 'a superuser can delete those of dropped roles');
};

unlike(slurp_file($node->logfile), qr/Redis command .* failed|WARNING:.*(leak|still active)/,
	'no internal errors');

done_testing();
