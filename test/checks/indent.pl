#!/usr/bin/perl
# What pgindent calls as pg_bsd_indent (see indent.sh): that, with lines of 100 columns,
# and with what it does not understand put right.
use strict;
use warnings;

my $file = $ARGV[-1];
exec 'pg_bsd_indent', @ARGV if !-f $file;		# asked for its version

sub edit
{
	my ($change) = @_;

	local ($^I, @ARGV, $/) = ('', $file);
	while (<>) { $change->(); print; }
}

# It takes the braces of a compound literal for a block, so it sees a long name instead.
my @literals;
edit(sub {
	s/(\(\w+\) (\{(?:[^{}]++|(?2))*\}))/push @literals, $1; 'Q' x index("$1\n", "\n")/ge;
	# A comment of two lines that fits into one would become a block of three.
	s{^(\t+)(/\* (?!.*\*/).*)\n\t+ \*( .*\*/)$}{
		4 * length($1) + length("$2$3") <= 100 ? "$1$2$3" : $&}gme;
});

system('pg_bsd_indent', @ARGV, '-l100') == 0 or exit 1;

edit(sub {
	s/,(?=(?:\.\w|\[\w+\])[\w.\[\]]* = )/, /g;	# designated initializers
	s/(--|\+\+)\* /$1*/g;
	s/^(\w[\w ]*\w) +\*$/$1 */gm;				# a function's type
	s/QQQQQ+/shift @literals/ge;
});
