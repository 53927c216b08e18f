# Damaged tables are reported (XX001, with the row), never trusted, never a crash;
# mended, they load.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

# No workers: the first call is to load the tables, after they were changed.
my $node = stream_node('main', conf => "stream.max_workers = 0\n");
my $seed = random_seed();
$node->safe_psql('postgres', q{
	SELECT stream.xadd('s', stream.fields('n', n), n || '-0') FROM generate_series(1, 20) n;
	SELECT stream.xdel('s', '3-0'), stream.xtrim('s', 15);
	SELECT stream.xadd('other', stream.fields('big', string_agg(md5(n::text), '')), '1-0')
	FROM generate_series(1, 940) n;		-- incompressible, so that it is stored out of line
	SELECT stream.xdeclare('other', '{"idmp_duration": "1 day"}'),
		stream.xadd('other', stream.fields('a', 'b'), producer => 'p', iid => 'i');
	SELECT stream.xsetid('s', '100-0');
	CREATE TABLE journal AS SELECT * FROM stream.journal_0;
	CREATE VIEW journal_rows AS SELECT ctid FROM stream.journal_0 WHERE length(bytes) > 0;
	CREATE TABLE catalog AS SELECT * FROM stream.catalog});
my $state = logical_state($node);
sub check { return $node->safe_psql('postgres', 'SELECT * FROM stream.xcheck()') }
is(check(), '', 'all is well');

my $mend = q{
	TRUNCATE stream.journal_0; INSERT INTO stream.journal_0 SELECT * FROM journal;
	TRUNCATE stream.catalog; INSERT INTO stream.catalog SELECT * FROM catalog};

