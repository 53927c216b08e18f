# Databases in which 0.13.0 has accepted an added column or an expression index: this release does
# not crash on them, and the way out that its errors name works.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use PostgreSQL::Test::Utils;
use ServerCopy;
use StreamTest;
use Test::More;

my $copy = ServerCopy->new;
my @databases = qw(keyed audited delayed indexed);

$copy->install('0.13.0');
my $node = primary_node('main', install_path => $copy->install_path, extension => 0);
my $add = q{SELECT count(xadd('orders', fields('n', n))) FROM generate_series(1, 300) n};
my $rest = q{SELECT stream, fields FROM delayed; TABLE grants};

ask($node, qq{
	CREATE EXTENSION stream; CREATE ROLE app;
	$add; SELECT xgroup_create('orders', 'g'), xgrant('orders', 'SELECT', 'app');
	CALL fold();
	$add; SELECT count(*) FROM xreadgroup('orders', 'g', 'c', count => 10);
	SELECT xadd('orders', '{"n": 0}', delay => '1 day')}, 'template1');
ask($node, "CREATE DATABASE $_") for @databases;

my $state = logical_state($node, 'template1') . ask($node, $rest, 'template1');

# Any use of streams would now crash that release.
$node->append_conf('postgresql.conf', 'stream.max_workers = 0');
$node->restart;
ask($node, q{
	SELECT format('ALTER TABLE %s ADD row_id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY',
		oid::regclass)
	FROM pg_class c WHERE relkind = 'r' AND relnamespace = 'stream'::regnamespace
		AND NOT EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary) \gexec},
	'keyed');
ask($node, 'ALTER TABLE journal_1 ADD row_id int', 'audited');
ask($node, 'ALTER TABLE delay ADD row_id int', 'delayed');
ask($node, 'CREATE INDEX by_name ON catalog (lower(name))', 'indexed');
$node->stop;
$copy->install;
$node->append_conf('postgresql.conf', 'stream.max_workers = 3');
$node->start;
$node->psql($_, 'ALTER EXTENSION stream UPDATE', on_error_die => 1) for @databases;

sub error_of
{
	my ($database, $sql) = @_;

	return ($node->psql($database, "\\set VERBOSITY verbose\n$sql"))[2];
}

sub restores_whole
{
	my ($database) = @_;
	my $file = PostgreSQL::Test::Utils::tempdir() . '/dump.sql';
	my $new = "${database}_new";

	system_or_bail('pg_dump', "--file=$file", $node->connstr($database));
	ask($node, "CREATE DATABASE $new TEMPLATE template0");
	ask($node, "\\i '$file'", $new);
	is(logical_state($node, $new) . ask($node, $rest, $new), $state, "$database: a dump has all");
	is(ask($node, "$add; CALL fold(); SELECT xdeclare('new'), xlen('orders')", $new),
		"300\nt|900", 'and the new database works');
	return;
}

my %tables = (keyed => 'privilege', audited => 'journal_1');

for my $database (sort keys %tables)
{
	like(error_of($database, q{SELECT xlen('orders')}),
		qr/55000: table "stream.$tables{$database}" has an added column.*stream.repair.*dump/s,
		"$database: the load names the table and the way out");
}
ok($node->wait_for_log(qr/\]  55000 ERROR: .* has an added column/), "so does a worker's");
restores_whole('audited');

my ($repair, $drop) = split /\n/, (recipe('Remove an added column', 'pgsql'))[0];
my $drop_columns = qq{
	$repair
	SELECT replace('$drop', 'privilege', table_name)
	FROM information_schema.columns WHERE table_schema = 'stream' AND column_name = 'row_id'
	\\gexec};

ask($node, $drop_columns, 'keyed');
like(error_of('keyed', $add), qr/has an added column/, 'dropping them is not enough');
restores_whole('keyed');

is(logical_state($node, 'delayed') . ask($node, $rest, 'delayed'),
	$state, 'stream.delay works with an added column');
ask($node, $drop_columns, 'delayed');
restores_whole('delayed');

like(error_of('indexed', q{SELECT xdeclare('new')}),
	qr/55000: table "stream.catalog" has an expression index.*Drop index "stream.by_name"/s,
	'a write beside an expression index names it');
restores_whole('indexed');
is(ask($node, q{DROP INDEX by_name; SELECT xdeclare('new')}, 'indexed'),
	't', 'and works without it');

unlike(slurp_file($node->logfile), qr/terminated by signal/, 'nothing has crashed');

done_testing();
