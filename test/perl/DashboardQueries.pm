# The queries of test/t/range_compare.pl.  In them,
#	@			is the stream or its plain copy, with the alias x
#	TIME		is the time of an entry
#	PERIOD		is a random condition on the id or time
#	NESTED		is a random tree of such conditions, lists and row comparisons, with NULLs
#	START, STEP	are the stream's first time and a twelfth of its duration
#	<ORDER>		is an ORDER BY that only the plain table and the foreign table need
package DashboardQueries;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';

our @EXPORT = qw(buckets correlated_queries enclosed_queries guarded_queries partition_queries
  queries);

my $sum = q{sum((fields->>'n')::numeric)};

sub buckets
{
	return split /\n/, <<'END';
date_bin('7 min', TIME, '1970-01-01 00:00:03.0005Z')
date_bin('5 ms', TIME, '2001-01-01Z')
date_bin('1 min', TIME, '2040-01-01Z')
date_bin('1 day -23 hours', TIME, '0001-01-01Z')
date_bin('0 s', TIME, '2001-01-01Z')
date_bin('1 month 1 s', TIME, '2001-01-01Z')
date_bin('1 min', '2040-01-01Z', TIME)
date_bin('1 hour', TIME, '1970-01-01Z') AT TIME ZONE 'America/St_Johns'
date_trunc('milliseconds', TIME)
date_trunc('second', TIME)
date_trunc('minute', TIME)
date_trunc('HOUR', TIME)
date_trunc('day', TIME)
date_trunc('week', TIME)
date_trunc('hour', TIME, '<+0007>-0:07')
date_trunc('hour', TIME + '7 min')
TIME::date
to_char(date_trunc('minute', TIME), 'MI')
substring(to_char(date_trunc('minute', TIME), 'MI') FROM '[1-3]$')
floor(extract(epoch from TIME)/60)*60
floor(extract(epoch from TIME)/60)*-60
floor(extract(epoch from TIME)/-60)
floor(extract(epoch from TIME)/90.5)
floor(extract(epoch from TIME)/300) % 7
floor(extract(minute from TIME)/7)
END
}

# Statements end with a semicolon and a line break.
my $bucketed = <<"END";
SELECT BUCKET, count(*) FROM @ WHERE PERIOD GROUP BY 1 ORDER BY 1;
SELECT BUCKET, fields->>'k', $sum FROM @ WHERE PERIOD GROUP BY 1, 2 ORDER BY 1, 2;
SELECT BUCKET, BUCKET, $sum FROM @ GROUP BY 1, 2 ORDER BY 1 DESC, 2;
SELECT BUCKET, id FROM @ WHERE PERIOD ORDER BY 1, 2 DESC;
SELECT BUCKET, (SELECT count(*) FROM d WHERE k = fields->>'k') FROM @ WHERE TIME < 'infinity'
	<ORDER> LIMIT 50;
SELECT BUCKET, percentile_disc(0.9) WITHIN GROUP (ORDER BY fields->>'n')
	FROM @ WHERE PERIOD GROUP BY 1 ORDER BY 1;
END

my $fields = <<"END";
SELECT count(*), $sum, min(id), max(TIME) FROM @ WHERE PERIOD;
SELECT fields->>'k', fields->>'5', fields->>'', fields->>'none', length(fields->>'long')
	FROM @ <ORDER>;
SELECT fields->'nil', fields->'odd', fields->'o'->>'a' FROM @ <ORDER>;
SELECT fields#>>'{o,a,b}', fields#>>'{0,k}', fields#>'{o,a}', fields#>>'{odd}' FROM @ <ORDER>;
SELECT fields->>'k', fields->'\$json', fields->>'\$json' FROM @ WHERE PERIOD <ORDER>;
SELECT fields->>'k', fields->0 FROM @ <ORDER>;
SELECT fields->>'k', fields#>>'{}', fields#>>'{NULL}' FROM @ WHERE PERIOD <ORDER>;
SELECT fields->>'n', fields->>(fields->>'k') FROM @ <ORDER>;
SELECT count(fields->>''), count(*) FILTER (WHERE fields ? 'odd') FROM @;
SELECT count(fields->>''), count(fields->'5') FROM @;
SELECT count(fields->>'none'), count(fields) FROM @;
SELECT count(*) FROM @ WHERE fields->>'none' IS NULL AND PERIOD;
SELECT sum(CASE WHEN fields->>'odd' ~ '^[0-9]+\$' THEN (fields->>'odd')::numeric END),
	sum((fields->>'odd')::int) FILTER (WHERE fields->>'odd' ~ '^[0-9]{1,5}\$') FROM @ WHERE PERIOD;
