# A dump carries who may make streams.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main');
my $dir = PostgreSQL::Test::Utils::tempdir();

$node->safe_psql('postgres', q{
	CREATE ROLE app;
	CREATE ROLE other;
	GRANT INSERT ON stream.streams TO app;
	SET ROLE app;
	SELECT stream.xadd('theirs', '{"n":1}')});
for my $format ('plain', 'custom')
{
	my $db = "restored_$format";
	my $file = "$dir/$format";

	$node->safe_psql('postgres', "CREATE DATABASE $db");
	command_ok([ 'pg_dump', '-F', $format, '-f', $file, '-d', $node->connstr('postgres') ], "pg_dump, $format");
	command_ok($format eq 'plain'
		? [ 'psql', '-Xq', '-v', 'ON_ERROR_STOP=1', '-f', $file, '-d', $node->connstr($db) ]
		: [ 'pg_restore', '--exit-on-error', '-d', $node->connstr($db), $file ], "$format: it is restored");
	is($node->safe_psql($db, q{SET ROLE app; SELECT stream.xadd('theirs', '{"n":2}') IS NOT NULL, stream.xdeclare('new')}), 't|t',
		"$format: who could make streams can");
	is(sqlstate($node, q{SET ROLE other; SELECT stream.xdeclare('newer')}, dbname => $db), '42501', "$format: and nobody else");
}

done_testing();
