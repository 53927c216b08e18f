# Pipelines and many clients share transactions at the Redis port, and each command is answered as
# it would be alone.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RedisPort;
use StreamTest;
use Test::More;

my $dir = PostgreSQL::Test::Utils::tempdir();
my $has_tls = (run_command([qw(postgres --describe-config)]))[0] =~ /^ssl_ciphers\t.*\tHIGH/m;

system_or_bail(qw(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes),
	-subj => '/CN=server', -keyout => "$dir/server.key", -out => "$dir/server.crt");
my ($node, $port) = port_node('sharing', streaming => 1, conf => qq{
	listen_addresses = '127.0.0.1'
	search_path = 'public, stream'
	stream.max_workers = 0
	stream.redis_backends = 8
	synchronous_standby_names = 'absent'
	synchronous_commit = local
	ssl = ${\ ($has_tls ? 'on' : 'off')}
	ssl_cert_file = '$dir/server.crt'
	ssl_key_file = '$dir/server.key'});
my $sql = sub { $node->safe_psql('postgres', $_[0]) };
my $listener = listener_pid($node);
my $client = RedisPort->login($port);

# Without checkpoints, each commit that changes a stream leaves rows in the journal.
sub commits
{
	my ($code) = @_;
	my $count = 'SELECT count(DISTINCT xmin::text)
		FROM (SELECT xmin FROM journal_0 UNION ALL SELECT xmin FROM journal_1) rows';
	my $before = $sql->($count);

	$code->();
	return $sql->($count) - $before;
}

