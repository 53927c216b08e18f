# Aggregates and searches give the same result with and without chunks, whether those come from
# blocks, plain rows, memory or the cache, and whatever has happened to the stream since they were
# built.  ROUNDS=n compares n times as many.
use strict;
use warnings FATAL => 'all';

use ColumnQueries;
use NodeTest;
use PostgreSQL::Test::Utils;
use StandbyTest;
use StreamTest;
use Test::More;

random_seed();

my $node = primary_node(
	'main',
	conf => q{
		jit = off
		max_parallel_workers_per_gather = 0
		stream.node_max_entries = 20
		stream.test_rows = mixed
		parallel_setup_cost = 0
		parallel_tuple_cost = 0
		min_parallel_table_scan_size = 0
		track_functions = pl
		stream.test_point = 'small-chunks'});

# An entry's id is its number times 300 ms.  Each call gives other values.
ask($node, <<'END');
CREATE ROLE panel;
GRANT SET ON PARAMETER stream.test_point TO panel;
CREATE TABLE query(text text);
CREATE SEQUENCE salt;
CREATE FOREIGN TABLE sales(id streamid, at timestamptz, shop text, n int, price numeric,
	flag boolean, odd text) SERVER stream;
GRANT SELECT ON query, sales TO panel;

CREATE FUNCTION sell(first int, last int, key text = 'sales') RETURNS void LANGUAGE sql AS $$
	SELECT count(xadd(key, CASE WHEN h % 11 = 0 THEN fields('n', 1, 'other', i, 'n', h % 7)
		ELSE fields('shop', ('{a,b,c,A,ü,NULL}'::text[])[1 + h % 6], 'n', nullif(h / 6 % 12, 11),
			'price', (h / 72 % 900 / 10.0)::numeric(4, 1), 'flag', h % 5 > 1,
			'odd', ('{1,12," 4",007,1e3,"",x}'::text[])[1 + h / 7 % 7]) END,
		i * 300 || '-' || i % 3))
	FROM generate_series(first, last) i, LATERAL abs(hashint8(nextval('salt') + 0 * i)) h;
	SELECT xgrant(key, 'SELECT', 'panel') $$;

CREATE FUNCTION result(query text, point text, OUT result text) LANGUAGE plpgsql AS $$
DECLARE
	context text;
BEGIN
	PERFORM set_config('stream.test_point', point, true);
	EXECUTE format('SELECT array_agg(r::text ORDER BY r::text) FROM (%s) r', query) INTO result;
EXCEPTION WHEN data_exception OR insufficient_privilege THEN
	GET STACKED DIAGNOSTICS context = PG_EXCEPTION_CONTEXT;
	result = concat_ws(' ', SQLSTATE, SQLERRM, substring(context FROM '^field[^\n]*'));
END $$;

-- The first run meets the old chunks, and the last one new ones.
CREATE FUNCTION differs(query text) RETURNS boolean LANGUAGE sql RETURN
	(SELECT count(DISTINCT coalesce(result(query, point), '')) > 1
	 FROM unnest('{no-columns,small-chunks,small-chunks}'::text[]) point);

CREATE FUNCTION chunks(query text, kind text = 'Cached') RETURNS int LANGUAGE plpgsql AS $$
DECLARE
	plan jsonb;
BEGIN
	PERFORM set_config('stream.test_point', 'small-chunks', true);
	EXECUTE 'EXPLAIN (ANALYZE, TIMING OFF, FORMAT JSON) ' || query INTO plan;
	plan = jsonb_path_query_first(plan, 'strict $.** ? (exists(@."Cached Chunks"))');
	RETURN (plan->(kind || ' Chunks'))::int;
END $$;
SELECT sell(1, 400);
END

my $total = 'SELECT shop, count(*), sum(n), sum(price) FROM sales GROUP BY 1';
my $differences = 'SELECT text FROM query WHERE differs(text)';

sub quoted { return "\$q\$$_[0]\$q\$" }

