# Random aggregates and searches over the stream "sales", through xrange and a foreign table.
package ColumnQueries;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';

our @EXPORT = qw(column_query column_search);

sub pick { return $_[ rand @_ ] }

my %types = (shop => 'text', n => 'int', price => 'numeric', flag => 'boolean', odd => 'text');

# %name% stands for a field, or for the entry's time.
my @keys = (
	'%shop%', 'upper(%shop%)', '%n%', '%n% % 3', '%flag%', '%odd%', q{coalesce(%shop%, '-')},
	'round(%price%)', q{date_trunc('minute', %at%)}, q{date_bin('7 s', %at%, '1970-01-01')},
	'floor(extract(epoch FROM %at%) / 30) * 30', 'extract(second FROM %at%)::int % 2',
	'%shop% || %odd%', '%n% > %price% / 10', 'CASE %n% WHEN length(%odd%) THEN %shop% END');
my @conditions = (
	q{%shop% = 'a'}, q{%shop% <> 'b'}, '%shop% IS NULL', '%n% > 4', '%n% IN (1, 2, 7)', '%flag%',
	'%price% BETWEEN 10 AND 60', '%n% IS DISTINCT FROM 3', '%n% < (SELECT 6)', q{%odd% LIKE '1%'},
	q{CASE WHEN %odd% ~ '^ ?\d{1,5}$' THEN %odd%::int > 3 END},
	'extract(second FROM %at%) < 40', q{%shop% = left(current_user, 0) || 'c'},
	q{%odd% = (SELECT '12')}, '%n% < length(current_user)', q{(%shop% = 'a' OR %n% > 8)},
	'%n% < %price%', 'extract(second FROM %at%) > %n%', '%price% = 12.5',
	'%shop% IN (%odd%, $$b$$)',
	q{CASE WHEN %odd% ~ '^\d+$' THEN %odd%::int > %n% END});
my @aggregates = (
	'count(*)', 'count(%n%)', 'sum(%n%)', 'avg(%n%)', 'sum(%price%)', 'avg(%price%)', 'max(%n%)',
	'stddev(%price%)', 'min(%shop%)', 'max(%odd%)', 'bool_or(%flag%)', 'bit_xor(%n%)', 'max(%at%)',
	'sum(%n%::float8)', 'avg(%n%::float8)', 'sum(%n%::bigint)', q{sum(%n% * interval '1 h')},
	'max(ARRAY[%n%])', 'sum(1)', 'sum(%n% * %price%)', 'max(%shop% || %price%)',
	'max(%price%::float8)', 'sum(coalesce(%n%, %price%, length(current_user)))');

# The node does not aggregate these, but returns a foreign table's rows for them.
my @others = (
	'count(DISTINCT %shop%)', 'percentile_disc(0.9) WITHIN GROUP (ORDER BY %price%)',
	'corr(%n%, %n% % 2)::numeric(4, 2)', q{string_agg(%odd%, ',' ORDER BY id)});

sub aggregate
{
	my $aggregate = rand() < 0.1 ? pick(@others) : pick(@aggregates);

	return $aggregate if rand() >= 0.2;

	# The clause comes before a cast of the result.
	my $filter = ' FILTER (WHERE ' . pick(@conditions) . ')';

	return $aggregate =~ s/(::\w+(?:\([\d, ]+\))?)?$/$filter . ($1 \/\/ '')/er;
}

# Something that is computed from a key after the aggregation.
sub over_key
{
	my ($key) = @_;

	return pick(
		"coalesce(($key)::text, '?')", "($key) IS NULL", "NOT (($key) IS NULL)",
		"label(($key)::text)", "rank() OVER (ORDER BY $key)", "sum(count(*)) OVER (ORDER BY $key)",
		"($key)::text || sum(count(%n%)) OVER (PARTITION BY $key)", "($key)::text IN (SELECT 'a')",
		'100 * count(*) / sum(count(*)) OVER ()', '(SELECT max(%n%) + 1)');
}

# The order is total, so that the first rows are always the same.
sub top
{
	my ($columns) = @_;
	my @order = (pick(1, $columns) . pick('', ' DESC'), 1 .. $columns);

	return ' ORDER BY ' . join(', ', @order) . ' LIMIT ' . pick(1, 3, 150);
}

sub spell
{
	my ($query, $foreign) = @_;

	$query =~ s/%at%/$foreign ? 'at' : 'id::timestamptz'/ge;
	return $query =~ s/%([a-z]+)%/$foreign ? $1 : "((fields->>'$1')::$types{$1})"/ger;
}

# Its rows are numbered, so that their order counts.
sub column_search
{
	my $foreign = rand() < 0.5;
	my $where = join ' AND ',
	  pick(q{%odd% LIKE '1%'}, q{%price%::text LIKE '%7.7'}, '%n% < %price%'),
	  map { pick(@conditions) } 1 .. rand 2.5;
	my $from = $foreign ? 'sales' : q{xrange('sales')};

	return spell("SELECT row_number() OVER (), id, %shop%, %odd% FROM $from WHERE $where",
		$foreign);
}

# Bounds are in seconds since 1970, up to $seconds.
sub column_query
{
	my ($seconds) = @_;
	my $foreign = rand() < 0.5;
	my @by = map { pick(@keys) } 1 .. rand 3.3;
	my @where = map { pick(@conditions) } 1 .. rand 2.5;
	my $from = $foreign ? 'sales' : q{xrange('sales')};

	push @where, '%at% >= to_timestamp(' . int(rand $seconds / 2) . ')' if rand() < 0.4;
	push @where, '%at% < to_timestamp(' . int($seconds / 2 + rand $seconds) . ')' if rand() < 0.3;
	$from .= q{ JOIN (VALUES ('a'), ('c'), ('c')) v(name) ON name = %shop%} if rand() < 0.1;

	my @columns = (@by, (map { over_key($_) } grep { rand() < 0.3 } @by),
		map { aggregate() } 0 .. rand 3);
	my @having = ('count(%price%) > 1', map { "(NOT (($_) IS NULL) OR count(*) > 30)" } @by);
	my $query = 'SELECT ' . 'DISTINCT ' x (rand() < 0.1) . join(', ', @columns) . " FROM $from";

	$query .= ' WHERE ' . join(' AND ', @where) if @where;
	$query .= ' GROUP BY ' . join(', ', 1 .. @by) if @by;
	$query .= ' HAVING ' . pick(@having) if rand() < 0.2;
	$query .= top(scalar @columns) if rand() < 0.2;
	return spell($query, $foreign);
}

1;
