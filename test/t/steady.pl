# The manual's queues make progress and level off, in 8 MB of memory; see test/steady/cycles.py.
# CYCLES lengthens the test.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RedisPort;
use StreamTest;
use Test::More;
use Workers qw(install_clients start_program output end_program);

my $cycles = $ENV{CYCLES} // 3;
my $sources = "$ENV{STREAM_TREE}/test/steady";
my ($node, $port) = port_node('steady',
	conf => "stream.memory = '8MB'\nmax_worker_processes = 24\nstream.max_handlers = 8\n");
my $env = {
	PGHOST => $node->host, PGPORT => $node->port, PGDATABASE => 'postgres', PGUSER => 'app',
	REDIS_PORT => $port
};

system_or_bail('cp', glob(qq{"$sources"/*.{py,mjs}}), install_clients());
$node->safe_psql('postgres', q{
	GRANT CREATE ON SCHEMA public TO app;
	GRANT EXECUTE ON FUNCTION stream.xhandle TO app;
	SET ROLE app;} . slurp_file("$sources/schema.sql"));

my @workers = map { start_program($env, $_) } qw(node_worker.mjs python_worker.py port_worker.py);
my $driver = start_program($env, 'cycles.py', $cycles);

# Each of its waits has a deadline.
$driver->{run}->finish;
is(end_program($driver), 0, 'sound jobs finish, and the rest are dead') or diag(output($driver));
note(output($driver));
is(scalar(() = output($driver) =~ /^cycle /mg), $cycles, 'each cycle returns to the level');
is(join('', map { output($_) } @workers), '', 'the workers report no other error');
is($node->safe_psql('postgres', 'SELECT * FROM stream.xcheck()'), '', 'the streams are intact');
end_program($_, 'KILL') for @workers;

done_testing();
