# xconsume is durable and can block; idle consumers expire in the background.
use strict;
use warnings FATAL => 'all';

use NodeTest qw(evict);
use StreamTest;
use Test::More;

# Only a synchronous commit writes the log in time.
my $node = stream_node('jobs', conf => "search_path = 'public, stream'\nwal_writer_delay = 10s\n");

sub sql
{
	my ($statement) = @_;

	return $node->safe_psql('postgres', $statement);
}

sub crash
{
	$node->stop('immediate');
	return $node->start;
}

sub blocked
{
	my ($script) = @_;
	my $session = background($node, $script);

	wait_for { sql(q{SELECT count(*) FROM pg_stat_activity
		WHERE backend_type = 'client backend' AND wait_event_type = 'Extension'}) } 'the reader';
	return $session;
}

sub consumers
{
	my ($group) = @_;

	return sql("SELECT string_agg(name, ' ') FROM xinfo_consumers('s', '$group')");
}

sql(q{SELECT xgroup_create('s', g, mkstream => true) FROM unnest('{g,forever}'::text[]) g});
my $reader = blocked(q{SELECT id FROM xconsume('s', 'g', 'done', 2, block => '0');});
sql(q{SELECT xadd('s', fields('n', n), n || '-0') FROM generate_series(1, 3000) n});
is(($reader->())[0], "1-0\n2-0", 'an add wakes a blocked read');
crash();
is(sql(q{SELECT lag, pending, acked FROM groups WHERE grp = 'g'}),
	'2998|0|2', 'its acknowledgement survives a crash');

evict($node);
is(sql(q{SELECT count(*), min(id), count(fields) FROM xjobs('s', 'g', 'waiting', NULL)}),
	'2998|3-0|2998', 'evicted jobs are listed');

sql(q{SELECT xreadgroup('s', 'g', 'owner', count => 1), xgroup_createconsumer('s', 'forever', 'c');
	SELECT xgroup_declare('s', 'g', '{"consumer_ttl": "1s"}')});
my $open = blocked(q{BEGIN; SELECT id FROM xreadgroup('s', 'g', 'done', count => 1);
	SELECT id FROM xread('go', '0', block => '0'); COMMIT;});
wait_for { consumers('g') eq 'owner' } 'expiry while a transaction uses the group';
sql(q{SELECT xadd('go', fields('n', 1))});
$open->();
is(sql(q{SELECT id, consumer FROM xpending('s', 'g')}),
	"3-0|owner\n4-0|done", 'a delivery brings its expired consumer back');

sql(q{CALL fold(); SELECT xack('s', 'g', '3-0')});
crash();
wait_for { consumers('g') ne 'done owner' } 'expiry after a restart';
is(consumers('g'), 'done', 'the policy is saved; a consumer with a pending entry stays');
is(consumers('forever'), 'c', 'so does a consumer of another group');
is(sql('SELECT * FROM xcheck()'), '', 'the stream is consistent');

my $consume = q{SELECT xadd('t', '{"a":1}', '1-0'), xgroup_create('t', 'g');
	SELECT xowner('t', 'worker'); SET ROLE worker; SELECT xconsume('t', 'g', 'c'); RESET ROLE;};
sql('CREATE ROLE worker');
is(sqlstate($node, "$consume DROP EXTENSION stream; CREATE EXTENSION stream; $consume"),
	'', 'a session finds the functions of a recreated extension');

done_testing();
