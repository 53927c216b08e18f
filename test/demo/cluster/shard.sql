CREATE EXTENSION stream;

CREATE FOREIGN TABLE quakes (id stream.streamid, n int, region text, mag numeric, place text)
	SERVER stream;
SELECT stream.xgroup_create('quakes', 'recording', mkstream => true),
	stream.xgroup_declare('quakes', 'recording', '{"order_key": "region"}') \gset

CREATE TABLE recorded (turn bigserial, n int, region text, worker text);

-- The stream and the table are on the same server, so each earthquake is recorded exactly once.
CREATE PROCEDURE work(me text) LANGUAGE plpgsql AS $$
BEGIN
	LOOP
		INSERT INTO recorded (n, region, worker)
			SELECT (fields->>'n')::int, fields->>'region', me
			FROM stream.xconsume('quakes', 'recording', me, count => 20, block => '200ms');
		EXIT WHEN NOT FOUND AND (SELECT lag + in_flight + pending = 0 FROM stream.groups);
		COMMIT;
	END LOOP;
END $$;
