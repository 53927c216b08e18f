# A reply of the Redis port promises what a commit promises, synchronous replication included.
use strict;
use warnings FATAL => 'all';

use RedisPort;
use StreamTest;
use Test::More;

# The standby never connects.
my ($node, $port) = port_node('commit', streaming => 1, conf => q{
	synchronous_standby_names = 'absent'
	synchronous_commit = local});
my $sql = sub { $node->safe_psql('postgres', $_[0]) };
my $unconfirmed = q{FROM pg_stat_activity WHERE wait_event = 'SyncRep'};

$sql->('ALTER ROLE app SET synchronous_commit = on');

sub waiting_producer
{
	my $client = RedisPort->login($port);

	$client->send(qw(XADD s * a 1));
	$node->poll_query_until('postgres', "SELECT count(*) = 1 $unconfirmed") or die;
	return $client;
}

my $client = waiting_producer();
$sql->("SELECT pg_terminate_backend(pid, 180000) $unconfirmed");
is($client->reply, '', 'a terminated backend does not acknowledge what the standby lacks');

$client = waiting_producer();
$node->stop('fast');
is($client->reply, '', 'nor does a server that shuts down');

done_testing();
