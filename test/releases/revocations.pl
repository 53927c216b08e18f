# A revocation on xcreate, xcfgset, xgroup_set or xgroup_set_consumer_ttl, made in 0.14.0, applies
# to xdeclare or xgroup_declare, after the update and after a restore.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use PostgreSQL::Test::Utils;
use ServerCopy;
use StreamTest;
use Test::More;

my $xcfgset = 'xcfgset(stream, interval, int8, int8, int8, int8, interval, int8, text, bool)';
my $publish =
  'xcfgset(stream, switch, int8, int8, int8, int8, interval, int8, text, bool, interval)';
my $everybody = 'admin app member';

sub only
{
	my ($function, $roles) = @_;

	return "REVOKE ALL ON FUNCTION $function FROM PUBLIC;"
	  . ($roles ? "GRANT ALL ON FUNCTION $function TO $roles;" : '');
}

# Each database has its statements, and the roles that may then declare a stream and a group.
my %cases = (
	untouched => [ '', $everybody, $everybody ],
	closed => [ only('xcreate') . only('xgroup_set_consumer_ttl'), '', '' ],
	granted => [ only($xcfgset, 'app') . only('xgroup_set', 'admin'), 'app', 'admin member' ],
	overload => [ only($publish, 'app') . only($xcfgset, 'app, admin'), 'app', $everybody ],
	disjoint => [
		only('xcreate', 'app') . only($xcfgset, 'admin')
		  . only('xgroup_set', 'app') . only('xgroup_set_consumer_ttl', 'admin'),
		'', ''
	],
	nested => [
		only('xcreate', 'admin') . only($xcfgset, 'member')
		  . only('xgroup_set', 'admin') . only('xgroup_declare', 'member, app'),
		'member', 'member'
	],
	successor => [
		only('xdeclare', 'app') . only('xcreate', 'app, admin') . only('xgroup_declare', 'app'),
		'app', 'app'
	],
	all_but => [
		q{GRANT ALL ON ALL ROUTINES IN SCHEMA stream TO app, admin WITH GRANT OPTION;
		REVOKE ALL ON FUNCTION xcreate, xgroup_set FROM PUBLIC, app},
		'admin member', 'admin member'
	],
	passed_on => [
		only('xdeclare', 'admin WITH GRANT OPTION') . only('xcreate', 'admin')
		  . 'SET ROLE admin; GRANT ALL ON FUNCTION xdeclare TO app',
		'admin member', $everybody
	]);
my @databases = sort keys %cases;
my $dumps = PostgreSQL::Test::Utils::tempdir();
my $copy = ServerCopy->new;

$copy->install('0.14.0');
my $node = primary_node('main', install_path => $copy->install_path, extension => 0);

sub take_dump
{
	my ($db) = @_;

	system_or_bail('pg_dump', '--no-sync', '-Fc', '-f', "$dumps/$db", '-d', $node->connstr($db));
	return;
}

sub restore
{
	my ($db, $suffix, @options) = @_;

	ask($node, "CREATE DATABASE ${db}_$suffix");
	system_or_bail('pg_restore', @options, '-d', $node->connstr("${db}_$suffix"), "$dumps/$db");
	return "${db}_$suffix";
}

sub check_roles
{
	my ($case, $db, $when) = @_;
	my $roles = ask($node, q{
		SELECT allowed($$xdeclare('s', '{"maxlen": 5, "publish": false}')$$),
			allowed($$xgroup_declare('s', 'g', '{"consumer_ttl": "1h"}')$$)}, $db);

	is($roles, join('|', @{ $cases{$case} }[ 1, 2 ]), "$case: $when");
	return;
}

ask($node, 'CREATE ROLE admin; CREATE ROLE app; CREATE ROLE member IN ROLE admin');
for my $db (@databases)
{
	ask($node, "CREATE DATABASE $db");
	ask($node, q{
		CREATE EXTENSION stream;
		GRANT INSERT ON streams TO admin, app;
		CREATE FUNCTION public.permits(role text, call text) RETURNS boolean LANGUAGE plpgsql AS $$
		BEGIN
			PERFORM set_config('role', role, true);
			EXECUTE 'SELECT stream.' || call;
			RAISE EXCEPTION 'roll back';
		EXCEPTION
			WHEN insufficient_privilege THEN RETURN false;
			WHEN raise_exception THEN RETURN true;
		END $$;
		CREATE FUNCTION public.allowed(call text) RETURNS text RETURN array_to_string(ARRAY(
			SELECT r FROM unnest('{admin,app,member}'::text[]) r WHERE permits(r, call)), ' ');}
		  . $cases{$db}[0], $db);
	check_roles($db, $db, 'in 0.14.0');
	take_dump($db);
}
$node->stop;
$copy->install;
$node->start;

for my $db (@databases)
{
	check_roles($db, restore($db, 'old', '--single-transaction'), 'from the old dump');
	check_roles($db, restore($db, 'parallel', '--jobs=3'), 'from a parallel restore')
	  if $db =~ /^(overload|disjoint)$/;

	my (undef, undef, $warnings) = $node->psql($db, 'ALTER EXTENSION stream UPDATE');

	is($warnings, '', 'the update is silent without revocations') if $db eq 'untouched';
	like($warnings, qr/revoked EXECUTE on function stream.xdeclare from PUBLIC, app$/m,
		'the update names the roles that lose a function') if $db eq 'all_but';
	check_roles($db, $db, 'after the update');
	take_dump($db);
	check_roles($db, restore($db, 'new', '--single-transaction'), 'from a new dump');
}

done_testing();
