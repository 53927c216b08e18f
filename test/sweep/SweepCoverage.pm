# Checks that the size sweep has a row for every function and port command that takes a list.
package SweepCoverage;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';
use RedisPort;
use Sweep qw(sql sql_text port_commands);
use SweepCalls qw(@CALLS %EXEMPT_FUNCTIONS %EXEMPT_COMMANDS);
use Test::More;

our @EXPORT = qw(check_coverage);

# The functions with a list or a count among their arguments that no row calls.  The server resolves
# the rows' queries and records their dependencies, so each overload needs its own row.
sub missing_functions
{
	my $case = { key => 'key', size => 1, ids => ['1-0'] };
	my @statements = map { split /;|\\gset/, sql_text($case, $_->{sql} // '') } @CALLS;
	my $queries = join(';', grep { /^\s*(SELECT|WITH)/ && !/:'|(FROM|INTO) key\b/ } @statements);
	my $procedures = join(',', map { /^\s*CALL (\w+)/ } @statements);

	return split /\n/, sql(qq{
		BEGIN;
		CREATE PROCEDURE all_rows() BEGIN ATOMIC $queries; END;
		SELECT p.oid::regprocedure FROM pg_proc p
		JOIN pg_depend e ON (e.classid, e.objid, e.deptype) = (p.tableoid, p.oid, 'e')
			AND e.refobjid = (SELECT oid FROM pg_extension WHERE extname = 'stream')
		WHERE (provariadic <> 0 OR 'count' = ANY (proargnames[:pronargs]) OR EXISTS (
				SELECT FROM pg_type t WHERE t.oid = ANY (proargtypes)
				AND (typcategory = 'A' OR typname IN ('streamids', 'anyarray'))))
			AND NOT (prokind = 'p' AND proname = ANY ('{$procedures}'))
			AND NOT EXISTS (SELECT FROM pg_depend d WHERE d.objid = 'all_rows'::regproc
				AND (d.refclassid, d.refobjid) = (p.tableoid, p.oid))
		ORDER BY proname;
		ROLLBACK});
}

# The commands with a variable number of arguments that no row sends.
sub missing_commands
{
	my ($port) = @_;
	my %arity = RedisPort->login($port)->call('COMMAND') =~ /\*10\r\n\$\d+\r\n(\S+)\r\n:(-?\d+)/g;
	my %known;

	cmp_ok($arity{'xinfo|stream'}, '<', 0, 'the command table has subcommands and arities');
	$known{ lc $_ } = 1 for map { /^(.*)\|/ } keys %arity;
	for my $call (grep { $_->{port} } @CALLS)
	{
		$known{dump} = 1 if $call->{port} =~ /:dump/;
		for my $words (port_commands($call))
		{
			my ($name, $subcommand) = map { lc } grep { $_ ne 'n*' } @$words, '';

			@known{ $name, "$name|$subcommand" } = (1, 1);
		}
	}
	return map { uc } grep { $arity{$_} < 0 && !$known{$_} } sort keys %arity;
}

sub check_coverage
{
	my ($port) = @_;

	is(join(' ', missing_functions()), join(' ', sort keys %EXEMPT_FUNCTIONS),
		'every function that takes a list or a count is in the sweep');
	is(join(' ', missing_commands($port)), join(' ', sort keys %EXEMPT_COMMANDS),
		'so is every port command with a variable number of arguments');
	return;
}

1;
