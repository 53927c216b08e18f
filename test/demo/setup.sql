-- The tables of the demo, and its handler.
CREATE EXTENSION stream;

CREATE TABLE quake (at timestamptz, mag numeric, place text, depth_km real);
CREATE TABLE report (id stream.streamid, place text, mag numeric CHECK (mag >= 0));

CREATE TABLE feed (time_ms bigint, mag numeric, place text, depth_km real, longitude float,
	latitude float, type text, status text);
\copy feed FROM pstdin CSV HEADER

CREATE FUNCTION write_report(job stream.job) RETURNS void LANGUAGE sql AS $$
	INSERT INTO report VALUES (job.id, job.fields->>'place', (job.fields->>'mag')::numeric) $$;
