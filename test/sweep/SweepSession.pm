# A psql that stays connected, since the sweep runs too many scripts to start one for each.
package SweepSession;

use strict;
use warnings FATAL => 'all';

use IPC::Open3 qw(open3);
use PostgreSQL::Test::Utils;

my $script = PostgreSQL::Test::Utils::tempdir() . '/script.sql';
my $end = "end of script\n";

sub new
{
	my ($class, $connstr) = @_;
	my $pid = open3(my $in, my $out, undef,
		'psql', '-XAtq', '-v', 'ON_ERROR_STOP=1', '-v', 'VERBOSITY=verbose', '-d', $connstr);

	return bless { pid => $pid, in => $in, out => $out }, $class;
}

# Returns the output of a script, warnings included.  An error dies, and ends the session.
sub run
{
	my ($self, $sql) = @_;
	my $output = '';

	# Through a file, so that a long script and a long result cannot block each other.
	open(my $file, '>', $script) or die "could not write $script: $!";
	print $file "$sql;\n";
	close($file) or die "could not write $script: $!";
	syswrite($self->{in}, "\\i '$script'\n\\echo $end");

	until (length($output) >= length($end) && substr($output, -length($end)) eq $end)
	{
		sysread($self->{out}, $output, 1 << 18, length($output))
		  or die 'psql ended: ' . substr($output, -1000) . "\n";
	}
	return substr($output, 0, -length($end)) =~ s/\A\n+|\n+\z//gr;
}

sub DESTROY
{
	my ($self) = @_;

	local ($?, $!);
	close($self->{in});
	waitpid($self->{pid}, 0);
	return;
}

1;
