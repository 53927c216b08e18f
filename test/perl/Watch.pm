# What watches a server in tests: Debian's exporter and a Prometheus, as monitoring/ sets
# them up, and questions to both.
package Watch;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';
use HTTP::Tiny;
use IPC::Run ();
use JSON::PP ();
use PostgreSQL::Test::Utils;
use StreamTest;

our @EXPORT = qw(get start_exporter start_prometheus ask);

my $monitoring = "$ENV{STREAM_TREE}/monitoring";
my $prometheus;
my @running;

END
{
	local $?;
	$_->kill_kill for @running;
}

# Starts a program at a port that the system chooses; returns its address.
sub program
{
	my ($name, @options) = @_;
	my $log = "$PostgreSQL::Test::Utils::log_path/" . @running . "-$name.log";
	my $address;

	push @running, IPC::Run::start([ $name, '--web.listen-address=127.0.0.1:0', @options ],
		'<', '/dev/null', '>', $log, '2>&1');
	wait_for {
		($address) = slurp_file($log) =~ /msg="Listening on".* address=(\S+)/
		  or !$running[-1]->pumpable
	} $name;
	return $address // die "$name does not start: " . slurp_file($log);
}

sub get
{
	my ($url) = @_;
	my $answer = HTTP::Tiny->new(timeout => 60)->get("http://$url");

	return $answer->{content} if $answer->{success} || $answer->{content} =~ /^\{/;
	die "$url: $answer->{status} $answer->{content}";
}

# The server needs the role watcher, a member of pg_monitor.
sub start_exporter
{
	my ($server) = @_;

	local $ENV{DATA_SOURCE_NAME} =
	  'user=watcher dbname=postgres host=' . $server->host . ' port=' . $server->port;
	return program('prometheus-postgres-exporter',
		"--extend.query-path=$monitoring/stream-queries.yml");
}

# It reads from the exporter each second.
sub start_prometheus
{
	my $targets = join ', ', map { qq{"$_"} } @_;
	my $dir = PostgreSQL::Test::Utils::tempdir();

	append_to_file("$dir/prometheus.yml", qq{
global: {scrape_interval: 1s, evaluation_interval: 1s}
rule_files: ["$monitoring/stream-alerts.yml"]
scrape_configs: [{job_name: postgres, static_configs: [{targets: [$targets]}]}]
});
	$prometheus = program('prometheus',
		"--config.file=$dir/prometheus.yml", "--storage.tsdb.path=$dir/data");
	return wait_for { eval { get("$prometheus/-/ready") } } 'Prometheus';
}

# What Prometheus answers, or what is wrong with the question.
sub ask
{
	my ($path, %parameters) = @_;
	my $query = HTTP::Tiny->new->www_form_urlencode(\%parameters);
	my $answer = JSON::PP::decode_json(get("$prometheus/api/v1/$path?$query"));

	return $answer->{status} eq 'success' ? $answer->{data} : { error => $answer->{error} };
}

1;
