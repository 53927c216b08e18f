# An UPDATE that has waited for its row evaluates its expressions again.  A consuming call among
# them would lose its first batch.

setup
{
	SELECT stream.xadd('clicks', stream.fields('n', n)) FROM generate_series(1, 20) n;
	SELECT stream.xgroup_create('clicks', 'g');
	CREATE TABLE totals AS SELECT 'clicks' AS name, 0::bigint AS n;
	CREATE FUNCTION count_batch(key text) RETURNS bigint LANGUAGE sql
		AS $$ SELECT count(*) FROM stream.xconsume(key, 'g', 'w', 5) $$;
}
teardown
{
	SELECT stream.xdrop('clicks');
	DROP TABLE totals;
	DROP FUNCTION count_batch;
}

session other
step hold { BEGIN; UPDATE totals SET n = n; }
step commit { COMMIT; }

session worker
setup { SET search_path = public, stream; }
step subquery { UPDATE totals t SET n = n + (SELECT count(*) FROM xconsume(t.name, 'g', 'w', 5)); }
step function { UPDATE totals SET n = n + count_batch(name); }
step once { UPDATE totals SET n = n + (SELECT count(*) FROM xconsume('clicks', 'g', 'w', 5)); }
step joined
{
	UPDATE totals SET n = n + c FROM (SELECT count(*) c FROM xconsume('clicks', 'g', 'w', 5)) s;
}
step outcome
{
	SELECT (SELECT n FROM totals) AS counted, count(*) AS remaining, sum(deliveries) AS attempts
	FROM xreadgroup('clicks', 'g', 'next');
}

permutation subquery function outcome
permutation hold subquery commit outcome
permutation hold function commit outcome
permutation hold once commit outcome
permutation hold joined commit outcome
