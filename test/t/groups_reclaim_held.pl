# xreclaim_all passes over what an open transaction has to itself, and does the
# rest: nobody has to set a limit for it.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('reclaim_held', conf => "statement_timeout = '10 s'\n");
$node->safe_psql('postgres', 'ALTER DATABASE postgres SET search_path = public, stream');

sub sql
{
	return $node->safe_psql('postgres', $_[0]);
}

# Three streams with an abandoned entry each; that of b is to become a dead letter.
sub begin_again
{
	sql(q{SELECT xdrop(k) FROM unnest('{a,b,c,b-dead}'::text[]) k});
	sql(q{SELECT xdeclare('b-dead'), xadd('b-dead', fields('n', 0))});
	sql(qq{
		SELECT xadd('$_', fields('n', 1), '1-0'), xgroup_create('$_', 'g'),
			xgroup_declare('$_', 'g', '{"retry": "1 h"}');
		SELECT id FROM xreadgroup('$_', 'g', 'x');
		SELECT id FROM xclaim('$_', 'g', 'x', '0', '1-0', idle => '2 h', justid => true)}) for 'a' .. 'c';
	sql(q{SELECT xgroup_declare('b', 'g', '{"max_deliveries": 1, "dead_letter": "b-dead"}')});
	return;
}

my $all = 'SELECT key, released, dead FROM xreclaim_all() ORDER BY key';

for my $held (
	q{xgroup_declare('b', 'g', '{"retry": "2 h"}')},
	q{xgroup_setid('b', 'g', '0')}, q{xgroup_delconsumer('b', 'g', 'x')},
	q{xsetid('b', '9-0')}, q{xdrop('b')}, q{xrename('b', 'b2')}, q{xsetid('b-dead', '9999999999999-0')}, q{xdrop('b-dead')})
{
	begin_again();
	my $holder = $node->background_psql('postgres', timeout => 60);
	$holder->query_safe('BEGIN');
	$holder->query_safe("SELECT $held");
	my ($status, $out, $err) = $node->psql('postgres', "SET client_min_messages = warning; $all; SHOW lock_timeout");
	is($out, "a|1|0\nc|1|0\n0", "$held by another: the others are reclaimed") or diag($err);
	like($err, qr/^\S* ?WARNING:  consumer group "g" of stream "b" was not reclaimed/m, 'and this one is named');
	$holder->query_safe('ROLLBACK');
	$holder->quit;
	is(sql($all), "a|0|0\nb|0|1\nc|0|0", 'it is when he is gone') or diag(sql(q{SELECT * FROM xpending('b', 'g')}));
}

done_testing();
