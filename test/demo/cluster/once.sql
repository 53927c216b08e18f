IMPORT FOREIGN SCHEMA public LIMIT TO (recorded) FROM SERVER shard0 INTO shard0;
IMPORT FOREIGN SCHEMA public LIMIT TO (recorded) FROM SERVER shard1 INTO shard1;
CREATE VIEW recorded AS
	SELECT 0 AS shard, * FROM shard0.recorded UNION ALL SELECT 1, * FROM shard1.recorded;

SELECT shard, worker, count(*) FROM recorded GROUP BY 1, 2 ORDER BY 1, 2;

SELECT count(*) AS recorded,
	array_agg(n ORDER BY n) = ARRAY(SELECT n FROM quakes ORDER BY n) AS each_once,
	bool_and(n > previous) AS in_order_by_region
FROM (SELECT n, lag(n) OVER (PARTITION BY region ORDER BY turn) AS previous FROM recorded) r;
