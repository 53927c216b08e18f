# Entries that are too large for a value, for a dump or for the result of xinfo_stream, are refused.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use Test::More;

my $node = primary_node('main', conf => "stream.memory = '512MB'\n");

# Selects from one row whose column "large" has this size.  The planner would copy a constant.
sub error_of
{
	my ($megabytes, $select, $then) = @_;
	my (undef, undef, $error) = $node->psql('postgres', qq{\\set VERBOSITY verbose
		BEGIN;
		SELECT $select FROM (SELECT repeat(repeat('x', 1024 * 1024), n) AS large
			FROM generate_series($megabytes, $megabytes) n) s;} . ($then // ''));

	return $error;
}

# With only text arguments, the server would refuse their array first.
like(error_of(1023, q{fields('n', 1, 'a', repeat('x', 1024 * 1024), 'b', large) IS NULL}),
	qr/54000: fields of an entry are too large\nDETAIL:  They can have 10737\d{5} bytes/,
	'fields of 1 GB together');

like(error_of(511, q{xadd('s', fields(1, large))}),
	qr/54000: entry is too large\n.*limit is 511 MB/, 'an entry that pg_dump could not write');
like( error_of(150, q{xschedule('s', fields(1, repeat(repeat(chr(1), 1024), length(large) / 1024)),
		now() + '1 day')}),
	qr/54000: delayed entry is too large/, 'a delayed one whose escapes would be too long');

# The only entry is both the first and the last.
like(error_of(128, q{xadd('s', fields(1, large))}, q{SELECT xinfo_stream('s') IS NULL}),
	qr/54000: result of xinfo_stream\(\) would exceed 256 MB\n.*\nHINT:  Use the view/,
	'xinfo_stream of an entry of 128 MB');

done_testing();
