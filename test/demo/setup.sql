-- The tables of the demo, its consumer group and its worker.
CREATE EXTENSION stream;

CREATE TABLE quake (at timestamptz, mag numeric, place text, depth_km real);
CREATE TABLE report (id stream.streamid, place text, mag numeric CHECK (mag >= 0), worker text);

CREATE TABLE feed (time_ms bigint, mag numeric, place text, depth_km real, longitude float,
	latitude float, type text, status text);
\copy feed FROM pstdin CSV HEADER

-- The README's worker, except that it returns once nothing is left to do, unless forever is set.
CREATE PROCEDURE work(me text, batches int DEFAULT 1000000000, forever boolean DEFAULT false)
LANGUAGE plpgsql AS $$
DECLARE
	q record;
	patience interval := CASE WHEN forever THEN '5s' ELSE '50ms' END;
BEGIN
	FOR i IN 1..batches LOOP
		FOR q IN SELECT * FROM stream.xconsume('quakes', 'reports', me, count => 10, block => patience)
		LOOP
			BEGIN
				INSERT INTO report VALUES (q.id, q.fields->>'place', (q.fields->>'mag')::numeric, me);
			EXCEPTION WHEN others THEN
				PERFORM stream.xnack('quakes', 'reports', 'FAIL', q.id, reason => sqlerrm);
			END;
		END LOOP;
		COMMIT;
		CONTINUE WHEN forever;
		EXIT WHEN (SELECT waiting + active + retrying = 0 FROM stream.queues WHERE grp = 'reports');
	END LOOP;
END $$;
