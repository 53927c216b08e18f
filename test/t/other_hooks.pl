# What other extensions see of our reads: the hook that audits function calls, and whole fetches.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;

my $library = compile_library('observer');
my $node = stream_node('main', conf => "search_path = 'public, stream'\n");

$node->safe_psql(
	'postgres', qq{
	CREATE FUNCTION start_audit() RETURNS void LANGUAGE C AS '$library';
	CREATE FUNCTION fetch_once(text, int) RETURNS int LANGUAGE C AS '$library';
	SELECT xgroup_declare('s', 'g');
	SELECT xadd('s', fields('n', n)) FROM generate_series(1, 11) n});

for my $call (q{xrange('s')}, q{xconsume('s', 'g', 'c', 1)}, q{xjobs('s', 'g', 'waiting')})
{
	my ($name) = $call =~ /^(\w+)/;
	my $query = "SELECT id FROM $call";

	like($node->safe_psql('postgres', "EXPLAIN $query"), qr/Custom Scan/, "our scan runs $name");
	like(($node->psql('postgres', "SELECT start_audit(); $query"))[2],
		qr/executes $name$/m, 'and calls the hook');
}

# Only PL/pgSQL fetches rows ahead of its code, so only it gets them one at a time.
my $fetch = q{fetch_once($q$SELECT id FROM xconsume('s', 'g', 'c', count => 100)$q$, 4)};
is($node->safe_psql('postgres', "SELECT $fetch"), 4, 'another language gets what it fetches');
$node->safe_psql('postgres', "DO \$\$ BEGIN ASSERT $fetch = 4; END \$\$");
is($node->safe_psql('postgres', 'SELECT waiting + retrying FROM queues'),
	2, 'also below PL/pgSQL, and the rest is released');

done_testing();
