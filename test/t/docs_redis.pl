# Runs the examples of docs/redis-setup.md and docs/redis.md with redis-cli.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use RedisPort;
use StreamTest;
use Test::More;

my $port = PostgreSQL::Test::Cluster::get_free_port();
my $node = stream_node('main', conf => (recipe('Opening the port', 'ini'))[0] =~ s/6379/$port/r);

sub shell
{
	my ($command, $input) = @_;
	my ($out, $err);

	$command =~ s/\@localhost\b/\@127.0.0.1:$port/ or die "no address in $command";
	IPC::Run::run([ 'sh', '-ec', $command ], '<', \$input, '>', \$out, '2>', \$err) or die $err;
	return $out;
}

wait_port($port);
$node->safe_psql('postgres', (recipe('Opening the port', 'sql'))[0]);
$node->safe_psql('postgres', (recipe('Concurrency that differs from Redis', 'pgsql'))[0]);
like(shell((recipe('Opening the port', 'sh'))[0], ''), qr/^\d+-0$/, 'the new role adds an entry');

my ($connect, @commands) = (recipe('Redis commands', 'text'))[0] =~ /^[\$>] (.*\n)/mg;

like(
	shell($connect, join '', @commands),
	qr/\AOK\n\d+-\d+\norders\n(\d+-\d+\namount\n12\n){2}\z/,
	'the group delivers the entries of both pages');

done_testing();
