# Random JSON values and random rows come back equal, whichever way they travel.
# They are compared as text, which also tells 1.50 from 1.5.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $count = 400;

random_seed();
my $seed = rand;
my $node = stream_node('main', initdb => [ '--encoding=UTF8', '--no-locale' ],
	conf => "search_path = 'public, stream'\njit = off\n");

sub sql { my ($query) = @_; return $node->safe_psql('postgres', $query) }

sub same
{
	my ($got, $expected, $name) = @_;
	my $difference = "(($got) EXCEPT ALL ($expected)) UNION ALL (($expected) EXCEPT ALL ($got))";

	return is(sql("$difference LIMIT 3"), '', $name);
}

sql(<<'SQL');
	CREATE FUNCTION upto(n int) RETURNS int RETURN floor(random() * (n + 1));
	CREATE FUNCTION maybe(anyelement) RETURNS anyelement LANGUAGE sql
		AS 'SELECT CASE WHEN random() < 0.7 THEN $1 END';
	CREATE FUNCTION word() RETURNS text RETURN (
		SELECT string_agg(w[1 + upto(cardinality(w) - 1)], '')
		FROM generate_series(0, upto(3) / 2), CAST(ARRAY['', 'a', 'b', '0', '1', '-', '.5', 'e3',
			'true', 'false', 'null', 'NULL', '{', '}', '[', ']', '{"a": 1}', '(', '"', '\', '\x00',
			',', ' ', E'\n\001', U&'\00e9\+01F600', '$json', '$bytea', '$bytea:', 'dead-stream',
			'dead-id', '9223372036854775807', repeat('long', 40)] AS text[]) w);
	CREATE FUNCTION number() RETURNS numeric
		RETURN round((random() - 0.5)::numeric * 10::numeric ^ upto(22), upto(1) * upto(9));
	CREATE FUNCTION document(depth int) RETURNS jsonb LANGUAGE plpgsql AS $$
	BEGIN
		RETURN CASE upto(4 + 3 * depth)
			WHEN 0 THEN 'null' WHEN 1 THEN to_jsonb(random() < 0.5) WHEN 2 THEN to_jsonb(number())
			WHEN 3 THEN to_jsonb(word()) WHEN 4 THEN to_jsonb(word())
			WHEN 5 THEN to_jsonb(ARRAY(SELECT document(depth - 1) FROM generate_series(1, upto(3))))
			ELSE (SELECT coalesce(jsonb_object_agg(word(), document(depth - 1)), '{}')
				FROM generate_series(1, upto(2 * depth))) END;
	END $$;
SQL

# --- JSON

sql(<<"SQL");
	SELECT setseed($seed);
	CREATE TABLE sent AS SELECT document(3) AS j FROM generate_series(1, $count);
	CREATE FOREIGN TABLE jobs(a jsonb, b text, fields streamfields) SERVER stream;
	CREATE FOREIGN TABLE copied(a jsonb, b text, fields streamfields) SERVER stream;
	SELECT xadd('jobs', pack_json(j)::text), xadd('later', pack_json(j), delay => '1 ms') FROM sent;
	INSERT INTO copied TABLE jobs;
	SELECT xdeclare('dead'), xgroup_create('jobs', 'g', '0');
	SELECT xgroup_declare('jobs', 'g', '{"max_deliveries": 20, "dead_letter": "dead"}');
SQL
my $sent = 'SELECT j::text FROM sent';
my $unpack = 'SELECT unpack_json(fields)::text FROM';
my $read = "xreadgroup('jobs', 'g', 'c', count => $count)";

is(sql('SELECT count(DISTINCT jsonb_typeof(j)) FROM sent'), 6, 'all JSON types are sent');
same("$unpack xrange('jobs')", $sent, 'xadd and xrange');
same("$unpack copied", $sent, 'copied between foreign tables');
same('SELECT a::text, b FROM jobs',
	q{SELECT nullif(j -> 'a', 'null')::text, j ->> 'b' FROM sent}, 'members as columns');
