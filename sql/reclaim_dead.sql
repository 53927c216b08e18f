-- Without a visibility timeout, xreclaim moves dead jobs and takes none from a consumer.
SET search_path = public, stream;
SELECT count(xadd('untimed', fields('n', n), n || '-0')) FROM generate_series(1, 3) n;
SELECT xgroup_declare('untimed', 'g', '{"max_deliveries": 1, "dead_letter": "untimed-dead"}');
SELECT count(*) FROM generate_series(1, 3) n, xreadgroup('untimed', 'g', 'w' || n, count => 1);
SELECT id FROM xclaim('untimed', 'g', 'w', '0', '{3-0}', idle => '100 years');
SELECT xnack('untimed', 'g', 'FAIL', '1-0');
SELECT * FROM xreclaim('untimed', 'g');
SELECT xnack('untimed', 'g', 'FATAL', '2-0');
SELECT * FROM xreclaim_all() WHERE key = 'untimed';
SELECT fields->>'dead-id' AS dead FROM xrange('untimed-dead');
SELECT id, consumer FROM xpending('untimed', 'g');
SELECT xdrop('untimed'), xdrop('untimed-dead');
