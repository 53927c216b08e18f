-- A call ends although every catalog lookup invalidates all caches.  Only a server with assertions
-- allows a value above 0.
SELECT stream.xadd('discard', '{"a": 1}', '1-0');
SELECT least(max_val::int, 1) AS level FROM pg_settings WHERE name = 'debug_discard_caches' \gset
SET debug_discard_caches = :level;
SELECT stream.xlen('discard');
RESET debug_discard_caches;
SELECT stream.xdrop('discard');
