# In a restored dump and on a follower, nobody inherits the privileges of a dropped role.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use PostgreSQL::Test::Utils;
use Replication qw(replication_conf start_follower subscribe catch_up switch_over);
use StreamTest;
use Test::More;

my $node = primary_node('main', conf => replication_conf());
my $other = primary_node('other', conf => replication_conf(), extension => 0);

ask($_, 'CREATE ROLE app; CREATE ROLE maker') for $node, $other;
ask($node, q{
	CREATE ROLE former;
	SELECT xadd('orders', '{"n": 1}'), xadd('orphan', '{"n": 1}');
	SELECT xgrant('orders', 'ALL', 'former'), xowner('orphan', 'former');
	SELECT xgrant_default('SELECT', 'app', 'former'), xgrant_default('ALL', 'former', 'maker');
	SELECT xgrant_default('INSERT', 'app', 'maker'), xgrant_default('UPDATE', '-', 'maker');
	SET client_min_messages = error;
	DROP ROLE former});

my $DEFAULTS = q{SELECT * FROM default_privilege ORDER BY privileges};
my $KEPT = "maker|app|INSERT\nmaker|public|UPDATE";

sub load
{
	my ($name, $file, $setup) = @_;

	ask($node, "CREATE DATABASE $name");
	ask($node, $setup, $name) if $setup;
	ask($node, "\\i '$file'", $name);
	return $name;
}

sub restore
{
	my ($name, $source, $options, $setup) = @_;
	my $file = $node->basedir . "/$name.sql";

	system_or_bail('pg_dump', @$options, '-f', $file, '-d', $node->connstr($source));
	return load($name, $file, $setup);
}

sub check_grants
{
	my ($server, $name) = @_;

	ask($server, q{SELECT xadd('secret', '{"n": 1}')}, $name);
	is(sqlstate($server, q{SET ROLE app; SELECT xlen('secret')}, dbname => $name), '42501',
		"$name: the restoring role's new streams are private");
	return is(ask($server, q{SELECT * FROM grants WHERE grantee = 'postgres'::regrole}, $name), '',
		"$name: it has inherited no grant");
}

for my $name (restore('copies', 'postgres', []),
	restore('inserts', 'postgres', ['--rows-per-insert=10']))
{
	is(ask($node, $DEFAULTS, $name), $KEPT, "$name: only the defaults of existing roles remain");
	is(ask($node, q{SELECT owner, length FROM streams WHERE stream = 'orphan'}, $name),
		'postgres|1', "$name: the restoring role owns the dropped role's stream");
	check_grants($node, $name);
}
check_grants($node,
	restore('no_triggers', 'postgres', [qw(--data-only --disable-triggers)],
		'CREATE EXTENSION stream'));

# This dump has no other default privileges, and records that their table was not empty.
load('old', "$ENV{STREAM_TREE}/test/data/dropped_role-0.13.0.sql");
for my $name ('old', restore('old_again', 'old', []))
{
	is(ask($node, qq{$DEFAULTS; SELECT xlen('orders')}, $name), 1,
		"$name: a dump of 0.13.0 has its entry, and no default privileges");
	check_grants($node, $name);
}

my ($source, $target) = ([ $node, 'postgres' ], [ $other, 'follower' ]);

start_follower($source, $target);
subscribe($source, $target);
catch_up($source, $target);
ask($node, q{SELECT xrename('orphan', 'renamed')});
switch_over($source, $target);
is(ask($other, $DEFAULTS, 'follower'), $KEPT, 'a follower has only the defaults of existing roles');
is(ask($other, q{SELECT owner FROM streams WHERE stream = 'renamed'}, 'follower'), 'postgres',
	'and its stream has an owner, also after an update');
check_grants($other, 'follower');

done_testing();
