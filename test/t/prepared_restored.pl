# A dump holds a committed prepared transaction that has not reached the journal.  After the restore
# it has no xid, and the jobs that it has ended or released must be free for every snapshot.
use strict;
use warnings FATAL => 'all';

use NodeTest qw(ask);
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $path = "search_path = 'public, stream'\n";
my $source = stream_node('source', conf => $path . "stream.test_point = 'error:finish-deleted'\n");
my $target = stream_node('target', conf => $path);
my $dump = PostgreSQL::Test::Utils::tempdir() . '/dump.sql';

ask(
	$source,
	q{SELECT xgroup_declare('jobs', 'g', '{"order_key": "k"}');
	  SELECT xadd('jobs', fields('k', n % 3), n || '-0') FROM generate_series(1, 6) n;
	  SELECT FROM xreadgroup('jobs', 'g', 'w');
	  BEGIN;
	  SELECT xack('jobs', 'g', '1-0'), xnack('jobs', 'g', 'SILENT', '2-0');
	  SELECT xdelex('jobs', '3-0', 'DELREF');
	  PREPARE TRANSACTION 'p'});
$source->psql('postgres', q{COMMIT PREPARED 'p'});
is(ask($source, 'SELECT count(DISTINCT xid) FROM prepared'), 1, 'it is not in the journal');

system_or_bail('pg_dump', '-f', $dump, $source->connstr('postgres'));
ask($target, 'CREATE DATABASE copy');
system_or_bail('psql', '-Xq', '-v', 'ON_ERROR_STOP=1', '-f', $dump, $target->connstr('copy'));
is( $target->safe_psql('copy',
		q{SELECT string_agg(id::text, ' ') FROM xconsume('jobs', 'g', 'w', 100)}),
	'2-0 4-0 6-0',
	'each key goes on');

done_testing();
