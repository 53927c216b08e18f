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

my $ctid = corrupt();
my ($find, $save, $replace) = split /^-- .*\n/m, (recipe('Replace a segment row', 'psql'))[0];
my ($stream, $id) = split /\|/, ask($find =~ s/\(8333,1\)/$ctid/r);

for ($save, $replace)
{
	s/stream_id = 3 AND id = '[^']+'/stream_id = $stream AND id = '$id'/;
	s{'row'}{'$dir/row'};
}
$node->safe_psql('backup', $save);
ask($replace);
is(ask($READ), $whole, 'the row from the backup brings every entry back');
is(ask('SELECT * FROM stream.xcheck()'), '', 'and nothing is corrupt');

$ctid = corrupt();
my $next = ask((recipe('Skip a segment row', 'pgsql'))[0] =~ s/\(8333,1\)/$ctid/r);
my ($n) = split /-/, $next;

is( ask(qq{
		SELECT stream.xgroup_setid('s', 'g', '$next') \\gset
		SELECT min(id), count(*) FROM stream.xconsume('s', 'g', 'c', count => 0)}),
	($n + 1) . '-0|' . (3000 - $n),
	'a group that is moved to the next row skips its first entry, and reads the rest');
ask(qq{SELECT stream.xtrim('s', minid => '$next')});
is(ask(q{SELECT min(id), count(fields) FROM stream.xrange('s')}),
	"$next|" . (3001 - $n), 'a trim to it keeps that entry');

done_testing();
