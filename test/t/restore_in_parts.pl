# Restores that are not one piece: somebody looks in between, the restore is
# repeated, or rolled back.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main');
$node->safe_psql('postgres', q{
	CREATE ROLE reader LOGIN;
	SELECT stream.xadd('s' || n % 10, stream.fields('n', n), n || '-0') FROM generate_series(1, 100) n;
	SELECT stream.xadd('large', stream.fields('v', repeat('x', 100000)), '1-0');
	SELECT stream.xgrant('s1', 'SELECT', 'reader')});
# Some of it is saved, some is in the journal.
$node->safe_psql('postgres', q{CALL stream.fold()});
$node->safe_psql('postgres', q{
	SELECT stream.xadd('s' || n % 10, stream.fields('n', n), n || '-0') FROM generate_series(101, 110) n;
	SELECT stream.xdel('s1', '{11-0}')});
my $look = q{SELECT count(*), sum(length) FROM stream.streams};
my $whole = $node->safe_psql('postgres', "$look; SELECT * FROM stream.grants ORDER BY 1, 2, 3");
my $dump = $node->basedir . '/dump';
$node->command_ok([ 'pg_dump', '-Fc', '-f', $dump, '-d', $node->connstr('postgres') ], 'dump');

sub restore
{
	my ($db, @options) = @_;

	return run_command([ 'pg_restore', @options, '-d', $node->connstr($db), $dump ]);
}

sub seen { return $node->safe_psql($_[0], "$look; SELECT * FROM stream.grants ORDER BY 1, 2, 3") }

# A dashboard that is never quiet, table by table.
for my $triggers ('with', 'without')
{
	my $db = "looked_at_$triggers";
	my @tables = qw(journal_dump state catalog privilege shelf default_privilege in_use);

	$node->safe_psql('postgres', "CREATE DATABASE $db");
	$node->safe_psql($db, "CREATE EXTENSION stream; $look");
	for my $table (@tables)
	{
		my (undef, $err) = restore($db, '--exit-on-error', '--data-only', $triggers eq 'without' ? '--disable-triggers' : (), '-t', $table);
		is($err, '', "$triggers triggers: $table after a look");
		is(sqlstate($node, $_, dbname => $db),
			$table =~ /^(journal_dump|state|catalog|privilege)$/ ? 'XX001' : '', "then $_")
		  for $look, 'CALL stream.fold()';
	}
	is(seen($db), $whole, "$triggers triggers: all is there");
	is(sqlstate($node, q{SELECT stream.xadd('s1', '{"n":111}', '111-0')}, dbname => $db), '', 'it is written to');
	is(sqlstate($node, 'DELETE FROM stream.catalog', dbname => $db), '55000', 'and guarded');
}

# The first look is part of a parallel query.
$node->safe_psql('postgres', 'CREATE DATABASE parallel');
$node->safe_psql('parallel', 'CREATE EXTENSION stream; CREATE TABLE big AS SELECT g FROM generate_series(1, 10000) g; ANALYZE big');
restore('parallel', '--data-only', '--disable-triggers');
is($node->safe_psql('parallel', q{
	SET parallel_setup_cost = 0; SET parallel_tuple_cost = 0; SET min_parallel_table_scan_size = 0; SET parallel_leader_participation = off;
	SELECT count(g) + stream.xlen('s1') FROM big}), 10010, 'the first look in a parallel query');

# Once more by mistake: the rows that come twice are the same.
$node->safe_psql('postgres', 'CREATE DATABASE twice');
restore('twice');
restore('twice');
is(seen('twice'), $whole, 'restored twice');

# A transaction that makes a stream while another restores one of that name.
$node->safe_psql('postgres', 'CREATE DATABASE meanwhile');
$node->safe_psql('meanwhile', 'CREATE EXTENSION stream');
my $writer = $node->background_psql('meanwhile', on_error_stop => 0);
$writer->query_safe(q{SET stream.repair = on; BEGIN; SELECT stream.xadd('s1', '{"n":1}')});
{
	local $ENV{PGOPTIONS} = '-c stream.repair=on';
	restore('meanwhile', '--data-only');
}
$writer->query("\\set VERBOSITY sqlstate\nCOMMIT");
like($writer->{stderr}, qr/55000/, 'the writer learns that there are streams');
$writer->{stderr} = '';
$writer->quit;
is(seen('meanwhile'), $whole, 'which are all there');

