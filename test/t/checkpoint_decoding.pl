# Each segment row has a WAL position of its own: some tools keep only one change for each.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "wal_level = logical\nstream.test_rows = mixed\n");

$node->safe_psql('postgres', q{
	CREATE PUBLICATION everything FOR ALL TABLES;
	SELECT pg_create_logical_replication_slot('copy', 'pgoutput');
	SELECT count(stream.xadd('events', stream.fields('n', n))) FROM generate_series(1, 10000) n;
	CALL stream.fold()});
is($node->safe_psql('postgres', q{
	SELECT count(*) > 20, count(*) = count(DISTINCT lsn),
		count(*) = (SELECT count(*) FROM stream.shelf)
	FROM pg_logical_slot_peek_binary_changes('copy', NULL, NULL,
		'proto_version', '1', 'publication_names', 'everything')
	WHERE substr(data, 1, 5) = 'I'::bytea || oidsend('stream.shelf'::regclass)}),
	't|t|t', 'a checkpoint inserts segment rows singly');

done_testing();
