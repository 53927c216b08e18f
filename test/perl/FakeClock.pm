# A server whose clock the test sets, for its background workers too.
package FakeClock;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';
use PostgreSQL::Test::Utils;
use StreamTest;

our @EXPORT_OK = qw(clock_file set_clock with_fake_clock);

# The folder for temporary files is not known yet when this module is loaded.
my ($file, $library);

# Other programs can set the clock through this file; see test/data/clock_back.c.
sub clock_file { return $file //= PostgreSQL::Test::Utils::tempdir() . '/clock' }

# Stops the clock at this minute of a fixed day, in UTC.
sub set_clock
{
	my ($minute, $seconds) = @_;
	my $new = clock_file() . '.new';

	append_to_file($new,
		sprintf('2040-01-01 %02d:%02d:%02d', $minute / 60, $minute % 60, $seconds));
	rename($new, clock_file()) or die $!;
	return;
}

# Servers that the code starts use that clock.  Set it first.
sub with_fake_clock
{
	my ($code) = @_;

	$library //= compile_library('clock_back');
	local @ENV{qw(LD_PRELOAD CLOCK_STILL_FILE)} = ($library, clock_file());
	return $code->();
}

1;
