# The short forms of 0.16.0 obey the privileges that were set in 0.15.0, after the update and after
# a restore.  That holds also where default privileges withhold new functions.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use PostgreSQL::Test::Utils;
use ServerCopy;
use StreamTest;
use Test::More;

my $dump = PostgreSQL::Test::Utils::tempdir() . '/dump';
my $copy = ServerCopy->new;

$copy->install('0.15.0');
my $node = primary_node('main', install_path => $copy->install_path, extension => 0);

sub check_roles
{
	my ($db, $when, @calls) = @_;

	for my $call (@calls)
	{
		my @errors = map { ($node->psql($db, "SET ROLE $_; BEGIN; SELECT stream.$call"))[2] }
		  qw(app other);

		is($errors[0], '', "$when: a grant permits $call");
		like($errors[1], qr/permission denied for function x/, 'and other roles are refused');
	}
	return;
}

ask($node, q{
	CREATE ROLE app;
	CREATE ROLE other;
	CREATE EXTENSION stream;
	SELECT stream.xqueue('s', 'g'), stream.xgrant('s', 'INSERT, UPDATE', '-');
	SELECT format('REVOKE ALL ON FUNCTION %s FROM PUBLIC; GRANT ALL ON FUNCTION %1$s TO app',
		oid::regprocedure)
	FROM pg_proc WHERE prosrc IN ('stream_xadd_0_15', 'stream_xtake_text') \gexec
	ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC});
system_or_bail('pg_dump', '--no-sync', '-Fc', '-f', $dump, '-d', $node->connstr('postgres'));
$node->stop;
$copy->install;
$node->start;

my @calls = (q{xadd('s', '{"n": 1}')}, q{xadd_text('s', '1', 'in 1 h', 'k', 'one')},
	q{xtake_one('s', 'g', 'c', NULL, NULL)});

check_roles('postgres', 'before the update', $calls[0]);
ask($node, 'ALTER EXTENSION stream UPDATE');
check_roles('postgres', 'after the update', @calls);

ask($node, 'CREATE DATABASE restored');
system_or_bail('pg_restore', '-d', $node->connstr('restored'), $dump);
check_roles('restored', 'after a restore', @calls);

done_testing();
