# DDL that would break the extension's tables is refused, and other DDL is not.  Triggers are in
# table_triggers.pl, and tables that were altered under 0.13.0 in ../releases/added_column.pl.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StandbyTest;
use StreamTest;
use Test::More;

my $node = primary_node('main');
my $admin = session($node, 'SET client_min_messages = error');
my $add = q{SELECT count(xadd('log', fields('n', n, 'text', repeat('ab', 40))))
	FROM generate_series(1, 500) n};

# The SQLSTATE of some statements, which are rolled back.
sub outcome
{
	my ($sql) = @_;
	my $answer = answer($admin, "BEGIN; $sql");

	answer($admin, 'ROLLBACK');
	return $answer =~ /^[0-9A-Z]{5}$/ ? $answer : 'ok';
}

ask($node, "$add; CALL fold(); CREATE ROLE app");
my @tables = split /\n/,
  ask($node, q{SELECT tablename FROM pg_tables WHERE schemaname = 'stream' ORDER BY 1});

# --- columns ---

for my $column ('row_id bigint GENERATED ALWAYS AS IDENTITY', 'changed_at timestamptz')
{
	is(join(' ', grep { outcome("ALTER TABLE stream.$_ ADD $column") ne '0A000' } @tables),
		'', "no table accepts $column");
}
like(($node->psql('postgres', 'ALTER TABLE privilege ADD row_id serial PRIMARY KEY'))[2],
	qr/table "stream.privilege".*HINT: +Leave schema "stream" out/s, 'the error says what to do');
is(outcome($_), '0A000', "refused: $_")
  for 'ALTER TABLE catalog ALTER node_max_bytes TYPE numeric',
  'ALTER TABLE catalog ALTER name TYPE text COLLATE "C"',
  'ALTER TABLE handler ALTER grp TYPE text COLLATE "POSIX"',
  'ALTER TABLE state DROP crc',
  'ALTER TABLE state DROP crc, ADD crc integer',
  'ALTER TABLE state ALTER bytes SET STORAGE EXTENDED',
  'CREATE TABLE audited (); ALTER TABLE shelf INHERIT audited; ALTER TABLE audited ADD at date';
is(outcome($_), 'ok', "allowed: $_")
  for 'ALTER TABLE catalog ADD COLUMN IF NOT EXISTS name text',
  'ALTER TABLE shelf ALTER bytes SET STORAGE EXTENDED, ALTER crc SET STATISTICS 10',
  'ALTER TABLE state SET (fillfactor = 90), REPLICA IDENTITY FULL, OWNER TO app',
  'ALTER TABLE privilege ADD PRIMARY KEY (stream_id, grantee)',
  'CREATE TABLE stream.mine (n int); ALTER TABLE mine ADD m int, ALTER n TYPE bigint';

# --- indexes ---

my @accepting = grep { outcome("CREATE INDEX ON stream.$_ ((1))") ne '0A000' } @tables;

is("@accepting", 'delay encoding fence follower in_use journal_0 journal_1 journal_dump outbox',
	'some tables accept an expression index');
is(sqlstate($node, $_), '0A000', "refused: $_")
  for 'ALTER TABLE catalog ADD EXCLUDE (lower(name) WITH =)',
  'CREATE INDEX CONCURRENTLY ON catalog (lower(name))';
is(outcome('CREATE TABLE stream.mine (n int); CREATE INDEX ON mine (abs(n))'),
	'ok', "a user's table in the schema accepts one");
my $partial = 'CREATE INDEX ON state (stream_id) WHERE piece > 0';

is(outcome($partial), 'ok', 'a partial index is allowed');

# A server with assertions stops when CatalogTupleInsert meets a partial index.
ask($node, $partial) if ask($node, 'SHOW debug_assertions') eq 'off';
ask($node, "CREATE INDEX ON stream.$_ ((1))") for @accepting;
ask($node, qq{SELECT xadd('log', '{"n": 1}', delay => '1 day'); $add; CALL fold(); $add});
for my $table (@accepting)
{
	my $index = "${table}_expr_idx";

	is(outcome("CLUSTER stream.$table USING $index"), $table eq 'delay' ? 'ok' : '0A000',
		"CLUSTER cannot lose the rows that $index lacks");
}
is(outcome($_), 'ok', "allowed: $_")
  for 'CLUSTER state USING state_pkey', 'CLUSTER pg_class USING pg_class_oid_index';
ask($node, "ALTER TABLE journal_$_ CLUSTER ON journal_${_}_expr_idx") for 0, 1;
is(sqlstate($node, 'CLUSTER'), '0A000', 'an index that is already marked is refused too');
ask($node, 'VACUUM FULL journal_0, journal_1');
$admin->quit;
$node->restart;
is(ask($node, q{SELECT count(fields) FROM xrange('log')}), 1500, 'these indexes do no harm');
$admin = session($node, 'SET client_min_messages = error');

# --- the schema ---

is(outcome('ALTER SCHEMA stream RENAME TO queues'), '0A000', 'the schema keeps its name');
is(outcome('DROP EXTENSION stream; ALTER SCHEMA stream RENAME TO queues'),
	'ok', 'for as long as it has the extension');

# --- tables that have been altered nevertheless ---

my %writes = (
	catalog => q{SELECT xdeclare('new'); COMMIT},
	default_privilege => q{SELECT xgrant_default('SELECT', 'app')},
	handler => q{SELECT xhandle('log', 'g', NULL)},
	privilege => q{SELECT xgrant('log', 'SELECT', 'app'); COMMIT},
	prepared => q{SELECT xadd('log', '{"n": 1}'); PREPARE TRANSACTION 'p'});

is(outcome("SET LOCAL stream.repair = on; ALTER TABLE stream.$_ ADD extra text; $writes{$_}"),
	'55000', "a write to $_ with an added column fails")
  for sort keys %writes;
is( outcome(q{SET LOCAL stream.repair = on; ALTER TABLE catalog ALTER node_max_bytes TYPE numeric;
		SELECT xdeclare('new'); COMMIT}),
	'55000', 'so does one with a changed column');
$admin->quit;

my $standby = standby_node($node, 'standby');

replay($node, $standby);
is(ask($standby, q{SELECT xlen('log')}), 1500, 'a standby has the streams');
ask($node, 'SET stream.repair = on;
	ALTER TABLE state ADD row_id bigint GENERATED ALWAYS AS IDENTITY');
replay($node, $standby);
is(sqlstate($standby, q{SELECT xlen('log')}), '55000', 'and refuses them after such a change');
is(sqlstate($node, 'CALL fold()'), '55000', 'as a checkpoint does');

done_testing();
