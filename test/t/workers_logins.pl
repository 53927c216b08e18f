# How both libraries open sessions for transactional jobs.  Five workers with 25 queues leave the
# application its connections, and test/drivers/worker_logins.* have slow and refused logins.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;
use Workers qw(install_clients owned_database start_program output end_program check_program);

my $node = stream_node('workers_logins', conf => 'max_connections = 100');

install_clients();

# Runs a fleet whose handlers leave this in their sessions.
sub check_fleet
{
	my ($suffix, $leaves) = @_;
	my $name = "${suffix}_$leaves";
	my $env = owned_database($node, $name);
	my $queues = q{generate_series(1, 25) n, concat('q', n) q};
	my $jobs = 0;
	my $logged = -s $node->logfile;
	my $sql = sub { $node->safe_psql($name, "SET ROLE app; $_[0]") };
	my $add = sub {
		$sql->("SELECT stream.xadd_json(q, '0') FROM $queues, generate_series(1, $_[0])");
		$jobs += 25 * $_[0];
	};
	my $check = sub {
		wait_for {
			$sql->(qq{SELECT count(*) >= $jobs AND (SELECT count(*) = 125 FROM stream.activity
				WHERE state = 'waiting') FROM done}) eq 't'
		} 'idle workers';
		is($sql->('SELECT count(*), count(DISTINCT done) FROM done'), "$jobs|$jobs",
			"$name: $_[0]: each job runs once");
		ok(slurp_file($node->logfile, $logged) !~ /too many clients|remaining connection slots/,
			'and no login is refused');
		note('connections: ', $sql->('SELECT count(*) FROM pg_stat_activity WHERE usename = user'));
		$logged = -s $node->logfile;
	};

	$sql->("CREATE TABLE done(queue text, id text); SELECT stream.xqueue(q, 'g') FROM $queues");
	$add->(3);
	my $fleet = start_program($env, "worker_fleet.$suffix", $leaves);

	$check->('a start with backlogs');
	$node->restart;
	$add->(1);
	$check->('a restart');

	# As if the idle timeout had passed.
	$sql->(q{SELECT pg_terminate_backend(pid) FROM pg_stat_activity
		WHERE usename = user AND state = 'idle'});
	$add->(1);
	$check->('a burst');
	end_program($fleet, 'KILL');
	is(output($fleet), '', 'no job has failed');
	$node->safe_psql('postgres', "DROP DATABASE $name (FORCE)");
	return;
}

check_fleet('mjs', $_) for qw(nothing tenant statement);
check_fleet('py', $_) for qw(tenant statement);

# One after the other, since both limit the role's connections.
check_program(start_program(owned_database($node, 'node'), 'worker_logins.mjs'), 'Node');

my $python = start_program(owned_database($node, 'python'), 'worker_logins.py');

is(end_program($python), 0, 'Python: exits');
like(output($python), qr/\A(passed .*\n)+\z/, 'Python: passes');

done_testing();
