# The Python library beside slow logins, a full executor, a limit on threads and hung callbacks, and
# with host names, pipelines, Django's time zone and gevent.  The tests are in test/drivers.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;
use Workers qw(install_clients owned_database start_program output end_program);

my @parts = qw(stalls hosts pipeline models gevent);
my $node = stream_node('python_stalls',
	conf => "listen_addresses = '127.0.0.1'\ntimezone = 'Europe/Berlin'\nmax_connections = 100");

install_clients();

my %programs = map { ($_ => start_program(owned_database($node, $_), "worker_$_.py")) } @parts;

# Debian 12's Django is too old for psycopg 3.  The stage "python" must leave nothing out.
my $bad = $ENV{STREAM_PYTHON} ? qr/^(failed|# left out)/m : qr/^failed/m;

for my $part (@parts)
{
	my $status = end_program($programs{$part});
	my $output = output($programs{$part});

	ok($1 eq 'passed', $2) while $output =~ /^(passed|failed) (.*)/mg;
	ok($status == 0 && $output =~ /^(passed|# left out)/m && $output !~ $bad, "$part: all has run")
	  or diag($output);
}

done_testing();
