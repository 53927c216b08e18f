# A commit that waits for a standby that does not come holds up nobody else:
# neither who reads entries or a group, nor who looks at the views.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main', streaming => 1, conf => "synchronous_commit = local\nsynchronous_standby_names = 'nobody'\n");
$node->safe_psql('postgres', q{
	SELECT stream.xgroup_create('s', 'g', mkstream => true), stream.xgroup_create('s', 'h'),
		stream.xgroup_create('moved', 'g', mkstream => true);
	SELECT count(stream.xadd(k, stream.fields('n', n), (n || '-0')::stream.streamid)) FROM unnest('{s,moved}'::text[]) k, generate_series(1, 6) n});

# What a statement gives, or how it ends: nothing here may take long.
sub quick
{
	my ($sql, %opt) = @_;
	my ($status, $out, $err) = $node->psql('postgres', join("\n", '\set VERBOSITY sqlstate',
		"SET synchronous_commit = " . ($opt{commit} || 'local') . ';', "SET statement_timeout = '10s';", $sql));

	return $err eq '' ? $out : $err;
}

sub hang
{
	my ($sql) = @_;
	my $run = background($node, "SET synchronous_commit = on;\n$sql");

	wait_for { $node->safe_psql('postgres', q{SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'}) }
		'a commit that waits';
	return $run;
}

# Nobody sees the entry of this one, so nobody need wait for it.
my $adds = hang(q{SELECT max(id) FROM (SELECT stream.xadd(k, '{"n":7}', '7-0') AS id FROM unnest('{s,moved}'::text[]) k) a});
is(quick(q{SELECT stream.xlen('s')}), 6, 'entries are counted beside a commit that hangs');
is(quick(q{SELECT id FROM stream.xreadgroup('s', 'g', 'a', count => 2)}), "1-0\n2-0", 'a consumer reads');

# The delivery has committed and lies in the queue behind the other.
is(quick(q{SELECT stream.xlen('s')}), 6, 'entries are counted once a consumer has read');
is(quick(q{SELECT count(fields) FROM stream.xrange('s')}), 6, 'and read by range');
is(quick(q{SELECT count(*) FROM stream.xread('s', '0')}), 6, 'and by cursor');
is(quick(q{SELECT id FROM stream.xreadgroup('s', 'g', 'b', count => 2)}), "3-0\n4-0", 'another consumer gets the next ones');
is(quick(q{SELECT id FROM stream.xreadgroup('s', 'h', 'b', count => 1)}), '1-0', 'another group has its own');
is(quick(q{SELECT id FROM stream.xreadgroup('s', 'g', 'c', count => 1)}, commit => 'on'), '5-0',
	'a first delivery waits for no standby');
is(quick(q{SELECT count(*) > 0 FROM stream.activity WHERE state = 'committing'}), 't', 'stream.activity shows who commits');
is(quick(q{SELECT length FROM stream.streams WHERE stream = 's'}), 6, 'stream.streams answers');
is(quick(q{SELECT count(*) FROM stream.groups}), 3, 'stream.groups does');
is(quick(q{SELECT count(*) >= 0 FROM stream.consumers}), 't', 'stream.consumers does');
is(quick(q{SELECT count(*) >= 0 FROM stream.pending}), 't', 'stream.pending does');
is(quick(q{SELECT count(*) FROM stream.grants}), 0, 'stream.grants does');

is(quick(q{SELECT stream.xgroup_create('s', 'new')}), 't', 'a group is made');

# What has moved a group's cursor is no delivery in flight: it is waited for.
$node->safe_psql('postgres', q{SELECT stream.xclaim('moved', 'g', 'b', '0', '{3-0}', force => true, last_id => '4-0')});
my $moved = background($node, q{SELECT id FROM stream.xreadgroup('moved', 'g', 'b', count => 1)});
wait_for { $node->safe_psql('postgres', q{SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'}) == 1 }
	'a consumer that waits';

# What has committed behind it is seen by those who look, so entries wait; the
# views show what there is.
is(quick(q{SELECT stream.xadd('s', '{"n":8}') IS NOT NULL}), 't', 'a producer goes on');
is(quick(q{SELECT length FROM stream.streams WHERE stream = 's'}), 6, 'stream.streams shows what is merged');
is(quick(q{SELECT count(*) > 0 FROM stream.activity}), 't', 'stream.activity answers all the same');
is(quick(q{SELECT count(*) FROM stream.groups}), 3, 'and stream.groups');

# Who asks for what has been done to groups is told the truth, so he waits.
my @asked = map { background($node, "SELECT id FROM $_") }
	(q{stream.xreadgroup('s', 'new', 'a', count => 1)}, q{stream.xreadgroup('s', 'g', 'a', '0')}, q{stream.xpending('s', 'h')});
wait_for { $node->safe_psql('postgres', q{SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'}) == 4 }
	'four who wait';

# Once the standby is not asked for any more all is as it was committed.
$node->append_conf('postgresql.conf', "synchronous_standby_names = ''");
$node->reload;
my ($out, $err) = $adds->();
is("$out$err", '7-0', 'the commit ends');
is(join('', $moved->()), '5-0', 'a consumer reads after the cursor that another has moved');
is(join('', $asked[0]->()), '1-0', 'the new group is read');
is(join('', $asked[1]->()), "1-0\n2-0", 'a consumer is given again what it has pending');
is(join('', $asked[2]->()), '1-0', 'and what is pending is told');
is(quick(q{SELECT length FROM stream.streams WHERE stream = 's'}), 8, 'a view shows what has just been committed');
is(quick(q{SELECT id, consumer FROM stream.xpending('s', 'g')}), "1-0|a\n2-0|a\n3-0|b\n4-0|b\n5-0|c", 'and each entry has its consumer');

done_testing();
