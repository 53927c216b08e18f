# Subscriptions and followers for the TAP tests.  A database is given as [node, name].
package Replication;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';
use PostgreSQL::Test::Utils;
use StreamTest;

our @EXPORT_OK = qw(replication_conf run_in copy_schema subscribe wait_copied catch_up switch_over
  start_follower copy_sequences);

sub replication_conf
{
	return <<'CONF';
wal_level = logical
max_wal_senders = 16
max_replication_slots = 32
max_worker_processes = 24
max_logical_replication_workers = 10
max_sync_workers_per_subscription = 4
wal_retrieve_retry_interval = '100ms'
wal_receiver_status_interval = '1s'
CONF
}

sub run_in
{
	my ($database, $sql) = @_;

	return $database->[0]->safe_psql($database->[1], $sql);
}

# Creates the target database.
sub copy_schema
{
	my ($source, $target) = @_;
	my $file = PostgreSQL::Test::Utils::tempdir() . '/schema.sql';

	$target->[0]->safe_psql('postgres', "CREATE DATABASE $target->[1]");

	# A later major version's pg_dump can be older than the source's minor release.
	system_or_bail($source->[0]->installed_command('pg_dump'), '--schema-only', '--no-publications',
		'--no-subscriptions', "--file=$file", '--dbname', $source->[0]->connstr($source->[1]));
	run_in($target, "\\i '$file'");
	return;
}

# Options: name (default: the target's), publication (default: everything), with.
sub subscribe
{
	my ($source, $target, %opt) = @_;
	my $name = $opt{name} // $target->[1];
	my $publication = $opt{publication} // 'everything';
	my $with = $opt{with} ? "WITH ($opt{with})" : '';
	my $connection = $source->[0]->connstr . " dbname=$source->[1]";

	return run_in($target,
		"CREATE SUBSCRIPTION $name CONNECTION '$connection' PUBLICATION $publication $with");
}

sub wait_copied
{
	my ($target) = @_;
	my $unfinished = q{SELECT count(*) FROM pg_subscription_rel WHERE srsubstate <> 'r'};

	return wait_for { run_in($target, $unfinished) == 0 } 'the initial copy';
}

sub catch_up
{
	my ($source, $target) = @_;

	wait_copied($target);

	# Its commit also flushes the asynchronous ones before it.
	my $lsn = run_in($source, q{SELECT pg_logical_emit_message(true, '', '')});
	my $arrived = qq{SELECT bool_or(replay_lsn >= '$lsn') FROM pg_stat_replication
		WHERE application_name = '$target->[1]'};

	return wait_for { run_in($source, $arrived) eq 't' } 'the subscription to catch up';
}

sub switch_over
{
	my ($source, $target) = @_;

	catch_up($source, $target);
	return run_in($target, "ALTER SUBSCRIPTION $target->[1] DISABLE; CALL stream.promote();
		DROP SUBSCRIPTION $target->[1]");
}

# Publishes a database whose tables need not have keys, and prepares a new one to subscribe to it.
sub start_follower
{
	my ($source, $target) = @_;

	run_in($source, q{
		SELECT format('ALTER TABLE %s REPLICA IDENTITY FULL', oid::regclass) FROM pg_class
		WHERE relkind = 'r' AND relnamespace = 'public'::regnamespace AND NOT relhasindex \gexec
		CREATE PUBLICATION everything FOR ALL TABLES});
	copy_schema($source, $target);
	run_in($target, 'CALL stream.follow()');
	return;
}

sub copy_sequences
{
	my ($source, $target) = @_;

	return run_in($target, run_in($source, q{
		SELECT format('SELECT setval(%L, %s);', format('public.%I', sequencename), last_value)
		FROM pg_sequences WHERE schemaname = 'public' AND last_value IS NOT NULL}));
}

1;
