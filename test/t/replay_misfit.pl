# A journal row is intact, but builds on one that is lost.  A primary and a standby refuse that
# stream alone, and keep its rows for a repair.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use PostgreSQL::Test::Utils;
use StandbyTest;
use StreamTest;
use Test::More;

my $primary = primary_node('primary', conf => "stream.max_workers = 0\n");
my $newest = 'num = (SELECT max(num) FROM journal_0)';

ask($primary, qq{
	SELECT xadd('s', '{"n":1}');
	SELECT xgroup_create('s', 'g');
	CREATE TABLE lost AS SELECT * FROM journal_0 WHERE $newest;
	BEGIN;
	SELECT xadd('before', '{"n":1}');
	SELECT xadd('s', '{"n":2}');
	SELECT count(*) FROM xreadgroup('s', 'g', 'c', count => 1);
	SELECT xadd('after', '{"n":1}');
	COMMIT});
my $row = ask($primary, "SELECT ctid FROM journal_0 WHERE $newest");
my $detail = qq{Row $row of table "stream.journal_0": a change set does not fit the stream.};

ask($primary, q{SELECT xadd('s', '{"n":3}'), xadd('after', '{"n":2}')});
my $state = logical_state($primary);

ask($primary, 'SET stream.repair = on; DELETE FROM journal_0 WHERE num = (SELECT num FROM lost)');
$primary->restart;
my $standby = standby_node($primary, 'standby');

for my $node ($primary, $standby)
{
	my $name = $node->name;

	is(sqlstate($node, q{SELECT xrange('s')}), 'XX001', "$name: the stream is refused");
	like(slurp_file($node->logfile), qr/XX001 LOG:  stored stream "s" is corrupt\n.*\Q$detail\E/,
		"$name: the log names the row");
	is(ask($node, q{SELECT xlen('before'), xlen('after')}), '1|2',
		"$name: the row's other streams are complete");
}
is(sqlstate($primary, q{SELECT xadd('s', '{"n":4}')}), 'XX001', 'appends are refused too');
is(ask($primary, 'SELECT DISTINCT key FROM xcheck()'), 's', 'xcheck names the stream');
like(ask($primary, 'CALL fold(); SELECT held_by FROM folds'), qr/corrupt/,
	'a checkpoint keeps the journal');

ask($primary, 'SET stream.repair = on; INSERT INTO journal_0 SELECT * FROM lost');
replay($primary, $standby);
for my $node ($standby, $primary)
{
	$node->restart;
	is(logical_state($node), $state, $node->name . ': with the lost row, everything loads');
}

done_testing();
