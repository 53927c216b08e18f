# The extension with other features of the server: every type through arrays, JSON, COPY and
# pgoutput; publications; default privileges; postgres_fdw.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main',
	conf => "wal_level = logical\nmax_wal_senders = 4\nwal_retrieve_retry_interval = 50ms\n");

sub sql { my ($query, $db) = @_; return $node->safe_psql($db // 'postgres', $query) }
sub messages { my ($query, $db) = @_; return ($node->psql($db // 'postgres', $query))[2] }

# --- publications and default privileges

my $warning = qr/WARNING: +publication "everything" includes the tables of extension "stream"/;
my $publish = 'CREATE PUBLICATION everything FOR ALL TABLES';

like(messages($publish), $warning, 'a publication created after the extension warns');
is(messages('CREATE PUBLICATION app FOR TABLES IN SCHEMA public'), '', 'one for a schema does not');
sql('CREATE DATABASE other; CREATE ROLE analyst');
is(messages($publish, 'other'), '', 'nor does one without the extension');
sql("ALTER DEFAULT PRIVILEGES GRANT ALL ON $_ TO analyst, PUBLIC", 'other')
  for qw(TABLES SEQUENCES);
like(messages('BEGIN; SAVEPOINT s; CREATE EXTENSION stream; COMMIT', 'other'),
	$warning, 'the extension created after a publication warns');
is(sql(<<'SQL', 'other'), '', 'default privileges open no internal relation');
	SELECT relname FROM pg_class WHERE relnamespace = 'stream'::regnamespace
	AND has_table_privilege('analyst', oid,
		CASE relkind WHEN 'v' THEN 'TRIGGER' ELSE 'SELECT, INSERT, UPDATE, DELETE, TRIGGER' END)
SQL
is(sql('SET ROLE analyst; SELECT count(*) FROM stream.delayed', 'other'), 0, 'views still work');

# --- types

my @ids = ('0-0', '18446744073709551615-18446744073709551615');
my @fields = ('{"a": "1", "a": "x,\"y"}', '{"$bytea:\\\\xff": {"$bytea": "\\\\x00"}}');
my %samples = (
	stream => [ '', 'NULL', 'a "b", {c}' ],
	streamid => \@ids,
	exactid => \@ids,
	streamids => [ '{}', '{1-0,2-5}' ],
	streampos => [ qw(- + $ > * 5 5-1 5-* infinity), '(5-1', '(2026-12-01 10:00:00+00' ],
	streamfields => \@fields,
	nestedfields => \@fields,
	nestedfields_tie => \@fields,
	legacy_fields => \@fields,
	legacy_text => [ '', 'a,b' ],
	role => [ 'public', 'analyst' ],
	switch => [qw(t f)],
);
my @types = sort keys %samples;

is(sql(<<'SQL'), join("\n", @types), 'every type has samples');
	SELECT typname FROM pg_type
	WHERE typnamespace = 'stream'::regnamespace AND typtype = 'b' AND typelem = 0 ORDER BY 1
SQL
for my $db (qw(postgres other))
{
	sql(join(';', map { "CREATE TABLE t_$_(v stream.$_, a stream.$_\[])" } @types), $db);
}
for my $binary (qw(false true))
{
	my $source = $node->connstr . ' dbname=postgres';

	sql("SELECT pg_create_logical_replication_slot('binary_$binary', 'pgoutput')");
	sql(<<"SQL", 'other');
		CREATE SUBSCRIPTION binary_$binary CONNECTION '$source' PUBLICATION everything
		WITH (create_slot = false, copy_data = false, binary = $binary)
SQL
}
sql(q{SELECT stream.xadd('s', '{"a": 1}'); SELECT stream.xgrant('s', 'SELECT', '-')});

for my $type (@types)
{
	my $values = join(', ', map { "('$_'::stream.$type)" } @{ $samples{$type} });
	my $file = $node->basedir . '/copy';
	my $copy = sub {
		my ($format) = @_;
		return "CREATE TEMP TABLE c(LIKE t_$type); COPY t_$type TO '$file' (FORMAT $format); "
		  . "COPY c FROM '$file' (FORMAT $format); TABLE c";
	};
	my %ways = (
		arrays => "SELECT v, a::text::stream.$type\[] FROM t_$type",
		JSON => "SELECT r.* FROM t_$type t, json_populate_record(NULL::t_$type, to_json(t)) r",
		map { ("COPY $_" => $copy->($_)) } qw(text binary));
	my $rows =
	  sql("INSERT INTO t_$type SELECT v, ARRAY[v, NULL, v] FROM (VALUES $values) s(v) RETURNING *");

	is($rows =~ s/[|].*//gr, join("\n", @{ $samples{$type} }), "$type as text");
	is(sql($ways{$_}), $rows, "$type through $_") for sort keys %ways;
}
$node->wait_for_catchup("binary_$_") for qw(false true);
is(sql("SELECT t::text, count(*) FROM t_$_ t GROUP BY 1 ORDER BY 1", 'other'),
	sql("SELECT t::text, 2 FROM t_$_ t ORDER BY 1"), "$_ through pgoutput, text and binary")
  for @types;

# --- postgres_fdw deletes by ctid when it cannot send the condition

SKIP:
{
	skip 'this server was built without postgres_fdw', 3
	  unless sql(q{SELECT count(*) FROM pg_available_extensions WHERE name = 'postgres_fdw'});
	delete_remotely();
}

sub delete_remotely
{
	my ($host, $port) = ($node->host, $node->port);

	sql(<<"SQL");
		CREATE FOREIGN TABLE events(id stream.streamid, at timestamptz, n int) SERVER stream;
		INSERT INTO events(at, n) VALUES (now() - interval '40 days', 1), (now(), 2);
		CREATE EXTENSION postgres_fdw;
		CREATE SERVER shard FOREIGN DATA WRAPPER postgres_fdw
			OPTIONS (host '$host', port '$port', dbname 'postgres');
		CREATE USER MAPPING FOR CURRENT_USER SERVER shard;
		CREATE FOREIGN TABLE remote(at timestamptz, n int) SERVER shard
			OPTIONS (table_name 'events')
SQL
	my $error = messages(q{DELETE FROM remote WHERE at < now() - interval '30 days'});
	my ($condition) = $error =~ /^HINT: .* such as (.*)[.]$/m;

	like($error, qr/has no ctid/, 'a remote DELETE by ctid is refused');
	is(sql("DELETE FROM remote WHERE $condition RETURNING n"), 1, 'the hinted condition works');
	is(sql('SELECT n FROM events'), 2, 'and leaves the newer entry');
	return;
}

done_testing();
