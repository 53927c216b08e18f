# Scratch PgBouncers in transaction mode, which end with the test.
package PgBouncer;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';
use IO::Socket::UNIX;
use IPC::Run ();
use PostgreSQL::Test::Utils;
use StreamTest;

our @EXPORT_OK = qw(start_pgbouncer);

my @running;

# Starts one in front of the server at this host and port, for the roles postgres and app, and
# returns its socket directory.  It listens on the server's port number, unless the settings for
# pgbouncer.ini say otherwise.
sub start_pgbouncer
{
	my ($host, $port, %overrides) = @_;
	my $dir = PostgreSQL::Test::Utils::tempdir_short();
	my %settings = (
		unix_socket_dir => $dir,
		listen_port => $port,
		auth_type => 'trust',
		auth_file => "$dir/users",
		pool_mode => 'transaction',
		logfile => "$PostgreSQL::Test::Utils::log_path/pgbouncer.out",
		%overrides);

	append_to_file("$dir/users", qq{"postgres" ""\n"app" ""\n});
	append_to_file("$dir/pgbouncer.ini",
		"[databases]\n* = host=$host port=$port\n[pgbouncer]\n"
		  . join('', map { "$_ = $settings{$_}\n" } sort keys %settings));
	push @running, IPC::Run::start([ 'pgbouncer', '-q', "$dir/pgbouncer.ini" ], '<', '/dev/null');

	# The socket's file exists before PgBouncer listens on it.
	wait_for { IO::Socket::UNIX->new(Peer => "$dir/.s.PGSQL.$settings{listen_port}") } 'PgBouncer';
	return $dir;
}

END
{
	local $?;    ## no critic (RequireInitializationForLocalVars)

	$_->kill_kill(grace => 1) for @running;
}

1;