# Half of the queries stay, so that they find their chunks.
sub renew_queries
{
	my @queries = map { $_ % 4 ? column_query(120) : column_search() } 1 .. 8 * ($ENV{ROUNDS} // 1);

	ask($node,
			'DELETE FROM query WHERE ctid IN (SELECT ctid FROM query ORDER BY md5(text) OFFSET '
		  . @queries
		  . '); INSERT INTO query VALUES '
		  . join(',', map { '(' . quoted($_) . ')' } $total, @queries));
	return;
}

sub as_panel { return ask($_[1] // $node, "SET ROLE panel; $_[0]") }

sub chunks
{
	my ($query, $kind, $times) = @_;

	return join ' ',
	  map { as_panel('SELECT chunks(' . quoted($query) . ", '$kind')") } 1 .. $times // 1;
}

sub agrees_after
{
	my ($name, $sql) = @_;

	ask($node, $sql) if $sql;
	is(as_panel("SELECT 'total' WHERE differs('$total') UNION ALL $differences"), '', $name);
	renew_queries();
	return;
}

# --- what is cached when ---

is(chunks($total, 'Built', 2), '7 0', 'the first run builds the chunks');
is(chunks(q{SELECT sum((fields->>'n')::int) FROM xrange('sales')}, 'Cached'),
	7, 'xrange shares them');
is(chunks('SELECT mode() WITHIN GROUP (ORDER BY n) FROM sales', 'Cached'), 7, 'and so do rows');
is(chunks("SELECT sum(n) FROM sales WHERE id > '40000-0'", 'Cached'), 5, 'and a shorter window');
is(chunks('SELECT bool_or(flag), sum(n) FROM sales', 'Built', 2), '7 0', 'a field is added');
is(chunks($total, 'Cached'), 7, 'which keeps the others');
is(join(' ', map { chunks("SELECT count(odd) FROM sales WHERE id > '$_-0'", 'Built') }
		40000, 50000, 30000, 30000), '5 0 2 0', 'a field is added only for the ids that were read');

# Windows of 1 entry and of 30.
for ([ '0.1, 0.1', 0 ], [ '9, 9', 2 ])
{
	my ($widths, $cached) = @$_;

	is(chunks("SELECT (SELECT sum(n) FROM sales WHERE at >= to_timestamp(0.3)
		AND at < to_timestamp(0.3 + width)) FROM unnest(ARRAY[$widths]) width", 'Cached'),
		$cached, "windows of $widths seconds copy $cached chunks");
}

for my $first (map { 401 + 3 * $_ } 0 .. 19)
{
	ask($node, "SELECT sell($first, $first + 2); SELECT chunks('$total'), chunks('$total')");
}
cmp_ok(chunks($total, 'Cached'), '<=', 15, 'the short chunks of a growing stream are merged');

ask($node, q{SELECT xtrim('sales', 430)});
is(chunks($total, 'Built'), 0, 'a trim outdates no chunk');
ask($node, q{SELECT xdel('sales', '60000-2')});
is(chunks($total, 'Built', 2), '1 0', 'a deletion outdates one');

# --- plans ---

ask($node, <<'END');
CREATE VIEW ranged AS SELECT id::timestamptz AS at, fields->>'shop' AS shop,
	(fields->>'n')::int AS n FROM xrange('sales');
CREATE TABLE copied AS SELECT * FROM sales;
CREATE FUNCTION label(text) RETURNS text LANGUAGE plpgsql STABLE AS 'BEGIN RETURN lower($1); END';
GRANT SELECT ON ranged, copied TO panel;
END

# Here the planner needs a key's columns above the aggregation.  The last two read each time.
for my $query (
	'SELECT at::date + 1, sum(sum(n)) OVER (ORDER BY at::date) FROM @ GROUP BY at::date',
	'SELECT n / 4 * 4, sum(count(*)) OVER (ORDER BY n / 4) FROM @ GROUP BY n / 4',
	'SELECT coalesce(shop, $$?$$), 100 * count(*) / sum(count(*)) OVER () FROM @ GROUP BY shop',
	'SELECT label(shop), sum(n) FROM @ GROUP BY shop ORDER BY 2 DESC, shop LIMIT 2',
	'SELECT (SELECT c FROM lower($$A$$) c WHERE c = shop), sum(n) FROM @ GROUP BY shop',
	'SELECT NOT (n > 4), count(*) FROM @ GROUP BY n > 4',
	'SELECT count(*) FROM @ GROUP BY n > 4 HAVING NOT (n > 4) OR count(*) < 100',
	'SELECT n, array_agg(at ORDER BY at) FROM @ WHERE n > 1 GROUP BY n',
	'SELECT n, min(at), max(at) FROM @ GROUP BY n')
{
	my ($table, @streams) =
	  map { 'result(' . quoted($query =~ s/@/$_/r) . q{, 'small-chunks')} } qw(copied sales ranged);

	is(as_panel("SELECT $table LIKE '{%' AND $table = ALL (ARRAY[" . join(',', @streams) . '])'),
		't', "a table's result: $query");
}

ask($node, <<'END');
CREATE FOREIGN TABLE ticks(at timestamptz, shop text, n int) SERVER stream;
INSERT INTO ticks SELECT to_timestamp(i), i % 2, i % 7 FROM generate_series(1, 6000) i;
CREATE VIEW ranged_ticks AS SELECT id::timestamptz AS at, fields->>'shop' AS shop,
	(fields->>'n')::int AS n FROM xrange('ticks');
END

# "stops" means that the scan is aggregated in its order, and only up to the 150th group.
sub plan_of
{
	my $plan = ask($node, "EXPLAIN (ANALYZE, COSTS OFF, TIMING OFF) $_[0]");

	return $plan =~ /Finalize/ ? 'uses the node'
	  : $plan =~ /GroupAggregate \(actual rows=150\b/ ? 'stops' : $plan;
}

for my $source (qw(ticks ranged_ticks))
{
	my $buckets = "SELECT date_bin('20 s', at, '1970-01-01') b, max(n) FROM $source GROUP BY 1";
	my $later = $buckets =~ s/GROUP/WHERE at > to_timestamp(4000) GROUP/r;	# 101 of the 301

	is(plan_of($_->[0]), $_->[1], "$_->[1]: $_->[0]")
	  for (
		[ "$buckets ORDER BY 1 LIMIT 150", 'stops' ],
		[ "$buckets LIMIT 150", 'stops' ],
		[ "$buckets, shop ORDER BY 1 LIMIT 150", 'stops' ],
		[ "SELECT * FROM ($buckets ORDER BY 1) v LIMIT 150", 'stops' ],
		[ "SELECT * FROM ($buckets) v ORDER BY b LIMIT 150", 'stops' ],
		[ "$buckets ORDER BY 1", 'uses the node' ],
		[ "$buckets ORDER BY 1 LIMIT 10000", 'uses the node' ],
		[ "SELECT * FROM ($buckets) v ORDER BY b LIMIT 10000", 'uses the node' ],
		[ "SELECT * FROM ($buckets ORDER BY 1 LIMIT 10000) v LIMIT 150", 'stops' ],
		[ "$later ORDER BY 1 LIMIT 150", 'uses the node' ],
		[ "$later, shop ORDER BY 1 LIMIT 150", 'stops' ],
		[ "$buckets ORDER BY 1 DESC LIMIT 150", 'uses the node' ],
		[ "$buckets ORDER BY 2 LIMIT 10", 'uses the node' ],
		[ "SELECT * FROM ($buckets) v ORDER BY b DESC LIMIT 150", 'uses the node' ],
		[ "SELECT * FROM ($buckets) v ORDER BY max LIMIT 10", 'uses the node' ],
		[ "SELECT n / 4 * 4 FROM $source GROUP BY n / 4 HAVING n / 4 < sum(n)", 'uses the node' ]);
}
like(ask($node, "EXPLAIN SELECT date_bin('1 s', at, '1970-01-01'), sum(n) FROM $_ GROUP BY 1"),
	qr/^GroupAggregate/, "$_: a bucket for each entry is not hashed") for qw(ticks ranged_ticks);
ask($node, q{SELECT xdrop('ticks')});

# --- searches ---

ask($node, <<'END');
CREATE FOREIGN TABLE orders(customer text, number int, cents int, kind text) SERVER stream;
INSERT INTO orders SELECT md5(i::text), i, i % 10, i % 4 FROM generate_series(1, 3000) i;
SELECT xadd('orders', fields('customer', '\xff'::bytea, 'cents', 1)),
	xadd('orders', fields('customer', 12, 'cents', 1)), xadd('orders', fields('cents', 1));
SELECT xgrant('orders', 'SELECT', 'panel');
GRANT SELECT ON orders TO panel;
END
for my $condition (q{customer = md5('77')}, 'number IN (7, 2000)',
	q{kind = '1' AND customer = md5('77')}, 'cents = 7 AND number = 77')
{
	is(chunks("SELECT sum(cents) FROM orders WHERE $condition", 'Built', 2),
		'1 1', "a search that skips nearly all builds only a probe, and keeps none: $condition");
}
is(chunks(q{SELECT sum(cents) FROM orders WHERE kind = '3'}, 'Built', 2), '49 0',
	'one for a common value builds chunks');
is(chunks('SELECT count(*) FROM orders WHERE number > 2999', 'Built', 2), '49 0',
	'and so does a range');
is(chunks('SELECT count(customer) FROM orders', 'Built', 2), '49 0', 'and another aggregate');
ask($node, q{INSERT INTO orders(kind) SELECT i % 4 FROM generate_series(1, 400) i});
is(chunks(q{SELECT sum(cents) FROM orders WHERE kind = '3'}, 'Built', 2), '7 0',
	'a common value also has new entries cached');

for my $source ('orders WHERE customer', q{xrange('orders') WHERE fields->>'customer'})
{
	my $plan = ask($node, "EXPLAIN (ANALYZE, COSTS OFF, TIMING OFF)
		SELECT * FROM $source LIKE left(md5('77'), 8) || '%'");

	like($plan, qr/^Custom Scan \(stream columns\) \(actual rows=1\b/, "$source LIKE");
	unlike($plan, qr/Rows Removed by Filter: \d\d/, 'which gives the scan hardly another entry');
	unlike(ask($node, "EXPLAIN SELECT * FROM $source $_"), qr/stream columns/, "but not for $_")
	  for q{= 'x'}, q{LIKE 'x%' LIMIT 1};
}

# A value without the pattern's longest literal is rejected before the match.
ask($node, <<'END');
CREATE TABLE word AS SELECT w AS t, w::varchar AS v FROM generate_series(1, 20),
	unnest(ARRAY['abc', 'aXc', 'a%c', 'a_c', 'a\c', 'ABC', 'grün', '', '4711', '-4.50', NULL]) w;
CREATE FOREIGN TABLE words(n int, t text, v varchar) SERVER stream;
INSERT INTO words SELECT 1, * FROM word;
SELECT xgrant('words', 'SELECT', 'panel');
GRANT SELECT ON word, words TO panel;
END
my @likes = (qw(a_c %bc a%c a\%c a\\\\c gr_n %ün 47_1 %.5% % a\\), '');
for my $condition (
	(map { ("t LIKE '$_'", "v LIKE '$_'") } @likes),
	q{t NOT LIKE 'ab%'}, q{t ILIKE 'ab%'}, q{lower(t) LIKE 'abc'}, q{t LIKE 'a#%c' ESCAPE '#'},
	q{(t LIKE 'ab%') IS NULL}, q{'abc' LIKE t AND t <> 'a\c'})
{
	my $query = "SELECT count(*) FROM @ WHERE $condition";
	my ($table, $stream) =
	  map { 'result(' . quoted($query =~ s/@/$_/r) . q{, 'small-chunks')} } qw(word words);

	is(as_panel("SELECT $stream"), as_panel("SELECT $table"), $condition);
}
ask($node, q{SELECT xdrop('words')});

# Nearly all of a log's bytes are its distinct lines.
ask($node, <<'END');
CREATE FOREIGN TABLE log(level text, line text) SERVER stream;
INSERT INTO log SELECT 'L' || i % 9, repeat(md5(i::text), 3) FROM generate_series(1, 400) i;
SELECT xgrant('log', 'SELECT', 'panel');
GRANT SELECT ON log TO panel;
END
is(chunks(q{SELECT * FROM log WHERE line LIKE '%abc%'}, 'Built', 2), '1 1',
	'a search of bulky values builds only a probe, and keeps none');
is(chunks(q{SELECT * FROM log WHERE level LIKE '%7'}, 'Built', 2), '7 0', 'unlike one beside them');
ask($node, q{SELECT xdrop('log')});

# The planner's estimate and the scan's own search also call the function, but not 3,000 times.
for my $case (
	[ q{SELECT sum(cents) FROM orders WHERE customer = label(md5('77'))}, 7 ],
	[ q{SELECT count(*) FROM xrange('orders') WHERE label(md5('77')) = fields->>'customer'}, 1 ],
	[ q{SELECT sum(cents) FROM orders WHERE number = label('77')::int}, 7 ],
	[ q{SELECT count(*) FROM orders WHERE customer IN (label('12'), label(md5('7')))}, 2 ],
	[ q{SELECT count(*) FILTER (WHERE customer = label('12')) FROM orders}, 1 ],
	[ q{SELECT max(number * label('2')::int) FROM orders}, 6000 ],
	[ q{SELECT count(*) FROM orders WHERE number > 3000 AND cents = label((SELECT 'x'))::int}, 0 ],
	[ q{SELECT max(CASE WHEN number < 0 THEN label((SELECT 'x'))::int ELSE 1 END) FROM orders}, 1 ],
	[ q{SELECT string_agg((SELECT sum(cents) FROM orders
		WHERE customer = label(md5(i::text)))::text, '') FROM generate_series(1, 3) i}, 123 ])
{
	my ($query, $result) = @$case;
	my ($got, $calls) = split /\n/, as_panel("BEGIN; $query;
		SELECT coalesce(pg_stat_get_xact_function_calls('label'::regproc), 0); COMMIT");

	is($got, $result, $query);
	cmp_ok($calls, '<', 10, 'computes its values once for each scan');
	cmp_ok(chunks($query, 'Cached'), '>=', 48, 'from the cache');
}

# Each text is compared as the field shows it, even if that is a number or no text.
for my $value (
	(map { "(SELECT ${_}::text)" } q{'12'}, q{'012'}, 'NULL', q{fields('v', '\xff'::bytea)->>'v'}),
	(map { "ANY (ARRAY[$_]::text[])" } q{'x', '', md5('7'), '12'}, q{'12', NULL}, '', q{['12']}))
{
	my @queries = map {
		quoted("SELECT $_->[0] = $value, count(*) FROM $_->[1] GROUP BY 1")
	} [qw(customer orders)], [ q{fields->>'customer'}, q{xrange('orders')} ];

	is(as_panel('SELECT ' . join(' OR ', map { "differs($_)" } @queries)), 'f', "equal to $value");
}
ask($node, q{SELECT xdrop('orders')});

# A chunk's ids are at most 35 years apart.
for ([ 'early', 'CASE WHEN i < 3 THEN i ELSE 1800000000000 + i END', 4 ], [ 'apart', 'i << 41', 0 ])
{
	my ($key, $ms, $chunks) = @$_;
	my $query = "SELECT sum((fields->>'n')::int) FROM xrange('$key')";

	ask($node, "SELECT count(xadd('$key', fields('n', i), $ms || '-0'))
		FROM generate_series(1::bigint, 200) i; SELECT xgrant('$key', 'SELECT', 'panel')");
	is(chunks($query, 'Built'), $chunks, "$key ids give $chunks chunks");
	is(as_panel($query), 20100, 'and the scan reads the other entries');
	ask($node, "SELECT xdrop('$key')");
}

# --- operators on JSON, which also read the marker ---

# Each value comes with each marker, before it and after it.
ask($node, <<'END');
SELECT count(xadd('typed', ('{n}'::text[] || (i % 5)::text || CASE WHEN i % 2 = 0 THEN v || m
	ELSE m || v END)::streamfields))
FROM generate_series(1, 4) i, (SELECT CASE WHEN v <> '-' THEN ARRAY['v', v] END AS v FROM unnest(
	ARRAY['-', '', '7', '7.0', 'x', 'true', 'null', '[7]', '{"a": 7}', '{"a": "7"}']) v) v,
	(SELECT CASE WHEN m <> '-' THEN ARRAY['$json', m] END AS m FROM unnest(
	ARRAY['-', '{}', '{"v":"string"}', '{"v":"null"}', '{"n":"string"}', '[7]', '7']) m) m;
SELECT count(xadd_json('nested', jsonb_build_object('k', i % 3, 'v', jsonb_build_object('a', i % 3,
	'b', i)))) FROM generate_series(1, 400) i;
CREATE FOREIGN TABLE typed(fields streamfields) SERVER stream;
SELECT xgrant(key, 'SELECT', 'panel') FROM unnest('{typed,nested}'::text[]) key;
GRANT SELECT ON typed TO panel;
END
my @patterns = map { qq{fields @> '{"v": $_}'} } 7, '"7"', qw(true null [7]), '{"a": 7}';
my @lookups = (
	q{(fields->'v')::text}, q{fields->'v'->>'a'}, q{fields#>>'{v,a}'}, q{fields#>>'{v,0}'},
	q{(fields#>'{v}')::text}, q{fields#>>'{0}'}, q{concat(fields->'v', fields->>'v', fields->'n')});
my @typed = (
	(map { "SELECT $_, count(*), sum((fields->>'n')::int) FROM @ GROUP BY 1" } @patterns, @lookups),
	map { "SELECT count(*), max(fields->>'v') FROM @ WHERE $_" } @patterns,
	q{fields#>>'{v,a}' = '7'}, q{fields#>>'{0}' = '7'}, "$patterns[0] OR $patterns[1]",
	"NOT $patterns[3]");

sub typed_queries
{
	return join ',', map { '(' . quoted(s/ @ / $_[0] /r) . ')' } @typed;
}

for my $source (q{xrange('typed')}, 'typed')
{
	is(as_panel('SELECT q FROM (VALUES ' . typed_queries($source) . ") v(q) WHERE differs(q)
		OR result(q, 'small-chunks') NOT LIKE '{%' OR coalesce(chunks(q), 0) = 0"),
		'', "operators on JSON use chunks, with the same results: $source");
	ask($node, q{SELECT xdeclare('none'); CALL compact('none'); CALL fold()});
}
is(as_panel(qq{SELECT count(*) FROM xrange('nested') WHERE $_->[0]}), $_->[1], "keys and $_->[0]")
  for [ q{fields @> '{"v": {"a": 1}}'}, 134 ], [ q{fields#>>'{v,b}' = '7'}, 1 ],
  [ q{fields#>>'{v,a}' = '1' AND fields @> '{"k": 1}' AND fields->>'k' = '1'}, 134 ];

# The scan has keys from its 256th entry on.
my $distinct = q{SELECT count(*) FROM xrange('nested') WHERE fields#>>'{v,a}' = '1'};

ask($node, q{SELECT count(xadd_json('nested', jsonb_build_object('v', jsonb_build_object('a', i % 3,
	'b', i)))) FROM generate_series(401, 900) i; CALL compact('none')});
cmp_ok(chunks($distinct, 'Built'), '<', 7, 'distinct values in memory are left to the scan');
evict($node);
ask($node, q{CALL compact('none')});
is(chunks($distinct, 'Built'), 15, 'but not evicted ones');

# The scan's key skips the malformed entry, unless that might match.
ask($node, q{SELECT xadd('nested', fields('k', 'x', 'bad', '[1', '$json', 'x'));
	SELECT xadd('nested', fields('k', 1))});
for my $query (
	q{SELECT count(*) FROM xrange('nested') WHERE fields @> '{"k": 1}'},
	q{SELECT count(*) FILTER (WHERE fields @> '{"k": 1}') FROM xrange('nested')},
	q{SELECT count(CASE WHEN current_user = '' THEN fields @> '{"k": 1}' END)
		FROM xrange('nested')},
	q{SELECT count(*) FROM xrange('nested') WHERE fields @> '{"bad": [1]}'})
{
	is(as_panel('SELECT differs(' . quoted($query) . ')'), 'f', "the same outcome: $query");
}
ask($node, q{SELECT xdrop('typed'), xdrop('nested')});

# --- decimals, which blocks store without their text ---

# Each kind gets rows of its own.  A block stores all but the last two as numbers.
ask($node, <<'END');
CREATE TABLE spelled AS SELECT row_number() OVER (ORDER BY kind, i) AS n, v
FROM generate_series(-49, 50) i, LATERAL (VALUES (1, i::text), (2, (i * 1.25)::text),
	(3, trim_scale(i * 1.25)::text), (4, (i * 0.00000000000001)::text),
	(5, (i + 999999999999999)::text), (6, (i * 0.1 + 99999999999999.9)::text),
	(7, (i * 0.000000000000000001 + 0.123456789012345678)::text), (8, (i + 2147483647::int8)::text),
	(9, (9223372036854775807 - abs(i))::text), (10, (abs(i) - 9223372036854775807 - 1)::text),
	(11, CASE WHEN i % 3 = 0 THEN NULL ELSE (i * 0.125)::text END),
	(12, (i * 12345.7 + 98765432109876543.2)::text),
	(13, '0' || abs(i) || '.50'), (14, '-0.0')) kinds(kind, v);
SET stream.test_point = 'leave-all';
SELECT format($$SELECT count(xadd('decimals', fields('v', v, 'n', n), n || '-0'))
	FROM (SELECT * FROM spelled WHERE (n + 99) / 100 = %s ORDER BY n) s$$, kind), 'CALL fold()'
FROM generate_series(1, 14) kind \gexec
CREATE FOREIGN TABLE decimals(n int, v text, exact numeric OPTIONS (field 'v'),
	cents numeric(30, 2) OPTIONS (field 'v'), double float8 OPTIONS (field 'v')) SERVER stream;
SELECT xgrant('decimals', 'SELECT', 'panel');
GRANT SELECT ON spelled, decimals TO panel;
END
for my $type (qw(text numeric float8 real int8 int4 int2), 'numeric(30, 2)', 'varchar(3)')
{
	my $fits = $type =~ /^int/ ? "n <= 100 OR n BETWEEN 701 AND 800 AND '$type' = 'int8'" : 'true';
	my $query = "SELECT n, max(v::$type) FROM @ WHERE $fits GROUP BY 1";
	my ($table, $stream) = map { 'result(' . quoted($query =~ s/@/$_/r) . q{, 'small-chunks')} }
	  'spelled', q{(SELECT (fields->>'n')::int AS n, fields->>'v' AS v FROM xrange('decimals')) x};

	is(as_panel("SELECT $table LIKE '{%' AND $table = $stream"), 't', "decimals as $type");
}
for my $query (
	'SELECT n, max(v), max(exact), max(cents), max(double) FROM decimals GROUP BY 1',
	'SELECT n, sum(exact * n), min(n - exact), max(double / cents::float8) FROM decimals '
	. 'WHERE cents IS DISTINCT FROM 0 GROUP BY 1',
	'SELECT sum(n / exact) FROM decimals',
	q{SELECT sum((fields->>'v')::int::bigint * (fields->>'n')::int)
		FROM xrange('decimals', '1', '100')},
	q{SELECT sum((fields->>'v')::int::bigint) FROM xrange('decimals', '701', '800')},
	map { "SELECT max((fields->>'v')::int) FROM xrange('decimals', $_)" }
	q{'101', '200'}, q{'701', '800'})
{
	is(as_panel('SELECT differs(' . quoted($query) . ')'), 'f', "the same outcome: $query");
}
ask($node, q{SELECT xdrop('decimals')});

# --- changes ---

renew_queries();
agrees_after('at first');
cmp_ok(as_panel('SELECT avg((coalesce(chunks(text), 0) > 0)::int) FROM query WHERE result(text, '
	  . q{'small-chunks') <> '' AND NOT differs(text)}), '>', 0.5, 'most queries use the cache');
agrees_after('after appends', 'SELECT sell(461, 500)');
agrees_after('after a deletion', q{SELECT xdel('sales', '30000-1')});
agrees_after('after deletions', 'DELETE FROM sales WHERE n = 3');
evict($node);
agrees_after('after eviction');

# compact empties the cache, also for another stream.
sub agrees_anew
{
	my ($name, $sql) = @_;

	ask($node, "$sql; SELECT xdeclare('none'); CALL compact('none')");
	is(chunks($total, 'Cached'), 0, "$name, nothing is cached");
	is(as_panel("SELECT result('$total', 'small-chunks') = result('$total', 'no-columns')"), 't',
		'the chunks are right');
	unlike(ask($node, "CALL compact('none'); EXPLAIN ANALYZE $total"),
		qr/Foreign Scan.*actual.*rows=[1-9]/, 'and the scan reads no entry itself');
	return agrees_after($name);
}

agrees_anew('among tombstones',
	q{DELETE FROM sales WHERE n = 7 OR id BETWEEN '9000-0' AND '19000-0'});
agrees_anew('with entries that are both saved and in memory', q{
	SELECT count(xadd('sales', fields, '150000-' || 10 + n)) FROM (SELECT fields,
		row_number() OVER () AS n FROM xrange('sales', count => 150)) e;
	CALL fold(); DELETE FROM sales WHERE n = 8});
{
	local $ENV{PGOPTIONS} = '-c max_parallel_workers_per_gather=2 -c cpu_tuple_cost=1';
	my $plan = "EXPLAIN (ANALYZE, COSTS OFF, BUFFERS OFF) $total";

	ask($node, q{CALL compact('none')});
	like(ask($node, $plan), qr/Launched: 2\n *->  Custom Scan \(stream columns/,
		'a first read has workers');
	chunks($total, 'Built');
	like(ask($node, $plan), qr/Workers Launched: 0/, 'and a refresh none');
	is(as_panel(q{SET enable_material = off; SELECT differs($$SELECT * FROM (VALUES (1), (2)) v
		LEFT JOIN (SELECT count(fields->>'other') FROM xrange('sales')) c ON count > column1$$)}),
		'f', 'a rescan of Gather');
	ask($node, q{CALL compact('none')});
	agrees_after('with workers');
}
agrees_after('after a trim', q{SELECT xtrim('sales', 380)});
agrees_after('after a trim and a deletion in one chunk', q{
	SELECT xtrim('sales', 377);
	DELETE FROM sales WHERE id = (SELECT id FROM sales OFFSET 2 LIMIT 1)});
agrees_after('under retention', q{SELECT xdeclare('sales', '{"maxlen": 370}'), sell(501, 530)});
agrees_after('after xsetid, with the same ids again', q{
	SELECT xdeclare('sales', '{"maxlen": null}');
	DELETE FROM sales WHERE id >= '150300-0';
	SELECT xsetid('sales', '150299-0', max_deleted_id => '0-1');
	SELECT sell(501, 530)});
ask($node, q{DELETE FROM sales WHERE id >= '150300-0'});
agrees_after('after xsetid and those appends in one transaction', q{
	BEGIN;
	SELECT xsetid('sales', '150299-0', max_deleted_id => '0-1');
	SELECT sell(501, 530);
	COMMIT});
agrees_after('after a drop', q{SELECT xdrop('sales')});
agrees_after('after its re-creation', 'SELECT sell(1, 400)');
agrees_after('after a restore with the same ids', q{
	SELECT sell(1, 400, 'other');
	SELECT xrestore('sales', xdump('other'), replace => true), xdrop('other');
	SELECT xgrant('sales', 'SELECT', 'panel')});
agrees_after('after a rename', q{
	SELECT sell(1, 400, 'other'); SELECT xdrop('sales'); SELECT xrename('other', 'sales')});
is(as_panel("SET work_mem = 64; SET hash_mem_multiplier = 1; SET enable_sort = off;
	SELECT differs('SELECT price, odd, n, avg(n), sum(price), min(shop) FROM sales
		GROUP BY 1, 2, 3')"),
	'f', 'when the groups overflow');

# --- transactions ---

my ($one, $two) = map { session($node) } 1, 2;

answer($one, 'BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
agrees_after('beside an old snapshot', 'SELECT sell(401, 450)');
is(answer($one, $differences), '', 'in the old snapshot');

my $old_total = answer($one, $total);

for my $removal (q{SELECT xtrim('sales', 445)}, 'DELETE FROM sales WHERE n = 200')
{
	agrees_after("after $removal", $removal);
	is(answer($one, $total), $old_total, 'which the old snapshot does not see');
	is(answer($one, $differences), '', 'in any query');
}
answer($one, 'ROLLBACK; BEGIN; SELECT sell(451, 460); DELETE FROM sales WHERE n = 5');
is(answer($one, $differences), '', 'with own changes');
answer($one, 'ROLLBACK');
agrees_after('after their rollback');

my $add = q{SELECT count(xadd('sales', fields('shop', 'late', 'n', 1))) FROM generate_series(1, 9)};

answer($one, "BEGIN; $add");
agrees_after('behind an open append', $add);
answer($one, 'COMMIT');
agrees_after('after its commit');

# The join returns its first row after one chunk.
sub beside_cursor
{
	my ($sql) = @_;

	ask($node, q{SELECT xdrop('sales'); SELECT sell(1, 900)});
	chunks('SELECT count(DISTINCT n) FROM sales', 'Built');

	my $query = q{SELECT date_bin('1 s', at, '1970-01-01'), count(DISTINCT n) FROM sales
		GROUP BY 1 ORDER BY 1};
	my $expected = ask($node, "$query OFFSET 1");

	answer($two, "BEGIN; SET LOCAL cursor_tuple_fraction = 1; DECLARE c CURSOR FOR $query; MOVE c");
	ask($node, $sql);
	is(answer($two, 'FETCH ALL c'), $expected, "a cached scan keeps its entries beside $sql");
	answer($two, 'ROLLBACK');
	return;
}

beside_cursor($_)
  for q{SELECT xtrim('sales', 500)}, q{SELECT xtrim('sales', 890)}, q{SELECT xdrop('sales')},
  q{SELECT xdeclare('sales', '{"maxlen": 100}'), sell(901, 902)};

# Runs a query with chunks of the usual size, and does something while it waits at a test point.
sub during
{
	my ($point, $query, $meanwhile) = @_;

	answer($one, 'SELECT pg_advisory_lock(0)');
	my $reader = background($node, "SET stream.test_point = 'pause:$point'; $query");

	wait_for { ask($node, q{SELECT 1 FROM pg_locks WHERE locktype = 'advisory' AND NOT granted}) }
	  $point;
	ref $meanwhile ? $meanwhile->() : ask($node, $meanwhile);
	answer($one, 'SELECT pg_advisory_unlock(0)');
	return join '', $reader->();
}

ask($node, q{
	CREATE FOREIGN TABLE long(id streamid, n int) SERVER stream;
	SELECT count(xadd('long', fields('n', n), n || '-0')) FROM generate_series(1, 12000) n});
evict($node);
my $sum = 'SELECT count(*), sum(n) FROM long';
my $unchunked = "SET stream.test_point = 'no-columns'; $sum";
my $compact;

for my $case (
	[ 'chunk-built', 'DELETE FROM long WHERE n % 100 = 0' ],
	[ 'chunk-built', q{SELECT xtrim('long', 11500)} ],
	[ 'walk-rows', 'DELETE FROM long WHERE n % 100 = 1' ],
	[
		'walk-rows',
		sub {
			ask($node, 'DELETE FROM long WHERE n % 100 = 2');
			my $rows = ask($node, 'SELECT count(*) FROM stream.shelf');

			$compact = background($node, q{SET stream.test_rows = auto; CALL compact('long')});
			wait_for { ask($node, 'SELECT count(*) FROM stream.shelf') < $rows - 50 } 'compact';
		},
		'compact'
	])
{
	ask($node, q{CALL compact('none')});

	my $before = ask($node, $unchunked);

	is(during($case->[0], $sum, $case->[1]), $before, "at $case->[0]: $case->[-1]");
}
$compact->();
ask($node, q{SELECT xdrop('long')});

# Each transaction misses the other's append, although no entry has reached its scan.
for my $query ($total, q{SELECT FROM sales WHERE odd LIKE 'none%'})
{
	answer($_, "BEGIN ISOLATION LEVEL SERIALIZABLE; $query") for $one, $two;
	my @outcomes = map { answer($_, q{SELECT xadd('sales', fields('n', 1))}) } $one, $two;

	push @outcomes, map { answer($_, 'COMMIT') } $one, $two;
	like("@outcomes", qr/40001/, "write skew fails: $query");
}
ask($node, q{SELECT xdrop('sales'); SELECT sell(1, 900)});
$_->quit for $one, $two;

# --- errors and privileges ---

ask($node, q{
	SELECT xadd('sales', fields('shop', 'z', 'n', 'bad'), '300000-0'); SELECT sell(1001, 1100);
	CREATE FOREIGN TABLE twice(n int, raw text OPTIONS (field 'n')) SERVER stream
		OPTIONS (stream 'sales');
	CREATE VIEW visible WITH (security_barrier) AS SELECT * FROM sales WHERE shop IN ('a', 'b');
	GRANT SELECT ON twice, visible TO panel});
for my $case (
	[ 'SELECT sum(n) FROM sales', qr/^22P02 .*"bad" field "n" of entry 300000-0/ ],
	[ 'SELECT count(*) FROM sales WHERE n + 1 > 3', qr/^22P02 .*"bad" .* entry 300000-0/ ],
	[ q{SELECT sum((fields->>'n')::int) FROM xrange('sales')}, qr/^22P02/ ],
	[q{SELECT sum((fields->>'n')::int) FILTER (WHERE fields->>'shop' < 'z') FROM xrange('sales')}],
	[q{SELECT sum(n) FROM sales WHERE shop <> 'z'}],
	[q{SELECT sum(CASE WHEN fields->>'shop' < 'z' THEN (fields->>'n')::int END)
		FROM xrange('sales')}],
	[q{SELECT id FROM xrange('sales')
		WHERE CASE WHEN fields->>'shop' < 'z' THEN (fields->>'n')::int END = 3}],
	[ 'SELECT sum(n * price) FROM sales', qr/^22P02 .*"bad" field "n" of entry 300000-0/ ],
	[ 'SELECT id FROM sales WHERE n + price = 3', qr/^22P02 .*"bad" .* entry 300000-0/ ],
	[q{SELECT sum(n) FROM twice WHERE raw <> 'bad'}],
	['SELECT count(*) FROM visible WHERE n > 1'],
	[q{SELECT string_to_table(odd, 'e'), count(*) FROM sales GROUP BY 1}],
	[q{SELECT i, (SELECT sum(price) FROM sales WHERE price > i AND at > to_timestamp(i))
		FROM generate_series(0, 90, 30) i}],
	[q{SELECT count(DISTINCT e::text) FROM xrange('sales') e WHERE e IS NOT NULL}],
	[q{SELECT max(fields->>(SELECT 'shop')) FROM xrange('sales')}],
	[q{SELECT count(DISTINCT tableoid), count(*) FILTER (WHERE shop < odd) FROM sales}],
	[q{SELECT sum(price) FROM sales WHERE (id, shop) > ('30000-0', 'a') OR flag}],
	[q{SELECT count(DISTINCT x) FROM (VALUES (1)) v
		LEFT JOIN (SELECT coalesce(shop, odd) x FROM sales) s ON x > column1::text}],
	[q{SELECT shop, rank() OVER (ORDER BY sum(price)), (SELECT max(price)) FROM sales GROUP BY 1}],
	[q{SELECT * FROM unnest('{a,b}'::text[]) s,
		LATERAL (SELECT max(s || shop) FROM sales) f,
		LATERAL (SELECT min(fields->>s) FROM xrange('sales')) x}],
	[q{SELECT count(*) FROM xrange('sales') WHERE (fields->>'n')::int + 1 > 2
		AND fields->>'shop' = 'none' AND id > '200000-0'}])
{
	my ($query, $expected) = (quoted($case->[0]), $case->[1] // qr/^\{/);

	chunks('SELECT count(raw) FROM twice', 'Built');
	is(as_panel("SELECT differs($query)"), 'f', "the same outcome: $case->[0]");
	like(as_panel("SELECT result($query, 'small-chunks')"), $expected, 'which is the right one')
	  if $case->[0] !~ /'none'/;
}
agrees_after('after the malformed entry is deleted', q{SELECT xdel('sales', '300000-0')});

my $prepared = session($node);
my $count = answer($prepared, 'PREPARE p AS SELECT count(raw) FROM twice; EXECUTE p');

like($count, qr/^\d{3}$/, 'a prepared aggregate');
is(answer($prepared, 'ALTER FOREIGN TABLE twice ALTER raw TYPE bytea; EXECUTE p'),
	$count, 'follows a column that can no longer be cached');
$prepared->quit;

my $counted = quoted(q{SELECT count(fields->>'n') FROM xrange('sales')});

ask($node, q{SELECT xrevoke('sales', 'SELECT', 'panel'); REVOKE SELECT ON sales FROM panel});
like(as_panel("SELECT result($_, 'small-chunks')"), qr/^42501/, 'cached chunks need privileges')
  for $counted, quoted($total);
ask($node, q{SELECT xgrant('sales', 'SELECT', 'panel'); GRANT SELECT ON sales TO panel});

for my $call (q{erase('sales', '{shop}', 'b')}, q{compact('sales')})
{
	cmp_ok((split ' ', chunks($total, 'Cached', 3))[-1], '>', 10, 'the stream is cached');
	ask($node, "CALL $call");
	is(chunks($total, 'Cached'), 0, "until $call");
}

# --- a cache of eight chunks, and a promotion ---

my $standby = standby_node($node, 'standby', q{stream.column_cache = '1MB'});

replay($node, $standby);
is(as_panel("SELECT chunks('$total') FROM generate_series(1, 3)", $standby) =~ s/\n//gr,
	'', 'a standby does not cache');
promote($standby);
$node->stop;
$node = $standby;
is(chunks($total, 'Cached', 3), '0 8 8', 'what fits stays cached, and the rest evicts none of it');
agrees_after('after a promotion, while queries evict each other');

# Here a chunk may take 128 kB.  That is about 32 of these values, however often they repeat.
ask($node, q{
	SELECT count(xadd(key, fields('v', repeat(md5((i % kinds)::text), 128))))
	FROM (VALUES ('few', 5), ('many', 40)) s(key, kinds), generate_series(1, 60) i;
	SELECT xgrant(key, 'SELECT', 'panel') FROM unnest('{few,many}'::text[]) key});
for ([ few => 1 ], [ many => 2 ])
{
	my ($key, $chunks) = @$_;
	my $query = "SELECT md5(fields->>'v'), count(*) FROM xrange('$key') GROUP BY 1";

	is(chunks($query, 'Built'), $chunks, "$key long values take $chunks chunks");
	is(as_panel('SELECT differs(' . quoted($query) . ')'), 'f', 'which are right');
}

done_testing();
