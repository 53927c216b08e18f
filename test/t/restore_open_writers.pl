# Streams are restored while transactions that found the database empty are creating some.  Those
# fail, however they go on, and the restored streams are unharmed.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = primary_node('main', conf => "stream.max_workers = 0\n");
my $dump = $node->basedir . '/dump';

ask($node, 'CREATE DATABASE source');
ask($node, q{CREATE EXTENSION stream; SELECT xadd('s', '{"v":"restored"}', '1-0')}, 'source');
system_or_bail('pg_dump', '-Fc', '-f', $dump, $node->connstr('source'));
my $state = logical_state($node, 'source');

sub writer { return session($node, qq{BEGIN; SELECT xadd('$_[0]', '{"v":"early"}')}) }

my $first = writer('first');
my @ends = ('COMMIT', q{PREPARE TRANSACTION 'p'});
my @writers;

# The read loads the restored streams, so each end is tried before and after a load.
for my $next (@ends, q{SELECT xlen('s')}, @ends)
{
	push @writers, [ writer($_), $_, $next ] for 's', 'new';
}

# Without stream.repair, the restore would be refused.
{
	local $ENV{PGOPTIONS} = '-c stream.repair=on';
	system_or_bail('pg_restore', '--exit-on-error', '--data-only', '-d', $node->connstr('postgres'),
		$dump);
}
is(answer($first, 'COMMIT'), '55000', 'the first commit notices the restore');
for my $writer (@writers)
{
	my ($session, $key, $next) = @$writer;

	is(answer($session, $next), '55000', "after an append to $key, $next fails");
	answer($session, 'ROLLBACK');
	$session->quit;
}
is(logical_state($node), $state, 'only the restored stream exists');
is(answer($first, q{SELECT xadd('s', '{"v":2}', '2-0'), xadd('new', '{"v":1}', '1-0')}),
	'2-0|1-0', 'a retry works, and no id is still reserved');
$first->quit;
$node->restart;
is(ask($node, q{SELECT xlen('s'), xlen('new'); SELECT * FROM xcheck()}), '2|1', 'the tables agree');

done_testing();
