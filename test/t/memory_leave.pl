# Entries leave memory after each fold, while groups, trims and deletions count on them.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "stream.test_point = 'leave'\nsearch_path = 'public, stream'\n");
my $sql = sub { $node->safe_psql('postgres', $_[0]) };

# Nodes of 100 entries, with free ids between: 10-0 to 1000-0, 1010-0 to 2000-0, and so on.
my $fill = sub { $sql->("SELECT count(xadd('$_[0]', fields('n', n), (10 * n) || '-0')) FROM generate_series(1, $_[1]) n") };
my $sound = sub {
	my ($stream, $n, $what) = @_;

	is($sql->("SELECT xlen('$stream'), (SELECT count(fields) FROM xrange('$stream')), (SELECT count(*) FROM xcheck())"), "$n|$n|0", $what);
};

# A group that has worked off exactly one node.
$fill->('worked', 290);
$sql->(q{
	SELECT xgroup_create('worked', 'g');
	SELECT xack('worked', 'g', array_agg(id)) FROM xreadgroup('worked', 'g', 'c', count => 100);
	CALL fold()});
is($sql->(q{SELECT nodes FROM streams}), 1, 'nodes leave that a group has yet to deliver');
is($sql->(q{SELECT count(*), min(id) FROM xreadgroup('worked', 'g', 'c', count => 1000)}), '190|1010-0', 'the group gets the others');
$sql->(q{SELECT xack('worked', 'g', array_agg(id)) FROM xpending('worked', 'g'); CALL fold()});
$sound->('worked', 290, 'no entry is lost');
is($sql->(q{SELECT xgroup_setid('worked', 'g', '500-0'); SELECT count(*), min(id) FROM xreadgroup('worked', 'g', 'c', count => 1000)}), "\n240|510-0", 'the group goes back');
is($sql->(q{SELECT id FROM xclaim('worked', 'g', 'd', '0', ARRAY['20-0']::streamid[], force => true)}), '20-0', 'and claims what it never had');

# A trim that is committed after its entries have left.
$fill->('trimmed', 350);
my $session = $node->background_psql('postgres');
$session->query_safe(q{BEGIN});
is($session->query_safe(q{SELECT xtrim('trimmed', minid => '1005-0')}), 100, 'a trim between two nodes');
$sql->('CALL fold()');
$session->query_safe('COMMIT');
$sound->('trimmed', 250, 'ends there');
$sql->('CALL fold()');
is($sql->(q{SELECT xtrim('trimmed', minid => '1105-0'), xtrim('trimmed', 135)}), '10|105', 'trims of what is away');
$sound->('trimmed', 135, 'are exact');
cmp_ok($sql->(q{SELECT xtrim('trimmed', 0, approx => true, trim_limit => 35)}), '<=', 35, 'and keep to a limit');
$node->restart;
is($sql->(q{SELECT xlen('trimmed') = count(fields) FROM xrange('trimmed')}), 't', 'a restart counts the same');

# Deletions of a transaction that others have trimmed away meanwhile.
for my $away (0, 1)
{
	$fill->("deleted$away", 300);
	$sql->('CALL fold()') if $away;
	$session = $node->background_psql('postgres');
	$session->query_safe('BEGIN');
	is($session->query_safe("SELECT xdel('deleted$away', '10-0', '20-0', '30-0', '40-0', '50-0')"), 5, 'five are deleted');
	$sql->("SELECT xadd('deleted$away', '{\"a\":1}', '5000-0', maxlen => 2)");
	is($session->query_safe("SELECT xlen('deleted$away'), xtrim('deleted$away', 10)"), '2|0', 'others have trimmed: nothing is left to trim');
	$session->query_safe('COMMIT');
	$session->quit;
	$sound->("deleted$away", 2, 'and the newest stay');
}

# A transaction removes very many of what is away, at once and one after the other.
$sql->(q{SELECT count(xadd('many', fields('n', n))) FROM generate_series(1, 60000) n; SELECT xgroup_create('many', 'g'); CALL fold()});
is($sql->(q{SET statement_timeout = '30 s'; SELECT xdel('many', VARIADIC array_agg(id)) FROM xrange('many', count => 40000)}), 40000, 'forty thousand deletions');
is($sql->(q{SET statement_timeout = '30 s';
	DO $$ BEGIN
		FOR i IN 1..1900 LOOP
			PERFORM xackdel('many', 'g', VARIADIC array_agg(id)) FROM xreadgroup('many', 'g', 'c', count => 10);
		END LOOP; END $$;
	SELECT lag, acked FROM xinfo_groups('many')}), '1000|19000', 'and nineteen hundred reads');
$sound->('many', 1000, 'the rest is there');

# A fold joins marks of what was deleted, beside what others know of the rows.
my $delete = sub {
	my ($stream, $from, $to) = @_;

	$sql->("SELECT xdel('$stream', VARIADIC array_agg((10 * n || '-0')::streamid)) FROM generate_series($from, $to) n");
	$sql->('CALL fold()');
};
$fill->('joined', 6000);
$sql->('CALL fold()');
$delete->('joined', 101, 1200);
$session = $node->background_psql('postgres');
$session->query_safe(q{BEGIN; SELECT xtrim('joined', minid => '1005-0'); ROLLBACK});
$delete->('joined', 1201, 2300);
$delete->('joined', 2301, 3400);
is($session->query_safe(q{SELECT xtrim('joined', minid => '1005-0')}), 100, 'rows are read anew when marks were joined');
$sound->('joined', 2600, 'the rest is there');

$fill->('savepoint', 6000);
$sql->('CALL fold()');
$sql->(q{SELECT xdel('savepoint', VARIADIC array_agg((10 * n || '-0')::streamid)) FROM generate_series(105, 1195) n});
$session->query_safe(q{BEGIN; SELECT xtrim('savepoint', minid => '5505-0'); SAVEPOINT a; SELECT xtrim('savepoint', minid => '12005-0')});
$sql->('CALL fold()');
$session->query_safe('ROLLBACK TO a; COMMIT');
$session->quit;
$sound->('savepoint', 4805, 'a trim before a savepoint ends where it did');

done_testing();