SELECT sum((fields->>'odd')::numeric) FROM @;
SELECT d.k, count(id), max(fields->>'n') FROM d LEFT JOIN @ ON fields->>'k' = d.k
	GROUP BY 1 ORDER BY 1;
SELECT k, count(v) FROM d LEFT JOIN (SELECT fields->>'k' k, coalesce(fields->>'odd', fields->>'n') v
	FROM @) s USING (k) GROUP BY 1 ORDER BY 1;
SELECT fields->>'k', (SELECT fields->>'n' FROM d LIMIT 1) FROM @ <ORDER>;
SELECT fields->>'k', y FROM @, LATERAL (SELECT fields->>'n' OFFSET 0) l(y) ORDER BY id;
SELECT fields->>'k', y FROM @, LATERAL (SELECT fields->>'n' UNION ALL SELECT fields->>'odd') l(y)
	ORDER BY id, y;
SELECT fields->>'k', y FROM @, LATERAL (VALUES (fields->>'n'), (fields->>'odd')) l(y)
	ORDER BY id, y;
SELECT fields->>'k', count(key) FROM @, json_each(fields::text::json) GROUP BY 1 ORDER BY 1;
SELECT fields->>'k', count(*) FROM (SELECT id, fields FROM @ UNION ALL SELECT id, fields FROM @) u
	WHERE fields->>'n' > '3' GROUP BY 1 ORDER BY 1;
SELECT fields->>'k', $sum OVER (PARTITION BY fields->>'odd' ORDER BY id) FROM @ ORDER BY id;
SELECT fields->>'k', fields->>'odd', count(*) FROM @ GROUP BY CUBE (1, 2)
	HAVING max((fields->>'n')::float8) > 9 ORDER BY 1, 2, 3;
SELECT DISTINCT ON (1) fields->>'k', fields->>'n' FROM @ WHERE PERIOD ORDER BY 1, id DESC;
SELECT k, (SELECT count(*) FROM @ WHERE fields->>'k' = d.k) FROM d ORDER BY 1;
SELECT k FROM d WHERE k IN (SELECT fields->>'k' FROM @) ORDER BY 1;
SELECT k, c, n FROM d LEFT JOIN (SELECT fields->>'k' c, $sum n FROM @ WHERE PERIOD GROUP BY 1) s
	ON c > k ORDER BY 1, 2;
SELECT id FROM @ WHERE fields->>'k' = 'a' AND PERIOD <ORDER>;
SELECT count(*), string_agg(fields->>'n', ',' <ORDER>) FROM @ WHERE PERIOD;
SELECT latest(id <ORDER>) FROM @ WHERE fields->>'k' = 'b';
END

my $joins = <<"END";
SELECT count(*), max(x.fields->>'n') FROM @ JOIN (SELECT id, fields FROM @) y USING (id)
	WHERE y.fields->>'k' = 'a';
SELECT id, fields->>'n' FROM (SELECT id FROM PLAIN ORDER BY md5(id::text) LIMIT 2) w
	JOIN @ USING (id) ORDER BY 1;
SELECT id FROM (SELECT id::timestamptz t FROM PLAIN ORDER BY md5(id::text) LIMIT 1) w
	JOIN @ ON TIME = t ORDER BY 1;
SELECT w.id, x.id FROM (VALUES ('1-1'::streamid), (NULL), ((SELECT max(id) FROM PLAIN))) w(id)
	LEFT JOIN @ ON x.id = w.id AND fields->>'k' > '' ORDER BY 1;
SELECT t, count(id), $sum FROM generate_series(START - STEP, START + 13 * STEP, STEP) t
	LEFT JOIN @ ON TIME >= t AND TIME < t + STEP AND PERIOD GROUP BY 1 ORDER BY 1;
SELECT t FROM generate_series(START, START + 13 * STEP, STEP) t WHERE NOT EXISTS (
	SELECT FROM @ WHERE TIME BETWEEN t AND t + STEP / 3 AND fields->>'k' = 'again') ORDER BY 1;
SELECT t, k, count(id) FROM generate_series(START, START + 3 * STEP, STEP) t CROSS JOIN d
	LEFT JOIN @ ON TIME > t AND TIME <= t + STEP AND fields->>'k' = k GROUP BY 1, 2 ORDER BY 1, 2;
SELECT count(t), count(id) FROM @ LEFT JOIN generate_series(START, START + 3 * STEP, STEP) t
	ON TIME >= t AND TIME < t + STEP;
END

