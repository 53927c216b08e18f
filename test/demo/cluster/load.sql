CREATE TEMP TABLE csv (time_ms bigint, mag numeric, place text, depth_km real, longitude float,
	latitude float, type text, status text);
\copy csv FROM pstdin CSV HEADER

INSERT INTO quakes (n, region, mag, place)
	SELECT row_number() OVER (ORDER BY time_ms) AS n, regexp_replace(place, '.*, ', ''), mag, place
	FROM csv ORDER BY n;

SELECT tableoid::regclass AS partition, count(*) AS entries, count(DISTINCT region) AS regions
FROM quakes GROUP BY 1 ORDER BY 1;

\echo '-- A query for one region asks only its shard.'
SELECT id, mag, place FROM quakes WHERE region = 'Alaska' ORDER BY mag DESC, n LIMIT 3;
