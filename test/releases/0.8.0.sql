-- What an application of 0.8.0 adds to that of 0.7.0.
SET search_path = public, stream;

-- Stored searches of JSON messages.
CREATE VIEW answers.eight_searches AS
    SELECT value, count(*) FILTER (WHERE fields @> jsonb_build_object('value', value))
    FROM xrange('messages'),
        jsonb_array_elements('[0, 1.5, 1000, 12, "12", true, "true", null, "a\nb", [{}]]') value
    GROUP BY 1;

-- A group that was set to a time keeps its cursor, even when it is declared again.
SELECT xadd('eight', fields('n', n), to_timestamp(1)) FROM generate_series(1, 3) n;
CREATE FUNCTION start_at_time() RETURNS SETOF streamid LANGUAGE sql AS $$
    SELECT stream.xgroup_declare('eight', 'g', '{"start": "1970-01-01 00:00:01+00"}');
    SELECT last_delivered_id FROM stream.xinfo_groups('eight') $$;
SELECT start_at_time();
CREATE VIEW answers.eight_start AS SELECT start_at_time();
INSERT INTO keys VALUES ('eight');