# A reader that waits for a stream which the restore brings.
$node->safe_psql('postgres', 'CREATE DATABASE waited');
$node->safe_psql('waited', 'CREATE EXTENSION stream');
my $waits = background($node, q{SELECT id FROM stream.xread('s1', '$', block => '0')}, dbname => 'waited');
wait_for { $node->safe_psql('postgres', q{SELECT count(*) FROM pg_stat_activity WHERE wait_event IN ('StreamRead', 'Extension') AND backend_type = 'client backend'}) } 'a reader that waits';
restore('waited', '--data-only');
is(seen('waited'), $whole, 'restored beside a reader');
like(($waits->())[0], qr/^1-0\n/, 'which is given what the restore has brought');

# Tables that could not be read, and are filled anew.
$node->safe_psql('postgres', 'CREATE DATABASE mended');
$node->safe_psql('mended', 'CREATE EXTENSION stream');
{
	local $ENV{PGOPTIONS} = '-c stream.repair=on';
	restore('mended', '--data-only');
	$node->safe_psql('mended', q{UPDATE stream.catalog SET name = 'gone' WHERE name = 's2'; INSERT INTO stream.privilege VALUES (1, 'reader', 'EVERYTHING')});
}
is(sqlstate($node, $look, dbname => 'mended'), 'XX001', 'a damaged row');
$node->safe_psql('mended', 'TRUNCATE stream.catalog, stream.state, stream.shelf, stream.journal_0, stream.journal_1, stream.privilege, stream.default_privilege');
restore('mended', '--data-only');
is(seen('mended'), $whole, 'nothing is left of what was read before');

# The names alone.
$node->safe_psql('postgres', 'CREATE DATABASE names');
$node->safe_psql('names', 'CREATE EXTENSION stream');
restore('names', '--data-only', '-t', 'catalog');
is($node->safe_psql('names', $look), '11|0', 'streams without their entries');
is(sqlstate($node, q{SELECT stream.xadd('s1', '{"n":1}')}, dbname => 'names'), '', 'are written to');

# Rolled back, as a whole or to a savepoint, after it has been looked at.
my ($data) = run_command([ 'pg_dump', '--data-only', '-d', $node->connstr('postgres') ]);
$data =~ s/^SELECT pg_catalog.set_config\('search_path'.*$//m;
my $memory = q{SELECT used FROM stream.memory};
$node->safe_psql('postgres', 'CREATE DATABASE undone');
my $before = $node->safe_psql('postgres', q{SELECT count(*) FROM stream.streams});
$node->safe_psql('undone', "BEGIN; CREATE EXTENSION stream;\n$data\n$look; ROLLBACK");
$node->safe_psql('undone', "BEGIN; CREATE EXTENSION stream; SAVEPOINT a;\n$data\n$look; ROLLBACK TO a; COMMIT");
is($node->safe_psql('undone', $look), '0|', 'nothing is left of a restore that was rolled back');
$node->safe_psql('undone', q{SELECT stream.xadd('s1', '{"n":1}', '1-0')});
$node->restart;
is($node->safe_psql('undone', q{SELECT stream.xlen('s1')}), 1, 'and nothing is lost of what came after');

# A statement that failed has let go of the streams: its repetition is asked anew.
$node->safe_psql('postgres', 'CREATE DATABASE failed');
$node->safe_psql('failed', 'CREATE EXTENSION stream');
my $row = q{INSERT INTO stream.catalog SELECT n, 'r' || n, 'reader', 1, 1 / (2 - n) FROM generate_series(1, 2) n};
my $restorer = $node->background_psql('failed', on_error_stop => 0);
$restorer->query_safe('BEGIN; SAVEPOINT a');
$restorer->query("\\set VERBOSITY sqlstate\n$row");
like($restorer->{stderr}, qr/22012/, 'a statement that fails at its second row');
$restorer->{stderr} = '';
$restorer->query_safe('ROLLBACK TO a');
$node->safe_psql('failed', q{SELECT stream.xadd('s1', '{"n":1}', '1-0')});
$restorer->query($row);
like($restorer->{stderr}, qr/55000/, 'is refused once streams are in use');
$restorer->{stderr} = '';
$restorer->quit;

done_testing();
