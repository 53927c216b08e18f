# A long search skips segment rows without validating them.  It must still find each entry, whatever
# happens to the stream meanwhile, and report corruption.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use SearchTest;
use StandbyTest;
use StreamTest;
use Test::More;

my $node =
  primary_node('main', conf => "stream.memory = '8MB'\njit = off\nstream.test_rows = mixed");

sub sql { return ask($node, "SET ROLE app; $_[0]"); }

# 12 MB, so that a search from either end has passed SKIP_ROWS_AFTER before the middle third.
ask($node, 'CREATE ROLE app; GRANT INSERT ON streams TO app; GRANT CREATE ON SCHEMA public TO app');
sql(search_functions() . 'CREATE VIEW seed AS SELECT ' . random_seed() . ' AS seed;' . <<'SQL');
CREATE TABLE kept(id streamid, fields streamfields, preexisting boolean DEFAULT false);
-- Entry 10000 always matches, so one match is deleted and added again under the same id.
CREATE FUNCTION add(first int, last int) RETURNS void LANGUAGE sql AS $$
	SELECT setseed(1 / (first::float8 + seed)) FROM seed;
	INSERT INTO kept SELECT xadd('s', fields('i', i, 't', 't' || i, 'pad', repeat('x', 1000)),
		(n || '-0')::streamid), fields('i', i, 't', 't' || i)
	FROM (SELECT n, CASE WHEN random() < 0.004 OR n IN (first, last, 10000) THEN 0 ELSE n END AS i
		FROM generate_series(first, last) n) numbers $$;
CREATE FUNCTION remove(first streamid, last streamid) RETURNS void LANGUAGE sql AS $$
	WITH gone AS (DELETE FROM kept WHERE id BETWEEN first AND last RETURNING id)
	SELECT xdel('s', array_agg(id)) FROM gone $$;
SELECT xdeclare('s');
SELECT add(1, 12000);
SQL

my $RARE = q{(fields->>'i')::int = 0};
my $DIFFERENCES = qq{
	SELECT rest FROM unnest(ARRAY[\$\$$RARE\$\$, \$\$fields->>'t' = 't0'\$\$,
			\$\$(fields->>'i')::numeric < 0.5\$\$,
			\$\$fields @> '{"i": 0}' AND id BETWEEN '1003-0' AND '9003-0'\$\$]) c,
		unnest('{ASC, DESC}'::text[]) way, format(' WHERE %s ORDER BY id %s', c, way) rest
	WHERE ids(\$\$xrange('s')\$\$ || rest) <> ids('kept' || rest)};

is(sql($DIFFERENCES), '', 'searches in both directions');
cmp_ok(sql(qq{SELECT filtered(\$\$xrange('s') WHERE $RARE\$\$)}), '<', 2000, 'they skip nodes');
is(sql(qq{SET parallel_setup_cost = 0; SET min_parallel_table_scan_size = 0;
	SELECT count(*) FROM xrange('s') WHERE $RARE}),
	sql("SELECT count(*) FROM kept WHERE $RARE"), 'a parallel search');

# Reading the middle fills the session's cache, unless the search has skipped those rows.
my $fetched = q{SELECT pg_stat_get_xact_tuples_fetched('stream.shelf_pkey'::regclass)};
my ($before, undef, $after) = split /\n/, sql(qq{BEGIN;
	SELECT id FROM xrange('s', '-', '7000') WHERE fields @> '{"i": -1}';
	$fetched; SELECT count(fields) FROM xrange('s', '6000', '6900'); $fetched; COMMIT});

cmp_ok($after - $before, '>', 50, 'skipped rows are not cached');

my %damage = (
	'a wrong byte' =>
	  'UPDATE stream.shelf SET bytes = set_byte(bytes, 50, 255 - get_byte(bytes, 50))',
	'a wrong count' => 'UPDATE stream.shelf SET before = before + 1',
	'a short row' => q{UPDATE stream.shelf SET bytes = '', crc = 0},
	'a missing row' => 'DELETE FROM stream.shelf');

for my $kind ('block', 'plain row')
{
	my $is = $kind eq 'block' ? '=' : '<>';

	ask($node, "DROP TABLE IF EXISTS intact; CREATE TABLE intact AS SELECT * FROM stream.shelf
		WHERE id > '6000-0' AND substr(bytes, 1, 4) $is '\\x01000cb1' ORDER BY id LIMIT 1");
	for my $what (sort keys %damage)
	{
		my $middle = 'WHERE id = (SELECT id FROM intact)';

		ask($node, "SET stream.repair = on; $damage{$what} $middle");
		is(sqlstate($node, qq{SELECT id FROM $_('s') WHERE fields @> '{"i": -1}'}), 'XX001',
			"$_, $kind: $what") for qw(xrange xrevrange);
		ask($node, "SET stream.repair = on; DELETE FROM stream.shelf $middle;
			INSERT INTO stream.shelf TABLE intact");
	}
}

# Stops a search in each direction for a change.  Both must then find the entries that were there
# all the time, and no new one.  Those that are deleted meanwhile may have been read ahead.
sub search_across
{
	my ($what, $change, $server) = @_;
	my $matches = 'SELECT id FROM kept WHERE preexisting ORDER BY id';
	my @old = split /\n/, sql("UPDATE kept SET preexisting = true WHERE $RARE; $matches");
	my $half = int(@old / 2);
	my $reader = session($server, qq{SET ROLE app; BEGIN;
		DECLARE up NO SCROLL CURSOR FOR SELECT id FROM xrange('s') WHERE $RARE;
		DECLARE down NO SCROLL CURSOR FOR SELECT id FROM xrevrange('s') WHERE $RARE});
	my %found = map { $_ => answer($reader, "FETCH $half FROM $_") } qw(up down);
	my %deleted = map { $_ => 1 } @old;

	ask($node, $change);
	replay($node, $server) if $server != $node;
	delete @deleted{ split /\n/, sql($matches) };
	for my $cursor (qw(up down))
	{
		my @ids = split /\n/, "$found{$cursor}\n" . answer($reader, "FETCH ALL FROM $cursor");

		@ids = reverse @ids if $cursor eq 'down';
		is_deeply([ grep { !$deleted{$_} } @ids ], [ grep { !$deleted{$_} } @old ],
			"$what during a search, $cursor");
	}
	$reader->quit;
	return is(ask($server, $DIFFERENCES), '', "searches after $what");
}

my $EVICT = q{SET stream.test_point = 'leave-all'; CALL fold()};

search_across('a lowered last id', qq{SELECT remove('9503-0', '12000-0');
	SELECT xsetid('s', '9502-0', max_deleted_id => '1-0'); SELECT add(9503, 11000); $EVICT}, $node);
search_across('a large transaction', 'SELECT add(13000, 22000)', $node);
search_across('deletions and a trim', qq{SELECT remove('7003-0', '8203-0');
	SELECT xtrim('s', minid => '503'); DELETE FROM kept WHERE id < '503-0'; $EVICT}, $node);
is(ask($node, "CALL compact('s'); $DIFFERENCES"), '', 'searches after a compaction');
is(sql("BEGIN; SELECT FROM add(23000, 32000), remove('6000-0', '6500-0'); $DIFFERENCES; ROLLBACK"),
	'', 'searches within a large transaction');

my $standby = standby_node($node, 'standby', 'max_standby_streaming_delay = -1');

replay($node, $standby);
search_across("a standby's replay", q{SELECT add(33000, 33500), remove('5000-0', '5500-0')},
	$standby);

done_testing();
