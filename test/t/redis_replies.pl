# The port answers the commands of test/redis/replies.txt exactly as Redis does, in both protocols.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RedisPort;
use Test::More;
use Text::ParseWords qw(shellwords);

my ($node, $port) = port_node('main');
my $transcript = slurp_file("$ENV{STREAM_TREE}/test/redis/replies.txt") =~ s/^#.*\n//mgr;

sub masked
{
	my ($command, $reply) = @_;

	for ($reply)
	{
		s/\r\n/ /g;
		s/ +$//;
		s/\b[12]\d{12}(-\d+)?\b/NOW/g;
		s/( (idle|inactive|id|radix-tree-nodes) :)\d+/$1N/g if $command =~ /^(XINFO|HELLO)/;
		s/:\d+/:N/ if $command eq 'CLIENT ID';
		s/:\d+( :\d+)/:N$1/g if $command =~ /^(XPENDING|XREADGROUP)/;
	}
	return $reply;
}

for my $protocol (2, 3)
{
	my $client = RedisPort->login($port);

	$client->call('HELLO', $protocol);
	while ($transcript =~ /^(\S.*)\n((?: .*\n)+)/mg)
	{
		my ($command, $replies) = ($1, $2);
		my ($expected) = $replies =~ /^  [ $protocol]  (.*)$/m;

		is(masked($command, $client->call(shellwords($command))),
			$expected, "RESP$protocol: $command");
		$client->call('HELLO', $protocol, 'AUTH', 'app', 'secret') if $command eq 'RESET';
	}
}

done_testing();
