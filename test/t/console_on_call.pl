# The console under second tabs, double clicks, ended sessions and a restart of the database.  The
# scenarios are in the files that test/console/on-call.cjs lists.
use strict;
use warnings FATAL => 'all';

use ConsoleTest qw(require_browser run_scenarios);
use StreamTest;
use Test::More;

require_browser();
my $node = stream_node('console');

$node->safe_psql('postgres',
	"CREATE ROLE oncall LOGIN PASSWORD 'secret'; GRANT INSERT ON stream.streams TO oncall");
unlink $node->data_dir . '/pg_hba.conf';
$node->append_conf('pg_hba.conf', "local all oncall scram-sha-256\nlocal all all trust");
$node->reload;

local @ENV{qw(PGHOST PGPORT PGDATABASE PGUSER PGPASSWORD PGDATA SERVER_LOG)} =
  ($node->host, $node->port, qw(postgres oncall secret), $node->data_dir, $node->logfile);
run_scenarios('on-call.cjs');

done_testing();
