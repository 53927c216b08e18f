# A follower refuses a publication that filters the extension's tables.
use strict;
use warnings FATAL => 'all';

use Replication qw(replication_conf run_in subscribe catch_up switch_over);
use StreamTest;
use Test::More;

my $conf = replication_conf() . "search_path = 'public, stream'\n";
my $old = stream_node('old', conf => $conf);
my $node = stream_node('new', conf => $conf, extension => 0);
my $source = [ $old, 'postgres' ];
my $connection = "CONNECTION '" . $old->connstr . " dbname=postgres'";

sub follower
{
	my ($name) = @_;

	$node->safe_psql('postgres', "CREATE DATABASE $name");
	$node->safe_psql($name, 'CREATE EXTENSION stream; CALL follow(); CREATE TABLE orders (n int)');
	return [ $node, $name ];
}

sub messages
{
	my ($database, $sql) = @_;

	return ($node->psql($database->[1], "\\set VERBOSITY verbose\n$sql"))[2];
}

sub filters
{
	my ($table) = @_;

	return qr/leaves out rows, columns or kinds of changes of table "stream\.$table"/;
}

my $others = 'catalog, privilege, default_privilege, journal_0, journal_1, shelf, state, prepared,
	redis_keys, stream.encoding, fence';
run_in($source, qq{
	CREATE TABLE orders (n int PRIMARY KEY);
	SELECT xadd('s', '{"n": 1}'), xadd('s', '{"n": 2}', delay => '1 day');
	CREATE PUBLICATION no_insert FOR ALL TABLES WITH (publish = 'update, delete');
	CREATE PUBLICATION no_update FOR TABLES IN SCHEMA stream WITH (publish = 'insert, delete');
	CREATE PUBLICATION no_delete FOR ALL TABLES WITH (publish = 'insert, update, truncate');
	CREATE PUBLICATION some_tables FOR TABLE $others;
	CREATE PUBLICATION some_rows FOR TABLE $others, delay WHERE (stream_id = 7);
	CREATE PUBLICATION some_columns FOR TABLE $others, delay (id, due, stream_id, fields);
	CREATE PUBLICATION "it's enough" FOR TABLE $others, delay, orders WHERE (n > 0)
		WITH (publish = 'insert, update, delete')});

# --- when it subscribes ---

my $copy = follower('copy');
for my $case (
	[ 'no_insert', 'catalog' ],
	[ 'no_update', 'catalog' ],
	[ 'no_delete', 'catalog' ],
	[ 'some_tables', 'delay' ],
	[ 'some_rows', 'delay' ],
	[ 'some_columns', 'delay' ],
	[ 'some_rows, no_delete', 'delay' ])
{
	my ($publication, $table) = @$case;
	my $filter = filters($table);

	like(messages($copy, "CREATE SUBSCRIPTION copy $connection PUBLICATION $publication"),
		qr/ERROR:  55000: a follower needs all changes.*$filter/s, "refused: $publication");
}
is(run_in($source, 'SELECT count(*) FROM pg_replication_slots'), 0, 'no slot is left behind');

run_in($source, q{
	DROP PUBLICATION some_rows, some_columns;
	SELECT pg_create_logical_replication_slot('copy', 'pgoutput')});
subscribe($source, $copy, publication => 'no_delete', with => 'connect = false');
run_in($copy, 'ALTER SUBSCRIPTION copy ENABLE');
like(messages($copy, 'ALTER SUBSCRIPTION copy REFRESH PUBLICATION'), filters('catalog'),
	'so is the refresh of a subscription that was created without connecting');
run_in($copy, 'DROP SUBSCRIPTION copy');

subscribe($source, $copy, publication => q{"it's enough"});
catch_up($source, $copy);
like(messages($copy, 'ALTER SUBSCRIPTION copy SET PUBLICATION no_update WITH (refresh = false)'),
	filters('catalog'), 'and a change of the publication');
run_in($copy, 'ALTER SUBSCRIPTION copy SET PUBLICATION no_update, no_delete');
switch_over($source, $copy);
is(logical_state($node, 'copy'), logical_state($old),
	'publications add up, truncations are not needed, and other tables may be filtered');

$node->safe_psql('postgres', 'CREATE EXTENSION stream');
subscribe($source, [ $node, 'postgres' ], publication => 'no_update', with => 'enabled = false');
is($node->safe_psql('postgres', 'SELECT discards FROM subscriptions'), 't',
	'an ordinary subscriber may filter');

# --- when the publication changes later ---

run_in($source, "CREATE PUBLICATION everything FOR ALL TABLES;
	CREATE PUBLICATION listed FOR TABLE $others, delay");
my ($altered, $dropped, $removed) = map { follower($_) } qw(altered dropped removed);
subscribe($source, $_) for $altered, $dropped;
subscribe($source, $removed, publication => 'listed');
catch_up($source, $_) for $altered, $dropped, $removed;
run_in($source, q{
	ALTER PUBLICATION everything SET (publish = 'insert, update');
	ALTER PUBLICATION listed DROP TABLE delay;
	DELETE FROM delayed;
	CALL fence()});
catch_up($source, $_) for $altered, $dropped, $removed;

like(messages($removed, 'ALTER SUBSCRIPTION removed DISABLE; CALL promote()'), filters('delay'),
	'promote() refuses a publication that has lost a table');
like(messages($altered, 'ALTER SUBSCRIPTION altered DISABLE; CALL promote()'), filters('catalog'),
	'or has begun to filter');
like(messages($dropped, 'DROP SUBSCRIPTION dropped'), filters('catalog'), 'a drop warns');
like(messages($dropped, 'CALL promote()'), qr/55000.*Changes were missing/s, 'promote() refuses');

run_in($source, q{ALTER PUBLICATION everything SET (publish = 'insert, update, delete')});
like(messages($altered, 'CALL promote()'), qr/55000.*has left out changes/s,
	'correcting the publication comes too late');
is(run_in($altered, 'SELECT ready FROM following'), 'f', 'as the view says');
like(messages($altered, 'DROP SUBSCRIPTION altered; CALL promote()'),
	qr/55000.*Changes were missing/s, 'and dropping the subscription does not help');
is(run_in($altered, 'CALL force_promote(); SELECT count(*) FROM delayed'), 1,
	'force_promote() opens the streams, with the entry that the publisher has cancelled');

done_testing();
