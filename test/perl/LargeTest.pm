# What the tests of large transactions share.  With 8 MB of memory, 12,000 entries of 1 kB are one.
package LargeTest;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';
use NodeTest;
use StandbyTest;
use StreamTest;
use Test::More;

our @EXPORT = qw(large_schema is_exact is_exact_after_crash temp_files);

# add() appends entries and records them in the table "kept".  Role app may use both.
sub large_schema
{
	my ($node) = @_;

	return ask($node, q{
		DO $$ BEGIN CREATE ROLE app; EXCEPTION WHEN duplicate_object THEN END $$;
		GRANT INSERT ON streams TO app;
		CREATE TABLE kept (key text, id streamid, n int, size int);
		GRANT ALL ON kept TO app;
		CREATE FUNCTION body(n int, size int) RETURNS text IMMUTABLE
			RETURN n::text || repeat('0123456789', size / 10);
		CREATE FUNCTION add(key text, entries int DEFAULT 12000, size int DEFAULT 1000)
		RETURNS void LANGUAGE sql AS $$
			INSERT INTO kept
			SELECT $1, xadd($1, fields('n', n, 'k', n % 7, 'v', body(n, $3))), n, $3
			FROM generate_series(1, $2) n
		$$;
		CREATE FUNCTION differences(key text) RETURNS bigint LANGUAGE sql AS $$
			SELECT count(*) + abs(xlen($1) - (SELECT count(*) FROM kept k WHERE k.key = $1))
			FROM (SELECT * FROM kept k WHERE k.key = $1) k FULL JOIN xrange($1) s USING (id)
			WHERE (s.fields->>'v' = body(n, size)) IS NOT TRUE
		$$});
}

# The stream has the entries of the table, and is sound.
sub is_exact
{
	my ($node, $key, $length, $what) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	return is(
		ask($node, "SELECT xlen('$key'), differences('$key'); SELECT * FROM xcheck('$key')"),
		"$length|0", $what);
}

sub is_exact_after_crash
{
	my ($node) = @_;
	my $state = logical_state($node);
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	replay($node);
	$node->stop('immediate');
	$node->start;
	is(logical_state($node), $state, 'crash recovery gives the same streams and groups');
	return is(ask($node, 'SELECT * FROM xcheck()'), '', 'and they are sound');
}

sub temp_files
{
	my ($node) = @_;

	return ask($node, 'SELECT count(*) FROM pg_ls_tmpdir()');
}

1;