my $summaries = <<'END';
SELECT count(*) FROM @ WHERE PERIOD;
SELECT count(1), count('x'::text), count(*) / 60.0 FROM @ WHERE PERIOD;
SELECT now() > START, 7, count(*), coalesce(max(TIME), START) FROM @ WHERE PERIOD;
SELECT count(1), count(NULL::int) FROM @;
SELECT count(DISTINCT 1) FROM @;
SELECT min(id) FROM @ WHERE PERIOD;
SELECT max(id), count(*), min(TIME), max(id) FROM @ WHERE PERIOD;
SELECT max(TIME), min(TIME) FROM @ WHERE PERIOD;
SELECT count(*), min(id), max(id), count(*) + count(id), max(TIME) > START FROM @ WHERE PERIOD;
SELECT DISTINCT max(id)::text, (SELECT count(x.id) + 1) FROM @ ORDER BY 1;
SELECT t, s.* FROM generate_series(START - STEP, START + 13 * STEP, STEP) t,
	LATERAL (SELECT count(*), max(id) FROM @ WHERE TIME >= t AND TIME < t + STEP) s ORDER BY 1;
SELECT count(*), min(id) FROM @ WHERE fields->>'k' = 'again';
SELECT count(*), min(id) FROM @ WHERE now() IS NULL;
SELECT count(*), max(id) FROM @ WHERE id = ANY (ARRAY(SELECT id FROM PLAIN ORDER BY id LIMIT 3));
SELECT count(DISTINCT TIME), max(id) FROM @;
SELECT max(id) FILTER (WHERE PERIOD) FROM @;
SELECT max(id::text) FROM @;
SELECT count(*) FROM @ HAVING count(*) < 5;
SELECT count(*) FROM @ GROUP BY GROUPING SETS ((), ());
SELECT count(*), sum(count(*)) OVER (), generate_series(1, 2) FROM @;
SELECT count(*), max(id) FROM @, d;
SELECT count(*), count(id) FROM (SELECT) one LEFT JOIN @ ON id < '1-1';
END

my $enclosed = <<'END';
SELECT id FROM @ WHERE NESTED <ORDER>;
SELECT id FROM @ WHERE NESTED ORDER BY TIME DESC, id DESC LIMIT 20;
SELECT count(*), min(id), max(TIME) FROM @ WHERE NESTED AND PERIOD;
SELECT t, count(id) FROM generate_series(START, START + 12 * STEP, 3 * STEP) t
	LEFT JOIN @ ON TIME >= t AND TIME < t + 9 * STEP AND NESTED GROUP BY 1 ORDER BY 1;
SELECT t, (SELECT count(*) FROM @ WHERE TIME BETWEEN t AND t + STEP OR NESTED)
	FROM unnest(ARRAY[$2, NULL, START]) t ORDER BY 1;
END

my @conditions = split /\n/, <<'END';
TIME OP WHEN
id OP WHICH
TIME BETWEEN WHEN AND WHEN
TIME IN (WHEN, WHEN, WHEN)
TIME = ANY (ARRAY[WHEN, WHEN])
TIME OP ANY (ARRAY[WHEN, WHEN]::timestamp[])
TIME OP ALL (ARRAY[WHEN, WHEN])
TIME = ANY (NULL)
id IN (WHICH, WHICH)
(TIME, id) OP (WHEN, WHICH)
($2, WHICH) OP (TIME, id)
(TIME, fields->>'k', id) OP (WHEN, 'b', WHICH)
(fields->>'k', TIME) OP ('b', WHEN)
fields->>'k' = 'a'
END

my %operands = (
	OP => [qw(< <= = >= > <>)],
	WHICH => [ '$3', '$3', 'NULL', "'1-1'" ],
	WHEN => [ ('$1', '$2') x 2, '$1 + STEP', q{$2 - interval '1 us'}, '(SELECT $1)', '$2::date',
		'NULL::timestamptz', q{timestamptz 'infinity'} ]);

sub nested_condition
{
	my ($depth) = @_;

	return $conditions[ rand @conditions ] =~
	  s/\b(OP|WHICH|WHEN)\b/$operands{$1}[ rand @{ $operands{$1} } ]/gr
	  if $depth == 0 || rand() < 0.4;
	my $operator = ('OR', 'OR', 'OR', 'AND', 'AND NOT')[ rand 5 ];

	return '(' . join(" $operator ", map { nested_condition($depth - 1) } 1, 2) . ')';
}

sub enclosed_queries
{
	return map { s/NESTED/nested_condition(3)/ger } split /;\n/, $enclosed;
}

