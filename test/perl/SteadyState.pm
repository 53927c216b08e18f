# Runs test/steady/cycles.py and its workers, in 8 MB of memory.  CYCLES lengthens the test.
package SteadyState;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';
use PostgreSQL::Test::Utils;
use RedisPort;
use StreamTest;
use Test::More;
use Workers qw(install_clients start_program output end_program);

our @EXPORT = qw(check_steady_state);

# `checkpoints` is manual or background.  Other options are those of the node.
sub check_steady_state
{
	my (%opt) = @_;
	my $cycles = $ENV{CYCLES} // $opt{cycles};
	my $sources = "$ENV{STREAM_TREE}/test/steady";
	my $conf = "stream.memory = '8MB'\nmax_worker_processes = 24\nstream.max_handlers = 8\n";
	my ($node, $port) = port_node('steady', %opt, conf => $conf . ($opt{conf} // ''));
	my $env = {
		PGHOST => $node->host, PGPORT => $node->port, PGDATABASE => 'postgres', PGUSER => 'app',
		REDIS_PORT => $port
	};

	system_or_bail('cp', glob(qq{"$sources"/*.{py,mjs}}), install_clients());
	$node->safe_psql('postgres', q{
		GRANT CREATE ON SCHEMA public TO app;
		GRANT EXECUTE ON FUNCTION stream.xhandle TO app;
		SET ROLE app;} . slurp_file("$sources/schema.sql"));

	my @workers = map { start_program($env, $_) }
	  qw(node_worker.mjs python_worker.py port_worker.py sql_worker.py);
	my $driver = start_program($env, 'cycles.py', $cycles, $opt{checkpoints});

	# Each of its waits has a deadline.
	$driver->{run}->finish;
	is(end_program($driver), 0, 'sound jobs finish, and the rest are dead')
	  or diag(output($driver));
	note(output($driver));
	is(scalar(() = output($driver) =~ /^cycle /mg), $cycles, 'each cycle returns to the level');
	is(join('', map { output($_) } @workers), '', 'the workers report no other error');
	is($node->safe_psql('postgres', 'SELECT * FROM stream.xcheck()'), '', 'the streams are intact');
	end_program($_, 'KILL') for @workers;
	return;
}

1;
