# An update script written by the rules of docs/releasing.md leaves streams, grants, views and the
# guard as they were.  ../releases/updates.pl tests the real scripts.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use ServerCopy;
use StreamTest;
use Test::More;

my $copy = ServerCopy->new;
my $scripts = $copy->extension_dir;
my ($new) = slurp_file("$scripts/stream.control") =~ /default_version = '(.*)'/;

my $node = stream_node('main', install_path => $copy->install_path);

sub query { return $node->safe_psql('postgres', @_) }

change_streams($node);
query(q{
	CREATE ROLE maker LOGIN;
	GRANT INSERT ON stream.streams TO maker;
	CREATE VIEW mine AS SELECT stream, length FROM stream.streams WHERE stream = 'mixed'});

append_to_file("$scripts/stream--$new--$new-next.sql", q{
-- a column more in a view that has grants and a trigger
CREATE OR REPLACE VIEW stream.streams AS
    SELECT *, 0::bigint AS disk_bytes, length > 0 AS filled FROM stream.stream_details();
-- a new function
CREATE FUNCTION stream.xfilled(key text) RETURNS boolean
    LANGUAGE sql STABLE STRICT AS 'SELECT stream.xlen($1) > 0';
});
append_to_file("$scripts/stream--$new--99.0.0.sql", "SELECT 1;\n");
is(sqlstate($node, q{ALTER EXTENSION stream UPDATE TO '99.0.0'}), '55000', 'no update beyond the loaded library');
my $state = logical_state($node);
query(qq{ALTER EXTENSION stream UPDATE TO '$new-next'});
is(logical_state($node), $state, 'next version: the streams are as they were');
is(query(q{SELECT filled, stream.xfilled('mixed') FROM stream.streams WHERE stream = 'mixed'}), 't|t', 'what is new is there');
is(query('SELECT length > 0 FROM mine'), 't', 'views over ours work on');
is(sqlstate($node, q{SET ROLE maker; INSERT INTO stream.streams(stream) VALUES ('made'); SELECT stream.xadd('made', '{"n":1}')}), '', 'grants are kept');
is(sqlstate($node, 'TRUNCATE stream.journal_0'), '55000', 'the guard stands');
$node->restart;
is(query(q{SELECT stream.xlen('made')}), 1, 'after a restart too');

done_testing();
