# A restore without the journal fails at its first use.  What pg_dump -n and -N leave out.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "search_path = 'public, stream'\n");
my $add = q{SELECT xadd('s', fields('n', n)) FROM generate_series(1, 100) n};
my $length = q{SELECT xlen('s')};
my $no_journal = '--exclude-table-data=stream.journal_dump';

sub restore
{
	my ($name, @options) = @_;
	my $file = PostgreSQL::Test::Utils::tempdir() . '/dump.sql';

	system_or_bail('pg_dump', "--file=$file", @options, $node->connstr('postgres'));
	$node->safe_psql('postgres', "CREATE DATABASE $name") if !grep { $_ eq '--data-only' } @options;
	$node->psql($name, "\\i '$file'", on_error_stop => 0);
	return $name;
}

$node->safe_psql('postgres', $add);
is(sqlstate($node, $length, dbname => restore('young', $no_journal)), 'XX001',
	'before the first checkpoint');
$node->safe_psql('postgres', "CALL fold(); $add");
is(sqlstate($node, $length, dbname => restore($_, $no_journal)), 'XX001', "after it: $_")
  for qw(completed accepted);

restore('completed', '--data-only', '--table=stream.journal_dump');
is($node->safe_psql('completed', $length), 200, 'the journal can be restored afterwards');
$node->safe_psql('accepted', q{SET stream.repair = on; SELECT xadd('s', '{"n": 0}')});
$node->restart;
is($node->safe_psql('accepted', $length), 101, 'or be given up');

my $installed = q{SELECT count(*) FROM pg_extension WHERE extname = 'stream'};
is($node->safe_psql(restore('only_public', '-n', 'public'), $installed), 0,
	'-n leaves the extension out');
is($node->safe_psql(restore('without', '-N', 'stream'), $installed), 0,
	'with -N stream, its restore fails');
is($node->safe_psql(restore('named', qw(-n public -n stream -e stream)), $length), 200,
	'naming its schema and itself brings everything');

done_testing();
