# Runs docs/retention.md#erasing-personal-data while a customer's entries move between its places.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('erasure',
	conf => "search_path = 'public, stream'\nmax_prepared_transactions = 1\n");
my ($erase) = recipe('Erasing entries by value', 'sql');
my $mark = unpack('H*', 'Elm Street');

sub sql
{
	my ($statement) = @_;

	return $node->safe_psql('postgres', $statement);
}

sub is_dumped
{
	my ($dump) = run_command([ 'pg_dump', $node->connstr('postgres') ]);

	return $dump =~ /Elm Street|$mark/ ? 1 : 0;
}

# Runs the recipe, and commits the prepared transaction once the recipe waits for it.
sub erases_across
{
	my ($what) = @_;

	ok(is_dumped(), "$what: a dump has the address at first");
	my $run = background($node, "SET application_name = eraser; SET lock_timeout = '1h';
		SET client_min_messages = warning; $erase");

	wait_for { sql(q{SELECT count(*) FROM pg_stat_activity
		WHERE application_name = 'eraser' AND wait_event_type IN ('Extension', 'Lock')}) } 'a wait';
	sql(q{COMMIT PREPARED 'move'});
	is(($run->())[1], '', "$what: the recipe succeeds");
	is( sql(q{SELECT fields->>'customer' FROM unnest('{tickets,tickets-dead}'::text[]) name,
		xrange(name)}), 'Bob', "$what: only the other customer is left");
	ok(!is_dumped(), "$what: no later dump has the address");
	return;
}

my $ada = q{fields('customer', 'Ada', 'address', 'Elm Street')};

sql(qq{
	SELECT xdeclare('tickets-dead');
	SELECT xgroup_declare('tickets', 'g', '{"max_deliveries": 5, "dead_letter": "tickets-dead"}');
	SELECT xadd('tickets', $ada, '1-0'), xadd('tickets', fields('customer', 'Bob'), '2-0');
	SELECT xreadgroup('tickets', 'g', 'c', count => 1);
	SELECT xnack('tickets', 'g', 'FATAL', '1-0');
	BEGIN; SELECT xreadgroup('tickets', 'g', 'c'); PREPARE TRANSACTION 'move'});
erases_across('a move to the dead-letter queue');

# The same two steps as when the entry comes due.
sql(qq{
	SELECT xadd('tickets', $ada, delay => '1 day');
	BEGIN;
	DELETE FROM delayed WHERE stream = 'tickets';
	SELECT xadd('tickets', $ada);
	PREPARE TRANSACTION 'move'});
erases_across('a move out of the delayed entries');

# The whole page.  The entry is stored beside Bob's first, so that deleting it is not enough.
sql(q{SELECT xadd('tickets', fields('email', 'Kim@example.org', 'address', 'Elm Street'))});
sql(q{CALL compact('tickets')});
ok(is_dumped(), 'a dump has the address of another customer');
is(check_page($node, 'docs/retention.md#erasing-personal-data', 'postgres'),
	3, 'all examples ran');
ok(!is_dumped(), 'deleting and compacting erases that address');

done_testing();
