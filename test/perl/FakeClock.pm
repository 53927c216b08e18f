# A server whose clock the test sets.
package FakeClock;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';
use PostgreSQL::Test::Utils;

our @EXPORT_OK = qw(no_workers set_clock with_fake_clock);

my ($library) = glob('/usr/lib/*/faketime/libfaketime.so.1');
die 'libfaketime is missing: test/setup.sh test' unless defined $library;

# The folder for temporary files is not known yet when this module is loaded.
my $file;

# Stops the clock at this minute of a fixed day.
sub set_clock
{
	my ($minute, $seconds) = @_;

	$file //= PostgreSQL::Test::Utils::tempdir() . '/clock';
	append_to_file("$file.new",
		sprintf('2040-01-01 %02d:%02d:%02d', $minute / 60, $minute % 60, $seconds));
	rename("$file.new", $file) or die $!;
	return;
}

# A setting for tests of a group's progress.  A background worker can apply another session's
# commit, and would date it by the real clock.
sub no_workers { return "stream.max_workers = 0\n" }

# Servers that the code starts use that clock.  Set it first.
sub with_fake_clock
{
	my ($code) = @_;

	local @ENV{qw(LD_PRELOAD FAKETIME_TIMESTAMP_FILE)} = ($library, $file);
	local @ENV{qw(FAKETIME_NO_CACHE FAKETIME_DONT_FAKE_MONOTONIC)} = (1, 1);

	# Background workers can escape the fake clock, and a standby's must see the same file times.
	local $ENV{NO_FAKE_STAT} = 1;
	return $code->();
}

1;
