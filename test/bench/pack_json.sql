-- The cost of pack_json and unpack_json relative to the plain casts, best of seven runs.
-- Run with psql -f in a database that has the extension.

CREATE TEMP TABLE message AS
SELECT shape, j, j::stream.streamfields AS plain, stream.pack_json(j) AS packed
FROM generate_series(1, 5000) n,
    jsonb_build_object('id', n, 'customer', md5(n::text), 'total', n * 0.25, 'paid', false,
        'coupon', NULL, 'zip', '10115', 'status', 'new') flat,
    LATERAL (VALUES ('flat', flat),
        ('nested', jsonb_build_object('event', 'order', 'order', flat,
            'earlier', jsonb_build_array(flat, flat)))) v(shape, j);

CREATE FUNCTION pg_temp.microseconds(shape text, expression text) RETURNS numeric
LANGUAGE plpgsql AS $$
DECLARE
    start timestamptz := clock_timestamp();
    n bigint;
BEGIN
    EXECUTE format('SELECT count(%s) FROM message WHERE shape = %L', expression, shape) INTO n;
    RETURN round(extract(epoch FROM clock_timestamp() - start) * 1e6 / n, 2);
END $$;

SELECT *, round(exact_us / plain_us, 2) AS ratio FROM (
    SELECT shape, way, min(pg_temp.microseconds(shape, plain)) AS plain_us,
        min(pg_temp.microseconds(shape, exact)) AS exact_us
    FROM unnest(ARRAY['flat', 'nested']) shape, generate_series(1, 7), (VALUES
        ('in', 'j::stream.streamfields', 'stream.pack_json(j)'),
        ('out', 'plain::jsonb', 'stream.unpack_json(packed)'),
        ('round trip', 'j::stream.streamfields::jsonb', 'stream.unpack_json(stream.pack_json(j))')
    ) v(way, plain, exact)
    GROUP BY 1, 2 ORDER BY 1, 2) t;
