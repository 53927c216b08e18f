# The extension's objects in a form that two databases can be compared by.
package ExtensionCatalog;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';
use PostgreSQL::Test::Utils;

our @EXPORT_OK = qw(catalog);

# A dump for pg_upgrade has each member of an extension with its comment, privileges and initial
# privileges.  OIDs and transaction ids are removed.  The rows of the tables come last.
sub catalog
{
	my ($node, $dbname) = @_;
	my ($dump) = run_command(
		[ 'pg_dump', '--binary-upgrade', '--schema-only', '-d', $node->connstr($dbname) ]);

	$dump =~ s/^$_.*\n//mg
	  for '-- For binary upgrade, must preserve', 'SELECT pg_catalog\.binary_upgrade_set_next_',
	  'SET relfrozenxid = ', q{WHERE oid = '\d+';}, '\\\\(un)?restrict ';
	$dump =~ s/\n{2,}/\n/g;
	my $extension = $node->safe_psql(
		$dbname, q{
		SELECT extversion, extrelocatable, extowner::regrole, extnamespace::regnamespace
		FROM pg_extension WHERE extname = 'stream';
		SELECT t::regclass, c FROM pg_extension, unnest(extconfig, extcondition) u(t, c)
		WHERE extname = 'stream' ORDER BY t::regclass::text;
		SELECT format('SELECT %L, t::text FROM %1$s t ORDER BY 2', oid::regclass) FROM pg_class
		WHERE relnamespace = 'stream'::regnamespace AND relkind = 'r' ORDER BY relname \gexec});

	return [ sort(grep { !/; Type: EXTENSION;/ } split(/^(?=--\n-- Name: )/m, $dump)), $extension ];
}

1;
