# Reading a file, for scripts that run without PostgreSQL's test modules.
package Slurp;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';

our @EXPORT_OK = qw(slurp);

sub slurp
{
	my ($path) = @_;

	open(my $in, '<', $path) or die "$path: $!\n";
	my $text = do { local $/ = undef; <$in> };
	close($in);
	return $text;
}

1;
