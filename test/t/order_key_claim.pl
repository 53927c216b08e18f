# A claim keeps per-key FIFO when a group has too many retries for its index of due records.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StreamTest;
use Test::More;

my $node = primary_node('main', conf => "stream.memory = '8MB'\nstream.max_workers = 0\n");

# 8 MB allow an index of 8,192 records.  Job 1 is backing off, job 2 has no attempt left, and the
# others are due.  Only jobs 4 and 5 share a key.
ask($node, q{
	SELECT count(xadd('s', fields('k', CASE n WHEN 5 THEN 4 ELSE n END), n || '-0'))
	FROM generate_series(1, 10000) n;
	SELECT xgroup_create('s', 'g');
	SELECT count(*) FROM xreadgroup('s', 'g', 'c', count => 10000);
	SELECT count(*) FROM xclaim('s', 'g', 'c', '0', '2-0', retrycount => 100);
	SELECT xnack('s', 'g', 'FAIL', '1-0', delay => '1 day');
	SELECT xnack('s', 'g', 'FAIL', array(SELECT id FROM xrange('s', '2')));
	SELECT xgroup_declare('s', 'g', '{"order_key": "k", "max_deliveries": 100}')});

sub claim { return "SELECT id FROM xclaim('s', 'g', 'd', '0', '$_[0]');" }

is(ask($node, claim('5-0')), '', 'a job does not overtake a due one of its key');
is(ask($node, claim('7-0')), '7-0', 'the jobs of other keys block no claim');

my $other = session($node, 'BEGIN');
is(answer($other, claim('4-0')), '4-0', 'the first job of the key is claimed');
is(ask($node, claim('5-0')), '', 'and keeps the key while its transaction is open');
answer($other, 'COMMIT');
$other->quit;

is(ask($node, claim('5-0')), '', 'the next job of the key waits');
ask($node, q{SELECT xack('s', 'g', '4-0')});
is(ask($node, claim('5-0')), '5-0', 'until the first is acknowledged');
is(ask($node, 'SELECT * FROM xcheck()'), '', 'the group is intact');

done_testing();
