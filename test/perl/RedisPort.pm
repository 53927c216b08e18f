# Nodes with an open Redis port, and a minimal client whose replies are raw bytes.
package RedisPort;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';
use IO::Select;
use IO::Socket::INET;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;

our @EXPORT = qw(port_node port_role wait_port listener_pid stop_process encode_command);

# Writing to a connection that the server has closed must not end the test.
$SIG{PIPE} = 'IGNORE';    ## no critic (RequireLocalizedPunctuationVars)

# A node as from stream_node, with the port open on 127.0.0.1 and a role app with the password
# "secret".  Returns the node and the port.
sub port_node
{
	my ($name, %opt) = @_;
	my $port = PostgreSQL::Test::Cluster::get_free_port();
	my $conf = "stream.redis_port = $port\nstream.redis_address = '127.0.0.1'\n";
	my $node = stream_node($name, %opt, conf => $conf . ($opt{conf} // ''));

	port_role($node, 'app');
	wait_port($port);
	return ($node, $port);
}

# Create a role with the password "secret" that may use the port and create streams.
sub port_role
{
	my ($node, $role, $attributes) = @_;

	$attributes //= '';
	$node->safe_psql('postgres', qq{
		CREATE ROLE $role LOGIN PASSWORD 'secret' $attributes;
		GRANT EXECUTE ON PROCEDURE stream.redis_serve TO $role;
		GRANT INSERT ON stream.streams TO $role});
	return;
}

# For other clients than this one, which waits by itself.
sub wait_port
{
	my ($port) = @_;

	return wait_for { eval { RedisPort->connect($port)->call('QUIT') eq "+OK\r\n" } }
	'the Redis port';
}

# The listener may answer before the supervisor has logged its PID.
sub listener_pid
{
	my ($node) = @_;
	my $pid;

	wait_for {
		$pid = (slurp_file($node->logfile) =~ /listener PID (\d+)/g)[-1];
		$pid && (eval { slurp_file("/proc/$pid/stat") } // '') =~ /\) [^ZX]/
	}
	'the PID of a running listener';
	return $pid;
}

# A process that has yet to act on SIGSTOP can still finish a system call.
sub stop_process
{
	my ($pid) = @_;

	kill('STOP', $pid);
	return wait_for { slurp_file("/proc/$pid/stat") =~ /\) T/ } "process $pid to stop";
}

sub encode_command
{
	my @arguments = @_;

	return '*' . @arguments . "\r\n" . join('', map { '$' . length($_) . "\r\n$_\r\n" } @arguments);
}

# A server accepts SQL before its listener has started, so this waits while the port is closed.
# Options: from => another loopback address to connect from, tls => options of IO::Socket::SSL.
sub connect    ## no critic (ProhibitBuiltinHomonyms)
{
	my ($class, $port, %opt) = @_;
	my @from = $opt{from} ? (LocalAddr => $opt{from}) : ();
	my $socket;

	wait_for {
		$socket = IO::Socket::INET->new(PeerAddr => '127.0.0.1', PeerPort => $port, @from);
		die "could not connect to port $port: $!" unless $socket || $!{ECONNREFUSED};
		$socket;
	}
	"port $port to open";
	if ($opt{tls})
	{
		require IO::Socket::SSL;
		IO::Socket::SSL->start_SSL($socket, %{ $opt{tls} })
		  or die 'TLS failed: ' . IO::Socket::SSL::errstr();
	}
	return bless { socket => $socket, input => '' }, $class;
}

# Connect and log in, by default as app.
sub login
{
	my ($class, $port, $role, %opt) = @_;
	my $self = $class->connect($port, %opt);
	my $reply = $self->call('AUTH', $role // 'app', 'secret');

	die "login failed: $reply" if $reply ne "+OK\r\n";
	return $self;
}

# Returns false if the server has closed the connection.
sub write_bytes
{
	my ($self, $bytes) = @_;

	for (my $done = 0; $done < length($bytes);)
	{
		$done += syswrite($self->{socket}, $bytes, length($bytes) - $done, $done) || return 0;
	}
	return 1;
}

sub send    ## no critic (ProhibitBuiltinHomonyms)
{
	my ($self, @arguments) = @_;

	return $self->write_bytes(encode_command(@arguments));
}

# Has a reply, or the end of the connection, arrived within this many seconds?
sub readable
{
	my ($self, $seconds) = @_;

	return 1 if $self->{input} ne '';
	return IO::Select->new($self->{socket})->can_read($seconds // 0) ? 1 : 0;
}

sub _fill
{
	my ($self) = @_;

	IO::Select->new($self->{socket})->can_read($StreamTest::reply_patience)
	  or die 'gave up waiting for a reply';
	return sysread($self->{socket}, $self->{input}, 1 << 18, length($self->{input}));
}

# The next reply, or '' if the connection is closed.
sub reply
{
	my ($self) = @_;
	my $end = 0;

	for (my $missing = 1; $missing > 0; $missing--)
	{
		my $eol;

		$self->_fill or return '' while ($eol = index($self->{input}, "\r\n", $end)) < 0;
		my ($type, $n) = substr($self->{input}, $end, $eol - $end) =~ /^(.)(\d*)/s;

		$end = $eol + 2;
		next if $n eq '';
		$end += $n + 2 if $type =~ /[\$=]/;
		$missing += $type eq '%' ? 2 * $n : $n if $type =~ /[*~%]/;
		$self->_fill or return '' while length($self->{input}) < $end;
	}
	return substr($self->{input}, 0, $end, '');
}

sub call
{
	my ($self, @arguments) = @_;

	$self->send(@arguments);
	return $self->reply;
}

# A field of INFO.
sub info
{
	my ($self, $field) = @_;

	return $self->call('INFO') =~ /^\Q$field\E:(.*)\r$/m ? $1 : die "INFO lacks $field";
}

sub disconnect
{
	my ($self) = @_;

	return close($self->{socket});
}

1;