sub flat { return $_[0] =~ s/^[*\$]\d+\r\n//mgr =~ s/\r\n$//r =~ s/\r\n/ /gr; }

sub post
{
	my ($to, @commands) = @_;

	return $to->write_bytes(join('', map { "$_\r\n" } @commands));
}

sub pipeline
{
	my @commands = @_;

	post($client, @commands);
	return map { flat($client->reply) } @commands;
}

sub activity
{
	my ($condition) = @_;

	return $sql->("SELECT count(*) FROM pg_stat_activity WHERE $condition");
}

# The listener finds the commands of all these clients at once.  They come from the code, which
# gets a client's number.
sub together
{
	my ($clients, $commands) = @_;

	stop_process($listener);
	post($clients->[$_], $commands->($_)) for 0 .. $#$clients;
	kill('CONT', $listener);
	return;
}

sub replies { return map { flat($_->reply) } @_; }

subtest 'a pipeline of 100 jobs' => sub {
	my $read = 'XREADGROUP GROUP g c COUNT 1 STREAMS w >';
	my @jobs = (
		[ 'XADD p ID a b', 'XLEN p' ],
		[ 'XREADGROUP GROUP g c COUNT 1 STREAMS p >', 'XPENDING p g' ],
		[ 'XCLAIM p g d 0 ID', 'XRANGE p ID ID' ],
		[ 'XACK p g ID', 'XDEL p ID' ],
		[ 'XADD p * a b', 'XREADGROUP GROUP g c STREAMS p >', 'XACKDEL p g ACKED IDS 1 ID' ],
		[ 'XADD p * a b', 'XTRIM p MAXLEN 5' ],
		[ 'MULTI', 'XADD p * a b', 'EXPIRE p 1000', 'EXEC' ],
		[ 'XGROUP CREATE p g 0', 'XADD p * a b', 'XADD p * odd' ],
		[ 'MULTI', 'XGROUP CREATE p g 0', 'XADD p * a b', 'XADD p 1 a b', 'EXEC' ],
		[ 'XADD w ID a b', 'MULTI', 'XACK w g 0', $read, 'XPENDING w g', 'EXEC' ],
		[ 'MULTI', 'XAUTOCLAIM w g d 0 ID COUNT 1', $read, 'EXEC' ],
		[ 'XACK w g ID', $read, 'XREAD STREAMS w ID' ],
		[ 'XADD v ID a b', 'XREADGROUP GROUP g c STREAMS v >', 'XNACK v g FAIL IDS 1 ID' ],
		[ 'XDEL v ID', 'XDELEX v ACKED IDS 1 ID' ],
		[ 'XADD a:ID * a b', 'COPY a:ID b:ID', 'DEL a:ID', 'RENAME b:ID a:ID' ],
		[ 'XADD a:ID * a b', 'EXPIREAT a:ID 9000000000', 'EXPIRETIME a:ID', 'UNLINK a:ID' ]);

	pipeline(map { "XGROUP CREATE $_ g 0 MKSTREAM" } qw(p v w));
	$sql->(q{SELECT xgroup_declare('w', 'g', '{"retry": "1 hour"}')});
	for my $job (@jobs)
	{
		my @commands = map { my $id = "$_-0"; map { s/\bID\b/$id/gr } @$job } 1 .. 100;
		my $errors;

		is(commits(sub { $errors = () = "@{[ pipeline(@commands) ]}" =~ /-[A-Z]{3}/g }),
			1, "one commit: @$job");
		is($errors, "@$job" =~ /XGROUP/ ? 200 : 0, 'with the right errors');
	}

	pipeline('XADD dumped 1 a b');
	my $payload = $client->call(qw(DUMP dumped)) =~ s/^\$\d+\r\n//r =~ s/\r\n\z//r;
	my $restore = sub {
		$client->write_bytes(
			join('', map { encode_command('RESTORE', "restored$_", 0, $payload) } 1 .. 100));
		is((grep { $client->reply eq "+OK\r\n" } 1 .. 100), 100, 'RESTORE');
	};
	is(commits($restore), 1, 'takes one commit, too');
};

subtest 'a command of a pipeline answers as it would alone' => sub {
	pipeline('XGROUP CREATE q g 0 MKSTREAM', map { "XADD q $_-0 a b" } 1 .. 3);
	like(join('|', pipeline('XREADGROUP GROUP g c COUNT 1 STREAMS q >', 'XLEN q', 'XADD q 1 a b')),
		qr/^q 1-0 a b\|:3\|-ERR The ID/, 'an error follows a delivery');
	is($sql->(q{SELECT deliveries FROM pending WHERE stream = 'q'}), 1, 'which is not repeated');
	$sql->(q{SELECT xdeclare('q', '{"delete_acked": true}')});
	is(join('|', pipeline('XACK q g 1', 'XLEN q')), ':1|:2', 'delete_acked has acted');
	is(join('|', pipeline('XDEL q 3', 'XSETID q 9', 'XSETID q 4')), ':1|+OK|+OK', 'XSETID');
	pipeline('XGROUP CREATE r g 0 MKSTREAM', 'XADD r 1 a b');
	is(join('|', pipeline('XTRIM r MAXLEN 0', 'XDELEX r ACKED IDS 1 1')), ':1|:2', 'XDELEX ACKED');
	pipeline('XGROUP CREATE u g 0 MKSTREAM', 'XADD u 1 a b', 'XADD u 3 a b');
	my @acked =
	  ('XREADGROUP GROUP g c STREAMS u >', 'XTRIM u MAXLEN 1', 'XDELEX u ACKED IDS 2 1 2');
	like((pipeline('MULTI', @acked, 'EXEC'))[-1], qr/ :1 :2 :-1$/, 'and inside MULTI');
	pipeline('XGROUP CREATE n g 0 MKSTREAM', 'XADD n 1 a b', 'XADD n 2 a b');
	$sql->(q{SELECT xgroup_declare('n', 'g', '{"max_deliveries": 1, "dead_letter": "n-dead"}')});
	my $read = 'XREADGROUP GROUP g c COUNT 1 STREAMS n >';
	is((pipeline($read, 'XNACK n g FAIL IDS 1 1-0', $read, 'XLEN n-dead'))[-1],
		':1', 'a read moves what XNACK has released to the dead-letter queue');

	pipeline('XGROUP CREATE k g 0 MKSTREAM', map { "XADD k $_ key same" } 1 .. 3);
	$sql->(q{SELECT xgroup_declare('k', 'g', '{"order_key": "key"}'),
		xdeclare('k', '{"delete_acked": true}')});
	$read = 'XREADGROUP GROUP g c STREAMS k >';
	is((pipeline($read, 'XACK k g 1', 'MULTI', $read, 'EXEC'))[-1],
		'k 2-0 key same', 'a read in MULTI gets what an acknowledgement has released');
	is(join('|', pipeline('RENAME k l', 'XACK l g 2', 'XLEN l', 'XREAD STREAMS l 0')),
		'+OK|:1|:1|l 3-0 key same', 'a renamed stream keeps delete_acked');
	pipeline('XGROUP CREATE o g 0 MKSTREAM', 'XADD o 1 a b');
	my @block = ('MULTI', 'XREADGROUP GROUP g c STREAMS o >', 'XPENDING o none', 'XLEN o', 'EXEC');
	like((pipeline('PING', @block, 'XADD o 1 a b'))[-2],
		qr/^o 1-0 a b -NOGROUP.* :1$/, 'an error follows a delivery in MULTI');
	is($sql->(q{SELECT deliveries FROM pending WHERE stream = 'o'}), 1, 'which is not repeated');

	my $entries_read = sub { (pipeline(@_, 'XINFO GROUPS t'))[-1] =~ /entries-read :(\d+)/ };
	$read = 'XREADGROUP GROUP g c COUNT 1 STREAMS t >';
	pipeline('XGROUP CREATE t g 0 MKSTREAM', (map { "XADD t $_ a b" } 1 .. 12), $read);
	is_deeply(
		[
			map { $entries_read->(@$_) } [ 'XTRIM t MINID 4', $read ],
			['XTRIM t MINID 7'], [$read], [ 'XTRIM t MINID 9', $read, 'XTRIM t MINID 12' ], []
		],
		[ 4, 4, 7, 9, 9 ], 'entries-read counts what a read has skipped after a trim');
	like((pipeline('WATCH q', 'PING', 'MULTI', 'XADD q * a b', 'EXEC'))[-1],
		qr/^-EXECABORT/, 'a refused WATCH');
};

my @clients = map { RedisPort->login($port) } 1 .. 60;

subtest 'many clients' => sub {
	my @ids;
	my $add = sub {
		together(\@clients, sub { "XADD many * client $_[0]" });
		@ids = replies(@clients);
	};

	pipeline('XGROUP CREATE many g 0 MKSTREAM');
	cmp_ok(commits($add), '<=', 6, 'share commits');
	is($sql->(q{SELECT id FROM xrange('many') ORDER BY (fields->>'client')::int}),
		join("\n", @ids), 'and each gets the id of its own entry');

	$clients[$_]->call(qw(HELLO 3)) for 30 .. 59;
	my $read = sub {
		together(\@clients, sub {
			my $group = $_[0] % 2 ? 'none' : 'g';

			"XREADGROUP GROUP $group c$_[0] COUNT 1 BLOCK 0 STREAMS many >"
		});
		@ids = map { $_->reply } @clients;
	};
	cmp_ok(commits($read), '<=', 6, 'so do reads');
	is(join('', map { substr($_, 0, 1) } @ids), '*-' x 15 . '%-' x 15,
		'each with its own error and protocol');
	is($sql->(q{SELECT count(DISTINCT consumer), max(deliveries)
			FROM pending WHERE stream = 'many'}),
		'30|1', q{another client's error is no failed attempt});

	together(\@clients, sub { ('MULTI', "XADD m$_[0] 1 a b", 'XLEN many', 'EXEC') });
	is((grep { join('|', replies(($_) x 4)) eq '+OK|+QUEUED|+QUEUED|1-0 :60' } @clients),
		60, 'MULTI');

	$clients[$_]->call(qw(WATCH many)) for 0 .. 9;
	together(\@clients, sub { ('MULTI', 'XADD watched * a b', 'EXEC') });
	is(join('', map { (replies(($_) x 3))[-1] =~ /^-EXECABORT/ ? 'n' : 'y' } @clients),
		'n' x 10 . 'y' x 50, 'a refused WATCH fails the block of its client');
};

subtest 'many writers of one side key' => sub {
	together(\@clients, sub { "ZADD delayed $_[0] job$_[0]" });
	is(join('', replies(@clients)), ':1' x 60, 'all succeed');

	# Without subtransactions, a row's xmin stands for its commit.
	cmp_ok($sql->(q{SELECT count(DISTINCT xmin::text) FROM redis_keys WHERE key = 'delayed'}),
		'<=', 6, 'and share commits');
};

subtest 'a commit that fails' => sub {
	port_role($node, 'doomed');
	$sql->(q{SELECT xdeclare('doomed'), xowner('doomed', 'doomed');
		ALTER ROLE doomed SET stream.test_point = 'error:xact-journaled'});
	my @doomed = map { RedisPort->login($port, 'doomed') } 1 .. 30;

	together(\@doomed, sub { ('XADD doomed * a b') x 2 });
	is((grep { /^-ERR test point/ } replies((@doomed) x 2)), 60, 'gives no client an id');
	post($doomed[0], ('XADD doomed * a b') x 3);
	is((grep { /^-ERR test point/ } replies(($doomed[0]) x 3)), 3, 'nor a pipeline');
	together(\@doomed, sub { ('MULTI', 'XADD doomed * a b', 'EXEC') });
	is((grep { (replies(($_) x 3))[-1] =~ /^-ERR test point/ } @doomed), 30, 'nor a block');
	is($sql->(q{SELECT xlen('doomed')}), 0, 'and stores nothing');
};

subtest 'pipelines that mix reads and writes' => sub {
	my @two = @clients[ 0, 1 ];
	my $work = sub {
		together(\@two,
			sub { ("XADD mix$_[0] * a b", "XREADGROUP GROUP g c STREAMS mix$_[0] >") x 100 });
		is((grep { /^(mix\d )?\d+-\d+/ } replies((@two) x 200)), 400, 'are answered');
	};

	pipeline(map { "XGROUP CREATE mix$_ g 0 MKSTREAM" } 0, 1);
	cmp_ok(commits($work), '<=', 6, 'and do not take a commit for each write');
};

subtest 'a command that waits' => sub {
	my $holder = $node->background_psql('postgres');
	my @waiting = @clients[ 20, 40 ];
	my @others = @clients[ grep { $_ != 20 && $_ != 40 } 0 .. 59 ];

	$holder->query_safe(q{BEGIN; SELECT xsetid('m0', '5-0')});
	together(\@clients, sub { $_[0] == 20 || $_[0] == 40 ? 'XADD m0 * a b' : 'XADD many * a b' });
	is((grep { /^\d+-\d+$/ } replies(@others)), 58, 'holds up no other client');
	is((grep { $_->readable } @waiting), 0, 'and is not answered');
	post($client, 'XADD m1 2 a b', 'XADD m0 * a b');
	is(flat($client->reply) . $sql->(q{SELECT xlen('m1')}), '2-02', 'nor its own pipeline');
	post($others[0], 'XADD m2 2 a b', 'DEL m0');
	is(flat($others[0]->reply) . $sql->(q{SELECT xlen('m2')}), '2-02', 'nor does a DEL');
	$holder->quit;
	is(flat($others[0]->reply), ':1', 'which then runs alone');
	is((grep { /^\d+-\d+$/ } replies(@waiting, $client)), 3, 'until the other transaction ends');
};

subtest 'roles' => sub {
	port_role($node, 'guest');
	my @mixed = map { ($_, RedisPort->login($port, 'guest')) } @clients[ 0 .. 19 ];

	together(\@mixed, sub { 'XADD many * a b' });
	is(join('', map { /^-NOPERM/ ? 'n' : 'y' } replies(@mixed)),
		'yn' x 20, 'keep their privileges');

	my @old = @mixed[ grep { $_ % 2 } 0 .. 39 ];
	$sql->(q{ALTER ROLE guest PASSWORD 'new'});
	my @new = map { RedisPort->connect($port) } 1 .. 10;
	$_->call(qw(AUTH guest new)) for @new;
	together([ @new, @old ], sub { 'XADD guests * a b' });
	is((grep { $_ eq '' } replies(@old)), 20, 'a client cannot use the login of another');
	is((grep { /^\d+-\d+$/ } replies(@new)) . $sql->(q{SELECT xlen('guests')}),
		'1010', 'and its command does not run');
};

subtest 'a large reply' => sub {
	my @readers = @clients[ 0 .. 9 ];

	pipeline('XGROUP CREATE large g 0 MKSTREAM');
	$sql->(q{SELECT xadd('large', fields('f', repeat('x', 8000000)))});
	together(\@readers,
		sub { $_[0] == 7 ? ('XREADGROUP GROUP g c COUNT 1 STREAMS large >', 'ECHO end') : 'PING' });
	my ($slow) = splice(@readers, 7, 1);
	is((grep { $_ eq '+PONG' } replies(@readers)), 9, 'that is not read holds up nobody');
	is(($slow->reply =~ tr/x//) . flat($slow->reply), '8000000end', 'and arrives whole');
};

subtest 'between rounds' => sub {
	my $add = sub {
		together(\@clients, sub { 'XADD many * a b' });
		return scalar(grep { /^\d+-\d+$/ } replies(@clients));
	};
	my $idle = q{application_name LIKE 'redis%' AND state = 'idle'};

	$add->();
	wait_for { activity(q{usename = 'app' AND (state <> 'idle' OR xact_start IS NOT NULL)}) == 0 }
	'backends that are idle, outside a transaction';
	$sql->("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE $idle");
	is($add->(), 60, 'a cancel request fails no command');
	$sql->("SELECT pg_terminate_backend(pid, 180000) FROM pg_stat_activity WHERE $idle");
	is($add->(), 60, 'nor does the end of a backend');

	# Exchanges within a second share a CALL, so most of these are sent in the middle of one.
	port_role($node, 'lone');
	my $lone = RedisPort->login($port, 'lone');

	for my $n (1 .. 3)
	{
		my $pid;

		wait_for {
			$pid = $sql->(q{SELECT max(pid) FROM pg_stat_activity WHERE usename = 'lone'});
			$lone->call('PING') for 1, 2;
			(eval { slurp_file("/proc/$pid/stat") } // '') =~ /^\d+ .*\) S/
		} 'a backend that sleeps';
		stop_process($pid);
		post($lone, "XADD lone $n a b");
		$client->call('PING') for 1, 2;
		kill($_, $pid) for qw(TERM CONT);
		is(flat($lone->reply), "$n-0", 'even if the listener has just sent it a command');
		wait_for { activity("pid = $pid") == 0 } 'its exit';
	}
};

subtest 'TLS' => sub {
	plan skip_all => 'the server is built without SSL' unless $has_tls;
	my @secure = map {
		RedisPort->login($port, 'app',
			tls => { SSL_ca_file => "$dir/server.crt", SSL_verifycn_name => 'server' })
	} 1 .. 30;
	my $add = sub {
		together(\@secure, sub { 'XADD many * a b' });
		is((grep { /^\d+-\d+$/ } replies(@secure)), 30, 'all are answered');
	};

	cmp_ok(commits($add), '<=', 6, 'and share commits');
};

subtest 'a reply follows its commit' => sub {
	port_role($node, 'careful');
	$sql->('ALTER ROLE careful SET synchronous_commit = on');
	my @careful = map { RedisPort->login($port, 'careful') } 1 .. 20;

	together(\@careful, sub { "XADD careful$_[0] * a b" });
	wait_for { activity(q{wait_event = 'SyncRep'}) > 0 } 'a round that commits';
	is(activity(q{application_name = 'redis shared' AND wait_event = 'SyncRep'}), 1,
		'the round is shown');
	is((grep { $_->readable } @careful), 0, 'nobody is answered before the standby has confirmed');
	$sql->(q{SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'});
	is((grep { $_ eq '' } replies(@careful)), 20, 'nor if the backend is terminated');

	# After a reload, every client has to log in again, which takes a new backend.
	@careful = map { RedisPort->login($port, 'careful') } 1 .. 20;
	$client->call('PING');
	my $reloaded = $sql->('SELECT now() FROM pg_reload_conf()');
	wait_for {
		$client->call('PING') && activity("usename = 'app' AND backend_start > '$reloaded'")
	}
	'the reload';
	together(\@careful, sub { "XADD careful$_[0] * a b" });
	wait_for { activity(q{wait_event = 'SyncRep' AND application_name = 'redis shared'}) > 0 }
	'a round after a reload';
	is(flat($client->call('PING')), '+PONG', 'waiting for the standby does not fill the pool');
};

subtest 'INFO counts many streams only now and then' => sub {
	my $growth = sub {
		my @keys = map { /:keys=(\d+)/ } pipeline('INFO', "XADD $_[0] * a b", 'INFO');

		return $keys[1] - $keys[0];
	};

	is($growth->('few'), 1, 'few are counted each time');
	$sql->(q{SELECT count(xdeclare('user:' || n)) FROM generate_series(1, 1000) n});
	is($growth->('many'), 0, 'many are not, even if they belong to another role');
};

is($sql->('SELECT count(*) FROM xcheck()'), 0, 'nothing is corrupt');
done_testing();
