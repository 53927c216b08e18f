# What the pages on streams promise beyond the output that they show, for an ordinary role.
use strict;
use warnings FATAL => 'all';

use IPC::Run ();
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('streams');

sub ask { return $node->safe_psql('postgres', "SET ROLE app;\n$_[0]") }

$node->safe_psql('postgres', q{
	CREATE ROLE app LOGIN;
	GRANT INSERT ON stream.streams TO app;
	GRANT CREATE ON SCHEMA public TO app});

# The walkthrough in one session, as a reader follows it.  psql prints a notification only after a
# statement, so the session keeps running statements until it has.
my $input = join '', "SET ROLE app;\n",
  slurp_file("$ENV{STREAM_TREE}/docs/streams.md") =~ /^```sql\n(.*?)^```$/msg;
my ($output, $errors) = ('', '');
my $psql = IPC::Run::start([ 'psql', '-XAtq', '-d', $node->connstr('postgres') ],
	\$input, \$output, \$errors);

wait_for {
	$input .= "SELECT;\n";
	$psql->pump_nb;
	$output =~ /notification "stream.parcels"/;
} 'the notification';
$psql->finish;
is($errors, '', 'the walkthrough needs no further privilege');

my $newest = ask(q{SELECT stream.xtail('parcels')});

like($output, qr/with payload "$newest"/, 'the notification has the newest id');

ask((recipe('An exact copy of the old row', 'sql'))[0]);
is( ask(<<'SQL'), 0, 'the trigger function keeps both rows exact');
TRUNCATE asset;
INSERT INTO asset
SELECT row_number() OVER (), hash, tag, '[-1:0]={1,NULL}'
FROM unnest(ARRAY['', '\x00ff', '\\x41', 'abc', '{"$bytea": "\\\\x41"}', NULL]::bytea[]) hash,
	unnest(ARRAY['null', '"12"', '"null"', '1.50', '{"$bytea": "\\x41"}', NULL]::jsonb[]) tag;
UPDATE asset SET name = name;
SELECT count(*) FROM (
	SELECT asset::text, asset::text FROM asset
	EXCEPT
	SELECT stream.unpack_row(NULL::asset, fields->>'old')::text,
		stream.unpack_row(NULL::asset, fields->>'new')::text
	FROM stream.xrange('asset-versions')) changed;
SQL

done_testing();
