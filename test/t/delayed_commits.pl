# Entries that become due in quick succession share commits.  A slow machine only needs fewer.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StreamTest;
use Test::More;

my $ENTRIES = 100;
my $node = primary_node('main');

ask($node, 'CREATE ROLE app; GRANT INSERT ON streams TO app');

sub sql { return ask($node, "SET ROLE app; $_[0]") }

# Each of the worker's commits writes a row to the journal, and the producer's write none.
sub commits
{
	return ask($node, 'SELECT count(DISTINCT xmin::text) FROM (SELECT xmin FROM journal_0
		UNION ALL SELECT xmin FROM journal_1) journal');
}

# An id has the time of its pass, so the ids tell how many intervals of 10 ms there were.
sub check_commits
{
	my ($key, $schedule) = @_;

	sql("SELECT xdeclare('$key')");
	my $before = commits();

	sql($schedule);
	wait_for { sql("SELECT xlen('$key')") == $ENTRIES } "the entries of $key";
	my ($intervals, $in_order) = split /\|/, sql(qq{
		SELECT ceil(extract(epoch FROM max(at) - min(due)) * 100),
			array_agg(due ORDER BY id) = array_agg(due ORDER BY due)
				AND bool_and(at > due - '1 ms'::interval)
		FROM (SELECT id, id::timestamptz AS at, (fields->>'due')::timestamptz AS due
			FROM xrange('$key')) e});
	my $commits = commits() - $before;

	ok($commits >= 1 && $commits <= $intervals + 2, "$key: at most one commit in 10 ms")
	  or diag("$commits commits in $intervals intervals");
	return is($in_order, 't', "$key: in order, and none early");
}

check_commits('planned', qq{
	SELECT count(xschedule('planned', fields('due', due), due))
	FROM generate_series(1, $ENTRIES) n,
		LATERAL (SELECT now() + (100 + n) * interval '2 ms') d(due)});

# Each of these commits asks for a pass at once, just after the last one.
check_commits('immediate', qq{
	DO \$\$ DECLARE seen streamid = '0-0'; BEGIN
		FOR n IN 1 .. $ENTRIES LOOP
			PERFORM xschedule('immediate', fields('due', now()), now());
			COMMIT;
			SELECT id INTO STRICT seen FROM xread('immediate', seen, block => '1 min');
			COMMIT;
		END LOOP;
	END \$\$});

done_testing();
