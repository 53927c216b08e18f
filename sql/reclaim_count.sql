-- xreclaim's count also limits the jobs whose every delivery was rolled back.
SET search_path = public, stream;
SELECT count(xadd('rolled', fields('n', n), n || '-0')) FROM generate_series(1, 6) n;
SELECT xgroup_declare('rolled', 'g', '{"retry": "1h"}');
SELECT id FROM xreadgroup('rolled', 'g', 'c', count => 1);
BEGIN;
SELECT count(*) FROM xreadgroup('rolled', 'g', 'c');
ROLLBACK;
SELECT * FROM xreclaim('rolled', 'g', '0', 1, 'rolled-dead', count => 1);
SELECT * FROM xreclaim('rolled', 'g', '0', 1, 'rolled-dead', count => 2);
SELECT * FROM xreclaim('rolled', 'g', '0', 1, 'rolled-dead');
SELECT fields->>'dead-id' AS dead FROM xrange('rolled-dead');
SELECT xdrop('rolled'), xdrop('rolled-dead');
