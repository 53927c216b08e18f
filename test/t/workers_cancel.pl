# A job's timeout cancels its statement over TLS and through PgBouncer, where a cancel request takes
# a connection of its own.  The workers are those of workers.pl.
use strict;
use warnings FATAL => 'all';

use JSON::PP qw(encode_json);
use PgBouncer qw(start_pgbouncer);
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;
use Workers qw(install_clients start_program output end_program);

plan skip_all => 'the server is built without SSL'
  unless (run_command([qw(postgres --describe-config)]))[0] =~ /^ssl_ciphers\t.*\tHIGH/m;

my @kinds = qw(node threads asyncio);
my $dir = install_clients();

system_or_bail(
	qw(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -days 2 -nodes),
	-subj => '/CN=server', -keyout => "$dir/server.key", -out => "$dir/server.crt");

my $node = stream_node('workers_cancel', conf => qq{
	listen_addresses = '127.0.0.1'
	ssl = on
	ssl_cert_file = '$dir/server.crt'
	ssl_key_file = '$dir/server.key'});

unlink($node->data_dir . '/pg_hba.conf');
$node->append_conf('pg_hba.conf', "local all all trust\nhostssl all all 127.0.0.1/32 trust");
$node->restart;
$node->safe_psql('postgres', 'CREATE TABLE done(name text)');

my $pooler = PostgreSQL::Test::Cluster::get_free_port();
my $pooler_dir = start_pgbouncer('127.0.0.1', $node->port,
	listen_addr => '127.0.0.1',
	listen_port => $pooler,
	client_tls_sslmode => 'require',
	client_tls_cert_file => "$dir/server.crt",
	client_tls_key_file => "$dir/server.key",
	server_tls_sslmode => 'require');

my %routes = (
	'over TLS' => [ '127.0.0.1', $node->port ],
	'through PgBouncer' => [ $pooler_dir, $pooler ],
	'through PgBouncer over TLS' => [ '127.0.0.1', $pooler ]);

my $lock = 'SELECT pg_advisory_xact_lock(1)';
my $holder = $node->background_psql('postgres');

$holder->query_safe("BEGIN; $lock");
for my $route (sort keys %routes)
{
	my ($host, $port) = @{ $routes{$route} };
	my %workers;

	for my $kind (@kinds)
	{
		my $stream = "$kind $route";
		my $tls = $host eq $pooler_dir ? 'disable' : $kind eq 'node' ? 'no-verify' : 'require';
		my $options = {
			transactional => JSON::PP::true, timeout => '2s', policy => { max_deliveries => 1 }
		};

		$node->safe_psql('postgres', "SELECT stream.xadd('$stream', stream.pack_text('$_'))")
		  for encode_json({ name => 'hangs', action => 'sql', sql => $lock }),
		  encode_json({ name => $stream, action => 'echo' });
		$workers{$kind} = start_program(
			{ PGHOST => $host, PGPORT => $port, PGDATABASE => 'postgres', PGSSLMODE => $tls },
			$kind eq 'node' ? 'worker_scenarios.mjs' : 'worker_scenarios.py',
			encode_json({
				kind => $kind, streams => { $stream => $options },
				stop_timeout => 600, refusals => []
			}));
	}
	for my $kind (@kinds)
	{
		my $stream = "$kind $route";

		wait_for {
			$node->safe_psql('postgres',
				"SELECT waiting + active + retrying FROM stream.queues WHERE stream = '$stream'")
			  eq '0'
		} "the jobs of $stream";
		is($node->safe_psql('postgres', "SELECT error FROM stream.xjobs('$stream', 'g', 'dead')"),
			'timed out after 2 s', "$stream: the job times out");
		unlike(output($workers{$kind}), qr/^error worker/m, "$stream: the connection survives");
		is($node->safe_psql('postgres', "SELECT name FROM done WHERE name IN ('hangs', '$stream')"),
			$stream, "$stream: only the next job has written");
		end_program($workers{$kind}, 'TERM');
	}
}

$holder->quit;
done_testing();
