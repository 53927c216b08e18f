# Runs the browser scenarios in test/console.
package ConsoleTest;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';
use IPC::Run ();
use JSON::PP ();
use PostgreSQL::Test::Utils;
use Test::More;

our @EXPORT_OK = qw(require_browser run_scenarios);

my $folder = "$ENV{STREAM_TREE}/test/console";

# Ubuntu's Chromium is a snap, which does not run in a container.  CI must have a browser.
sub require_browser
{
	return if $ENV{CI};
	my ($failure) = run_command([ 'node', '-e', q{
		require(process.argv[1]).startBrowser()
			.then((browser) => browser.close(), (error) => console.log(error.message))},
		"$folder/harness.cjs" ]);

	$failure =~ s/\n.*//s;
	plan skip_all => "the console's tests need Chromium (or set CHROMIUM): $failure" if $failure;
	return;
}

# Each scenario of the program is one test.  The PG… variables name the database.
sub run_scenarios
{
	my ($program) = @_;
	my ($out, $err);

	ok(IPC::Run::run([ 'node', "$folder/$program" ], '>', \$out, '2>', \$err), 'all scenarios ran')
	  or diag($err);
	is($_->{error}, undef, $_->{name}) for map { JSON::PP->new->decode($_) } split /\n/, $out;
	return;
}

1;
