# A blocked reader wakes for a job that a failure or a removal has freed.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;

bound_wakeups();

my $node = stream_node('retry_wakeups', conf => "search_path = 'public, stream'\n");
my $session = $node->background_psql('postgres');

# Runs $setup on two entries of one key, and $event once a reader waits.  Returns what that reads.
sub read_after
{
	my ($setup, $event, $options) = @_;

	$session->query_safe(q{SELECT xdrop('s');
		SELECT xadd('s', fields('key', 'ada'), n || '-0') FROM generate_series(1, 2) n;
		SELECT xgroup_create('s', 'g');
		SELECT xgroup_declare('s', 'g', '{"order_key": "key", "backoff": ["1h"]}');}
		. $setup);
	my $reader = background($node,
		"SELECT id FROM xreadgroup('s', 'g', 'b', block => '0'" . ($options // '') . ');');

	wait_for { $node->safe_psql('postgres', q{SELECT count(*) FROM pg_stat_activity
		WHERE backend_type = 'client backend' AND wait_event_type = 'Extension'}) } 'the reader';
	$session->query_safe($event);
	return ($reader->())[0];
}

my $read = q{SELECT id FROM xreadgroup('s', 'g', 'a');};
my $fail = q{SELECT xnack('s', 'g', 'FAIL', '1-0');};

is(read_after($read . $fail, q{SELECT xdelex('s', '1-0', 'KEEPREF')}),
	'2-0', 'the deletion of an entry that is backing off');
is(read_after($read . q{SELECT xtrim('s', 1, refs => 'KEEPREF')},
		q{SELECT xgroup_declare('s', 'g', '{"retry": "10 ms"}')}),
	'2-0', 'the timeout of a trimmed entry');
is(read_after(q{SELECT xdel('s', '2-0');} . $read, q{SELECT xnack('s', 'g', 'FATAL', '1-0')},
		q{, claim => '1h'}),
	'1-0', 'FATAL, for a reader that claims');

my $only_attempt = q{SELECT xdel('s', '2-0'), xgroup_declare('s', 'g', '{"max_deliveries": 1}');};

for my $case ([ $read, $fail, 'xnack' ], [ "BEGIN; $read", 'ROLLBACK', 'a rollback' ])
{
	read_after($only_attempt . $case->[0], $case->[1]);
	is($session->query_safe('SELECT parked FROM groups'), 1, "$case->[2] of the last attempt");
}
$session->quit;

done_testing();
