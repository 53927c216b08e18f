# A released job wakes a blocked reader, although an open producer has read past its own entry.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StreamTest;
use Test::More;
use Wakeups qw(asleep);

bound_wakeups();
my $node = primary_node('main');
my $admin = session($node, 'CREATE ROLE app; GRANT INSERT ON streams TO app');
my ($app, $consumer, $producer) = map { session($node, 'SET ROLE app') } 1 .. 3;

sub add { return "SELECT FROM xadd('q', '{\"n\": 1}', '$_[0]-0')" }

sub blocked_reader
{
	my $reader = background($node,
		q{SET ROLE app; SELECT id FROM xconsume('q', 'g', 'third', 1, block => '1 day')});

	wait_for { asleep($admin, 'q') == 1 } 'the blocked read';
	return $reader;
}

$app->query_safe(q{SELECT xgroup_create('q', 'g', mkstream => true); } . add(1));
$consumer->query_safe(q{BEGIN; SELECT FROM xconsume('q', 'g', 'first', 1)});
$producer->query_safe('BEGIN; ' . add(2));
$app->query_safe(add(3));
is($producer->query_safe(q{SELECT array(SELECT id FROM xconsume('q', 'g', 'second', 5))}),
	'{2-0,3-0}', 'the producer takes its own entry and a later one');

my $reader = blocked_reader();

$consumer->query_safe('ROLLBACK');
is(($reader->())[0], '1-0', 'the rollback of an earlier job wakes the reader');

# This entry is above the horizon, so it is not for the reader yet.
$app->query_safe(add(4));
$reader = blocked_reader();
$producer->query_safe('COMMIT');
is(($reader->())[0], '4-0', 'a reader still sleeps until the producer ends');
$_->quit for $admin, $app, $consumer, $producer;

done_testing();
