# Groups deliver entries that have left memory, as if they had not.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "stream.test_point = 'leave'\nstream.fold_size = 0\nsearch_path = 'public, stream'\n");
my $sql = sub { $node->safe_psql('postgres', $_[0]) };
my $add = sub { $sql->("SELECT count(xadd('$_[0]', fields('n', n), n || '-0')) FROM generate_series($_[1], $_[2]) n") };

# What the transaction itself removes is not to be delivered any more.
$add->('removed', 1, 250);
$sql->(q{
	SELECT xgroup_create('removed', g) FROM unnest('{deletes,trims,deletes2}'::text[]) g;
	CALL fold();
	BEGIN; SELECT xdel('removed', '5-0'); SELECT count(*) FROM xreadgroup('removed', 'deletes', 'c', count => 10); COMMIT;
	BEGIN; SELECT xtrim('removed', minid => '4-0'); SELECT count(*) FROM xreadgroup('removed', 'trims', 'c', count => 10); COMMIT;
	BEGIN; SELECT count(*) FROM xreadgroup('removed', 'deletes2', 'c', count => 10); SELECT xdel('removed', '8-0', '20-0'); COMMIT});
my $lags = q{SELECT string_agg(name || ' ' || lag, ', ' ORDER BY name), (SELECT count(*) FROM xcheck()) FROM xinfo_groups('removed')};
is($sql->($lags), 'deletes 238, deletes2 235, trims 235|0', 'lags are right after deletions and trims');
$node->stop('immediate');
$node->start;
is($sql->($lags), 'deletes 238, deletes2 235, trims 235|0', 'and after a crash');

# A session keeps the last row, which goes on when more is saved.
$sql->(q{SELECT xdeclare('row', '{"node_max_entries": 4}')});
$add->('row', 1, 13);
$sql->(q{SELECT xgroup_create('row', 'g', '8-0'); CALL fold()});
my $session = $node->background_psql('postgres');
is($session->query_safe(q{SELECT id FROM xreadgroup('row', 'g', 'c', count => 1)}), '9-0', 'an entry of a saved row');
$add->('row', 14, 21);
$sql->('CALL fold()');
for my $end ('ROLLBACK', 'COMMIT')
{
	my $got = $session->query_safe(qq{BEGIN; SELECT xgroup_create('row', 'h', '10-0');
		SELECT string_agg(id::text, ' ') FROM xreadgroup('row', 'h', 'c', count => 5); $end});
	is((split /\n/, $got)[-1], '11-0 12-0 13-0 14-0 15-0', "each entry once, $end");
}

# What is made pending by force must still be there: a claim waits for who deletes it.
$add->('force', 1, 20);
$sql->(q{SELECT xgroup_create('force', 'g', '$')});
$session->query_safe(q{BEGIN; SELECT xdel('force', '5-0')});
my $claim = background($node, q{SELECT string_agg(id::text, ' ') FROM xclaim('force', 'g', 'c', '0', '{3-0,5-0}', force => true)});
wait_for { $sql->(q{SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'}) ne '0' } 'the claim';
$session->query_safe('COMMIT');
$session->quit;
is(($claim->())[0], '3-0', 'a claim by force waits for a deletion');
$sql->('CALL fold()');
is($sql->(q{SELECT string_agg(id::text, ' ') FROM xpending('force', 'g')}), '3-0', 'and makes nothing pending that is gone');

# Where the cursor is set among such entries, the lag is counted by the next look.
$add->('middle', 1, 500);
$sql->(q{SELECT xgroup_create('middle', 'g'); CALL fold();
	BEGIN; SELECT xgroup_setid('middle', 'g', '50-0'); SELECT count(*) FROM xreadgroup('middle', 'g', 'c', count => 10); COMMIT});
is($sql->(q{SELECT lag, entries_read FROM xinfo_groups('middle')}), '440|60', 'lag and entries_read are known');
$sql->(q{SELECT count(*) FROM xclaim('middle', 'g', 'c', '0', '70-0', last_id => '100-0')});
is($sql->(q{SELECT lag FROM xinfo_groups('middle')}), '400', 'also where a claim has raised the cursor');

# Many rows without a living entry, and many gaps, cost little.
$sql->(q{SELECT count(xadd('rows', fields('v', repeat('v', 1000)))) FROM generate_series(1, 20000);
	SELECT xgroup_create('rows', 'g'), xgroup_create('rows', 'gaps', in_order => false); CALL fold()});
my $other = $node->background_psql('postgres');
$other->query_safe('BEGIN');
for (1 .. 20)
{
	$other->query_safe(q{DO $$ BEGIN FOR i IN 1..20 LOOP PERFORM count(*) FROM xreadgroup('rows', 'gaps', 'a', count => 1); END LOOP; END $$});
	$sql->(q{SELECT count(xack('rows', 'gaps', id)) FROM xreadgroup('rows', 'gaps', 'b', count => 5)});
}
$other->query_safe('ROLLBACK');
$other->quit;
$sql->(q{SELECT count(xdel('rows', id)) FROM (SELECT id FROM xrange('rows', (SELECT id FROM xrange('rows', count => 1 + 1000) ORDER BY id DESC LIMIT 1), count => 15000)) x});
is($sql->(q{SET statement_timeout = '20 s'; SELECT name, lag FROM xinfo_groups('rows') ORDER BY name}), "g|5000\ngaps|4900", 'lags among dead rows');
is($sql->(q{SET statement_timeout = '20 s'; SELECT count(*) FROM xreadgroup('rows', 'g', 'c', count => 10000)}), '5000', 'what is left is delivered');

done_testing();