# Each bound fails if it is evaluated, but the condition before it is never true.
my @guarded_arms = split /\n/, <<'END';
$1 > $2 AND TIME >= now() - $1::text::interval
$1 > $2 AND id < ($3::text || 'x')::streamid
$1 > $2 AND TIME = ANY (ARRAY[$1, now() - $1::text::interval])
$1 > $2 AND TIME = ANY ($1::text::timestamptz[])
$1 > $2 AND (TIME, id) > (now() - $1::text::interval, $3)
$1 > $2 AND (TIME = $1 OR TIME < now() - $1::text::interval)
$1 > $2 AND TIME >= (SELECT now() - k::interval FROM d LIMIT 1)
END

sub guarded_queries
{
	return map {
		my $other = nested_condition(1);

		("SELECT id FROM @ WHERE ($_) OR TIME >= \$2 <ORDER>",
			"SELECT id FROM @ WHERE (TIME <= \$1 AND $other) OR (TIME >= \$1 AND $_) <ORDER>")
	} @guarded_arms;
}

# The source of these reads other entries for each row of "d o".
my $correlated = <<"END";
SELECT k, (SELECT count(*) FROM @) FROM d o ORDER BY 1;
SELECT k, (SELECT md5(string_agg(fields::text, '' ORDER BY id)) FROM @ WHERE PERIOD)
	FROM d o ORDER BY 1;
SELECT k, count(id), $sum FROM d o LEFT JOIN LATERAL @ ON true GROUP BY 1 ORDER BY 1;
SELECT k, (SELECT count(id) FROM generate_series(START, START + 12 * STEP, STEP) t
	JOIN @ ON TIME >= t AND fields->>'n' LIKE '%1') FROM d o ORDER BY 1;
END

# Each holds for some of those rows.
my @outer_conditions = split /\n/, <<'END';
o.k = 'b'
(SELECT o.k) = 'b'
o.k IN (SELECT k FROM d WHERE k < 'b')
'a' IN (SELECT k FROM d WHERE k = o.k)
'b' NOT IN (SELECT o.k FROM d)
'b' < ANY (SELECT k FROM d WHERE k <= o.k)
'b' > ALL (SELECT k FROM d WHERE k <= o.k)
EXISTS (SELECT FROM d WHERE k > o.k)
'z' IN (SELECT k FROM d WHERE k IN (SELECT k FROM d WHERE k > o.k))
END

# Pairs of a query, and the condition that is to choose an argument of its source.
sub correlated_queries
{
	return map {
		my $query = $_;

		map { [ $query, $_ ] } @outer_conditions
	} split /;\n/, $correlated;
}

# These need a source with the columns tableoid and part.  Parts 1 and 2 are streams and 3 is a
# heap table, and the table "parts" maps their OIDs to those numbers.  Most return no id.
my $partitioned = <<'END';
SELECT count(*) FROM @ WHERE tableoid = ANY (ARRAY(SELECT oid FROM parts WHERE nr = PART));
SELECT part, count(*) FROM @ WHERE tableoid NOT IN (SELECT oid FROM parts WHERE nr <> PART)
	GROUP BY 1;
SELECT part, fields->>'n' FROM @
	WHERE (tableoid, id) IN (SELECT tableoid, id FROM @ WHERE PERIOD ORDER BY id LIMIT 10)
	ORDER BY id;
SELECT nr, count(*) FROM @ JOIN parts ON oid = x.tableoid WHERE PERIOD GROUP BY 1 ORDER BY 1;
SELECT k FROM @ JOIN d ON k = fields->>'k' WHERE part = PART AND id = $3;
SELECT fields->>'n' FROM @ WHERE part = PART AND id = $3 ORDER BY 1;
SELECT fields->>'n' FROM @ WHERE part <> PART AND id = $3 ORDER BY 1;
SELECT fields->>'n' FROM @ WHERE part = PART AND id = (fields->>'none')::streamid ORDER BY 1;
SELECT fields->>'n' FROM @ WHERE part = PART AND PERIOD ORDER BY TIME DESC, id DESC LIMIT 5;
SELECT count(*), max(y.fields->>'n') FROM @ JOIN PLAIN y USING (id) WHERE part = PART;
END

sub partition_queries
{
	return map { split /;\n/, $partitioned =~ s/PART/$_/gr } 1 .. 3;
}

# Each call draws other buckets.
sub queries
{
	my @buckets = buckets();

	return enclosed_queries(), map { s/BUCKET/$buckets[rand @buckets]/gr }
	  split /;\n/, $bucketed x 4 . $fields . $joins . $summaries;
}

1;
