# The temporary server of the image accepts a second creation of the extension, and no other does.
# make test-image runs the image itself.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "stream.init_scripts = on\n");
my $version =
  $node->safe_psql('postgres', q{SELECT extversion FROM pg_extension WHERE extname = 'stream'});

$node->safe_psql('postgres', q{CREATE ROLE app; SELECT stream.xadd('orders', '{"n": 1}')});

my %state = (
	'CREATE EXTENSION stream' => '',
	"CREATE EXTENSION stream VERSION '$version' SCHEMA stream" => '',
	q{DO 'BEGIN CREATE EXTENSION stream; END'} => '',
	q{CREATE EXTENSION stream VERSION '0.1.0'} => '22023',
	q{CREATE EXTENSION IF NOT EXISTS stream VERSION '0.1.0'} => '22023',
	'CREATE EXTENSION plpgsql' => '42710',
	'CREATE SCHEMA stream' => '',
	'CREATE SCHEMA stream AUTHORIZATION postgres' => '',
	'CREATE SCHEMA stream AUTHORIZATION app' => '42P06',
	'CREATE SCHEMA stream CREATE TABLE t()' => '42P06',
	'CREATE SCHEMA AUTHORIZATION app' => '',
	'CREATE SCHEMA public' => '42P06');

is(sqlstate($node, $_), $state{$_}, $_) for sort keys %state;
is($node->safe_psql('postgres', q{SELECT stream.xlen('orders')}), 1, 'the stream is as it was');

$node->adjust_conf('postgresql.conf', 'stream.init_scripts', undef);
$node->restart;
is(sqlstate($node, 'CREATE EXTENSION stream'), '42710', 'any other server refuses the extension');
is(sqlstate($node, 'CREATE SCHEMA stream'), '42P06', 'and the schema');
is(sqlstate($node, 'SET stream.init_scripts = on'), '55P02', 'and no session can change that');

done_testing();
