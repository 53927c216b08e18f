# Runs test/twins/twins.py, which starts its own servers.
package Twins;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';
use PostgreSQL::Test::Utils;
use Test::More;

our @EXPORT = qw(twins_ok);

# One test.  Returns the program's output.
sub twins_ok
{
	my ($name, @options) = @_;
	my ($bindir) = grep { -x "$_/postgres" } split /:/, $ENV{PATH};
	my @program = ('/usr/bin/python3', "$ENV{STREAM_TREE}/test/twins/twins.py");
	my ($out, $err) = run_command([ @program, '--bindir', $bindir, @options ]);

	is($?, 0, $name) ? note($out) : diag("$out\n$err");
	return $out;
}

1;
