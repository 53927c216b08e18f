# Runs the commands of docs/backup.md on a stream with a corrupt segment row.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('repairing');
my $dir = PostgreSQL::Test::Utils::tempdir();
my $READ = q{SELECT count(*), md5(string_agg(r::text, '')) FROM stream.xrange('s') r};

sub ask { return $node->safe_psql('postgres', $_[0]) }

ask(q{
	SELECT stream.xadd('s', n || '-0', 'pad', repeat(md5(n::text), 8))
	FROM generate_series(1, 3000) n;
	SELECT stream.xgroup_declare('s', 'g');
	SET stream.test_rows = plain;
	CALL stream.fold()});
my $whole = ask($READ);

system_or_bail('pg_dump', '--no-sync', '-f', "$dir/dump", '-d', $node->connstr('postgres'));
ask('CREATE DATABASE backup');
$node->safe_psql('backup', slurp_file("$dir/dump"));

# Corrupts the second row, and returns the ctid that xcheck gives for it.
sub corrupt
{
	ask(q{
		SET stream.repair = on;
		UPDATE stream.shelf SET bytes = set_byte(bytes, 50, get_byte(bytes, 50) # 255)
		WHERE id = (SELECT id FROM stream.shelf ORDER BY id OFFSET 1 LIMIT 1)});
	$node->restart;
	is(sqlstate($node, $READ), 'XX001', 'the stream cannot be read');
	return ask('SELECT place FROM stream.xcheck()') =~ /(\(\d+,\d+\))/ ? $1 : die 'no ctid';
}

my ($find, $save, $replace) = split /^-- .*\n/m, (recipe('Replace a segment row', 'psql'))[0];

# The code makes the condition from the id of the corrupt row.
sub replace_rows
{
	my ($what, $condition) = @_;
	my $ctid = corrupt();
	my ($stream, $id) = split /\|/, ask($find =~ s/\(8333,1\)/$ctid/r);
	my $rows = "stream_id = $stream AND " . $condition->($id);
	my ($from, $to) =
	  map { s/stream_id = 3 AND id = '[^']+'/$rows/r =~ s{'row'}{'$dir/row'}r } $save, $replace;

	$node->safe_psql('backup', $from);
	ask($to);
	is(ask($READ), $whole, "$what from the backup brings every entry back");
	ask(q{CALL stream.compact('s')});
	is(ask("SELECT * FROM stream.xcheck(); $READ"), $whole, 'and nothing is corrupt');
	return;
}

replace_rows('the row', sub { "id = '$_[0]'" });

# The compaction has made blocks, and now whole nodes of the second one are deleted.
ask(q{
	SELECT stream.xdel('s', array_agg(id)) FROM stream.xrange('s')
	WHERE id BETWEEN '250-0' AND '300-0' OR id >= '1900-0' AND id < '2950-0';
	CALL stream.fold(); CALL stream.compact('s')});
$whole = ask($READ);
replace_rows('a range of rows', sub {
	"id >= '$_[0]' AND id < '" . ask("SELECT min(id) FROM stream.shelf WHERE id > '$_[0]'") . "'";
});

my $ctid = corrupt();
my $next = ask((recipe('Skip a segment row', 'pgsql'))[0] =~ s/\(8333,1\)/$ctid/r);
my ($n) = split /-/, $next;

is( ask(qq{
		SELECT stream.xgroup_setid('s', 'g', '$next') \\gset
		SELECT min(id), count(*) FROM stream.xconsume('s', 'g', 'c', count => 0)}),
	($n + 1) . '-0|' . (1950 - $n),
	'a group that is moved to the next row skips its first entry, and reads the rest');
ask(qq{SELECT stream.xtrim('s', minid => '$next')});
is(ask(q{SELECT min(id), count(fields) FROM stream.xrange('s')}),
	"$next|" . (1951 - $n), 'a trim to it keeps that entry');

done_testing();
