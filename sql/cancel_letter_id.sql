-- xcancel skips a job that is gone, even if a dead letter has the same id in its own stream.
SET search_path = public, stream;
SELECT xdeclare('twice', '{"delete_acked": true}');
SELECT xgroup_declare('twice', 'g', '{"max_deliveries": 1, "dead_letter": "twice-dead"}');
SELECT xdel('twice-dead', xadd('twice-dead', fields('n', 0), '9000000000000-0'));
SELECT xadd('twice', fields('n', n), '9000000000000-' || n) FROM generate_series(0, 1) n;
SELECT xnack('twice', 'g', 'FATAL', id) FROM xreadgroup('twice', 'g', 'c', count => 1);
SELECT dead FROM xreclaim('twice', 'g');
SELECT id FROM xconsume('twice', 'g', 'c', count => 1);
SELECT id, fields->>'dead-id' AS job FROM xrange('twice-dead');
SELECT xcancel('twice', 'g', '9000000000000-1');
SELECT xlen('twice-dead');
SELECT xdrop('twice'), xdrop('twice-dead');
