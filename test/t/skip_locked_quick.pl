# One query for each outcome beside SKIP LOCKED.  skip_locked.pl tries all shapes and plans.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "search_path = 'public, stream'\n");
my $holder = $node->background_psql('postgres');

$node->safe_psql('postgres', 'CREATE TABLE account AS SELECT n FROM generate_series(1, 5) n');
$holder->query_safe('BEGIN; SELECT FROM account WHERE n IN (2, 5) FOR UPDATE');

# Runs the query on five new jobs, one for each account.  Returns the SQLSTATE or the warning, and
# the jobs that are left as first attempts.
sub outcome
{
	my ($query) = @_;

	$node->safe_psql('postgres', q{
		SELECT xdrop('jobs'), xgroup_declare('jobs', 'g');
		SELECT xadd('jobs', fields('n', n)) FROM generate_series(1, 5) n});
	my (undef, undef, $messages) = $node->psql('postgres', qq{
		\\set VERBOSITY verbose
		WITH j AS MATERIALIZED (SELECT id, (fields->>'n')::int AS n
			FROM xconsume('jobs', 'g', 'w', count => 5)),
		l AS MATERIALIZED (SELECT n FROM account WHERE n IN (SELECT n FROM j)
			FOR UPDATE SKIP LOCKED)
		$query});
	my $left = $node->safe_psql('postgres', q{SELECT string_agg(fields->>'n', ',' ORDER BY id)
		FROM xreadgroup('jobs', 'g', 'next') WHERE deliveries = 0});

	return "$1 $left" if $messages =~ /ERROR:  (\w{5})/;
	return $messages =~ /WARNING: .* may not have used/ ? "warned $left" : "ok $left";
}

my $release = q{SELECT xnack('jobs', 'g', 'SILENT', id) FROM j WHERE n NOT IN (TABLE l)};

is(outcome('TABLE l'), '0A000 1,2,3,4,5', 'a query that would lose the skipped jobs is refused');
is(outcome($release), 'ok 2,5', 'one that releases them is accepted');
is(outcome("$release AND n < 4"), 'warned 2', 'the commit warns if too few are released');

$holder->quit;
done_testing();
