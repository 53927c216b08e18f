# fields @> pattern finds the same random records as a jsonb table, however they were appended.
use strict;
use warnings FATAL => 'all';

use RedisPort;
use StreamTest;
use Test::More;

my ($node, $port) = port_node('main', conf => "search_path = 'public, stream'\njit = off");
my $seed = random_seed();

sub sql { return $node->safe_psql('postgres', "SET ROLE app; $_[0]"); }

$node->safe_psql('postgres',
	'GRANT CREATE ON SCHEMA public TO app; GRANT USAGE ON FOREIGN SERVER stream TO app');
sql("SELECT setseed(1.0 / (1 + $seed));" . <<'SQL');
CREATE FUNCTION one_of(choices jsonb) RETURNS jsonb
RETURN choices->floor(random() * jsonb_array_length(choices))::int;

CREATE FUNCTION scalar() RETURNS jsonb RETURN one_of('[0, 7, -7, 12.5, 12.50, 1e30, true, false,
	null, "7", "007", "12.5", "t", "true", "null", "", "a \"b\"\n", "[x] y", "[7]", "12e345678"]');

CREATE FUNCTION nested(depth int) RETURNS jsonb LANGUAGE sql AS $$
	SELECT CASE WHEN random() < 0.5 THEN coalesce(jsonb_agg(v), '[]')
		ELSE coalesce(jsonb_object_agg(k, v), '{}') END
	FROM (SELECT k, CASE WHEN random() < 0.2 * depth THEN nested(depth - 1) ELSE scalar() END AS v
		FROM unnest('{a, b, c}'::text[]) k WHERE random() < 0.7) members $$;

-- Leaves out members and elements at every level.
CREATE FUNCTION part_of(j jsonb) RETURNS jsonb LANGUAGE sql AS $$
	SELECT CASE jsonb_typeof(j)
		WHEN 'object' THEN (SELECT coalesce(jsonb_object_agg(key, part_of(value)), '{}')
			FROM jsonb_each(j) WHERE random() < 0.4)
		WHEN 'array' THEN (SELECT coalesce(jsonb_agg(part_of(value)), '[]')
			FROM jsonb_array_elements(j) WHERE random() < 0.6)
		ELSE j END $$;

CREATE TABLE item AS
SELECT n, (one_of('[7, -0.5, 12.5, 12.50, 1e30, null]')->>0)::numeric AS amount,
	one_of('[0.1, 1e-7, 2e20]')::float8 AS ratio, random() < 0.5 AS paid, scalar()->>0 AS note,
	nested(2) AS more
FROM generate_series(1, 100) n;
CREATE TABLE doc AS SELECT n, to_jsonb(item) AS doc FROM item;

-- Plain entries store no null, and cannot tell "7" from 7.  So only packed ones are also searched
-- for nulls, and for values of other types than the column's.
CREATE TABLE pattern AS SELECT part_of(doc) AS p, false AS needs_types
FROM doc, generate_series(1, 2);
UPDATE pattern SET needs_types = true WHERE p @? 'strict $.* ? (@ == null)';
INSERT INTO pattern SELECT jsonb_build_object(name, scalar()), true
FROM unnest('{n, amount, paid, note, more, none}'::text[]) name, generate_series(1, 10);
SQL
cmp_ok(sql('SELECT count(*) FROM pattern JOIN doc ON doc @> p WHERE NOT needs_types'),
	'>', 500, 'the patterns find records');

sub compare
{
	my ($key, $packed, $more) = @_;

	return is(sql(qq{
		SELECT p, doc, fields FROM doc LEFT JOIN xrange('$key') ON (fields->>'n')::int = n, pattern
		WHERE ($packed OR NOT needs_types) AND fields @> (p || '$more') IS DISTINCT FROM doc @> p
		LIMIT 3}), '', "$key: the same records");
}

# Searches the entries, and then their dead letters.
sub check
{
	my ($key, $packed) = @_;

	compare($key, $packed, '{}');
	sql(qq{
		SELECT xqueue('$key', 'g', '{"maxage": null}');
		SELECT xnack('$key', 'g', 'FAIL', id, retrycount => 10, reason => '[Errno 111] refused')
		FROM xreadgroup('$key', 'g', 'c', count => 100);
		SELECT xreclaim('$key', 'g')});
	return compare("$key-dead", $packed,
		'{"dead-reason": "[Errno 111] refused", "dead-deliveries": 10}');
}

sub by_trigger
{
	my ($call) = @_;

	return "CREATE TEMP TABLE t(LIKE item);
		CREATE TRIGGER t AFTER INSERT ON t FOR EACH ROW EXECUTE FUNCTION $call;
		INSERT INTO t TABLE item";
}

my %plain = (
	text => 'SELECT xadd(KEY, to_json(item)::text::streamfields) FROM item',
	jsonb => 'SELECT xadd(KEY, doc) FROM doc',
	many => 'SELECT xadd_many(KEY, ARRAY(SELECT doc::streamfields FROM doc))',
	fields => q{SELECT xadd(KEY, fields('n', n, 'amount', amount, 'ratio', ratio, 'paid', paid,
		'note', note, 'more', more)) FROM item},
	pack_row => 'SELECT xadd(KEY, pack_row(item)) FROM item',
	capture => by_trigger('xcapture(KEY)'),
	inserted => q{SELECT xcreate(KEY);
		CREATE FOREIGN TABLE inserted(n int, amount numeric, ratio float8, paid boolean, note text,
			more jsonb) SERVER stream;
		INSERT INTO inserted TABLE item});
my %packed = (
	json_text => 'SELECT xadd_json(KEY, to_json(item)) FROM item',
	json_binary => 'SELECT xadd_json(KEY, doc) FROM doc',
	json_many => 'SELECT xadd_json_many(KEY, (SELECT jsonb_agg(doc)::text FROM doc))',
	json_capture => by_trigger(q{xcapture(KEY, 'json')}));

for my $key (sort keys %plain, keys %packed)
{
	sql(($plain{$key} // $packed{$key}) =~ s/KEY/'$key'/r);
	check($key, $packed{$key} ? 'true' : 'false');
}

my $client = RedisPort->login($port);
my $rows = sql(q{
	SELECT string_agg(encode(convert_to(word, 'UTF8'), 'hex'), ' ')
	FROM doc, unnest(doc::streamfields::text[]) word GROUP BY n});

$client->call('XADD', 'port', '*', map { pack 'H*', $_ } split / /, $_, -1) for split /\n/, $rows;
check('port', 'false');

done_testing();
