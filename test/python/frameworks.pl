# The Python library with Django 6, memcached, FastAPI, OpenTelemetry and Sentry, from its wheel.
# STREAM_PYTHON comes from "test/fetch/conda-python.sh frameworks", so no test may be left out.
use strict;
use warnings FATAL => 'all';

use StandbyTest qw(standby_node);
use StreamTest;
use Test::More;
use Workers qw(install_clients owned_database start_program output await_output end_program);

# Each program, and a text that selects among its tests.
my %parts = (calls => '', guides => '', lifecycle => '', project => '', rollbacks => 'atomic',
	task_schedules => '', tasks => '');
my $node = stream_node('frameworks');
my %nodes = (project => stream_node('project', streaming => 1));
my $standby = standby_node($nodes{project}, 'standby');

$nodes{project}->append_conf('postgresql.conf', "synchronous_standby_names = '*'");
$nodes{project}->reload;
install_clients();

my %programs = map {
	($_ => start_program(owned_database($nodes{$_} // $node, $_), "worker_$_.py", $parts{$_}))
} sort keys %parts;

await_output($programs{project}, qr/^# stop the standby/m);
$standby->stop;
await_output($programs{project}, qr/^# start the standby/m);
$standby->start;
await_output($programs{project}, qr/^# restart the server/m);
$nodes{project}->restart;

for my $part (sort keys %parts)
{
	my $status = end_program($programs{$part});
	my $output = output($programs{$part});

	ok($1 eq 'passed', $2) while $output =~ /^(passed|failed) (.*)/mg;
	ok($status == 0 && $output =~ /^passed/m && $output !~ /^(failed|# left out)/m,
		"$part: all has run")
	  or diag($output);
}

done_testing();
