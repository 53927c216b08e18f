-- An error just after a read has taken its entries loses none of them.
SET search_path = public, stream;
SELECT count(xadd('taken', fields('n', n), n || '-0')) FROM generate_series(1, 3) n;
SELECT xgroup_create('taken', 'g');

SET stream.test_point = 'error:group-taken';
SELECT id FROM xconsume('taken', 'g', 'ada', count => 1);
RESET stream.test_point;

SELECT lag, pending, in_flight, acked FROM stream.groups WHERE stream = 'taken';
SELECT id FROM xconsume('taken', 'g', 'bob', count => 1);
SELECT id FROM xconsume('taken', 'g', 'bob');
SELECT lag, pending, in_flight, acked FROM stream.groups WHERE stream = 'taken';
SELECT xdrop('taken');
