# A restore without the journal, the state or the catalog fails at its first use.  What pg_dump -n
# and -N leave out.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "search_path = 'public, stream'\n");
my $add = q{SELECT xadd('s', fields('n', n)) FROM generate_series(1, 100) n};
my $length = q{SELECT xlen('s')};
my $no_journal = '--exclude-table-data=stream.journal_dump';
my $source = 'postgres';

sub restore
{
	my ($name, @options) = @_;
	my $file = PostgreSQL::Test::Utils::tempdir() . '/dump.sql';

	system_or_bail('pg_dump', "--file=$file", @options, $node->connstr($source));
	$node->safe_psql('postgres', "CREATE DATABASE $name") if !grep { $_ eq '--data-only' } @options;
	$node->psql($name, "\\i '$file'", on_error_stop => 0);
	return $name;
}

$node->safe_psql('postgres', $add);
is(sqlstate($node, $length, dbname => restore('young', $no_journal)), 'XX001',
	'before the first checkpoint');
is(sqlstate($node, $length, dbname => restore("young_$_", '-T', "stream.$_")), 'XX001',
	"likewise without $_") for qw(state catalog);
$node->safe_psql('postgres', "CALL fold(); $add");
is(sqlstate($node, $length, dbname => restore($_, $no_journal)), 'XX001', "after it: $_")
  for qw(completed accepted);

restore('completed', '--data-only', '--table=stream.journal_dump');
is($node->safe_psql('completed', $length), 200, 'the journal can be restored afterwards');
$node->safe_psql('accepted', q{SET stream.repair = on; SELECT xadd('s', '{"n": 0}')});
$node->restart;
is($node->safe_psql('accepted', $length), 101, 'or be given up');

# Each checkpoint moves on to the other journal table.
for my $round (1, 2)
{
	for my $table (qw(state catalog))
	{
		my $name = restore("no_$table$round", '-T', "stream.$table");

		like(($node->psql($name, $length))[2], qr/lack the data of table "stream.$table"/,
			"checkpoint $round: without $table");
		restore($name, '--data-only', "--table=stream.$table");
		is($node->safe_psql($name, $length), 200, 'which can be restored afterwards');
	}
	$node->safe_psql('postgres', 'CALL fold()');
}
is(sqlstate($node, $length, dbname => restore('neither', qw(-T stream.state), $no_journal)),
	'XX001', 'without state and journal');

$source = restore('nameless', qw(-T stream.catalog));
is(sqlstate($node, $length, dbname => restore('nameless_again')), 'XX001',
	'a dump of such a database is refused too');
$source = 'postgres';
$source = restore('emptied');
$node->safe_psql($source, q{SELECT xdrop('s')});
is($node->safe_psql(restore('empty'), $length), 0, 'but not one whose streams were all dropped');
$source = 'postgres';

my $installed = q{SELECT count(*) FROM pg_extension WHERE extname = 'stream'};
is($node->safe_psql(restore('only_public', '-n', 'public'), $installed), 0,
	'-n leaves the extension out');
is($node->safe_psql(restore('without', '-N', 'stream'), $installed), 0,
	'with -N stream, its restore fails');
$node->safe_psql('postgres', q{CREATE TABLE bill AS SELECT '1-0'::streamid AS id});
my $tables_only = q{SELECT id, xlen('s') FROM bill};
is($node->safe_psql(restore('no_data', '--exclude-table-data=stream.*'), $tables_only), '1-0|0',
	'without the data of its schema, the other tables are restored');
$node->safe_psql('template1', 'CREATE EXTENSION stream');
is($node->safe_psql(restore('prepared', '-N', 'stream'), $tables_only), '1-0|0',
	'and with -N stream, where the extension exists');
$node->safe_psql('template1', 'DROP EXTENSION stream; DROP SCHEMA stream');
is($node->safe_psql(restore('named', qw(-n public -n stream -e stream)), $length), 200,
	'naming its schema and itself brings everything');

done_testing();
