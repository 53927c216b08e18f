# The roles of docs/security.md can do what their comments say, and no other role's work.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "search_path = 'public, stream'");

sub as { return $node->safe_psql('postgres', $_[1], extra_params => [ '-U', $_[0] ]) }
sub refused { return is(sqlstate($node, "SET ROLE $_[0]; $_[1]"), '42501', "$_[0] may not: $_[1]") }

$node->safe_psql('postgres', (recipe('Roles for a queue', 'pgsql'))[0]);
is(as('service', q{SELECT xqueue('orders', 'billing')}), 'f', 'the owner declares it again');

as('producer', qq{SELECT xadd_json('orders', '{"customer": $_}')}) for 1 .. 4;
as('producer', q{SELECT xadd_json('orders', '{"customer": 5}', delay => '1 day')});
is(as('producer', q{SELECT xexists('orders')}), 't', "a producer passes the libraries' check");

is(as('worker', q{SELECT xqueue('orders', 'billing')}), 'f', 'a worker may declare it at startup');
as('worker', q{
	SELECT xjoin('orders', 'billing', 'w');
	SELECT xnack('orders', 'billing', 'FATAL', id) FROM xreadgroup('orders', 'billing', 'w');
	SELECT FROM xconsume('orders', 'billing', 'w')});
is(as('dashboard', 'SELECT dead, delayed FROM queues'), '4|1', 'its reads move dead jobs');
is(as('dashboard', 'SELECT reason FROM health'), 'dead jobs', 'which the dashboard sees');

my $job = q{FROM xjobs('orders', 'billing') WHERE fields->>'customer' =};
is(as('support', qq{
		SELECT xrun('orders', 'billing', id) $job '1';
		SELECT xcancel('orders', 'billing', id) $job '2';
		SELECT xcancel('orders', 'billing', id) $job '5';
		SELECT count(xreplace('orders', 'billing', id, '{"customer": 6}')) $job '3'}),
	"1\n1\n1\n1", 'support redrives, cancels and corrects');
as('support', q{CALL erase('orders', '{customer}', '4')});
is(as('support', q{SELECT xlen('orders-dead')}), 0, 'and erases');
is(as('worker', q{SELECT count(*) FROM xconsume('orders', 'billing', 'w', count => 9)}),
	2, 'the worker gets the remaining jobs');

$node->safe_psql('postgres', 'GRANT CREATE ON SCHEMA public TO service');
as('service', q{
	CREATE FUNCTION ignore(job job) RETURNS void LANGUAGE sql AS '';
	SELECT xhandle('orders', 'billing', 'ignore')});
is(as('service', 'SELECT count(*) FROM handlers'), 1, 'the owner declares a handler');

refused('producer', q{SELECT xrange('orders')});
refused('worker', q{SELECT xadd_json('orders', '{}')});
refused('worker', q{SELECT xrange('orders-dead')});
refused('support', q{SELECT xdrop('orders')});
refused('dashboard', q{SELECT xrange('orders')});

done_testing();
