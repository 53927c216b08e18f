-- The payloads of compare.sh.  Reads test/data/earthquakes.csv from standard input.
CREATE SCHEMA sample;

-- An order of ten fields, about 265 bytes of JSON, with one accent and one line break.
CREATE TABLE sample.event AS
SELECT n, payload,
    -- As plain strings, which every release stores alike.
    ARRAY(SELECT unnest(ARRAY[key, value]) FROM jsonb_each_text(payload))::stream.streamfields
        AS fields
FROM generate_series(1, 1000) n, jsonb_build_object(
    'order_id', md5(n::text)::uuid,
    'customer', 'customer-' || n * 7919 % 5000,
    'address', left(md5('street' || n), 8) || E' 7\nZ\u00fcrich',
    'amount', round(n * 104729 % 50000 / 100.0, 2),
    'currency', ('{EUR,USD,GBP}'::text[])[1 + n % 3],
    'quantity', 1 + n % 7,
    'sku', 'SKU-' || n * 613 % 90000,
    'status', ('{created,paid,shipped,returned}'::text[])[1 + n % 4],
    'gift', n % 11 = 0,
    'created_at', timestamptz '2026-01-01 00:00+00' + n * interval '17 s') payload;
CREATE UNIQUE INDEX ON sample.event(n);

-- The first "total" of an endless repetition of these events.
CREATE FUNCTION sample.events(total int) RETURNS SETOF sample.event LANGUAGE sql STABLE AS $$
    SELECT e.* FROM generate_series(0, total - 1, 1000) base,
        LATERAL (SELECT base + n, payload, fields FROM sample.event
            LIMIT least(total - base, 1000)) e
$$;

-- A synthetic push webhook of about 10 kB: nested, with URLs that compress and hashes that do not.
CREATE VIEW sample.document AS
SELECT n, jsonb_build_object('event', 'push', 'delivery', md5(n::text)::uuid, 'repository', url,
    'commits', jsonb_agg(jsonb_build_object(
        'id', hash, 'tree', md5(hash), 'url', url || '/commits/' || hash,
        'comments_url', url || '/commits/' || hash || '/comments',
        'timestamp', timestamptz '2026-01-01 00:00+00' + n * i * interval '97 s',
        'message', format('Fix order %s in release %s', md5(hash || 'order')::uuid, n + i),
        'author', jsonb_build_object('login', login, 'email', login || '@example.com',
            'url', 'https://example.com/users/' || login, 'verified', i % 3 > 0),
        'modified', jsonb_build_array('src/' || right(hash, 6) || '.c', 'README.md'))
        ORDER BY i)) AS payload
FROM generate_series(1, 500) n, generate_series(1, 17) i,
    concat('https://example.com/repos/', left(md5('repo' || n), 10)) url,
    md5(n || '/' || i) hash, left(md5(hash || 'login'), 8) login
GROUP BY n, url;

CREATE TABLE sample.quake(time_ms bigint, mag numeric, place text, depth_km numeric,
    longitude numeric, latitude numeric, type text, status text);
\copy sample.quake FROM pstdin (FORMAT csv, HEADER)
VACUUM ANALYZE sample.event, sample.quake;
