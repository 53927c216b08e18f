# A statement that waited for another transaction is evaluated again, with its scans of streams.

setup
{
	CREATE FOREIGN TABLE rechecked(id stream.streamid, n int) SERVER stream;
	INSERT INTO rechecked SELECT g || '-0', g FROM generate_series(1, 5) g;
	CREATE TABLE job AS SELECT text 'rechecked' AS key, stream.streamid '1-0' AS pos, 0::bigint AS n;
}
teardown
{
	DROP TABLE job;
	DROP FOREIGN TABLE rechecked;
	DO $$ BEGIN PERFORM stream.xdrop('rechecked'); END $$;
}

session a
setup			{ BEGIN; }
step advance	{ UPDATE job SET pos = '2-0', n = 2; }
step add		{ INSERT INTO rechecked VALUES ('6-0', 6); }
step commit		{ COMMIT; }
step rollback	{ ROLLBACK; }

# The setting makes the scan count even these few entries.
session b
setup			{ SET cpu_tuple_cost = 1; }
step subqueries
{
	UPDATE job SET n = 100 * (SELECT count(*) FROM stream.xrange(key, pos))
		+ 10 * (SELECT count(*) FROM stream.xread(job.key, pos))
		+ (SELECT count(*) FROM rechecked WHERE id > pos) RETURNING n;
}
step ranges
{
	UPDATE job SET n = 1
	FROM (SELECT id FROM stream.xrange('rechecked') UNION ALL SELECT id FROM stream.xrange('none')) e
	WHERE e.id = '3-0' RETURNING e.id;
}
step counts
{
	UPDATE job SET n = c FROM (SELECT count(*) c FROM rechecked UNION ALL SELECT count(*) FROM rechecked WHERE id > '9') e
	WHERE c > 0 RETURNING n;
}
# The test point gives these few entries to the column cache.
step columns	{ SET stream.test_point = 'small-chunks'; }
step plan		{ EXPLAIN (COSTS OFF) SELECT sum(n) FROM rechecked WHERE n > 0; }
step sums		{ UPDATE job j SET n = (SELECT sum(r.n) FROM rechecked r WHERE r.n > j.n) RETURNING n; }
step still		{ UPDATE job j SET n = r.n FROM rechecked r WHERE r.id > pos AND r.n = 5 RETURNING j.n; }
step no_longer	{ UPDATE job j SET n = r.n FROM rechecked r WHERE r.id >= pos AND r.n = j.n + 3 RETURNING j.n; }
step add_again	{ INSERT INTO rechecked VALUES ('6-0', 7) ON CONFLICT DO NOTHING RETURNING n; }

permutation advance subqueries commit
permutation advance ranges commit
permutation advance counts commit
permutation advance still commit
permutation advance no_longer commit
permutation add add_again commit
permutation add add_again rollback
permutation columns plan advance sums commit
