# A join with a function that consumes sees the rows that committed with the job, also while another
# session's PREPARE TRANSACTION is listed twice in each snapshot.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StreamTest;
use Test::More;

# A commit of background work would make the snapshots differ in xmax.
my $node = primary_node('main', conf => q{
	stream.max_workers = 0
	max_prepared_transactions = 1
	synchronous_standby_names = 'absent'
	synchronous_commit = local
});

ask($node, q{
	CREATE TABLE orders (n int); CREATE TABLE shipped (n int); CREATE TABLE other ();
	CREATE FUNCTION next_order() RETURNS SETOF int LANGUAGE plpgsql AS $$ BEGIN
		PERFORM pg_advisory_xact_lock_shared(1);
		RETURN QUERY SELECT (fields->>'n')::int FROM xconsume('orders', 'shipping', 'w', 100);
	END $$;
	CREATE FUNCTION one_order() RETURNS int LANGUAGE sql AS 'SELECT next_order()';
	CREATE FUNCTION look_up(wanted int) RETURNS int LANGUAGE plpgsql STABLE AS $$ BEGIN
		RETURN (SELECT n FROM orders WHERE n = wanted);
	END $$;
	SELECT xqueue('orders', 'shipping')});

my ($gate, $producer) = (session($node), session($node));

# Between the statement's snapshot and its read, the order commits and the PREPARE begins.
sub shipments
{
	my ($n, $ship) = @_;
	my $stranger = background($node, q{
		BEGIN; SET LOCAL synchronous_commit = on; INSERT INTO other DEFAULT VALUES;
		SELECT pg_advisory_lock_shared(2), pg_advisory_unlock_shared(2);
		PREPARE TRANSACTION 'stranger'; ROLLBACK PREPARED 'stranger'});

	wait_for { ask($node, 'SELECT count(*) FROM pg_locks WHERE NOT granted') } 'the stranger';
	answer($producer,
		"BEGIN; INSERT INTO orders VALUES ($n); SELECT xadd('orders', fields('n', $n))");
	answer($gate, 'INSERT INTO other DEFAULT VALUES; SELECT pg_advisory_lock(1)');

	my $worker = background($node, $ship);

	wait_for { ask($node, 'SELECT count(*) FROM pg_locks WHERE NOT granted') == 2 } 'the worker';
	answer($producer, 'COMMIT');
	answer($gate, 'SELECT pg_advisory_unlock(2)');

	my $preparing = q{FROM pg_stat_activity WHERE wait_event = 'SyncRep'};

	wait_for { ask($node, "SELECT count(*) $preparing") } 'the PREPARE';
	answer($gate, 'SELECT pg_advisory_unlock(1)');
	$worker->();
	ask($node, "SELECT pg_cancel_backend(pid) $preparing");
	$stranger->();
	return ask($node, "$ship; SELECT count(*) FROM shipped WHERE n = $n");
}

my @statements = (
	'INSERT INTO shipped SELECT n FROM next_order() job (n) JOIN orders USING (n)',
	'DO $$ DECLARE n int := look_up(one_order()); BEGIN INSERT INTO shipped VALUES (n); END $$');

for my $n (keys @statements)
{
	answer($gate, 'SELECT pg_advisory_lock(2)');
	is(shipments($n, $statements[$n]), 1, "shipped once: $statements[$n]");
}
$_->quit for $gate, $producer;

done_testing();
