# Who may log in at the Redis port.  The rules are tested with "trust" and with SCRAM for the
# listener's own connection, while the pool has warm backends of the role.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RedisPort;
use StreamTest;
use Test::More;

my $OK = "+OK\r\n";
my $PONG = "+PONG\r\n";
my $WRONGPASS = "-WRONGPASS invalid username-password pair or user is disabled.\r\n";
my $NOAUTH = "-NOAUTH Authentication required.\r\n";

# The server's user has a password file, which the listener must not use.
my $home = PostgreSQL::Test::Utils::tempdir();
append_to_file("$home/.pgpass", "*:*:*:*:secret\n");
chmod(0600, "$home/.pgpass");
local $ENV{HOME} = $home;
local $ENV{PGPASSFILE} = "$home/.pgpass";

my ($node, $port) = port_node('login', conf => q{
	listen_addresses = '127.0.0.1'
	log_statement = all
	stream.redis_user = 'guest'
	stream.redis_database = 'postgres, other, bare'});
my $superuser = sub { $node->safe_psql($_[1] // 'postgres', $_[0]) };
my $long_name = 'n' x 63;

$superuser->(q{CREATE DATABASE other; CREATE DATABASE bare; CREATE ROLE team});
$superuser->(q{
	ALTER DEFAULT PRIVILEGES GRANT EXECUTE ON ROUTINES TO app;
	CREATE EXTENSION stream}, 'other');
port_role($node, $_) for qw(guest member climber nopass legacy), $long_name;
port_role($node, 'boss', 'SUPERUSER');
$superuser->(q{
	GRANT team TO member;
	GRANT boss TO climber;
	ALTER ROLE climber SET role = boss;
	ALTER ROLE nopass PASSWORD NULL;
	SET password_encryption = md5;
	ALTER ROLE legacy PASSWORD 'secret';
	RESET password_encryption;
	CREATE ROLE outsider LOGIN PASSWORD 'secret';
	CREATE ROLE tenant LOGIN PASSWORD 'secret'});
$superuser->(q{
	GRANT EXECUTE ON PROCEDURE stream.redis_serve TO tenant, member;
	GRANT INSERT ON stream.streams TO tenant, member}, 'other');

# Without the extension, a database's users could define the procedure themselves.
$superuser->(q{
	CREATE SCHEMA stream;
	CREATE TABLE called(role name);
	GRANT USAGE ON SCHEMA stream TO PUBLIC;
	GRANT ALL ON called TO PUBLIC;
	CREATE PROCEDURE stream.redis_serve() LANGUAGE sql
		AS 'INSERT INTO public.called VALUES (current_user)'}, 'bare');

sub auth
{
	my ($from, @arguments) = @_;

	return RedisPort->connect($port, from => "127.0.0.$from")->call('AUTH', @arguments);
}

# Clients come from 127.0.0.2 and above, the listener from 127.0.0.1.  The first line tells when
# the listener has seen the reload.
sub set_hba
{
	my ($listener_method, $lines) = @_;
	my $write = sub {
		unlink($node->data_dir . '/pg_hba.conf');
		$node->append_conf('pg_hba.conf', "local all postgres trust\n$_[0]");
	};

	$write->("host all all 127.0.0.0/8 trust\n");
	$node->reload;
	wait_for { auth(99, 'app', 'secret') eq $OK } 'the first reload';
	$write->("host all all 127.0.0.99/32 reject\n"
		  . "host all all 127.0.0.1/32 $listener_method\n$lines");
	$node->reload;
	wait_for { auth(99, 'app', 'secret') eq $WRONGPASS } 'the second reload';
	return;
}

my $rules = q{
	host all all 127.0.0.2/32 scram-sha-256
	host all all 127.0.0.3/32 trust
	host all all 127.0.0.4/32 reject
	host all +team 127.0.0.5/32 md5
	host all all 127.0.0.6/32 ident
	host all all 127.0.0.7/32 password
	host all all 127.0.0.8/32 md5
	local all all trust};

for my $method (qw(trust scram-sha-256))
{
	set_hba($method, $rules);
	my $warm = RedisPort->login($port, 'app', from => '127.0.0.2');
	my $refused = sub {
		my ($what, $reason, @auth) = @_;
		my $offset = -s $node->logfile;

		is($warm->call('PING'), $PONG, 'the pool is warm');
		is(auth(@auth), $WRONGPASS, "$method: $what is refused");
		wait_for { slurp_file($node->logfile, $offset) =~ /127\.0\.0\.$auth[0]\b.*$reason/ }
		"the reason in the log: $reason";
	};

	is(auth($_, 'app', 'secret'), $OK, "$method: admitted from 127.0.0.$_") for 2, 3, 7, 8;
	$refused->('a wrong password', 'password', 2, 'app', 'wrong-password');
	$refused->('a wrong password under trust', 'password', 3, 'app', 'wrong-password');
	$refused->('a password for a role without one', 'password', 3, 'nopass', 'secret');
	$refused->('an MD5 password under SCRAM', 'password', 2, 'legacy', 'secret');
	$refused->('a rejected address', 'rejects it', 4, 'app', 'secret');
	$refused->('an unlisted address', 'no pg_hba.conf entry', 9, 'app', 'secret');
	$refused->('a role outside the group', 'no pg_hba.conf entry', 5, 'app', 'secret');
	is(auth(5, 'member', 'secret'), $OK, "$method: a member of the group");
	$refused->('another method', 'unsupported method', 6, 'app', 'secret');
	$refused->('a role without EXECUTE', 'permission denied', 2, 'outsider', 'secret');
	$refused->('a superuser', 'superuser', 2, 'boss', 'secret');
	$refused->('a role that becomes a superuser', 'superuser', 2, 'climber', 'secret');
	$refused->('an unknown role', '"nobody"', 2, 'nobody', 'secret');
	$refused->('an empty password', 'empty', 3, 'app', '');
	$refused->('an empty name', 'empty', 3, '', 'secret');
	$refused->('a zero byte in the password', 'zero byte', 2, 'app', "secret\0x");
	$refused->('a zero byte in the name', 'zero byte', 2, "app\0x", 'secret');
	$refused->('a name of 64 bytes', 'too long', 2, "${long_name}n", 'secret');
	is(auth(2, $long_name, 'secret'), $OK, "$method: a name of 63 bytes");
	$refused->('a connection string as a name', 'user=app', 2, "x' user=app\nFORGED", 'secret');

	is(auth(2, 'secret'), $OK, "$method: a password alone is for the default user");
	is(auth(2, 'default', 'secret'), $OK, "$method: so is the name default");
	is(auth(3, 'wrong-password'), $WRONGPASS, "$method: its password is checked under trust");
	is(RedisPort->connect($port, from => '127.0.0.2')->call('PING'),
		$NOAUTH, "$method: a client that needs a password must give it");
	my $trusted = RedisPort->connect($port, from => '127.0.0.3');
	is($trusted->call('PING'), $method eq 'trust' ? $PONG : $NOAUTH,
		"$method: a trusted client needs no AUTH if the listener needs no password");
	next if $method ne 'trust';
	is(auth(8, 'legacy', 'secret'), $OK, 'an MD5 password under md5');
	is( RedisPort->connect($port, from => '127.0.0.3')
		  ->call('XADD', 'wide', '1-1', map { ($_, 'v' x 2000) } 1 .. 20),
		"\$3\r\n1-1\r\n", 'and its first command may be large');
}
is($superuser->('SELECT count(*) FROM called', 'bare'), 0, 'a foreign procedure is never called');
unlike(slurp_file($node->logfile), qr/wrong-password/, 'passwords are not logged');
unlike(slurp_file($node->logfile), qr/^FORGED/m, 'a name cannot forge a line of the log');

# --- a connection's identity ---------------------------------------------

my $c = RedisPort->connect($port, from => '127.0.0.2');
like($c->call('HELLO', 3), qr/^-NOAUTH HELLO/, 'HELLO needs a login');
is($c->call('SELECT', 1), $NOAUTH, 'and so does SELECT');
is($c->call(qw(HELLO 3 AUTH app wrong)), $WRONGPASS, 'HELLO checks the password');
like($c->call(qw(HELLO 3 AUTH app secret SETNAME first)), qr/^%7\r\n/, 'HELLO logs in');
is($c->call(qw(CLIENT GETNAME)), "\$5\r\nfirst\r\n", 'and sets the name');
is($c->call(qw(XADD mine 1-1 a 1)), "\$3\r\n1-1\r\n", 'app creates a stream');
is($c->call(qw(AUTH member wrong)), $WRONGPASS, 'a failed AUTH');
is($c->call(qw(XLEN mine)), ":1\r\n", 'leaves the client as it was');
is($c->call(qw(AUTH member secret)), $OK, 'a successful one');
like($c->call(qw(XLEN mine)), qr/^-NOPERM/, 'changes the role');
is($c->call('RESET'), "+RESET\r\n", 'RESET');
is($c->call('PING'), $NOAUTH, 'logs out');
is($c->call(qw(AUTH app wrong)) . $c->reply, $WRONGPASS, 'the third failure closes');

$c = RedisPort->connect($port, from => '127.0.0.2');
$c->write_bytes("AUTH app wrong\r\nDEL mine\r\nAUTH app secret\r\nXLEN mine\r\n");
is(join('', map { $c->reply } 1 .. 4), "$WRONGPASS$NOAUTH$OK:1\r\n", 'pipelined logins');

is(sqlstate($node, 'CALL stream.redis_serve()'), '55000', 'the procedure fails if called by hand');
{
	local $ENV{PGOPTIONS} = '-c stream.redis_client=plain/127.0.0.3';
	local $ENV{PGUSER} = 'app';
	is(sqlstate($node, 'CALL stream.redis_serve()'), '55000', 'also with a forged startup option');
}
is((stat($node->data_dir . '/pg_stat_tmp/stream_redis.sock'))[2] & oct(777),
	oct(600), 'the exchange socket is private');

# --- several databases -----------------------------------------------------

my $offset = -s $node->logfile;
$c = RedisPort->connect($port, from => '127.0.0.2');
is($c->call('PING'), $NOAUTH, 'a command before AUTH');
like($c->call(qw(HELLO 2 AUTH tenant secret)), qr/^\*14/, 'any database may admit a role');
unlike(slurp_file($node->logfile, $offset), qr/Redis|ERROR|FATAL/, 'neither is logged');
like($c->call(qw(XADD t 1-1 a 1)), qr/^-NOPERM/, 'the others refuse its commands');
is($c->call(qw(SELECT 1)) . $c->call(qw(XADD t 1-1 a 1)), "$OK\$3\r\n1-1\r\n", 'SELECT');
is($superuser->(q{SELECT name FROM stream.catalog}, 'other'), 't', 'reaches the second database');
like($c->call(qw(SELECT 3)), qr/^-ERR DB index is out of range/, 'there is no fourth');
like($c->call(qw(SELECT 2)) . $c->call(qw(XLEN t)), qr/^\+OK\r\n-NOPERM/, 'nor the extension');

$c = RedisPort->login($port, 'app', from => '127.0.0.2');
$c->call(qw(SELECT 1));
like($c->call('DBSIZE'), qr/^-NOPERM/, 'default privileges do not admit a role');
$superuser->('GRANT EXECUTE ON PROCEDURE stream.redis_serve TO app', 'other');
ok((wait_for { $c->call('DBSIZE') eq ":0\r\n" } 'the grant'), 'a grant reaches an open connection');

# --- changes reach cached logins and open connections ----------------------

$superuser->(q{
	REVOKE CONNECT ON DATABASE postgres FROM PUBLIC;
	GRANT CONNECT ON DATABASE postgres TO app;
	SELECT stream.xgroup_create('work', 'g', mkstream => true)});
my @changes = (
	'ALTER ROLE %s NOLOGIN',
	q{ALTER ROLE %s PASSWORD 'changed'},
	q{ALTER ROLE %s VALID UNTIL '2000-01-01'},
	'ALTER ROLE %s SUPERUSER',
	'ALTER ROLE %s RENAME TO renamed',
	'REVOKE CONNECT ON DATABASE postgres FROM %s',
	'REVOKE EXECUTE ON PROCEDURE stream.redis_serve FROM %s',
	'DROP OWNED BY %1$s; DROP ROLE %1$s',);
my @cases;

# If DROP OWNED revoked this, a read that had just been admitted would get NOPERM instead.
$superuser->(q{SELECT stream.xgrant('work', 'UPDATE', '-')});

for my $i (0 .. $#changes)
{
	my $role = "changing$i";

	port_role($node, $role);
	$superuser->("GRANT CONNECT ON DATABASE postgres TO $role");
	my %case = map { $_ => RedisPort->login($port, $role, from => '127.0.0.2') }
	  qw(idle busy multi blocked);
	$case{multi}->call('MULTI');
	$case{blocked}->send(qw(XREADGROUP GROUP g c BLOCK 0 STREAMS work >));
	$case{busy}->call('PING');
	$case{change} = sprintf($changes[$i], $role);
	$superuser->($case{change});
	is(auth(2, $role, 'secret'), $WRONGPASS, "$case{change}: holds at once for new connections");
	is($case{idle}->call('PING'), '', 'an idle client is closed');
	push @cases, \%case;
}
$superuser->(q{SELECT stream.xadd('work', '{"a": 1}')});
for my $case (@cases)
{
	is($case->{blocked}->reply, '', "$case->{change}: a blocked reader is closed");
	is($case->{multi}->call('EXEC'), '', 'and a client inside MULTI');
	ok((wait_for { $case->{busy}->call('PING') eq '' } 'the end'), 'and a busy one');
}
is($superuser->('SELECT count(*) FROM stream.pending'), 0, 'none of them got the entry');

# These clients are in the middle of a reply, with another command behind it.
port_role($node, 'deaf');
$superuser->('GRANT CONNECT ON DATABASE postgres TO deaf');
my @deaf = map { RedisPort->login($port, 'deaf', from => '127.0.0.2') } 1 .. 3;
$_->write_bytes(encode_command('ECHO', 'x' x 30_000_000) . "XADD late * a 1\r\n") for @deaf;
$_->readable(180) for @deaf;
$offset = -s $node->logfile;
$superuser->('ALTER ROLE deaf NOLOGIN');
wait_for { (() = slurp_file($node->logfile, $offset) =~ /is no longer valid/g) == 3 } 'the checks';
is(join('', map { $_->reply } @deaf) . $superuser->(q{SELECT stream.xlen('late')}),
	'0', 'a slow reply does not postpone the check');

$c = RedisPort->login($port, 'app', from => '127.0.0.2');
$superuser->(q{ALTER ROLE app PASSWORD 'secret'});
is($c->call('PING'), $PONG, 'a client survives when the same password is set again');

my ($stays, $goes, $reader) = map { RedisPort->login($port, 'app', from => "127.0.0.$_") } 2, 7, 7;
$reader->send(qw(XREAD BLOCK 0 STREAMS mine $));
wait_for { $stays->info('blocked_clients') == 1 } 'a blocked reader';
set_hba('scram-sha-256', "host all all 127.0.0.2/32 scram-sha-256\n");
is($stays->call('PING'), $PONG, 'a reload keeps a client that is still admitted');
is($reader->reply, '', 'closes a blocked reader that is not');
is($goes->call('PING'), '', 'and an idle one');

done_testing();
