# A scan of the extension's tables finds a row whose update commits meanwhile.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StandbyTest qw(pause_at);
use StreamTest;
use Test::More;

my $node = primary_node('main');

# With this index, no update is heap-only, as on a full page.
ask($node, q{
	CREATE INDEX ON catalog (name, owner);
	CREATE ROLE first; CREATE ROLE second; CREATE ROLE reader;
	SELECT count(xadd('events', fields('n', n))) FROM generate_series(1, 500) n});

# After a drop, a checkpoint deletes the rows of all streams that the catalog lacks.
for my $update (q{SELECT xrename('events', 'archive')}, q{SELECT xowner('archive', 'first')},
	'REASSIGN OWNED BY first TO second')
{
	ask($node, q{SELECT xadd('dropped', '{"n": 1}'); CALL fold(); SELECT xdrop('dropped')});

	my $rows = ask($node, 'SELECT count(*) FROM shelf');
	my $checkpoint = pause_at($node, 'latest-catalog', 'CALL fold()');

	ask($node, $update);
	is(($checkpoint->())[1], '', "a checkpoint ends beside $update");
	is(ask($node, "SELECT count(*) > 0 AND count(*) = $rows FROM shelf"), 't', 'keeps the entries');
	is(ask($node, 'SELECT count(DISTINCT stream_id) FROM state WHERE stream_id > 0'),
		1, 'and deletes only the dropped stream');
}
$node->restart;
is(ask($node, q{SELECT count(fields) FROM xrange('archive')}), 500, 'a load finds them all');

# The new version of the second row takes the place of the first, which the scan has passed.
ask($node, q{
	SELECT xgrant_default('SELECT', 'second', 'first');
	SELECT xgrant_default('SELECT', 'reader', 'first');
	SELECT xrevoke_default('SELECT', 'second', 'first');
	VACUUM default_privilege});
my $drop = pause_at($node, 'latest-default_privilege', 'DROP OWNED BY reader');

ask($node, q{SELECT xgrant_default('INSERT', 'reader', 'first')});
is(($drop->())[1], '', 'DROP OWNED ends beside a change of default privileges');
is(ask($node, 'SELECT count(*) FROM default_privilege'), 0, 'and revokes them');

done_testing();
