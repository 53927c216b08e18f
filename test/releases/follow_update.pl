# Followers and a backup role that were set up with 0.5.0 work after the update, which adds a table.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use Replication qw(replication_conf run_in subscribe catch_up);
use ServerCopy;
use StreamTest;
use Test::More;

my $copy = ServerCopy->new;
$copy->install('0.5.0');

my $node = stream_node('main', install_path => $copy->install_path, extension => 0,
	conf => replication_conf() . "search_path = 'public, stream'\n");

sub old_database
{
	my ($name) = @_;

	$node->safe_psql('postgres', "CREATE DATABASE $name");
	$node->safe_psql($name, 'CREATE EXTENSION stream');
	return [ $node, $name ];
}

sub messages
{
	my ($database, $sql) = @_;
	my ($status, undef, $errors) = $node->psql($database->[1], $sql);

	return $status == 0 ? $errors : "failed: $errors";
}

my $source = old_database('source');
run_in($source, q{
	CREATE ROLE backup LOGIN;
	GRANT SELECT ON ALL TABLES IN SCHEMA stream TO backup;
	GRANT SELECT ON stream.delay_id TO backup;
	SELECT xadd('q', '{"n": 1}');
	CREATE PUBLICATION everything FOR ALL TABLES;
	SELECT 'CREATE PUBLICATION listed FOR TABLE ' || string_agg('stream.' || tablename, ', ')
	FROM pg_tables WHERE schemaname = 'stream' \gexec});

my %publication = (listed => 'listed', dropped => 'listed', refreshed => 'everything');
my %follower = map { $_ => old_database($_) } keys %publication;
for my $name (sort keys %follower)
{
	run_in($source, "SELECT pg_create_logical_replication_slot('$name', 'pgoutput')");
	run_in($follower{$name}, 'CALL follow()');
	subscribe($source, $follower{$name}, publication => $publication{$name},
		with => 'create_slot = off');
	catch_up($source, $follower{$name});
}

$node->stop;
$copy->install;
$node->start;
run_in($_, 'ALTER EXTENSION stream UPDATE') for values %follower, $source;
is(messages($follower{$_}, "ALTER SUBSCRIPTION $_ REFRESH PUBLICATION"), '', "$_: a refresh works")
  for qw(listed refreshed);
run_in($source, q{
	CREATE FUNCTION nothing(job) RETURNS void LANGUAGE sql AS '';
	SELECT xadd('q', '{"n": 2}'), xhandle('idle', 'g', 'nothing');
	CALL fence()});
catch_up($source, $_) for values %follower;

my $warning = qr/\A[^\n]*WARNING:  the handlers of the publisher, if it has any, were not copied/;
like(messages($follower{listed}, 'ALTER SUBSCRIPTION listed DISABLE; CALL promote()'),
	$warning, 'a publication without the new table allows promotion, with a warning');
like(messages($follower{dropped}, 'DROP SUBSCRIPTION dropped; CALL promote()'),
	$warning, 'also if the subscription is dropped first');
is(messages($follower{refreshed}, 'ALTER SUBSCRIPTION refreshed DISABLE; CALL promote()'),
	'', 'one with all tables needs no warning');
is(run_in($follower{refreshed}, 'SELECT stream, state FROM handlers'),
	'idle|off', 'and brings the handlers, turned off');
is(logical_state($node, $_), logical_state($node, 'source'), "$_: the streams are whole")
  for sort keys %follower;

$node->command_like([ 'pg_dump', '-U', 'backup', '-d', $node->connstr('source') ],
	qr/^idle\tg\tpublic\tnothing\t/m, 'the backup role dumps, handlers included');

done_testing();
