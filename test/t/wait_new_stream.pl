# A stream is created after a blocking reader has looked for it, and before that reader waits.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StreamTest;
use Test::More;

bound_wakeups();

# The deadlock timer of the test point's wait would wake the reader too.
my $node = primary_node('main', conf => "deadlock_timeout = '1h'\n");

sub await_reader
{
	my ($type) = @_;
	my $waits = qq{SELECT count(*) FROM pg_stat_activity
		WHERE wait_event_type = '$type' AND application_name = 'reader'};

	return wait_for { ask($node, $waits) == 1 } "a wait of type $type";
}

my $gate = session($node, 'SELECT pg_advisory_lock(0)');
my $reader = background($node, q{
	SET application_name = reader \;
	SET stream.test_point = 'pause:wait-no-stream' \;
	SELECT fields->>'n' FROM xread('events', '0', block => '1 hour')});

await_reader('Lock');
ask($node, q{SELECT xdeclare('events')});
$gate->quit;
await_reader('Extension');
ask($node, q{SELECT xadd('events', '{"n": 7}')});
is(($reader->())[0], 7, 'the first append wakes the reader');

done_testing();
