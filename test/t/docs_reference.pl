# docs/reference has each function and view, with its arguments as they are.  Its examples
# answer as shown, and its first sentences are the comments in the database.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main');
my $page = join '', map { slurp_file("$ENV{STREAM_TREE}/$_") }
  qw(docs/reference/functions.md docs/reference/views.md docs/internals/libraries.md);
my %section = $page =~ /^###? (\S+)\n\n(.*?)(?=^#|\z)/msg;

cmp_ok(check_page($node, 'docs/reference/functions.md', 'postgres'), '>=', 15, 'the page has examples');
is($node->safe_psql('postgres', q{SELECT count(*), stream.xlen('attic') FROM sensor}),
	'0|1', 'a stream outlives the row that names it');
check_page($node, 'docs/internals/libraries.md', 'postgres');

my ($common) = $page =~ /^(\| to \| call \|\n.*?)\n\n/ms;
like($section{$_}, qr/^```sql$/m, "$_ has an example") for $common =~ /\[`(\w+)`\]/g;

sub first_sentence
{
	my ($text) = @_;

	$text =~ s/\n(?!\n)/ /g;
	return $text =~ /^(.*?\.)(?:\s|$)/ ? $1 =~ s/`//gr : '';
}

# The text that the page has for arguments: without casts, in one line.
my $functions = $node->safe_psql('postgres', q{
	SET search_path = stream;
	SELECT p.proname, coalesce(obj_description(p.oid, 'pg_proc'), ''),
		replace(p.proname || '(' || regexp_replace(regexp_replace(pg_get_function_arguments(p.oid),
			'::[a-z]+( with time zone)?(\[\])?', '', 'g'), '\mIN ', '', 'g') || ')' ||
			coalesce(' → ' || pg_get_function_result(p.oid), ''), 'timestamp with time zone', 'timestamptz')
	FROM pg_proc p
	WHERE pronamespace = 'stream'::regnamespace AND proname !~ '_support$' AND
		(proname ~ '^(x|pack_|unpack_)' OR proname IN ('fields', 'fields_from', 'field_bytes', 'channel', 'fold', 'erase', 'upkeep', 'follow', 'promote', 'force_promote', 'fence', 'unfence', 'last_change'))
	ORDER BY 1, 3});
for (split /\n/, $functions)
{
	my ($name, $comment, $signature) = split /\|/;
	my $section = ($section{$name} || '') =~ s/\n +/ /gr;

	ok(index($section, $signature) >= 0, "the page has $name as it is") or diag($signature);
	is($comment, first_sentence($section{$name} || ''), "and psql says the same of $name");
}

my $columns = $node->safe_psql('postgres', q{
	SELECT c.relname, a.attname, coalesce(col_description(c.oid, a.attnum), ''), coalesce(obj_description(c.oid, 'pg_class'), '')
	FROM pg_class c JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0
	WHERE c.relnamespace = 'stream'::regnamespace AND c.relkind = 'v' AND c.relname <> 'append' ORDER BY 1, a.attnum});
my %views;
for (split /\n/, $columns)
{
	my ($view, $column, $comment, $about) = split /\|/;

	is($about, ($section{"stream.$view"} || '') =~ s/\n\n.*//sr =~ tr/\n`/ /dr,
		"the page has the view $view") unless $views{$view}++;
	like(($section{"stream.$view"} || '') =~ s/`//gr, qr/^\| \Q$column\E \| \Q$comment\E \|$/m, "$view.$column");
}
is($node->safe_psql('postgres', q{
	SELECT string_agg(p.proname, ' ') FROM pg_proc p JOIN pg_depend d ON d.objid = p.oid AND d.deptype = 'e' AND d.refobjid = (SELECT oid FROM pg_extension WHERE extname = 'stream')
	WHERE obj_description(p.oid, 'pg_proc') IS NULL}), '', 'every function has a comment');

my $configuration = slurp_file("$ENV{STREAM_TREE}/docs/configuration.md");
for my $name (split /\n/, $node->safe_psql('postgres', q{SELECT name FROM pg_settings WHERE name LIKE 'stream.%'}))
{
	ok(index($configuration, "\n| `$name` |") >= 0, "the setting $name is documented");
}

done_testing();
