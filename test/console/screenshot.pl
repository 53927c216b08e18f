# For `make screenshot`: takes pictures of the console into this test's log folder.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('screenshot');
my $here = "$ENV{STREAM_TREE}/test/console";

$node->safe_psql('postgres', 'CREATE DATABASE shop');
$node->safe_psql('shop', 'CREATE EXTENSION stream;' . slurp_file("$here/shop.sql"));
local @ENV{qw(PGHOST PGPORT PGDATABASE TZ)} = ($node->host, $node->port, 'shop', 'UTC');
is(system('node', "$here/screenshot.cjs", $ENV{TESTLOGDIR}), 0, 'the pictures are taken');

done_testing();
