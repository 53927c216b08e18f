# DROP SUBSCRIPTION before promote(), at each step of a switchover.
use strict;
use warnings FATAL => 'all';

use Replication qw(replication_conf run_in subscribe catch_up);
use StreamTest;
use Test::More;

my $conf = replication_conf() . "search_path = 'public, stream'\n";
my $old = stream_node('old', conf => $conf);
my $node = stream_node('new', conf => $conf, extension => 0);
my $source = [ $old, 'postgres' ];

sub follower
{
	my ($name, %options) = @_;
	my $database = [ $node, $name ];

	$node->safe_psql('postgres', "CREATE DATABASE $name");
	run_in($database, 'CREATE EXTENSION stream; CALL follow()');
	subscribe($source, $database, %options);
	catch_up($source, $database);
	return $database;
}

sub messages
{
	my ($database, $sql) = @_;

	return ($node->psql($database->[1], $sql))[2];
}

run_in($source, 'CREATE PUBLICATION everything FOR ALL TABLES');
my $again = follower('again');
run_in($again, 'DROP SUBSCRIPTION again');
run_in($source, q{SELECT xadd('s', fields('n', n)) FROM generate_series(1, 100) n});
subscribe($source, $again, with => 'enabled = false');
like(messages($again, 'CALL promote()'), qr/initial copy .* has not finished/s,
	'a subscription that replaces one without rows starts afresh');
run_in($again, 'DROP SUBSCRIPTION again');
like(messages($again, 'CALL force_promote()'), qr/No subscription/, 'and so does its drop');

my ($unfenced, $behind, $fenced) = map { follower($_) } qw(unfenced behind fenced);
my $length = q{SELECT xlen('s')};

like(messages($unfenced, 'DROP SUBSCRIPTION unfenced'), qr/NOTICE: .* still a follower/,
	'dropping an enabled subscription, without a fence');
like(messages($unfenced, 'CALL promote()'), qr/ERROR: .*No fence has arrived.*force_promote/s,
	'promote() refuses');
is(run_in($unfenced, "CALL force_promote(); $length"), 100, 'force_promote() opens the streams');

run_in($behind, 'ALTER SUBSCRIPTION behind DISABLE');
wait_for { run_in($behind, q{SELECT pid FROM pg_stat_subscription WHERE subname = 'behind'}) eq '' }
'the worker to exit';
run_in($source, q{SELECT xadd('s', '{"n": 101}'); CALL fence()});
like(messages($behind, 'DROP SUBSCRIPTION behind'), qr/WARNING: .* lacks changes/,
	'dropping it too early');
like(messages($behind, 'CALL promote()'), qr/ERROR: .*Changes were missing/s, 'promote() refuses');
is(run_in($behind, "CALL force_promote(); $length"), 100, 'force_promote() gives them up');

wait_for { run_in($fenced, 'SELECT ready FROM following') eq 't' } 'the fence';
like(messages($fenced, 'CREATE ROLE other; SET ROLE other; DROP SUBSCRIPTION fenced'),
	qr/must be owner/, 'another role cannot drop it');
run_in($fenced, 'ALTER SUBSCRIPTION fenced DISABLE; DROP SUBSCRIPTION fenced');
$node->restart;
is(run_in($fenced, 'SELECT state, ready FROM following'), 'unsubscribed|t',
	'a follower that has the fence stays ready');
run_in($fenced, 'CALL promote()');
is(logical_state($node, 'fenced'), logical_state($old), 'and is promoted with everything');

done_testing();
