# A scratch Redis server on a Unix socket, which ends with its object.
package RedisServer;

use strict;
use warnings FATAL => 'all';

use IO::Socket::UNIX;
use IPC::Run ();
use PostgreSQL::Test::Utils;
use StreamTest;

# The program is REDIS_SERVER, or Debian's.  That is in redis-tools under another name, and the
# package redis-server only adds a link to it and a system service.
sub start
{
	my ($class) = @_;
	my $dir = PostgreSQL::Test::Utils::tempdir_short();
	my $socket = "$dir/redis.sock";

	symlink($ENV{REDIS_SERVER} || '/usr/bin/redis-check-rdb', "$dir/redis-server") or die $!;
	my $run = IPC::Run::start(
		[ "$dir/redis-server", '--port', 0, '--unixsocket', $socket, '--dir', $dir, '--save', '' ],
		'>', "$dir/redis.log", '2>&1');
	my $self = bless { run => $run, socket => $socket }, $class;

	wait_for { IO::Socket::UNIX->new(Peer => $socket) } 'the Redis server';
	return $self;
}

sub socket_path
{
	my ($self) = @_;

	return $self->{socket};
}

sub DESTROY
{
	my ($self) = @_;
	local $?;    ## no critic (RequireInitializationForLocalVars)

	$self->{run}->kill_kill if $self->{run};
	return;
}

1;
