# What the tests of scan keys share.
package SearchTest;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';

our @EXPORT = qw(search_functions);

# ids() lists the ids of a query's rows.  filtered() counts the entries that its scans have read in
# vain, which shows whether they skip nodes.
sub search_functions
{
	return <<'SQL';
CREATE FUNCTION ids(source text, OUT ids text[]) LANGUAGE plpgsql AS $$
BEGIN
	EXECUTE format('SELECT ARRAY(SELECT id::text AS found FROM %s)', source) INTO ids;
END $$;

CREATE FUNCTION filtered(source text) RETURNS numeric LANGUAGE plpgsql AS $$
DECLARE
	plan jsonb;
BEGIN
	EXECUTE 'EXPLAIN (ANALYZE, TIMING OFF, FORMAT JSON) SELECT FROM ' || source INTO plan;
	RETURN coalesce(sum(n::numeric), 0)
	FROM jsonb_path_query(plan, 'strict $.**."Rows Removed by Filter"') n;
END $$;
SQL
}

1;
