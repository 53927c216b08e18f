# No client or role of the Redis port stops the others, and the log says who is closed and why.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RedisPort;
use StreamTest;
use Test::More;

my $OK = "+OK\r\n";
my ($node, $port) = port_node('fairness', conf => q{
	listen_addresses = '127.0.0.1'
	stream.redis_backends = 4});
my $sql = sub { $node->safe_psql('postgres', $_[0]) };

sub logged
{
	my ($pattern, $what) = @_;

	return ok((wait_for { slurp_file($node->logfile) =~ $pattern } $what), $what);
}

sub start_login
{
	my @arguments = @_;
	my $client = RedisPort->connect($port);

	$client->send('AUTH', @arguments);
	return $client;
}

port_role($node, $_) for qw(leaver forgotten web careful);
unlink($node->data_dir . '/pg_hba.conf');
$node->append_conf('pg_hba.conf', "local all all trust\nhost all all 127.0.0.1/32 scram-sha-256");
$node->restart;
wait_port($port);
my $other = RedisPort->login($port);

# --- a read from "$" that has to wait for a backend ---------------------------

my %readers = map { $_ => RedisPort->login($port) } qw(generated explicit earlier created);
my $earlier = $node->background_psql('postgres');
$other->call(qw(XADD generated * n old));
$other->call('XADD', $_, qw(1-1 n old)) for qw(explicit earlier);
$earlier->query_safe(q{SET ROLE app; BEGIN; SELECT stream.xadd('earlier', '{"n": "new"}')});

# Without the postmaster and these backends, the port has none to offer.
my @stopped = split(' ', $earlier->query_safe(q{
	SELECT pid FROM pg_stat_activity WHERE usename = 'app'}));
push @stopped, (split("\n", slurp_file($node->data_dir . '/postmaster.pid')))[0];
kill('STOP', @stopped);
$readers{$_}->send(qw(XREAD BLOCK 0 STREAMS), $_, '$') for keys %readers;

# The listener answers this by itself, and so has read the commands above.
RedisPort->connect($port)->call('QUIT');
$earlier->query_safe(q{SELECT stream.xadd('earlier', '{"n": "newer"}'); COMMIT});
$earlier->query_safe(qq{
	SELECT stream.xadd('generated', '{"n": "$_->[0]"}'),
		stream.xadd('explicit', '{"n": "$_->[0]"}', '$_->[1]'),
		stream.xadd('created', '{"n": "$_->[0]"}', '$_->[1]')})
  for [ new => '1-2' ], [ newer => '1-3' ];
kill('CONT', @stopped);
$earlier->quit;
wait_for { $other->info('blocked_clients') + (grep { $_->readable } values %readers) == 4 }
	'the reads';
for my $key (sort keys %readers)
{
	$other->call('XADD', $key, qw(* n last));
	like($readers{$key}->reply, qr/\A(?!.*old).*new\r.*newer/s, "\$ is the end on arrival: $key");
}

# --- a role is dropped during a reply -----------------------------------------

$sql->(q{
	SELECT count(stream.xadd('large', stream.fields('f', repeat('x', 100000))))
	FROM generate_series(1, 300);
	SELECT stream.xgrant('large', 'SELECT', 'leaver');
	REVOKE ALL ON stream.streams FROM leaver});
my $leaver = RedisPort->login($port, 'leaver');
$leaver->send(qw(XRANGE large - +));
$leaver->readable(180);
$sql->('REVOKE ALL ON PROCEDURE stream.redis_serve FROM leaver; DROP ROLE leaver');
logged(qr/closing Redis client \S+ its login is no longer valid/, 'a reply ends with its role');
is($leaver->reply, '', 'and is not completed');

# --- other reasons in the log -------------------------------------------------

my $holder = $node->background_psql('postgres');
my $waiting = q{FROM pg_stat_activity WHERE wait_event_type = 'Lock'};
$holder->query_safe(q{BEGIN; SELECT stream.xdrop('explicit')});
$other->send(qw(XADD explicit * n 1));
$node->poll_query_until('postgres', "SELECT count(*) = 1 $waiting") or die;
$sql->("SELECT pg_terminate_backend(pid) $waiting");
$holder->quit;
logged(qr/closing Redis client \S+ its backend has exited/, 'a lost backend is logged');
$other = RedisPort->login($port);
$other->write_bytes("PING\r\n*1\r\nx");
logged(qr/closing Redis client \S+ expected '\$'/, 'so is a protocol error');
$other = RedisPort->connect($port);
$other->call(qw(AUTH app wrong)) for 1 .. 3;
logged(qr/closing Redis client \S+ it has failed to log in three/, 'and a third wrong password');

# --- failing logins -----------------------------------------------------------

my $offset = -s $node->logfile;
my @failing = map { RedisPort->connect($port) } 1 .. 30;
$_->call(qw(AUTH forgotten), '') for @failing;
my $listener = listener_pid($node);
stop_process($listener);
$_->send(qw(AUTH forgotten old)) for @failing;
kill('CONT', $listener);
is((grep { $_->reply =~ /^-WRONGPASS/ } @failing), 30, 'clients with an old password are refused');
is(scalar(() = slurp_file($node->logfile, $offset) =~ /FATAL.*password authentication/g),
	1, 'those that wait together share one attempt');

SKIP:
{
	my $libraries = $sql->(q{SELECT setting FROM pg_config WHERE name = 'PKGLIBDIR'});

	skip('the server lacks auth_delay', 2) unless -e "$libraries/auth_delay.so";
	$node->append_conf('postgresql.conf',
		"shared_preload_libraries = 'stream, auth_delay'\nauth_delay.milliseconds = 180000");
	$node->restart;
	wait_port($port);
	@failing = map { start_login('forgotten', "old$_") } 1 .. 30;
	is(start_login(qw(web secret))->reply, $OK, 'failing logins do not hold up another role');
	is((grep { $_->readable } @failing), 0, 'while the server delays them');
}

# --- a password hash that takes an hour ---------------------------------------

# ALTER ROLE would compute it.
$sql->(q{
	UPDATE pg_authid SET rolpassword = replace(rolpassword, '$4096:', '$2000000000:')
	WHERE rolname = 'careful'});
$node->stop('immediate');
$node->start;
wait_port($port);
$listener = listener_pid($node);
$other = RedisPort->login($port);
my $careful = start_login(qw(careful secret));
wait_for {
	grep { (eval { slurp_file($_) } // '') =~ /\) (\S+ ){11}[1-9]\d+ / }
	  grep { !m{/$listener/stat} } glob("/proc/$listener/task/*/stat")
} 'a thread that has been hashing for 100 ms';
is($other->call(qw(SELECT 0)), $OK, 'an expensive password hash does not stop the listener');
is(start_login(qw(web secret))->reply, $OK, 'nor other logins');
ok(!$careful->readable, 'while it is computed');

$node->append_conf('postgresql.conf', 'authentication_timeout = 1');
$node->restart;
wait_port($port);
$careful = start_login(qw(careful secret));
logged(qr/server has not answered within authentication_timeout/, 'the login times out');
like($careful->reply, qr/^-LOADING/, 'with a reply');
$other = RedisPort->connect($port);
logged(qr/closing Redis client \S+ it has not logged in within/, 'a silent client times out, too');
$node->stop;

done_testing();
