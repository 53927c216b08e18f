# The console, as npm packs it, in Chromium.  The scenarios are in test/console/scenarios.cjs.
use strict;
use warnings FATAL => 'all';

use ConsoleTest qw(require_browser run_scenarios);
use FakeClock qw(clock_file set_clock with_fake_clock);
use IPC::Run ();
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $here = "$ENV{STREAM_TREE}/test/console";

require_browser();

# The servers' clock moves only when a scenario advances it.
local $ENV{TZ} = 'UTC';
set_clock(720, 30);
my $node = with_fake_clock(sub { stream_node('console', streaming => 1) });
local $ENV{CLOCK} = clock_file();

$node->safe_psql('postgres', slurp_file("$here/shop.sql") . q{
	CREATE ROLE oncall LOGIN PASSWORD 'secret' IN ROLE pg_read_all_data, pg_write_all_data;
	GRANT pg_read_all_stats TO oncall;
	CREATE ROLE viewer LOGIN PASSWORD 'secret';
	CREATE ROLE trusted LOGIN PASSWORD 'secret';
	SELECT stream.xgrant('orders', 'SELECT', 'viewer'), stream.xgrant('emails', 'SELECT', 'viewer');
});
$node->safe_psql('postgres', "CREATE DATABASE $_") for qw(outdated damaged follower stale night);
$node->safe_psql($_, 'CREATE EXTENSION stream; CALL stream.follow()') for qw(follower stale);

# The row that marks a stale copy.  restore_subscriber.pl makes real ones.
$node->safe_psql('stale', 'SET stream.repair = on; INSERT INTO stream.follower VALUES (2)');
$node->safe_psql(
	'outdated', q{
	CREATE EXTENSION stream;
	UPDATE pg_extension SET extversion = '0.9.0' WHERE extname = 'stream'});
$node->safe_psql(
	'damaged', q{
	CREATE EXTENSION stream;
	SELECT stream.xgroup_declare('invoices', 'g');
	CALL stream.fold();
	SET stream.repair = on;
	DELETE FROM stream.state WHERE stream_id > 0});
unlink $node->data_dir . '/pg_hba.conf';
$node->append_conf('pg_hba.conf', q{
local all oncall,viewer scram-sha-256
local all all trust
local replication all trust
});
with_fake_clock(sub { $node->restart });

$node->backup('base');
my $standby = PostgreSQL::Test::Cluster->new('standby');
$standby->init_from_backup($node, 'base', has_streaming => 1);
$standby->append_conf('postgresql.conf', 'hot_standby_feedback = on');

sub certificate
{
	my ($name) = @_;
	my $path = $standby->basedir . "/$name";

	system_or_bail(
		qw(openssl req -new -x509 -days 1 -nodes -newkey ec -pkeyopt ec_paramgen_curve:prime256v1),
		'-subj', "/CN=$name", '-addext', 'subjectAltName=IP:127.0.0.1',
		'-keyout', "$path.key", '-out', "$path.crt");
	chmod 0600, "$path.key";
	return $path;
}

# Over TCP, the standby accepts only TLS.
my ($own, $other) = map { certificate($_) } qw(own other);
$standby->append_conf('postgresql.conf', qq{
listen_addresses = '127.0.0.1'
ssl = on
ssl_cert_file = '$own.crt'
ssl_key_file = '$own.key'
});
$standby->append_conf('pg_hba.conf', q{
hostssl all viewer 127.0.0.1/32 scram-sha-256
hostssl all all 127.0.0.1/32 trust
});
with_fake_clock(sub { $standby->start });

local @ENV{qw(TLS_PORT TLS_CERT TLS_OTHER_CERT)} = ($standby->port, "$own.crt", "$other.crt");
local @ENV{qw(PGHOST PGPORT PGDATABASE STANDBY_PORT)} =
  ($node->host, $node->port, 'postgres', $standby->port);

run_scenarios('scenarios.cjs');

SKIP:
{
	skip 'systemd is not installed', 1 unless -x '/usr/bin/systemd-analyze';
	my $unit = $node->basedir . '/stream-console.service';
	my $out;

	append_to_file($unit, slurp_file("$ENV{STREAM_TREE}/docs/console.md") =~ /```systemd\n([^`]*)/);
	my $ok = IPC::Run::run([ qw(systemd-analyze verify), $unit ], '>&', \$out);
	ok($ok && $out !~ /stream-console/, 'systemd accepts the unit in the manual') or diag($out);
}

done_testing();
