# Which nodes become blocks; and that blocks outlast whatever rewrites, copies or corrupts them.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = primary_node('main', conf => "stream.memory = '8MB'\nstream.fold_size = 0\n");

ask($node, slurp_file("$ENV{STREAM_TREE}/test/data/$_.sql")) for qw(checksum segments);
ask($node, <<'SQL');
CREATE TABLE kept(key text, id streamid, fields streamfields);
CREATE VIEW rows AS
	SELECT name AS key, f.xmin::text || f.ctid AS version, f.ctid AS place, f.*
	FROM shelf f JOIN catalog c ON c.id = stream_id;
CREATE FUNCTION an_order(n int) RETURNS streamfields LANGUAGE sql RETURN
	fields('n', n, 'who', 'customer number ' || md5(n::text), 'card', 4000000000000 + 7 * n,
		'amount', round(n % 977 / 100.0, 2), 'state', 's' || n % 3);
CREATE PROCEDURE add(key text, first int, last int, fields text DEFAULT 'an_order(n)')
LANGUAGE plpgsql AS $$ BEGIN
	EXECUTE format('INSERT INTO kept SELECT $1, xadd($1, f, (n || ''-0'')::streamid), f
		FROM generate_series($2, $3) n, LATERAL (SELECT %s) v(f)', fields) USING key, first, last;
END $$;
CREATE PROCEDURE remove(name text, first streamid, last streamid) LANGUAGE sql AS $$
	WITH gone AS (DELETE FROM kept WHERE key = name AND id BETWEEN first AND last RETURNING id)
	SELECT xdel(name, array_agg(id)) FROM gone $$;
CREATE FUNCTION differs(name text) RETURNS boolean LANGUAGE sql RETURN (
	SELECT ARRAY(SELECT id || fields::text FROM xrange(name)) <> up OR
		ARRAY(SELECT id || fields::text FROM xrevrange(name)) <> down OR
		xlen(name) <> cardinality(up) OR EXISTS (SELECT FROM xcheck(name))
	FROM (SELECT array_agg(id || fields::text ORDER BY id), array_agg(id || fields::text
		ORDER BY id DESC) FROM kept WHERE key = name) k(up, down));
SQL

sub of_rows { return ask($node, "SELECT $_[1] FROM rows WHERE key = '$_[0]'", $_[2] // ()) }
sub kinds
{
	return of_rows($_[0],
		q{string_agg(DISTINCT CASE WHEN is_block(bytes) THEN 'block' ELSE 'plain' END, ' ')});
}
sub versions { return of_rows($_[0], q{string_agg(version, ' ' ORDER BY id)}) }
sub intact { return is(ask($node, "SELECT differs('$_[0]')"), 'f', $_[1]) }

# --- what becomes a block ---

ask($node, q{CALL add('large', 1, 3000, 'fields(''n'', n, ''v'', repeat(''x'', 4000))')});
is(kinds('large'), 'block', "a database's first transaction, if it is large");

my %unsuitable = (
	repeated => q{fields('a', n, 'a', n)},
	wide => q{ARRAY(SELECT (i + n)::text FROM generate_series(1, 130) i)::streamfields},
	sparse => q{fields('k' || n, n)},
	copies => q{fields('a', md5(n::text) || md5(-n || ''), 'b', md5(n::text) || md5(-n || ''))},
	long => q{fields('v', (SELECT string_agg(md5(n || '/' || i), '')
		FROM generate_series(1, CASE WHEN n < 4 THEN 300 * n ELSE 0 END) i))});
ask($node, "CALL add('$_', 1, " . ($_ eq 'long' ? 3 : 300) . ", \$\$$unsuitable{$_}\$\$)")
  for sort keys %unsuitable;
ask($node, qq{
	CALL add('orders', 1, 3000);
	CALL add('both', 1, 500); CALL add('both', 501, 800, \$\$$unsuitable{repeated}\$\$);
	CALL add('both', 801, 2000)});
evict($node);
is(kinds($_), 'plain', "$_ entries stay plain") for sort keys %unsuitable;
is(kinds('both'), 'block plain', 'but not their neighbours');
is(kinds('orders'), 'block', 'orders are blocks');
is(of_rows('orders', 'avg(length(bytes)) > 6500, max(pg_column_size(bytes) - length(bytes))'),
	't|4', 'which fill their pages, uncompressed');
intact($_, "$_ reads back") for 'large', 'orders', 'both', sort keys %unsuitable;

my (undef, undef, $warning) = $node->psql('postgres', q{
	CALL add('faulty', 1, 500); SET stream.test_point = 'wrong-blocks'; CALL fold()});
like($warning, qr/WARNING:  could not store entries .* as a block/, 'a wrong block is noticed');
is(kinds('faulty'), 'plain', 'and not written');
evict($node);
intact('faulty', 'nothing is lost');

ask($node, q{CALL add('two', 1, 300); CALL fold()});
is(of_rows('two', 'count(*)'), 2, 'a stream of two blocks');
for my $maxlen (300, 299)
{
	ask($node, "SELECT xtrim('two', $maxlen)");
	is(of_rows('two', q{(SELECT disk_bytes FROM streams WHERE stream = 'two') /
		sum(pg_column_size(bytes)) = 1}), 't', "has both in disk_bytes, with $maxlen entries");
}
my $second = of_rows('two', 'max(id)') =~ s/-0//r;
ask($node, "SELECT xtrim('two', 300 - $second); CALL fold()");
is(ask($node, q{SELECT disk_bytes - sum(pg_column_size(t.bytes))
		FROM streams s JOIN state t USING (stream_id) WHERE stream = 'two' GROUP BY disk_bytes}),
	of_rows('two', 'sum(pg_column_size(bytes))'), 'or the last, once a trim has reached it');
unlike(ask($node, 'EXPLAIN SELECT length FROM streams'), qr/shelf/, 'other columns read no rows');
ask($node, q{SELECT xdrop('two'); DELETE FROM kept WHERE key = 'two'});

# --- repacking ---

ask($node, q{SET stream.test_rows = plain; CALL add('old', 1, 3000); CALL compact('old')});
my $plain = versions('old');
ask($node, q{CALL erase('old', '{n}', '1500');
	DELETE FROM kept WHERE key = 'old' AND id = '1500-0'});
my %was = map { $_ => 1 } split / /, $plain;
is(scalar(grep { !$was{$_} } split / /, versions('old')), 1, 'erase rewrites only its row');
for my $key ('old', 'both', sort keys %unsuitable)
{
	my $before = versions($key);

	ask($node, "CALL compact('$key')");
	is(versions($key), $before, "compact leaves $key rows alone") if $unsuitable{$key};
	$before = versions($key);
	ask($node, "CALL compact('$key')");
	is(versions($key), $before, "$key: a second call writes nothing");
}
is(kinds('old'), 'block', 'compact repacks plain rows');
intact('old', 'with the same entries');

# --- removals ---

my $rows = of_rows('orders', 'count(*)');
my @erased = (map({ md5_of($_) } 5, 100, 1234), 4000000000000 + 7 * 1234);
sub md5_of { return ask($node, "SELECT md5('$_[0]')") }
sub stored
{
	return ask($node, qq{
		WITH f AS MATERIALIZED (SELECT contents(bytes) FROM rows WHERE key = 'orders')
		SELECT count(DISTINCT v) FROM f, unnest('{@{[ join ',', @erased ]}}'::text[]) v
		WHERE position(v::bytea IN contents) > 0});
}
ask($node, q{
	SELECT xtrim('orders', minid => '121-0');
	DELETE FROM kept WHERE key = 'orders' AND id < '121-0';
	CALL remove('orders', '1234-0', '1234-0'); CALL fold()});
is(stored(), 4, 'trimmed and deleted values are in dictionaries and decimals');
ask($node, q{CALL erase('orders', '{n}', 'none')});
is(stored(), 0, 'until an erasure');
intact('orders', 'which keeps the others');

# Whole nodes die in the middle of blocks, and their tombstones are merged.
ask($node, "CALL remove('orders', '" . ($_ * 200) . "-0', '" . ($_ * 200 + 119) . "-0')")
  for 1 .. 14;
evict($node) for 1, 2;
cmp_ok(of_rows('orders', 'count(*)'), '<=', $rows, 'nodes stay together across dead ones');
intact('orders', 'with their places');
is(ask($node, q{SELECT xcount('orders', '330', '2150')}),
	ask($node, q{SELECT count(*) FROM kept
		WHERE key = 'orders' AND id BETWEEN '330-0' AND '2150-0'}),
	'by which they are counted');

ask($node, q{
	CALL remove('old', '1450-0', '3000-0'); SELECT xsetid('old', '1449-0', max_deleted_id => '1-0');
	CALL add('old', 1450, 1900, 'fields(''again'', n)')});
evict($node);
$node->restart;
intact('old', 'xsetid cuts a block');

# --- an erasure that changes every block, and a repair from an earlier backup ---

my $reading =
  q{'fields(''sensor'', n % 50, ''a'', round(n % 977 / 100.0, 2), ''b'', n * n % 9973)'};
ask($node, qq{
	CALL add('readings', 1, 6300, $reading); CALL compact('readings');
	CREATE TABLE backup AS SELECT * FROM rows WHERE key = 'readings';
	CALL add('readings', 6301, 9000, $reading); CALL compact('readings')});
my $size = of_rows('readings', 'sum(length(bytes))');
ask($node, q{CALL erase('readings', '{sensor}', '7');
	DELETE FROM kept WHERE key = 'readings' AND fields->>'sensor' = '7'});
cmp_ok(of_rows('readings', 'sum(length(bytes))'), '<', 1.2 * $size,
	'decimals stay numbers among erased entries');
ask($node, q{SET stream.test_rows = mixed; CALL erase('readings', '{sensor}', '8');
	DELETE FROM kept WHERE key = 'readings' AND fields->>'sensor' = '8'});
evict($node);

my ($stream, $higher) = split /\|/, ask($node, q{
	SELECT stream_id, max(id) FROM rows
	WHERE key = 'readings' AND id <= '6300-0' AND id NOT IN (SELECT id FROM backup) GROUP BY 1});
my $in_stream = "stream_id = $stream AND id";
ask($node, qq{
	SET stream.repair = on;
	DELETE FROM shelf WHERE $in_stream < '$higher';
	INSERT INTO shelf SELECT stream_id, id, before, bytes_before, crc, bytes FROM backup
	WHERE id < '$higher';
	UPDATE shelf SET before = before + 1 WHERE $in_stream = '$higher'});
is(sqlstate($node, q{CALL compact('readings')}), 'XX001',
	"a block keeps the nodes that overlap a row with another place");
ask($node, "SET stream.repair = on;
	UPDATE shelf SET before = before - 1 WHERE $in_stream = '$higher'");
like(ask($node, q{SELECT problem FROM xcheck('readings')}), qr/^its ids overlap/,
	"the backup's last block reaches into the next row");
is(sqlstate($node, q{CALL compact('readings')}), '', 'a compaction ends it there');
intact('readings', 'and all entries are back');

# --- a dump ---

my $dump = $node->basedir . '/dump.sql';
$node->command_ok([ 'pg_dump', '-f', $dump, 'postgres' ], 'dump');
ask($node, 'CREATE DATABASE restored');
ask($node, "\\i $dump", 'restored');
is(ask($node, q{SELECT count(*) > 20, count(pg_column_compression(bytes)) FROM rows
	WHERE is_block(bytes)}, 'restored'), 't|0', 'a restore does not compress blocks');
is(ask($node, 'SELECT bool_or(differs(key)) FROM (SELECT DISTINCT key FROM kept) k', 'restored'),
	'f', 'and has the same entries');

# --- malformed blocks with a right checksum ---

my $middle = q{(stream_id, id) = (SELECT stream_id, id FROM intact)};
ask($node, q{CALL add('bad', 1, 1000)});
evict($node);
ask($node, q{CREATE TABLE intact AS
	SELECT * FROM rows WHERE key = 'bad' ORDER BY id OFFSET 1 LIMIT 1});
my %malformed = (
	'a node too many' => 'set_byte(bytes, 4, get_byte(bytes, 4) + 1)',
	'a byte too few' => 'substr(bytes, 1, length(bytes) - 1)',
	'too long' => q{bytes || repeat('x', 9000)::bytea},
	'only its start' => 'substr(bytes, 1, 4)',
	'a code beyond its dictionary' => 'set_byte(bytes, length(bytes) - 10, 255)',
	'a broken dictionary' => q{set_byte(bytes, position('s0' IN substr(bytes, length(bytes) - 120))
		+ length(bytes) - 120, 9)});
for my $what (sort keys %malformed)
{
	ask($node, "SET stream.repair = on; UPDATE shelf SET (bytes, crc) = (
		SELECT b, checksum(b) FROM intact, LATERAL (SELECT $malformed{$what}) v(b)) WHERE $middle");
	is(sqlstate($node, $_), 'XX001', "$what: $_")
	  for q{SELECT fields FROM xrange('bad')}, q{SELECT fields FROM xrevrange('bad')},
	  q{CALL compact('bad')};
	like(ask($node, q{SELECT * FROM xcheck('bad')}),
		qr/^bad\|stream\.shelf \(\d+,\d+\)\|the block is malformed$/, "$what: xcheck");
}
ask($node, "SET stream.repair = on;
	UPDATE shelf SET (bytes, crc) = (SELECT bytes, crc FROM intact) WHERE $middle");
intact('bad', 'the repaired block is read');

done_testing();
