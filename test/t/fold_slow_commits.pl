# Checkpoints free the journal even if a slow disk keeps a commit in progress at all times.
# But they keep a journal table to which a commit is still writing.
use strict;
use warnings FATAL => 'all';

use StandbyTest qw(pause_at);
use StreamTest;
use Test::More;

my $node = stream_node('main');
my $sql = sub { $node->safe_psql('postgres', $_[0]) };

$node->append_conf('postgresql.conf', "fsync = on\ncommit_siblings = 0");
$node->restart;
$sql->(q{CREATE TABLE sent(id stream.streamid); CREATE TABLE stop(); SELECT stream.xdeclare('s')});

my @producers = map {
	background($node, q{
		SET commit_delay = 50000;
		DO $$ BEGIN
			WHILE NOT EXISTS (TABLE stop) LOOP
				INSERT INTO sent VALUES (stream.xadd('s', '{"n": 1}'));
				COMMIT;
			END LOOP;
		END $$})
} 1 .. 3;
wait_for { $sql->('SELECT count(*) FROM sent') > 6 } 'the producers';

# A checkpoint waits for a second at most, so a stall of the real disk can still hold one back.
my $held =
  grep { $sql->('CALL stream.fold(); SELECT held_by FROM stream.folds') =~ /commit/ } 1 .. 10;
cmp_ok($held, '<=', 3, 'commits in progress do not keep the journal');

$sql->('INSERT INTO stop DEFAULT VALUES');
$_->() for @producers;
$node->stop('immediate');
$node->start;
is($sql->(q{SELECT id FROM stream.xrange('s')}),
	$sql->('SELECT id FROM sent ORDER BY id'), 'and their entries survive a crash');

# This commit has chosen its journal table.  It has no number yet, so no stream knows of it.
my $commit = pause_at($node, 'xact-sealed', q{SELECT stream.xadd('s', '{"n": "slow"}')});
is( $sql->('CALL stream.fold(); SELECT held_by FROM stream.folds'),
	'a transaction that writes to streams does not end',
	'a checkpoint gives up waiting for a writer of the journal');
my ($id) = $commit->();
$node->stop('immediate');
$node->start;
is($sql->(q{SELECT id, fields->>'n' FROM stream.xrevrange('s', count => 1)}),
	"$id|slow", 'whose entry survives a crash');

done_testing();
