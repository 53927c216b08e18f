# The Python library with Django 6, FastAPI, OpenTelemetry and Sentry, installed from its wheel.
# STREAM_PYTHON comes from "test/conda-python.sh frameworks", so no test may be left out.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;
use Workers qw(install_clients owned_database start_program output end_program);

# Each program, and a text that selects among its tests.
my %parts = (guides => '', tasks => '', lifecycle => '', rollbacks => 'atomic');
my $node = stream_node('frameworks');

install_clients();

my %programs = map { ($_ => start_program(owned_database($node, $_), "worker_$_.py", $parts{$_})) }
  sort keys %parts;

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
