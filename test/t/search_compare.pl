# fields @> pattern finds the same random records as a jsonb table, however they were appended.
# A scan that skips entries finds the same entries as a table, however their values are spelled.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use PostgreSQL::Test::Utils;
use RedisPort;
use SearchTest;
use StreamTest;
use Test::More;

my ($node, $port) = port_node('main', conf => "search_path = 'public, stream'\njit = off
	stream.test_rows = mixed");
my $seed = random_seed();
my $dbname = 'postgres';

my $settings = '';

sub sql { return $node->safe_psql($dbname, "$settings SET ROLE app; $_[0]"); }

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
	inserted => q{SELECT xdeclare(KEY);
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

# --- scan keys ---

my $UUID = q{'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'};

# The conditions for which a scan skips nodes.
my @SKIPPING = split /\n/, <<'SQL' =~ s/UUID/$UUID/gr;
i = 42
42::bigint = i
i = 0::smallint
i IN (-42, 2147483647, NULL)
i = (SELECT 42)
i = 42 AND t = '42'
i < 43
42 >= i
i BETWEEN 0 AND 42 AND t = '42'
d <= 12.5
d > 1e6
(fields->>'d')::float8 BETWEEN 0.5 AND 42
d = 42.00
d = ANY ('{{0}, {100}}')
u = UUID
v = 'ada'
v = '420'
t IN ('ada', '', '42')
t IN (chr(233), repeat('long', 2000))
(fields->>'i')::int = 42
(fields->>'d')::numeric = 42
(fields->>'u')::uuid IN (UUID, md5('none')::uuid)
fields->>'t' = (SELECT 'ada')
fields @> '{"t": "ada"}'
fields @> '{"t": "42", "i": 42, "d": null}'
fields @> '{"d": 42}'
fields @> '{"d": 12.5}'
fields @> '{"d": 0.5}'
fields @> '{"d": 0}'
fields @> '{"j": {"a": "ada"}}'
fields @> '{"j": {"a": "\u00e9"}}'
fields @> '{"j": {"a": 42}}'
fields @> '{"j": {"a": -42}}'
fields @> '{"j": [42]}'
fields @> '{"j": {"a": ["ada", 42]}}'
fields#>>'{t}' = 'ada'
fields#>>'{t}' = repeat('long', 2000)
fields#>>'{i}' = '42'
fields#>>'{0}' = 'ada'
fields#>>'{j,a}' = 'ada'
fields#>>'{j,a}' = 'a/b'
fields#>>'{j,a}' = '4.2e1'
fields#>>'{j,a,b}' = '[true]'
i = 42 OR t = 'ada'
t = 'none' OR u = UUID OR i IN (-42, 2147483647)
(i = 42 OR v = 'none') AND (t = 'none' OR t = '42') AND i > 0
fields @> '{"t": "42", "i": 42}' OR fields @> '{"j": {"a": -42}}'
'ada' IN (fields#>>'{none}', fields#>>'{j,a}', fields#>>'{t}')
SQL

# These look similar, but a key would hide rows or raise an error.
my @OTHERS = split /\n/, <<'SQL';
rounded = 100
rounded BETWEEN 99 AND 101
i <= d
i NOT BETWEEN 0 AND 2000
i < ANY ('{0, 43}')
d IN (42, 12.5)
d = 'NaN'
v = 'ad '
i = d
i = ALL ('{}')
i = 42 OR t IS NULL
i = 42 OR i > 1000
i = 42 OR i = -42 OR t = 'ada' OR t = 'none'
i > 0 AND (i < 43 OR t = 'ada')
i = 42 OR v = 'ad '
fields->>'t' = 'ada' OR fields @> '{"d": null}'
t IN ('ada', '{"$bytea": "\\xff00"}')
f->>'t' = 'ada'
f @> '{"t": "ada"}'
(fields->>'d')::numeric(12, -2) = 100
(fields->>'v')::varchar(2) = 'ad'
fields @> '{"$bytea:\\xff00": "ada"}'
fields @> '{"t": {"$bytea": "\\xff00"}}'
fields @> '["ada"]'
fields @> '{"d": null}'
fields#>>'{t,$bytea}' = '\xff00'
fields#>>'{j,a}' IN ('ada', '42')
fields#>>'{j,a}' = '"'
fields#>>'{j,a}' = ''
fields#>>'{}' = '["ada"]'
SQL

sub listed { return 'unnest(ARRAY[' . join(',', map { "\$c\$$_\$c\$" } @_) . ']) c'; }

sub compare_spellings
{
	my ($what) = @_;
	my $scans = q{unnest(ARRAY['odd', CASE WHEN c ~ 'fields' THEN $$xrange('odd')$$ END]) source,
		unnest('{ASC, DESC}'::text[]) way, format(' WHERE %s ORDER BY id %s', c, way) rest
		WHERE source IS NOT NULL};

	is(sql(qq{SELECT source, rest FROM @{[listed(@SKIPPING, @OTHERS)]}, $scans
		AND (ids(source || rest) = nullif(ids('odd_copy' || rest), '{}')) IS NOT TRUE}),
		'', "$what: each search finds the rows of a table");
	return is(sql(qq{SELECT source, rest FROM @{[listed(@SKIPPING)]}, $scans
		AND filtered(source || rest) > 700}), '', "$what: and skips most entries");
}

my $spellings = search_functions() . slurp_file("$ENV{STREAM_TREE}/test/data/spellings.sql");

sql($spellings);
compare_spellings('in memory');
evict($node);

# Keys test the blocks, and the node of src/column selects the entries where there is no key.
$settings = q{SET stream.test_point = 'small-chunks';};
compare_spellings('evicted');
$settings = '';

for my $source ('odd', q{xrange('odd')})
{
	my $i = q{(fields->>'i')::int};
	my $each = "SELECT (SELECT count(*) FROM SOURCE WHERE $i = x),
		(SELECT count(*) FROM SOURCE WHERE $i IN (x, 0)),
		(SELECT count(*) FROM SOURCE WHERE $i BETWEEN x AND 1100)
		FROM unnest('{42, 1007, NULL, 1}'::int[]) x";
	my $plan = "SET plan_cache_mode = force_generic_plan;
		PREPARE q AS SELECT count(*) FROM SOURCE WHERE $i = \$1; EXECUTE q(42); EXECUTE q(1007)";

	is(sql(s/SOURCE/$source/gr), sql(s/SOURCE/odd_copy/gr), "$source: a value that changes")
	  for $each, $plan;
	is(sql("SELECT count(*) FROM $source WHERE fields IS NULL AND fields::text = ''
		AND $i = (SELECT i FROM odd_copy)"), 0, "$source: an unreached subquery raises no error");
	is(sql("CREATE TEMP SEQUENCE calls;
		CREATE TEMP TABLE t AS SELECT FROM $source WHERE nextval('calls') > 0 AND $i = 42;
		SELECT currval('calls') = xlen('odd')"),
		't', "$source: a volatile condition sees all rows");
	is(sql(qq{SELECT xlen('odd') = filtered(\$\$$source
		WHERE $i = ANY ('{@{[join ',', 5000 .. 9999]}}')\$\$)}),
		't', "$source: a short scan makes no key of a long list");
	is(sql(qq{SELECT xlen('odd') = filtered(\$\$$source
		WHERE @{[join ' OR ', map { "$i = $_" } 5000 .. 5003]}\$\$)}),
		't', "$source: a long OR gets no keys, since each would walk every node");
}
is(sql(q{SELECT count(*) FROM xrange('odd', count => 601) WHERE (fields->>'i')::int = 42}),
	1, 'a count includes the entries that do not match');

ask($node, q{CREATE ROLE viewer;
	CREATE TABLE parent(LIKE odd); ALTER FOREIGN TABLE odd INHERIT parent;
	ALTER TABLE parent ENABLE ROW LEVEL SECURITY; GRANT SELECT ON parent TO viewer;
	CREATE POLICY own ON parent USING (i = current_setting('app.i')::int)});
is(ask($node, q{SET ROLE viewer; SET app.i = 42; SELECT ids('parent'), filtered('parent') < 700}),
	sql(q{SELECT ids('odd_copy WHERE i = 42'), true}), 'a policy of row security is a search too');

my $ada = q{fields#>>'{j,a}' IS NOT DISTINCT FROM 'ada'};

ask($node, 'GRANT EXECUTE ON PROCEDURE erase, compact TO app');
sql(q{SET client_min_messages = warning; CALL erase('odd', '{j,a}', 'ada')});
is(sql(qq{SELECT ids('odd') = ids(\$\$odd_copy WHERE NOT $ada\$\$)}), 't',
	'erase deletes every spelling');

# --- ranges, and single entries ---

# Each way to read a number meets each bound with each operator.  The scan's kind and direction and
# the operands' order vary at random.  Typed columns, which xrange lacks, have an underscore.
my $numbers = slurp_file("$ENV{STREAM_TREE}/test/data/numbers.sql");

sql("SELECT setseed(1.0 / (1 + $seed)); $numbers" . <<'SQL');
CREATE TABLE comparison AS
SELECT operand, bounds, CASE WHEN random() < 0.5 THEN format('%s %s %s', operand, op, bound)
	ELSE format('%s %s %s', bound, op, operand) END AS c
FROM (SELECT operand, array_agg(bound) AS bounds FROM bound GROUP BY 1) b, unnest(bounds) bound,
	unnest('{<, <=, >, >=}'::text[]) op;
CREATE TABLE range_search AS
SELECT CASE WHEN c !~ '_' AND random() < 0.7 THEN $$xrange('numbers')$$ ELSE 'numbers' END source,
	format(' WHERE %s ORDER BY id %s', c, one_of('["ASC", "DESC"]')->>0) AS rest
FROM (SELECT c FROM comparison
	UNION ALL SELECT format('%s BETWEEN %s AND %s', operand, one_of(to_jsonb(bounds))->>0,
		one_of(to_jsonb(bounds))->>0) FROM comparison WHERE random() < 0.1
	UNION ALL SELECT string_agg(c, ' AND ')
	FROM (SELECT c, row_number() OVER (ORDER BY random()) AS n FROM comparison) shuffled
	WHERE n < 200 GROUP BY n / 2) searches;
SQL

my @PRUNING = split /\n/, <<'SQL';
i_int > 0
i_int = 42
i_int BETWEEN 1 AND 50 AND p_cents < 42
(SELECT 42.0) <= p_cents
(fields->>'p')::float8 < 0
(fields->>'p')::numeric >= 42
fields @> '{"i": 42}'
SQL

sub compare_ranges
{
	my ($what, $share) = @_;

	is(sql(qq{SELECT source, rest FROM range_search WHERE abs(hashtext(rest) % 100) < $share
		AND ids(source || rest) <> ids('numbers_copy' || rest) LIMIT 5}),
		'', "$what: each range finds the rows of a table");
	return is(sql(qq{SELECT c FROM @{[listed(@PRUNING)]}, format(' WHERE %s', c) rest
		WHERE filtered('numbers' || rest) > 0.6 * filtered('numbers_copy' || rest)
			OR ids('numbers' || rest) <> ids('numbers_copy' || rest)}),
		'', "$what: keys reject single entries");
}

compare_ranges('in memory', 100);
evict($node);
compare_ranges('evicted', 10);

# One entry has b=x, which is no number.  It lacks the other fields, but its node has them.
for my $source ('numbers', q{xrange('numbers')})
{
	my ($i, $bad) = map { "(fields->>'$_')::int" } qw(i b);

	is(sqlstate($node, "SET ROLE app; SELECT FROM $source WHERE $_"), '22P02', "$source: $_ fails")
	  for "$bad < 0", "$bad <> 0 AND $i < -5000", "$bad <> 0 AND $i = 42";
}

$dbname = 'latin';
ask($node, q{CREATE DATABASE latin OWNER app TEMPLATE template0 ENCODING 'LATIN1' LOCALE 'C'});
ask($node, 'CREATE EXTENSION stream; GRANT INSERT ON streams TO app;
	GRANT USAGE ON FOREIGN SERVER stream TO app', $dbname);
sql($spellings);
compare_spellings('LATIN1');

done_testing();
