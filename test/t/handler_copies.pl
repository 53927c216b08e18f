# Handlers in physical copies of a server.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main', streaming => 1, archiving => 1);

sub sql { my ($server, $text) = @_; return $server->safe_psql('postgres', $text) }

sub until_true
{
	my ($server, $query) = @_;
	return wait_for { sql($server, $query) eq 't' } $query;
}

# Adds a job for both groups, waits until "new" has done it, and describes "old".
sub old_handler
{
	my ($server) = @_;
	my $id = sql($server, q{SELECT stream.xadd('q', '{"n": 1}')});

	until_true($server, "SELECT count(*) = 1 FROM seen WHERE id = '$id' AND grp = 'new'");
	until_true($server,
		"SELECT state = 'off' OR EXISTS (SELECT FROM seen WHERE id = '$id' AND grp = 'old')
		FROM stream.handlers WHERE grp = 'old'");
	return sql($server,
		"SELECT state = 'off', (SELECT count(*) FROM seen WHERE id = '$id' AND grp = 'old')
		FROM stream.handlers WHERE grp = 'old'");
}

sub copy_of
{
	my ($source, $name, %options) = @_;
	my $copy = PostgreSQL::Test::Cluster->new($name);

	$copy->init_from_backup($source, 'backup', %options);
	$copy->append_conf('postgresql.conf', 'archive_mode = off');
	return $copy;
}

my ($RUNS, $OFF) = ('f|1', 't|0');

sql($node, q{
	CREATE TABLE seen(id stream.streamid, grp text);
	CREATE FUNCTION note(job stream.job) RETURNS void LANGUAGE sql AS
		'INSERT INTO seen VALUES (job.id, job.grp)';
	SELECT stream.xhandle('q', g, 'note') FROM unnest('{old,new}'::text[]) g});
$node->backup('backup');
my $wal = sql($node, 'SELECT pg_walfile_name(pg_create_restore_point($$point$$))');
sql($node, 'SELECT pg_switch_wal()');
until_true($node, "SELECT last_archived_wal >= '$wal' FROM pg_stat_archiver");

my $standby = copy_of($node, 'standby', has_streaming => 1);
$standby->start;
$standby->promote;
is(old_handler($standby), $RUNS, 'handlers run after a failover');
$standby->stop;

my $target = copy_of($node, 'target', has_restoring => 1);
$target->append_conf('postgresql.conf',
	"recovery_target_name = 'point'\nrecovery_target_action = promote");
my $archive = copy_of($node, 'archive', has_restoring => 1, standby => 0);
my $plain = copy_of($node, 'plain');

# The first start runs no background work, so only the file can tell the second.
for my $copy ($target, $archive, $plain)
{
	my $name = $copy->name;

	$copy->append_conf('postgresql.conf', 'stream.max_workers = 0');
	$copy->start;
	until_true($copy, 'SELECT NOT pg_is_in_recovery()');
	is(sql($copy, 'SELECT DISTINCT state FROM stream.handlers'), 'off', "$name: a restore is off");
	sql($copy, q{SELECT stream.xhandle('q', 'new', 'note')});
	$copy->append_conf('postgresql.conf', 'stream.max_workers = 3');
	$copy->restart;
	is(old_handler($copy), $OFF, "$name: after a restart, only what was declared again runs");
	$copy->stop if $copy != $plain;
}

$plain->backup('backup');
my $successor = copy_of($plain, 'successor', has_streaming => 1);
$successor->start;
$successor->promote;
is(old_handler($successor), $OFF, 'the same holds after a failover of a restored server');
$successor->stop;

until_true($plain, q{SELECT database = 0 FROM stream.handler WHERE grp = 'old'});
$plain->stop;
my $upgraded = stream_node('upgraded', extension => 0);
my $bin = $plain->config_data('--bindir');
$upgraded->stop;
system_or_bail('pg_upgrade', '--no-sync', '--link', '-b', $bin, '-B', $bin, '-d', $plain->data_dir,
	'-D', $upgraded->data_dir, '-s', $upgraded->host, '-p', $plain->port, '-P', $upgraded->port);
$upgraded->start;
is(old_handler($upgraded), $OFF, 'and after pg_upgrade');
$upgraded->stop;

done_testing();
