# Moves a database to another server with the commands of docs/following.md and docs/backup.md.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use Replication qw(replication_conf);
use StreamTest;
use Test::More;

my $old = stream_node('old', conf => replication_conf(), extension => 0);
my $new = stream_node('new', conf => replication_conf(), extension => 0);
my %port = (old => $old->port, new => $new->port);
my $dir = PostgreSQL::Test::Utils::tempdir();
my $ADD = q{SELECT stream.xadd('orders', '{"amount": 12}')};
my $STATE = q{
	SELECT * FROM stream.xrange('orders');
	SELECT id, consumer FROM stream.pending;
	TABLE stream.grants};

sub shell
{
	my ($node, $commands) = @_;

	local @ENV{qw(PGHOST PGPORT PSQLRC)} = ($node->host, $node->port, '/dev/null');
	return system_or_bail('sh', '-ec', "cd '$dir'; $commands");
}

$old->safe_psql('postgres', 'CREATE DATABASE shop; CREATE ROLE app');
$old->safe_psql('shop', qq{
	CREATE EXTENSION stream;
	$ADD;
	SELECT stream.xgroup_declare('orders', 'billing'), stream.xgrant('orders', 'INSERT', 'app');
	SELECT id FROM stream.xreadgroup('orders', 'billing', 'worker-1')});

my ($dump, $restore) = split /\n/, (recipe('Dump and restore', 'sh'))[0];
my $dumped = $old->safe_psql('shop', $STATE);

shell($old, $dump);

my ($publish, $follow) = recipe('Starting to follow', 'pgsql');
my ($fence, $ready, $promote) = recipe('Switching over', 'pgsql');

shell($old, (recipe('Starting to follow', 'sh'))[0] =~ s/-h (old|new)/-p $port{$1}/gr);
$old->safe_psql('shop', $publish);
$new->safe_psql('shop', $follow =~ s/host=old/$old->connstr/er);
wait_for { $new->safe_psql('shop', 'SELECT state FROM stream.following') eq 'streaming' }
'the initial copy';
$old->safe_psql('shop', $ADD);
is($new->safe_psql('shop', $ready), 'f', 'the follower is not ready before the fence');
$old->safe_psql('shop', $fence);
wait_for { $new->safe_psql('shop', $ready) eq 't' } 'the fence';
$new->safe_psql('shop', $promote);
is( $new->safe_psql('shop', $STATE),
	$old->safe_psql('shop', $STATE),
	'the promoted follower has the entries, pending entries and grants');

$new->safe_psql('postgres', 'DROP DATABASE shop (FORCE)');
shell($new, $restore);
is($new->safe_psql('shop', $STATE), $dumped, 'the restored dump has the earlier state');

done_testing();
