# What the tests of hot standbys share.
package StandbyTest;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';
use NodeTest;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;

our @EXPORT = qw(standby_node replay replay_flushed promote pause_at);

# A started standby of the node, which can be a standby itself.  Options are those of a Cluster.
sub standby_node
{
	my ($upstream, $name, $conf, %opt) = @_;
	my $standby = PostgreSQL::Test::Cluster->new($name, %opt);
	my $port = $standby->port;

	system_or_bail('pg_basebackup', '--no-sync', '--checkpoint=fast', '--write-recovery-conf',
		'--pgdata', $standby->data_dir, '--host', $upstream->host, '--port', $upstream->port);
	$standby->append_conf('postgresql.conf', "port = $port\nwal_retrieve_retry_interval = 100ms");
	$standby->append_conf('postgresql.conf', $conf // '');
	$standby->start;
	return $standby;
}

sub replay_flushed
{
	my ($primary, @standbys) = @_;
	my $lsn = ask($primary, 'SELECT pg_current_wal_flush_lsn()');

	for my $standby (@standbys)
	{
		wait_for { ask($standby, "SELECT pg_last_wal_replay_lsn() >= '$lsn'") eq 't' } 'replay';
	}
	return;
}

# Waits until the standbys have replayed all that the primary has done.  It commits a transaction
# there, which flushes the WAL of rollbacks and asynchronous commits.
sub replay
{
	my ($primary, @standbys) = @_;

	ask($primary, q{SELECT pg_logical_emit_message(true, 'test', '')});
	return replay_flushed($primary, @standbys);
}

sub promote
{
	my ($standby) = @_;

	ask($standby, 'SELECT pg_promote()') eq 't' or die 'the promotion has timed out';
	return;
}

# Runs a script until it comes to a test point.  Calling the result lets it go on, and returns its
# output and errors.
sub pause_at
{
	my ($node, $point, $script) = @_;
	my $gate = session($node, 'SELECT pg_advisory_lock(0)');
	my $paused = background($node, "SET stream.test_point = 'pause:$point';\n$script");
	my $waiting = q{SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND NOT granted};

	wait_for { ask($node, $waiting) == 1 } "the test point $point";
	return sub {
		$gate->quit;
		return $paused->();
	};
}

1;
