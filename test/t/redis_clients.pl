# Unmodified Redis clients add, wait, claim and acknowledge.
use strict;
use warnings FATAL => 'all';

use IPC::Run ();
use PostgreSQL::Test::Utils;
use RedisPort;
use Test::More;

my ($node, $port) = port_node('main');
my $dir = "$ENV{STREAM_TREE}/test/drivers";

# The output of a program, which must succeed without a warning.
sub output_of
{
	my ($name, $input, @command) = @_;
	my $succeeded = IPC::Run::run(\@command, \$input, \my $out, \my $err,
		IPC::Run::timeout($PostgreSQL::Test::Utils::timeout_default));

	ok($succeeded && $err eq '', $name) or diag("$out\n$err");
	return $out;
}

sub cli
{
	my ($input, @arguments) = @_;

	return output_of("redis-cli @arguments", $input, 'redis-cli', '--no-auth-warning',
		'-u', "redis://app:secret\@127.0.0.1:$port", @arguments);
}

output_of('redis-py', '', '/usr/bin/python3', "$dir/redis_py_calls.py", $port);
output_of('ioredis and node-redis', '', 'node', "$dir/redis_node_calls.js", $port);

my $load = join '', "XGROUP CREATE s g 0 MKSTREAM\n", map { "XADD s $_ n $_\n" } 1 .. 100;

like(cli($load, '--pipe'), qr/errors: 0, replies: 101/, 'a bulk load');
is(cli('', qw(XREADGROUP GROUP g a COUNT 1 BLOCK 0 STREAMS s >)), "s\n1-0\nn\n1\n", 'a read');
is(cli("XCLAIM s g b 0 1-0 JUSTID\nXACK s g 1-0\n", '-3'), "1-0\n1\n", 'a script in RESP3');
like(cli('', '--bigkeys'), qr/Biggest stream found .*s.* has 100 entries/, 'a scan');

done_testing();
