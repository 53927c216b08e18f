# What frameworks do to a database whose owner is no superuser: schema dumps, restores of schema
# and data in two steps, and resets between tests.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main', extension => 0, conf => "search_path = 'public, stream'\n");
my $file = PostgreSQL::Test::Utils::tempdir() . '/dump.sql';

sub as_owner { my ($sql) = @_; return $node->safe_psql('shop', "SET ROLE app; $sql") }

sub dump_ok
{
	my ($name, $database, @options) = @_;

	return command_ok([ 'pg_dump', "--file=$file", @options, $node->connstr($database) ], $name);
}

$node->safe_psql('postgres', 'CREATE ROLE app; CREATE DATABASE shop OWNER app');
$node->safe_psql('shop', 'CREATE EXTENSION stream; GRANT INSERT ON streams TO app');
as_owner(q{
	CREATE TABLE audited(id int);
	CREATE TABLE customer(id int);
	COMMENT ON TABLE customer IS 'captured';
	CREATE TRIGGER audit AFTER INSERT ON audited FOR EACH ROW EXECUTE FUNCTION xcapture('audit');
	CREATE TRIGGER capture AFTER INSERT ON customer
		FOR EACH ROW EXECUTE FUNCTION xcapture('changes')});

my $test_case = q{
	SELECT FROM xgroup_declare('orders', 'g', '{"max_deliveries": 1, "dead_letter": "dead"}');
	SELECT FROM xadd('orders', '{"n": 1}', '1-0');
	SELECT FROM xadd('orders', '{"n": 2}', producer => 'p', iid => 'same');
	SELECT FROM xadd('orders', '{"n": 3}', delay => '1 day');
	SELECT FROM xreadgroup('orders', 'g', 'w', count => 1) r, xnack('orders', 'g', 'FATAL', r.id);
	SELECT FROM xreadgroup('orders', 'g', 'w');
	INSERT INTO customer VALUES (1), (2), (3);
	SELECT string_agg(stream || ' ' || length, ', ' ORDER BY stream) FROM streams;
	SELECT pending, (SELECT count(*) FROM delayed) FROM groups};
my $first = as_owner($test_case);

# --- schema dumps

dump_ok('the owner dumps the schema', 'shop', qw(--role=app --schema-only --no-privileges));

# --- dumps that the owner loads

my (undef, @without_streams) = split ' ', (recipe("As the database's owner", 'sh'))[0];

$node->safe_psql('template1', 'CREATE EXTENSION stream; GRANT INSERT ON streams TO app');
for my $part (qw(schema all))
{
	$node->safe_psql('postgres', "CREATE DATABASE loaded_$part OWNER app");
	dump_ok("the owner dumps $part without the extension",
		'shop', '--role=app', @without_streams, $part eq 'schema' ? '--schema-only' : ());
	$node->safe_psql("loaded_$part", "SET ROLE app; \\i '$file'");
	is($node->safe_psql("loaded_$part", q{
		SET ROLE app;
		INSERT INTO customer VALUES (4);
		SELECT count(*), xlen('changes'), obj_description('customer'::regclass) FROM customer}),
		($part eq 'all' ? 4 : 1) . '|1|captured', 'and loads it, with triggers and comments');
}

# --- dumps with the streams

my $shop = $node->connstr('shop');

like((run_command([ 'pg_dump', '--role=app', $shop ]))[1],
	qr/permission denied for table/, 'the owner gets no dump that lacks the streams unasked');
$node->safe_psql('postgres', 'GRANT pg_read_all_data TO app');
for my $format (qw(custom directory))
{
	my $dump = "$file.$format";

	system_or_bail(qw(pg_dump --role=app --format), $format, "--file=$dump", $shop);
	$node->safe_psql('postgres', "CREATE DATABASE full_$format OWNER app TEMPLATE template0");
	system_or_bail(qw(pg_restore --exit-on-error -d), $node->connstr("full_$format"), $dump);
	is(logical_state($node, "full_$format"), logical_state($node, 'shop'),
		"$format: with pg_read_all_data, its dump has them all");
	is($node->safe_psql("full_$format", "SET ROLE app; SELECT xdrop('orders')"), 't',
		'and it still owns them');
}
like((run_command([ qw(pg_restore --role=app --data-only --schema=stream --dbname),
	$node->connstr('loaded_schema'), "$file.custom" ]))[1],
	qr/permission denied for table catalog/, 'it cannot restore them itself');
$node->safe_psql('postgres', 'REVOKE pg_read_all_data FROM app');

# --- the data after the schema

sub restore_in_steps
{
	my ($name, $before, @options) = @_;

	$node->safe_psql('postgres', "CREATE DATABASE $name TEMPLATE template0");
	dump_ok("$name: schema", 'shop', '--schema-only');
	$node->safe_psql($name, "\\i '$file'");
	dump_ok("$name: data", 'shop', '--data-only', @options);
	return ($node->psql($name, "$before\n\\i '$file'"))[2];
}

my $trigger = qr/Trigger "capture" on table "customer" appends/;
like(restore_in_steps('fired', ''), qr/The oldest is "changes"\. $trigger.*--disable-triggers/s,
	'a restore that has fired a capture trigger is told which, and what to do');
as_owner('DROP TABLE audited');
like(restore_in_steps('at_once', 'BEGIN;'), qr/$trigger.*--disable-triggers/s,
	'also in a single transaction');
is(restore_in_steps('disabled', '', '--disable-triggers'), '', 'that option restores the data');
is(logical_state($node, 'disabled'), logical_state($node, 'shop'), 'exactly');

# --- resets

my ($reset) = recipe('Resetting streams between tests', 'psql');
my $statement = $reset =~ s/;\s*\z//r;

like(($node->psql('shop', $_))[2], qr/HINT: .* owner .*\Q$statement\E/, "$_: gets the recipe")
  for 'TRUNCATE stream.catalog, stream.shelf', 'DELETE FROM stream.catalog';
like($first, qr/^changes 3, dead 1, orders 2\n1\|1$/m, 'a test leaves streams and jobs behind');
as_owner($reset);
is(as_owner('SELECT (SELECT count(*) FROM streams), (SELECT count(*) FROM delayed)'), '0|0',
	'the reset removes them');
like(($node->psql('shop', "\\i '$file'"))[2], qr/DETAIL: .* all have been dropped\.$/m,
	'a restore after it is refused, and no trigger is blamed');
is(as_owner($test_case), $first, 'and the next test gets the same results');

done_testing();
