-- An error just after a read has taken its entries loses none of them.
SET search_path = public, stream;
SELECT count(xadd('taken', fields('n', n), n || '-0')) FROM generate_series(1, 3) n;
SELECT xgroup_create('taken', 'g');

SET stream.test_point = 'error:group-taken';
SELECT id FROM xconsume('taken', 'g', 'ada', count => 1);
RESET stream.test_point;

SELECT lag, pending, in_flight, acked FROM stream.groups WHERE stream = 'taken';
SELECT id FROM xconsume('taken', 'g', 'bob', count => 1);
SELECT id FROM xconsume('taken', 'g', 'bob', count => 100);
SELECT lag, pending, in_flight, acked FROM stream.groups WHERE stream = 'taken';
SELECT xdrop('taken');

-- The same for a read that runs out of memory as it lists a dead job.  After the rollback to a
-- savepoint, the transaction can read the other jobs again.
SELECT xgroup_declare('taken', 'g', '{"max_deliveries": 3}');
SELECT count(xadd('taken', fields('n', n), n || '-0')) FROM generate_series(1, 3) n;
SELECT id FROM xreadgroup('taken', 'g', 'ada', count => 1);
SELECT xnack('taken', 'g', 'FAIL', '1-0', 3);

BEGIN;
SELECT xadd('taken', fields('n', 4), '4-0');
SAVEPOINT s;
SET LOCAL stream.test_point = 'error:group-met-dead';
SELECT id FROM xreadgroup('taken', 'g', 'ada', count => 2);
ROLLBACK TO s;
SELECT id FROM xreadgroup('taken', 'g', 'ada');
COMMIT;
SELECT id FROM xjobs('taken', 'g', 'dead');
SELECT xdrop('taken');
