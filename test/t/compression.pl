# Journal rows and plain segment rows are compressed, stay so through a dump, and may be corrupt.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main',
	conf => "stream.max_workers = 0\nignore_checksum_failure = on\nstream.test_rows = plain\n");

sub sql
{
	my ($query, $database) = @_;
	return $node->safe_psql($database // 'postgres', $query);
}

sub methods
{
	my ($table, $database) = @_;
	return sql("SELECT DISTINCT coalesce(pg_column_compression(bytes), 'plain')
		FROM stream.$table WHERE length(bytes) > 1024 ORDER BY 1", $database);
}

sub fill
{
	my ($key) = @_;
	return "SELECT stream.xadd('$key', stream.fields('v', repeat('ab', 10) || n), n || '-0')
		FROM generate_series(1, 6000) n;";
}

# Returns a function that restarts the server with a mask XORed into the first compressed value
# of the query, at an offset from its size word.  The same call again repairs the value.
sub corrupter
{
	my ($from) = @_;
	my ($path, $page, $crc) = split /\|/, sql("SELECT pg_relation_filepath(tableoid),
		(ctid::text::point)[0] * current_setting('block_size')::int, crc FROM $from LIMIT 1");
	$path = $node->data_dir . "/$path";
	return sub {
		my ($offset, $mask) = @_;
		$node->stop;
		my $data = slurp_file($path);
		my $at = index($data, pack('l', $crc), $page);
		die 'row not found' if $at < 0;
		$at += 8 + $offset;
		open my $file, '+<:raw', $path or die "$path: $!";
		seek $file, $at, 0;
		print {$file} substr($data, $at, length $mask) ^ $mask;
		close $file or die "$path: $!";
		$node->start;
		return;
	};
}

plan skip_all => 'the server is built without lz4'
  unless sql(q{SELECT enumvals FROM pg_settings WHERE name = 'default_toast_compression'}) =~ /lz4/;

sql('SET stream.compression = off;' . fill('other'));
is(methods('journal_0'), 'plain', 'the setting turns compression off');

# The last entry goes out of line even when compressed.
sql(fill('s') . q{SELECT stream.xadd('other', stream.fields('v', repeat('small', 600)));
	SELECT stream.xadd('other', stream.fields('v', string_agg(repeat(md5(n::text), 4), '')))
	FROM generate_series(1, 1000) n});
is(methods('journal_0'), "lz4\nplain", 'the journal is compressed by default');
my $state = logical_state($node);

my $flip = corrupter('stream.journal_0 WHERE num > 0 AND piece = 0 AND length(bytes) > 2048');
$flip->(0, pack 'L', 2048);
like(sql('SELECT * FROM stream.xcheck()'), qr/Row .*journal_0.*compressed data is corrupt/,
	'a corrupt journal row is named');
$flip->(0, pack 'L', 2048);
is(logical_state($node), $state, 'a journal with both kinds of rows is replayed');

sql('CALL stream.fold()');
is(methods('shelf'), 'lz4', 'segments are compressed');

my $dump = $node->basedir . '/dump.sql';
$node->command_ok([ 'pg_dump', '-f', $dump, 'postgres' ], 'dump');
sql('CREATE DATABASE restored');
sql("\\i $dump", 'restored');
is(methods('shelf', 'restored'), 'lz4', 'a restore compresses segments again');
is(logical_state($node, 'restored'), $state, 'and has the same contents');

# Tombstones make the next checkpoint read the corrupt row.
sql(q{SELECT stream.xdel('s', array_agg(id)) FROM stream.xrange('s')
	WHERE fields ->> 'v' NOT LIKE '%5'});
$state = logical_state($node);
$flip = corrupter(q{stream.shelf WHERE id > '1000-0'
	AND stream_id = (SELECT id FROM stream.catalog WHERE name = 's')});
for my $case (
	[ 'data', 4, "\xff" x 64 ],
	[ 'size', 0, pack 'L', 1 << 29 ],
	[ 'method', 0, pack 'L', 1 << 31 ])
{
	my ($what, @change) = @$case;

	$flip->(@change);
	is(sqlstate($node, q{SELECT max(fields::text) FROM stream.xrange('s')}),
		'XX001', "corrupt $what: reading the row fails");
	is(sql(q{SELECT count(fields) FROM stream.xrange('s', '-', '1000-0');
		SELECT count(fields) FROM stream.xrange('other'); CALL stream.fold()}),
		"100\n6002", 'other rows, other streams and checkpoints work');
	like(sql('SELECT * FROM stream.xcheck()'),
		qr/^s\|stream.shelf \(\d+,\d+\)\|its compressed data is corrupt$/, 'xcheck names the row');
	$flip->(@change);
}
is(logical_state($node), $state, 'after the repair nothing is missing');

done_testing();