is(sql(<<'SQL'), '', 'the operators agree with those of jsonb');
	WITH RECURSIVE paths(j, path) AS (
		SELECT j, '{}'::text[] FROM sent UNION ALL
		SELECT j, path || step FROM paths, LATERAL (
			SELECT '0' UNION SELECT jsonb_object_keys(j #> path)
			WHERE jsonb_typeof(j #> path) = 'object') s(step)
		WHERE j #> path IS NOT NULL)
	SELECT j, path FROM paths, pack_json(j) f
	WHERE ((f #> path)::jsonb, f #>> path, (f -> path[1])::jsonb, (f -> 1)::jsonb)
		IS DISTINCT FROM (j #> path, j #>> path, j -> path[1], j -> 1) LIMIT 3
SQL
wait_for { sql(q{SELECT xlen('later')}) == $count } 'the delayed entries';
same("$unpack xrange('later')", $sent, 'delayed');
sql("CREATE TABLE delivered AS SELECT * FROM $read");
same("$unpack delivered", $sent, 'xreadgroup');
sql("SELECT xnack('jobs', 'g', ids => array_agg(id), mode => 'FATAL') FROM delivered");
# Each read moves a limited number of dead letters.
wait_for { sql("SELECT id FROM $read; SELECT xlen('dead')") eq $count } 'the dead letters';
same("$unpack xrange('dead')", $sent, 'dead letters');
sql("SELECT xredrive('jobs', 'g'); CREATE TABLE redriven AS SELECT * FROM $read");
same("$unpack redriven", $sent, 'redriven');

# --- rows

my %columns = (
	'n bigint' => 'upto(1000) - 500',
	'amount numeric' => 'number()',
	'ratio float8' => 'random() * number()',
	'flag boolean' => 'random() < 0.5',
	'name text' => 'word()',
	'stamp timestamptz' => 'to_timestamp(random() * 4e9 - 1e9)',
	'span interval' => q{(random() - 0.5) * interval '3 years'},
	'raw bytea' => q{convert_to(word(), 'UTF8') || substr(int4send(upto(99999)), 1, upto(4))},
	'doc jsonb' => 'document(2)',
	'spaced json' => q{(' ' || document(1)::text)::json},
	'docs jsonb[]' => 'ARRAY[document(1), maybe(document(1))]',
	'tags text[]' => '(ARRAY[word(), maybe(word())])[1:upto(2)]',
	'grid int[]' => 'array_fill(upto(9), ARRAY[2, 2], ARRAY[upto(1), 1])',
	'part part' => 'ROW(maybe(word()), maybe(document(1)), maybe(int4send(upto(999))))::part',
	'parts part[]' => 'ARRAY[maybe(ROW(word(), document(1), NULL)::part)]',
);
my $definition = join(', ', sort keys %columns);
my $values = join(', ', map { "maybe($columns{$_})" } sort keys %columns);
my $file = $node->basedir . '/rows';

# The writer's settings differ from the reader's.
sql(<<"SQL");
	SELECT setseed($seed);
	CREATE TYPE part AS (name text, doc jsonb, raw bytea);
	CREATE TABLE item($definition);
	CREATE FOREIGN TABLE by_function($definition) SERVER stream;
	CREATE FOREIGN TABLE by_copy($definition) SERVER stream;
	CREATE FOREIGN TABLE by_trigger($definition) SERVER stream;
	CREATE TRIGGER t AFTER INSERT ON item FOR EACH ROW EXECUTE FUNCTION xcapture('by_trigger');
	SET datestyle = 'SQL, DMY'; SET intervalstyle = sql_standard; SET extra_float_digits = -3;
	SET timezone = 'Asia/Kolkata'; SET bytea_output = escape;
	INSERT INTO item SELECT $values FROM generate_series(1, $count);
	INSERT INTO item DEFAULT VALUES;
	SELECT xadd('by_function', pack_row(item)) FROM item;
	COPY item TO '$file' (FORMAT binary);
	COPY by_copy FROM '$file' (FORMAT binary);
SQL
for my $stream (qw(by_function by_copy by_trigger))
{
	my $rows = 'SELECT item::text FROM item';

	same("SELECT r::text FROM $stream r", $rows, "$stream, read as a foreign table");
	same("SELECT unpack_row(NULL::item, fields)::text FROM xrange('$stream')",
		$rows, "$stream, read by unpack_row");
}

done_testing();
