# Joins of test/t/range_compare.pl whose windows overlap, so that the scan stores the rows that pass
# its filter.  The placeholders are those of DashboardQueries.
package WindowQueries;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';

our @EXPORT_OK = qw(window_queries);

my $starts = 'generate_series(START - STEP, START + 13 * STEP, STEP / 2) t';
my $window = 'TIME >= t AND TIME < t + 7 * STEP';
my $rare = q{fields->>'n' LIKE '%1'};
my $digest = q{count(x.id), md5(string_agg(x.id || (fields->>'n'), '' ORDER BY x.id))};

sub join_on
{
	return "SELECT t, $digest FROM $starts LEFT JOIN @ ON $_[0] GROUP BY 1 ORDER BY 1";
}

# The join runs once for each row of d, which the condition may name.  With a subquery in the
# filter, only aggregates that ignore the order let the join read windows.
sub rescanned
{
	return "SELECT k, (SELECT md5(string_agg(s::text, '')) FROM ("
	  . "SELECT t, count(id), sum((fields->>'n')::numeric) FROM $starts LEFT JOIN @ ON $_[0] "
	  . 'GROUP BY 1 ORDER BY 1) s) FROM d ORDER BY 1';
}

# Each query comes with what EXPLAIN ANALYZE must say of the scan of a whole stream.
sub window_queries
{
	my ($once, $again) = (qr/Times Stored: 1\n/, qr/Times Stored: [23]\n/);
	my $never = qr/\A(?!.*Stored).*Range: [^\n]* t\.t\b/s;

	return (
		[ join_on("$window AND $rare"), $once ],
		[ join_on("TIME <= t AND $rare"), $once ],
		[ join_on("$window AND fields->>'k' = 'again'"), $once ],
		[ join_on("$window AND fields->>'k' = 'none'"), qr/Stored Rows: 0\n/ ],
		[ join_on("$window AND fields_contain(fields, '{\"k\": \"odd\"}')"), $once ],
		[ join_on("$window AND TIME > START + 2 * STEP AND $rare"), $once ],
		[ join_on("$window AND $rare AND PERIOD"), qr/Range: / ],
		[ join_on("$window AND fields->>'n' LIKE '%' || length(\$3::text) % 10"), $once ],

		# The stored ids lie at the very ends of windows.
		[ "SELECT w.id, $digest FROM (SELECT id FROM PLAIN WHERE $rare) w LEFT JOIN @ "
			  . "ON x.id >= w.id AND $rare GROUP BY 1 ORDER BY 1", $once ],
		[ "SELECT w.id, $digest FROM (SELECT id FROM PLAIN WHERE $rare) w LEFT JOIN @ "
			  . "ON x.id < w.id AND $rare GROUP BY 1 ORDER BY 1", $once ],

		# Whole entries, which exceed work_mem, and windows that are left at their first row.
		[ "SELECT t, md5(string_agg(fields::text, '' ORDER BY id)) FROM $starts LEFT JOIN @ "
			  . "ON TIME >= t AND fields->>'k' <> 'a' GROUP BY 1 ORDER BY 1", $once ],
		[ "SELECT t, x.id, md5(fields::text) "
			  . "FROM generate_series(START, START + STEP, STEP / 20) t JOIN @ "
			  . "ON TIME >= t AND fields->>'k' <> 'a' AND TIME < t + 12 * STEP ORDER BY 1, 2",
			$once ],
		[ "SELECT t FROM generate_series(START + 13 * STEP, START, -STEP / 9) t WHERE NOT EXISTS ("
			  . "SELECT FROM @ WHERE $window AND fields->>'k' = 'again') ORDER BY 1", qr/Range: / ],

		# A parameter of the filter, of a fixed bound, and of the windows alone.
		[ rescanned("$window AND fields->>'k' = k"), $again ],
		[ rescanned("$window AND fields->>'k' = (SELECT k)"), $again ],
		[ rescanned("$window AND $rare AND TIME > START + (3 - ascii(k) % 4) * STEP"), $again ],
		[ rescanned("TIME >= t + ascii(k) % 4 * STEP AND $rare"), $once ],

		# Too many rows pass, or the filter must be evaluated each time.
		[ join_on("TIME >= t AND TIME < t + 3 * STEP AND fields->>'none' IS NULL"), $never ],
		[ join_on("$window AND fields->>'n' LIKE '%' || floor(1 + random())"), $never ],
		[ rescanned("$window AND (fields->>'k' IN (SELECT e.k FROM d e WHERE e.k = d.k)) IS TRUE"),
			$never ]);
}

1;
