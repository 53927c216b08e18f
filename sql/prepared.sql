-- PREPARE TRANSACTION: what it admits, and what other statements see.
SET search_path = public, stream;
SELECT count(xadd('tp', fields('n', n), n || '-0')) FROM generate_series(1, 3) n;
SELECT xgroup_create('tp', 'g');

-- In doubt, it acts as an open transaction.
BEGIN;
SELECT xadd('tp', '{"n":4}', '4-0');
SAVEPOINT a;
SELECT xadd('tp', '{"n":"undone"}', '5-0');
ROLLBACK TO a;
SELECT id FROM xconsume('tp', 'g', 'c', count => 2);
PREPARE TRANSACTION 'stream one';
SELECT xadd('tp', '{"n":6}', '6-0');
SELECT array(SELECT id FROM xrange('tp')) AS range, array(SELECT id FROM xread('tp', '0')) AS cursor;
SELECT state, gid, pid, usename = current_user AS own, xact_age >= '0' AS aged, reserved, min_id, in_flight
FROM stream.activity WHERE stream = 'tp';
SET lock_timeout = '10ms';
\set SHOW_CONTEXT never
SELECT xdel('tp', '1-0');
SELECT xdrop('tp');
\set SHOW_CONTEXT errors
RESET lock_timeout;
COMMIT PREPARED 'stream one';
SELECT array(SELECT id FROM xread('tp', '0')) AS cursor;
SELECT lag, pending, acked FROM stream.groups WHERE stream = 'tp';

-- A rollback releases the id, and counts as a failed delivery.
BEGIN;
SELECT xadd('tp', '{"n":7}', '7-0');
SELECT id FROM xconsume('tp', 'g', 'c', count => 1);
PREPARE TRANSACTION 'stream two';
ROLLBACK PREPARED 'stream two';
SELECT xadd('tp', '{"n":"again"}', '7-0');
SELECT id, deliveries FROM xconsume('tp', 'g', 'c', count => 1);

-- A PREPARE that fails is a rollback, and leaves the other transaction with that name alone.
BEGIN;
SELECT xadd('tp', '{"n":8}', '8-0');
PREPARE TRANSACTION 'stream three';
BEGIN;
SELECT xadd('tp', '{"n":9}', '9-0');
PREPARE TRANSACTION 'stream three';
SET default_transaction_read_only = on;
SET default_transaction_isolation = serializable;
COMMIT PREPARED 'stream three';
RESET default_transaction_read_only;
RESET default_transaction_isolation;
SHOW synchronous_commit;
SELECT array(SELECT id FROM xread('tp', '6-0')) AS cursor;

-- A payload of many rows; and a transaction that has only read.
BEGIN;
SELECT count(xadd('tp', fields('v', repeat(n::text, 3000)))) FROM generate_series(1, 30) n;
PREPARE TRANSACTION 'stream large';
BEGIN;
SELECT xlen('tp');
PREPARE TRANSACTION 'stream reader';
COMMIT PREPARED 'stream reader';
COMMIT PREPARED 'stream large';
SELECT count(*), sum(length(fields->>'v')) FROM xread('tp', '8-0');

-- The read that meets a poison message creates the dead-letter stream, and can be prepared.
SELECT count(xadd('tq', fields('n', n), n || '-0')) FROM generate_series(1, 3) n;
SELECT xgroup_create('tq', 'g'),
	xgroup_declare('tq', 'g', '{"max_deliveries": 1, "dead_letter": "tq:dead"}');
BEGIN; SELECT id FROM xconsume('tq', 'g', 'c', count => 1); ROLLBACK;
BEGIN; SELECT id FROM xconsume('tq', 'g', 'c', count => 1); PREPARE TRANSACTION 'stream dead';
SELECT xexists('tq:dead');
COMMIT PREPARED 'stream dead';
SELECT fields->>'dead-id' AS dead FROM xrange('tq:dead');
-- A refusal costs no attempt.
BEGIN;
SELECT id FROM xconsume('tq', 'g', 'c', count => 1);
SELECT xgroup_create('tq', 'h');
PREPARE TRANSACTION 'stream no';
SELECT id, deliveries FROM xconsume('tq', 'g', 'c', count => 1);
SELECT xdrop('tq'), xdrop('tq:dead');

-- Administration is refused, unless a savepoint has undone it.
BEGIN; SELECT xgroup_create('tp', 'h'); PREPARE TRANSACTION 'stream no';
\set VERBOSITY sqlstate
BEGIN; SELECT xdeclare('tp:new', '{"maxlen": 5}'); PREPARE TRANSACTION 'stream no';
BEGIN; SELECT xdeclare('tp:new'), xrename('tp:new', 'tp:newer'); PREPARE TRANSACTION 'stream no';
BEGIN; SELECT xdrop('tp'), xdeclare('tp'); PREPARE TRANSACTION 'stream no';
BEGIN; SELECT xdrop('tp'); PREPARE TRANSACTION 'stream no';
BEGIN; SELECT xrename('tp', 'tp:new'); PREPARE TRANSACTION 'stream no';
BEGIN; SELECT xdeclare('tp', '{"maxlen": 5}'); PREPARE TRANSACTION 'stream no';
BEGIN; SELECT xsetid('tp', '99999999999999-0'); PREPARE TRANSACTION 'stream no';
BEGIN; SELECT xgrant('tp', 'SELECT', 'pg_monitor'); PREPARE TRANSACTION 'stream no';
BEGIN; SELECT xgroup_declare('tp', 'g', '{"retry": "1 min"}'); PREPARE TRANSACTION 'stream no';
BEGIN; SELECT xgroup_setid('tp', 'g', '0'); PREPARE TRANSACTION 'stream no';
BEGIN; SELECT xgroup_delconsumer('tp', 'g', 'c'); PREPARE TRANSACTION 'stream no';
BEGIN; SELECT xgroup_destroy('tp', 'g'); PREPARE TRANSACTION 'stream no';
BEGIN;
SELECT xtrim('tp', 1);
SAVEPOINT a;
SELECT xdeclare('tp:new'), xgroup_destroy('tp', 'g');
ROLLBACK TO a;
PREPARE TRANSACTION 'stream yes';
COMMIT PREPARED 'stream yes';
SELECT xlen('tp'), xexists('tp:new');

-- The table is guarded, and nothing is left behind.
INSERT INTO stream.prepared VALUES (1, 0, 0, '');
TRUNCATE stream.prepared;
SELECT (SELECT count(*) FROM stream.prepared) AS stored,
       (SELECT count(*) FROM stream.activity WHERE stream = 'tp') AS active,
       (SELECT count(*) FROM xcheck('tp')) AS problems;
SELECT xdrop('tp');
