# TLS at the Redis port.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RedisPort;
use StreamTest;
use Test::More;

plan skip_all => 'the server is built without SSL'
  unless (run_command([qw(postgres --describe-config)]))[0] =~ /^ssl_ciphers\t.*\tHIGH/m;

random_seed();
my $OK = "+OK\r\n";
my $PONG = "+PONG\r\n";
my $dir = PostgreSQL::Test::Utils::tempdir();

for my $name (qw(first second))
{
	system_or_bail(
		qw(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -days 2),
		-subj => "/CN=$name", -keyout => "$dir/$name.key", -out => "$dir/$name.crt",
		$name eq 'first' ? '-nodes' : (-passout => 'pass:phrase'));
}

my ($node, $port) = port_node('tls', conf => qq{
	listen_addresses = '127.0.0.1'
	stream.redis_backends = 2
	ssl = on
	ssl_cert_file = '$dir/first.crt'
	ssl_key_file = '$dir/first.key'
	ssl_ca_file = '$dir/first.crt'});

unlink($node->data_dir . '/pg_hba.conf');
$node->append_conf('pg_hba.conf', q{
	local all all trust
	hostssl all all 127.0.0.2/32 scram-sha-256
	hostnossl all all 127.0.0.3/32 scram-sha-256
	hostssl all all 127.0.0.4/32 scram-sha-256 clientcert=verify-ca
	host all all 127.0.0.1/32 scram-sha-256});
$node->restart;
wait_port($port);
my $listener = listener_pid($node);

sub tls
{
	my ($name, @more) = @_;

	return (tls => { SSL_ca_file => "$dir/$name.crt", SSL_verifycn_name => $name, @more });
}

sub auth
{
	my ($from, @options) = @_;

	return RedisPort->connect($port, from => "127.0.0.$from", @options)->call(qw(AUTH app secret));
}

is(auth(2, tls('first')), $OK, q{hostssl admits a client that verifies the server's certificate});
like(auth(2), qr/^-WRONGPASS/, 'but not the same client without TLS');
is(auth(3), $OK, 'the same port takes plain clients');
like(auth(3, tls('first')), qr/^-WRONGPASS/, 'hostnossl refuses TLS');
like(auth(4, tls('first')), qr/^-WRONGPASS/, 'a line with clientcert refuses everyone');
is(auth(1, tls('first', SSL_version => 'TLSv1_2')), $OK, 'TLS 1.2 works');

my $client = RedisPort->login($port, 'app', tls('first'));
my $value = pack('N*', map { rand(2**32) } 1 .. 500_000);
is($client->call(qw(XADD s 1-1 v), $value), "\$3\r\n1-1\r\n", 'a large command');
ok(index($client->call(qw(XRANGE s - +)), $value) > 0, 'and a large reply are intact');
$client->write_bytes(encode_command('ECHO', 'x' x 50_000) x 300);
is((grep { length($client->reply) == 50_010 } 1 .. 300), 300, 'so is a long pipeline');
$client->write_bytes(encode_command(qw(XRANGE s - +)) . "QUIT\r\n");
is(length($client->reply) > length($value) && $client->reply . $client->reply,
	$OK, 'the last replies arrive before the end');

$client = RedisPort->login($port, 'app', tls('first'));
$client->call(qw(XGROUP CREATE s g $));
my @readers;
for my $n (1 .. 3)
{
	push @readers, RedisPort->login($port, 'app', tls('first'));
	$readers[-1]->send(qw(XREADGROUP GROUP g), "c$n", qw(BLOCK 0 STREAMS s >));
	wait_for { $client->info('blocked_clients') == $n } 'a blocked reader';
}
$readers[0]{socket}->close(SSL_no_shutdown => 1);
$readers[1]->disconnect;
wait_for { $client->info('blocked_clients') == 1 } 'dead readers are noticed';
$client->call(qw(XADD s 2-1 a 1));
like($readers[2]->reply, qr/2-1/, 'the living reader gets the entry');

for (1 .. 50)
{
	my $noise = RedisPort->connect($port);

	$noise->write_bytes("\x16\x03\x01" . pack('nC*', rand(600), map { rand(256) } 0 .. rand(600)));
}
ok((wait_for { $client->info('connected_clients') == 2 } 'the clients are gone'),
	'broken handshakes leave no client behind');

$node->append_conf('postgresql.conf', "ssl_cert_file = '$dir/missing.crt'");
$node->reload;
wait_for { slurp_file($node->logfile) =~ /could not apply ssl_cert_file/ } 'the error';
is(auth(2, tls('first')), $OK, 'a failed reload keeps the old certificate');

$node->append_conf('postgresql.conf', qq{
	ssl_cert_file = '$dir/second.crt'
	ssl_key_file = '$dir/second.key'
	ssl_passphrase_command = 'echo phrase'
	ssl_passphrase_command_supports_reload = on
	ssl_min_protocol_version = 'TLSv1.3'});
$node->reload;
ok((wait_for { eval { auth(2, tls('second')) eq $OK } } 'the new certificate'),
	'a reload brings a new certificate with an encrypted key');
ok(!eval { auth(2, tls('second', SSL_version => 'TLSv1_2')) }, 'and a new minimum version');

for my $link ([qw(intermediate first)], [qw(leaf intermediate)])
{
	my ($name, $issuer) = @$link;

	system_or_bail(
		qw(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -days 2 -nodes),
		-subj => "/CN=$name", -keyout => "$dir/$name.key", -out => "$dir/$name.crt",
		-CA => "$dir/$issuer.crt", -CAkey => "$dir/$issuer.key");
}
append_to_file("$dir/ca.crt", slurp_file("$dir/$_.crt")) for qw(first intermediate);
$node->append_conf('postgresql.conf', qq{
	ssl_cert_file = '$dir/leaf.crt'
	ssl_key_file = '$dir/leaf.key'
	ssl_ca_file = '$dir/ca.crt'});
$node->reload;
ok((wait_for { eval { auth(2, tls('first', SSL_verifycn_name => 'leaf')) eq $OK } } 'the chain'),
	'the chain is completed from ssl_ca_file for a client that has only the root');

# libpq cannot bind SCRAM to this kind of certificate.  A new role makes the listener log in.
system_or_bail(qw(openssl req -x509 -newkey ed25519 -days 2 -nodes -subj /CN=edwards),
	-keyout => "$dir/edwards.key", -out => "$dir/edwards.crt");
$node->append_conf('postgresql.conf', qq{
	ssl_cert_file = '$dir/edwards.crt'
	ssl_key_file = '$dir/edwards.key'});
$node->reload;
port_role($node, 'newcomer');
my $edwards;
wait_for { $edwards = eval { RedisPort->connect($port, tls('edwards')) } } 'the new certificate';
is($edwards->call(qw(AUTH newcomer secret)), $OK, 'a login works with an Ed25519 certificate');

is($client->call('PING'), $PONG, 'open connections stay');
is(listener_pid($node), $listener, 'the listener has survived');

done_testing();
