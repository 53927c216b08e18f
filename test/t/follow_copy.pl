# A physical copy that subscribes to its source follows it, or refuses its streams.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use Replication qw(replication_conf run_in);
use StandbyTest qw(standby_node replay);
use StreamTest;
use Test::More;

my $old = stream_node('old', streaming => 1,
	conf => replication_conf() . "search_path = 'public, stream'\n");
my $conninfo = $old->connstr;
my @databases = qw(sound unused changed folded late recopied filtered restarted);

$old->safe_psql('template1', q{
	CREATE EXTENSION stream;
	CREATE TABLE orders(n int);
	CREATE TABLE bill(n int);
	CREATE PUBLICATION everything FOR ALL TABLES;
	CREATE FUNCTION add(n int) RETURNS void LANGUAGE sql AS
		$$ INSERT INTO orders SELECT i FROM generate_series(1, n) i, xadd('s', fields('n', i)) $$});
for my $name (@databases)
{
	$old->safe_psql('postgres', "CREATE DATABASE $name");
	$old->safe_psql($name, q{SELECT xgroup_declare('s', 'g'), add(100)}) if $name ne 'unused';
}
my $new = standby_node($old, 'new');

sub create_slot
{
	my ($name) = @_;

	return $old->safe_psql($name, "SELECT pg_create_logical_replication_slot('$name', 'pgoutput')");
}

# Returns the messages.
sub subscribe
{
	my ($name, $copy_data) = @_;

	return ($new->psql($name, "CREATE SUBSCRIPTION $name CONNECTION '$conninfo dbname=$name'
		PUBLICATION everything WITH (create_slot = false, copy_data = $copy_data)"))[2];
}

create_slot($_) for grep { $_ ne 'late' } @databases;
replay($old, $new);
is($new->safe_psql('sound', q{SELECT xlen('s')}), 100, 'the standby has the streams in memory');
$new->promote;
$old->safe_psql('late', 'SELECT add(1)');
create_slot('late');
$new->safe_psql('changed', q{SELECT xadd('s', '{"n": 0}', delay => '1 day')});
$new->safe_psql('folded', 'CALL fold()');

for my $name (qw(sound unused))
{
	my $rows = $name eq 'sound' ? 150 : 50;

	like(subscribe($name, 'false'), qr/WARNING: .* is now a follower/, "$name: the copy follows");
	$old->safe_psql($name, q{
		SELECT xgroup_declare('s', 'g');
		INSERT INTO bill SELECT (fields->>'n')::int FROM xconsume('s', 'g', 'w', count => 100);
		CALL fold(); SELECT add(50); CALL fence()});
	is(sqlstate($new, q{SELECT xlen('s')}, dbname => $name), '55000', 'it serves no streams yet');
	wait_for { $new->safe_psql($name, 'SELECT ready FROM following') eq 't' } 'the fence';
	is($new->safe_psql($name, 'TABLE subscriptions'), "$name|t|f", 'and discards nothing');
	$new->safe_psql($name, "ALTER SUBSCRIPTION $name DISABLE; CALL promote()");
	is( $new->safe_psql($name,
			q{SELECT (SELECT count(*) FROM orders), xlen('s'), waiting FROM queues}),
		"$rows|$rows|50", 'after the promotion, streams and tables agree');
	is(logical_state($new, $name), logical_state($old, $name), 'and the servers do');
}

sub becomes_stale
{
	my ($name, $copy_data, $reason) = @_;

	like(subscribe($name, $copy_data), qr/WARNING: .* stale copy.*$reason/s, "$name: a stale copy");
	like(($new->psql($name, q{SELECT xlen('s')}))[2], qr/stale copy.*HINT.*force_promote/s,
		'which refuses its streams');
	return;
}

becomes_stale('changed', 'false', 'changed or checkpointed');
becomes_stale('folded', 'false', 'changed or checkpointed');
becomes_stale('late', 'false', 'slot starts after');
becomes_stale('recopied', 'true', 'copy_data = true');
$old->safe_psql('filtered', q{ALTER PUBLICATION everything SET (publish = 'insert')});
becomes_stale('filtered', 'false', 'leaves out rows, columns or kinds');
$new->safe_psql($_, "DROP SUBSCRIPTION $_") for qw(folded late recopied filtered);
$new->restart;
becomes_stale('restarted', 'false', 'since the last restart');

$old->safe_psql('changed', 'SELECT add(1)');
ok((wait_for { $new->safe_psql('changed', 'SELECT count(*) FROM orders') == 101 } 'the order'),
	'the tables of a stale copy still receive changes');
is($new->safe_psql('changed', 'SELECT state, ready, discards FROM following, subscriptions'),
	'stale|f|t', 'the views say what it is');
is(sqlstate($new, 'CALL promote()', dbname => 'changed'), '55000', 'it cannot be promoted');
is( $new->safe_psql('changed', q{
		CALL force_promote(); ALTER SUBSCRIPTION changed REFRESH PUBLICATION; SELECT xlen('s')}),
	100, 'unless by force, with the streams as they were');

# Its streams are its own, although the cluster is a copy.
$new->safe_psql('postgres', 'CREATE DATABASE own');
$old->safe_psql('postgres', 'CREATE DATABASE own');
$_->safe_psql('own', 'SELECT add(3)') for $old, $new;
create_slot('own');
like(subscribe('own', 'false'), qr/WARNING: .* discards the streams/, 'another database is warned');
is($new->safe_psql('own', q{SELECT xlen('s'), discards FROM subscriptions}), '3|t',
	'and keeps its streams');

done_testing();
