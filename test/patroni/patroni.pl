# A failover under Patroni, with the configuration of docs/replication.md: make test-patroni
use strict;
use warnings FATAL => 'all';

use IPC::Run ();
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $dir = PostgreSQL::Test::Utils::tempdir();
my ($bindir) = run_command([ 'pg_config', '--bindir' ]);
my %port = map { $_ => PostgreSQL::Test::Cluster::get_free_port() } qw(etcd peer a b a_api b_api);
my %process;

END
{
	local $?;
	$_->kill_kill(grace => 30) for map { $process{$_} // () } qw(a b etcd);
}

sub start
{
	my ($name, @command) = @_;

	$process{$name} = IPC::Run::start(\@command, '>>', "$ENV{TESTLOGDIR}/$name.log", '2>&1');
	return;
}

sub configure
{
	my ($name) = @_;
	my $api = '127.0.0.1:' . $port{"${name}_api"};
	my ($documented) = recipe('With Patroni', 'yaml');

	append_to_file("$dir/$name.yml", $documented =~ s/^  dcs:\n/$&    ttl: 20\n    loop_wait: 2
    retry_timeout: 5\n/mr . <<"END");
  initdb: [data-checksums]
  pg_hba: [host all all 127.0.0.1/32 trust, host replication all 127.0.0.1/32 trust]
scope: stream
name: $name
restapi: {listen: "$api", connect_address: "$api"}
etcd3: {host: "127.0.0.1:$port{etcd}"}
watchdog: {mode: "off"}
postgresql:
  listen: 127.0.0.1:$port{$name}
  connect_address: 127.0.0.1:$port{$name}
  data_dir: $dir/$name
  bin_dir: $bindir
  pgpass: $dir/$name.pgpass
  parameters: {unix_socket_directories: "", search_path: "public, stream", stream.fold_size: 64kB}
  authentication:
    superuser: {username: postgres}
    replication: {username: replicator, password: secret}
END
	return;
}

sub psql
{
	my ($role) = @_;

	return ('psql', '-XAtq', '-v', 'ON_ERROR_STOP=1', '-h', '127.0.0.1,127.0.0.1',
		'-p', "$port{a},$port{b}", '-d', "dbname=postgres target_session_attrs=$role");
}

# The empty string if there is no such server now.  psql then exits before it could read a pipe.
sub ask
{
	my ($role, $sql) = @_;
	my ($out, $err) = ('', '');

	unlink "$dir/ask.sql";
	append_to_file("$dir/ask.sql", $sql);
	IPC::Run::run([ psql($role), '-f', "$dir/ask.sql" ], '>', \$out, '2>', \$err);
	chomp $out;
	return $out;
}

my $peer = "http://127.0.0.1:$port{peer}";
my $client = "http://127.0.0.1:$port{etcd}";
start('etcd', 'etcd', "--data-dir=$dir/etcd", "--listen-peer-urls=$peer",
	"--initial-advertise-peer-urls=$peer", "--initial-cluster=default=$peer",
	"--listen-client-urls=$client", "--advertise-client-urls=$client");
configure($_) for qw(a b);
start('a', 'patroni', "$dir/a.yml");
wait_for { ask('primary', 'SELECT 1') } 'the leader';
start('b', 'patroni', "$dir/b.yml");
wait_for { ask('primary', 'SELECT sync_state FROM pg_stat_replication') eq 'sync' } 'the replica';
is(ask('primary', q{
	CREATE EXTENSION stream;
	CREATE TABLE done (n int);
	SELECT xgroup_create('jobs', 'g', mkstream => true)}), 't', 'the leader has the extension');

my $consume = q{INSERT INTO done SELECT (fields->>'n')::int FROM xconsume('jobs', 'g', 'c', 100);};
append_to_file("$dir/load.sql", join '', map {
	"SELECT $_ FROM xadd('jobs', fields('n', $_));\n" . ($_ % 10 ? '' : "$consume\n")
} 1 .. 200_000);
my $load = IPC::Run::start([ psql('primary'), '-f', "$dir/load.sql" ],
	'>', "$dir/acknowledged", '2>', "$dir/load.err");
wait_for { (ask('standby', q{SELECT xlen('jobs')}) || 0) > 2000 } 'entries on the replica';
is(ask('standby', 'SELECT promotable FROM standby'), 't', 'the replica is ready');

# The leader's machine fails.
my ($postmaster) = slurp_file("$dir/a/postmaster.pid") =~ /^(\d+)/;
$process{a}->signal('KILL');
kill('QUIT', $postmaster);
$_->finish for delete $process{a}, $load;
my $last = (split /\n/, slurp_file("$dir/acknowledged"))[-1];
wait_for { ask('primary', 'SHOW port') eq $port{b} } 'the failover';

start('a', 'patroni', "$dir/a.yml");
wait_for { ask('primary', "$consume SELECT lag + pending FROM groups") eq '0' } 'the backlog';
is(ask('primary', "SELECT count(*), count(DISTINCT n) FROM done WHERE n <= $last"),
	"$last|$last", "each of $last acknowledged entries is processed once");
ask('primary', q{SELECT xadd('jobs', '{"n":0}')});
my $entries = q{SELECT count(*), md5(string_agg(id::text, '')) FROM xread('jobs', '0')};
my $expected = ask('primary', $entries);
like($expected, qr/^\d{4,}\|/, 'the new leader has the entries');
ok((wait_for { ask('standby', $entries) eq $expected } 'the old leader'),
	'the old leader rejoins, and serves the same');

done_testing();
