# A restore that has left out the data of a table is refused until that data follows.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main');
my $dump = $node->basedir . '/dump';
my $list = $node->basedir . '/list';
my $contents = q{SELECT count(fields) FROM stream.xrange('s'); SELECT count(*) FROM stream.grants};

# Some entries are in a checkpoint, and one is in the journal.
$node->safe_psql('postgres', q{
	CREATE ROLE reader;
	SELECT stream.xadd('s', stream.fields('n', n)) FROM generate_series(1, 300) n;
	SELECT stream.xgrant('s', 'SELECT', 'reader');
	CALL stream.fold();
	SELECT stream.xadd('s', stream.fields('n', 301))});
my $whole = $node->safe_psql('postgres', $contents);
$node->command_ok([ 'pg_dump', '-Fc', '-f', $dump, '-d', $node->connstr('postgres') ], 'dump');
my @items = split /^/, (run_command([ 'pg_restore', '-l', $dump ]))[0] . "\n";

sub restore
{
	my ($db, @chosen) = @_;

	unlink $list;
	append_to_file($list, join '', @chosen);
	system_or_bail('pg_restore', '--exit-on-error', '-L', $list, '-d', $node->connstr($db), $dump);
}

for my $table (qw(catalog state shelf privilege))
{
	my $db = "without_$table";
	my $data = qr/ TABLE DATA stream $table /;
	my $refusal = qr/restored streams lack the data of table "stream\.$table"/;

	$node->safe_psql('postgres', "CREATE DATABASE $db");
	restore($db, grep { !/$data/ } @items);
	like(($node->psql($db, $contents))[2], $refusal, "without $table, a read is refused");
	is(sqlstate($node, q{SELECT stream.xadd('s', '{"n": 0}')}, dbname => $db),
		'XX001', 'so is an append');
	restore($db, grep { /$data/ } @items);
	is($node->safe_psql($db, $contents), $whole, 'its data completes the restore');
}

done_testing();