# By hands that are let on.
is(sqlstate($node, 'DELETE FROM stream.catalog'), '55000', 'not by anybody');
is(sqlstate($node, 'CREATE ROLE plain; SET ROLE plain; SET stream.repair = on'), '42501', 'nor by any role');
$node->safe_psql('postgres', 'ALTER DATABASE postgres SET stream.repair = on');
my @damages = (
	[ 'a piece is gone', q{DELETE FROM stream.journal_0 WHERE num IS NULL AND piece = 1} ],
	[ 'the first piece is gone', q{DELETE FROM stream.journal_0 WHERE num IS NULL AND piece = 0} ],
	[ 'a number is there twice', q{UPDATE stream.journal_0 SET num = (SELECT max(num) FROM stream.journal_0) WHERE num = (SELECT min(num) FROM stream.journal_0)} ],
	[ 'a number is negative', q{UPDATE stream.journal_0 SET num = -num WHERE num = (SELECT min(num) FROM stream.journal_0)} ],
	[ 'a number has no checksum', q{UPDATE stream.journal_0 SET crc = NULL WHERE num = (SELECT min(num) FROM stream.journal_0)} ],
	[ 'bytes are missing', q{UPDATE stream.journal_0 SET bytes = substr(bytes, 1, length(bytes) - 1) WHERE num = (SELECT min(num) FROM stream.journal_0)} ],
	[ 'there are no bytes', q{UPDATE stream.journal_0 SET bytes = '' WHERE num = (SELECT max(num) FROM stream.journal_0)} ],
	[ 'a stream has a number that is none', q{UPDATE stream.catalog SET id = -id} ],
	[ 'two streams have one name', q{UPDATE stream.catalog SET name = 'same'} ],
	map { [ "byte flipped, $_", sprintf(q{
		UPDATE stream.journal_0 SET bytes = set_byte(bytes, %d %% length(bytes), get_byte(bytes, %d %% length(bytes)) # %d)
		WHERE ctid = (SELECT ctid FROM journal_rows ORDER BY ctid OFFSET %d %% (SELECT count(*) FROM journal_rows) LIMIT 1)}, (int(rand(30000))) x 2, 1 + int(rand(255)), int(rand(20))) ] } 1 .. 12);
$node->restart;
for my $damage (@damages)
{
	my ($what, $sql) = @$damage;

	$node->safe_psql('postgres', $sql);
	my ($status, $out, $err) = $node->psql('postgres', q{SELECT stream.xlen('s')}, extra_params => [ '-v', 'VERBOSITY=verbose' ]);
	like($err, qr/XX001.*Row \(\d+,\d+\) of table "stream\.(catalog|journal_0)"/s, $what) or diag("$sql\n$out\n$err");
	is(sqlstate($node, q{SELECT stream.xadd('s', '{"a":1}')}), 'XX001', 'writing is refused too');
	like(check(), qr/^\|tables\|.*Row \(\d+,\d+\) of table "stream\.(catalog|journal_0)".*$/, 'xcheck says so in a row');
	$node->safe_psql('postgres', $mend);
	$node->restart;
}
is(logical_state($node), $state, 'mended, everything is there');
$node->restart;
is(logical_state($node), $state, 'and stays');

# What is damaged of a saved stream concerns that stream alone.
$node->safe_psql('postgres', q{
	SELECT stream.xadd('s', stream.fields('n', repeat('n', 500), 'm', n)) FROM generate_series(1, 44) n;
	SET stream.test_rows = plain; CALL stream.fold(); RESET stream.test_rows;
	SELECT stream.xadd('s', stream.fields('n', rpad(string_agg(md5(n || '/' || i), ''), 500), 'm', n))
	FROM generate_series(45, 100) n, generate_series(1, 12) i GROUP BY n;
	CALL stream.fold();
	SELECT stream.xadd('s', '{"n":"after"}');
	SELECT stream.xgroup_create(key, 'g'), stream.xgroup_declare(key, 'g', '{"retry": "1 day"}') FROM unnest('{other,s}'::text[]) key;
	CREATE TABLE shelf AS SELECT * FROM stream.shelf;
	CREATE TABLE state AS SELECT * FROM stream.state});
$state = logical_state($node);
my $s = q{(SELECT id FROM stream.catalog WHERE name = 's')};
is(check(), '', 'all is well');
my $newest = "stream_id = $s AND id = (SELECT max(id) FROM stream.shelf WHERE stream_id = $s)";
my ($plain, $block) = map { "stream_id = $s AND id = (SELECT id FROM stream.shelf WHERE stream_id = $s
	AND substr(bytes, 1, 4) $_ '\\x01000cb1' ORDER BY id OFFSET 1 LIMIT 1)" } '<>', '=';
my $flip = 'set_byte(bytes, length(bytes) / 2, get_byte(bytes, length(bytes) / 2) # 1)';
my $restore = q{
	DELETE FROM stream.shelf; INSERT INTO stream.shelf SELECT * FROM shelf;
	DELETE FROM stream.state WHERE stream_id > 0; INSERT INTO stream.state SELECT * FROM state WHERE stream_id > 0};

for my $damage (
	[ 'a byte of the state', "UPDATE stream.state SET bytes = $flip WHERE stream_id = $s",
		qr/state \(\d+,\d+\)\|a piece is missing or its checksum is wrong/ ],
	[ 'half of the state', "UPDATE stream.state SET bytes = substr(bytes, 1, length(bytes) / 2) WHERE stream_id = $s",
		qr/state \(\d+,\d+\)\|a piece is missing or its checksum is wrong/ ],
	[ 'a state that is cut off, with the right checksum',
		"UPDATE stream.state SET bytes = decode('01', 'hex'), crc = x'A016D052'::int WHERE stream_id = $s",
		qr/state \(\d+,\d+\)\|the state is malformed or of another version/ ],
	[ 'the state is gone', "DELETE FROM stream.state WHERE stream_id = $s", qr/state\|the stream has no state/ ])
{
	my ($what, $sql, $told) = @$damage;

	$node->safe_psql('postgres', $sql);
	like(check(), qr/^s\|stream\.$told$/, "$what: xcheck finds it before a start does");
	$node->restart;
	like(check(), qr/^s\|memory\|[^\n]*\ns\|stream\.$told$/, "$what: and afterwards");
	is(sqlstate($node, q{SELECT stream.xlen('s')}), 'XX001', "$what: the stream is refused");
	is(sqlstate($node, q{SELECT stream.xadd('s', '{"a":1}')}), 'XX001', "$what: no entry is added");
	is($node->safe_psql('postgres', q{SELECT stream.xlen('other')}), 2, "$what: the others are there");
	like(slurp_file($node->logfile), qr/stored stream "s" is corrupt/, "$what: the log says so");
	is(sqlstate($node, 'CALL stream.fold()'), '', "$what: the others are saved");
	is($node->safe_psql('postgres', 'SELECT DISTINCT stream FROM stream.groups'), 'other', "$what: the views show their groups");
	is($node->safe_psql('postgres', 'SELECT key FROM stream.xreclaim_all()'), 'other', "$what: and those are reclaimed");
	like($node->safe_psql('postgres', 'SELECT held_by FROM stream.folds'), qr/corrupt/, "$what: the view says what keeps the journal");
	$node->safe_psql('postgres', $restore);
	$node->restart;
	is(logical_state($node), $state, "$what: mended, all of it is there");
}

# Damaged rows of the shelf concern those alone that read them.
for my $damage (
	[ 'a byte of a node', "UPDATE stream.shelf SET bytes = $flip WHERE $newest" ],
	[ 'a byte of a plain row', "UPDATE stream.shelf SET bytes = $flip WHERE $plain" ],
	[ 'a byte of a block', "UPDATE stream.shelf SET bytes = $flip WHERE $block" ],
	[ 'a block is gone', "DELETE FROM stream.shelf WHERE $block" ],
	[ 'the first node is gone', "DELETE FROM stream.shelf WHERE stream_id = $s AND id = (SELECT min(id) FROM stream.shelf WHERE stream_id = $s)" ],
	[ 'a node is gone', "DELETE FROM stream.shelf WHERE stream_id = $s AND id = (SELECT id FROM stream.shelf WHERE stream_id = $s ORDER BY id OFFSET 3 LIMIT 1)" ],
	[ 'the last node is gone', "DELETE FROM stream.shelf WHERE $newest" ],
	[ 'a node is another', "UPDATE stream.shelf SET id = stream.streamid '1-1' WHERE $newest" ])
{
	my ($what, $sql) = @$damage;

	$node->safe_psql('postgres', $sql);
	$node->restart;
	is($node->safe_psql('postgres', q{SELECT stream.xlen('s')}), 116, "$what: the length is known");
	like(check(), qr/^s\|stream\.shelf/, "$what: xcheck finds it");
	is(sqlstate($node, q{SELECT stream.xrange('s')}), 'XX001', "$what: reading it all fails");
	is(sqlstate($node, q{SELECT stream.xrevrange('s')}), 'XX001', "$what: backwards, too");
	is($node->safe_psql('postgres', q{SELECT (stream.xrevrange('s', count => 1)).fields}), '{"n": "after"}', "$what: the newest can be read");
	is(sqlstate($node, q{
		BEGIN;
		SELECT stream.xreadgroup('s', 'g', 'c', count => 1000);	-- what lies before it
		SELECT stream.xreadgroup('s', 'g', 'c', count => 1000)}), 'XX001', "$what: no group gets past it");
	is($node->safe_psql('postgres', q{SELECT lag FROM stream.groups WHERE stream = 's'}), 116, "$what: but its lag is known");
	like($node->safe_psql('postgres', q{
		BEGIN;
		SELECT stream.xgroup_setid('s', 'g', '$'), stream.xadd('s', '{"n":"next"}');
		SELECT fields FROM stream.xreadgroup('s', 'g', 'c');
		ROLLBACK}), qr/^\{"n": "next"\}$/m, "$what: and it can be set behind it");
	is($node->safe_psql('postgres', q{SELECT stream.xlen('other')}), 2, "$what: the others are there");
	$node->safe_psql('postgres', $restore);
	is(logical_state($node), $state, "$what: mended, all of it is there at once");
}
my $behind = $node->safe_psql('postgres', qq{
	DELETE FROM stream.shelf WHERE stream_id = $s AND id = (SELECT id FROM stream.shelf WHERE stream_id = $s ORDER BY id OFFSET 3 LIMIT 1);
	SELECT id FROM stream.shelf WHERE stream_id = $s ORDER BY id OFFSET 3 LIMIT 1});
cmp_ok($node->safe_psql('postgres', qq{SELECT stream.xtrim('s', minid => '$behind', refs => 'DELREF')}), '>', 0, 'what is lost can be trimmed away');
is($node->safe_psql('postgres', q{SELECT count(fields) = stream.xlen('s'), min(id) FROM stream.xrange('s')}), "t|$behind", 'and the rest is there');

$node->safe_psql('postgres', "DELETE FROM stream.state WHERE stream_id = $s");
$node->restart;
is(sqlstate($node, q{SELECT stream.xlen('s')}), 'XX001', 'damaged for good');
is($node->safe_psql('postgres', q{SELECT stream.xdrop('s')}), 't', 'such a stream can be dropped');
is($node->safe_psql('postgres', q{SELECT stream.xadd('s', '{"a":1}', '1-0')}), '1-0', 'and made anew');
$node->safe_psql('postgres', 'CALL stream.fold()');
is($node->safe_psql('postgres', 'SELECT held_by FROM stream.folds'), '', 'nothing keeps the journal any more');
$node->restart;
is($node->safe_psql('postgres', q{SELECT stream.xlen('s'), stream.xlen('other')}), '1|2', 'and it stays so');

# What a load does not look at; and a row that the server cannot read hides no other.
$node->safe_psql('postgres', q{
	SET allow_in_place_tablespaces = on;
	CREATE TABLESPACE aside LOCATION ''});
$node->safe_psql('postgres', q{
	SELECT count(stream.xadd('s', stream.fields('n', repeat('n', 500), 'm', n))) FROM generate_series(1, 100) n;
	SELECT count(stream.xadd('other', stream.fields('n', repeat('n', 500), 'm', n))) FROM generate_series(1, 100) n;
	CALL stream.fold()});
is(check(), '', 'all is well');
$node->safe_psql('postgres', "UPDATE stream.shelf SET before = before + 1000 WHERE $newest");
like(check(), qr/^s\|stream\.shelf \(\d+,\d+\)\|it counts more than was checkpointed$/, 'a row counts too much');
$node->safe_psql('postgres', qq{
	UPDATE stream.shelf SET crc = crc + 1 WHERE stream_id <> $s
		AND id = (SELECT max(id) FROM stream.shelf WHERE stream_id <> $s AND length(bytes) < 8000)});

# Cut off the file of a table or its TOAST table, which is in no buffer.
sub cut_off
{
	my ($what, $place) = @_;

	$node->safe_psql('postgres', "SET wal_skip_threshold = 0; ALTER TABLE stream.shelf SET TABLESPACE $place");
	truncate($node->data_dir . '/' . $node->safe_psql('postgres', "SELECT pg_relation_filepath($what) FROM pg_class WHERE oid = 'stream.shelf'::regclass"), 0) or die $!;
	return;
}
cut_off('reltoastrelid', 'aside');
like(check(), qr/^other\|tables\|could not read .*\nother\|stream\.shelf \(\d+,\d+\)\|the checksum is wrong\ns\|.*it counts more than was checkpointed$/,
	'a row cannot be read');
cut_off('oid', 'pg_default');
like(check(), qr/^other\|tables\|could not read [^\n]*\ns\|tables\|could not read [^\n]*$/, 'nor can any');

done_testing();
