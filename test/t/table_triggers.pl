# Triggers on the extension's tables are refused, because they would miss the library's writes.
# pg_repack depends on one.  A database that already has one can still be dumped and upgraded.
use strict;
use warnings FATAL => 'all';

use NodeTest qw(ask);
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main');

sub trigger_on
{
	my ($table, $command) = @_;

	$command //= 'CREATE TRIGGER track';
	return "$command AFTER INSERT OR DELETE OR UPDATE ON stream.$table
		FOR EACH ROW EXECUTE FUNCTION track();";
}

ask($node, q{
	CREATE FUNCTION track() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
	SELECT stream.xadd_json('orders', '{"n": 1}') FROM generate_series(1, 2000);
	CALL stream.fold()});

my @tables = split /\n/,
  ask($node, "SELECT tablename FROM pg_tables WHERE schemaname = 'stream' ORDER BY 1");
is(join(' ', grep { sqlstate($node, trigger_on($_)) ne '0A000' } @tables),
	'outbox', 'only the outbox, whose triggers a subscription fires, accepts one');
like(($node->psql('postgres', trigger_on('shelf')))[2],
	qr/on table "stream.shelf".*HINT: +Run pg_repack with --exclude-extension=stream/s,
	'the error names the table and says what to do');
is(sqlstate($node, trigger_on('delay', $_)), '0A000', "refused: $_")
  for 'CREATE OR REPLACE TRIGGER guard', 'CREATE CONSTRAINT TRIGGER track',
  'SET check_function_bodies = off; CREATE TRIGGER track';
is(sqlstate($node, 'CREATE TABLE stream.mine (n int);' . trigger_on('mine')),
	'', "a user's table in the schema accepts one");
is(sqlstate($node, 'CREATE TABLE note (id bigint REFERENCES stream.catalog)'),
	'', 'foreign keys, which dumps contain, are accepted');

# pg_upgrade restores triggers into a server that it starts with -b.
$node->stop;
system_or_bail('pg_ctl', '-D', $node->data_dir, '-l', $node->logfile, '-o', '-b', 'start');
my $upgraded = sqlstate($node, trigger_on('shelf'));
system_or_bail('pg_ctl', '-D', $node->data_dir, 'stop');
$node->start;
is($upgraded, '', 'pg_upgrade can carry an existing trigger over');

my ($dump) = run_command([ 'pg_dump', $node->connstr('postgres') ]);
ask($node, 'CREATE DATABASE restored');
is(sqlstate($node, $dump, dbname => 'restored'), '', 'a dump of that database restores');
is(ask($node, "SELECT count(fields) FROM stream.xrange('orders')", 'restored'), 2000, 'whole');

done_testing();
