# What docs/troubleshooting.md shows is what the server answers: each query of the page
# with the rows below it, in a database where there is something to see.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('troubleshooting');

sub query { return $node->safe_psql('postgres', @_) }

query(q{ALTER DATABASE postgres SET search_path = "$user", public, stream});
query(q{CREATE ROLE app LOGIN SUPERUSER});
# The letters miss an order that is trimmed.
query(q{
	SELECT xadd('orders', '{"number":0}', now() - interval '2 hours'), xgroup_create('orders', 'letters');
	SELECT xtrim('orders', 0)});
query(q{SELECT count(xadd('orders', fields('number', n), now() - interval '1 hour')) FROM generate_series(1, 12) n});
query(q{
	SELECT xgroup_create('orders', 'billing');
	SELECT xgroup_declare('orders', 'billing', '{"retry": "5 minutes", "max_deliveries": 5, "dead_letter": "orders-dead"}')});
# anna has acknowledged three of four; one of bert's is dead, of three he has two since long.
query(q{SELECT xack('orders', 'billing', (array_agg(id))[1:3]) FROM xreadgroup('orders', 'billing', 'anna', count => 4)});
query(q{SELECT xnack('orders', 'billing', 'FAIL', id, retrycount => 5, reason => 'no such customer') FROM xreadgroup('orders', 'billing', 'bert', count => 1)});
query(q{SELECT xclaim('orders', 'billing', 'bert', '0', (array_agg(id))[1:2], idle => '2 hours') FROM xreadgroup('orders', 'billing', 'bert', count => 3)});
# Of the letters one is parked, one is sent and one fails.
query(q{SELECT xgroup_declare('orders', 'letters', '{"max_deliveries": 3}')});
query(q{SELECT xnack('orders', 'letters', 'FAIL', id, retrycount => 3, reason => 'no address') FROM xreadgroup('orders', 'letters', 'dora', count => 1)});
query(q{SELECT xack('orders', 'letters', id) FROM xreadgroup('orders', 'letters', 'dora', count => 1)});
query(q{BEGIN; SELECT count(*) FROM xreadgroup('orders', 'letters', 'dora', count => 1); ROLLBACK});

# Somebody has added and does not commit; two entries and a reader wait behind.
my $open = $node->background_psql('postgres', extra_params => [ '-U', 'app' ]);
$open->query_safe(q{SET application_name = 'shop'; BEGIN; SELECT xadd('orders', '{"number":"open"}')});
query(q{SELECT xadd('orders', '{"number":13}'), xadd('orders', '{"number":14}')});
my $reader = background($node, q{SET application_name = 'follower'; SELECT count(*) FROM xread('orders', '$', block => '10 minutes')});
query(q{SELECT xgroup_create('orders-dead', 'repair', '$')});
my $worker = background($node, q{SET application_name = 'repair'; SELECT fields->>'number' FROM xreadgroup('orders-dead', 'repair', 'carla', block => '10 minutes')});
wait_for { query(q{SELECT count(*) FROM stream.activity WHERE state = 'waiting'}) eq '2' } 'the readers';

# One entry from the future has moved the clock of its stream.
query(q{SELECT xadd('events', '{"n":1}', (now() + interval '1 year')::streamid::text),
	xadd('events', '{"n":2}')});

# What is saved now leaves a journal that the open transaction keeps.
query('CALL stream.fold()');

# Outputs that the page leaves out.
my %unshown = (
	q{SELECT stream, grp, lag,} => <<'END',
   stream    |   grp   | lag |   lag_time   | consumers
-------------+---------+-----+--------------+-----------
 orders      | letters |  12 | 01:00:02.314 |         1
 orders      | billing |   6 | 01:00:02.314 |         2
 orders-dead | repair  |   0 | 00:00:00     |         0
END
	q{SELECT stream, grp, pid,} => <<'END',
   stream    |  grp   |  pid  | usename  | application_name
-------------+--------+-------+----------+------------------
 orders      |        | 31474 | postgres | follower
 orders-dead | repair | 31479 | postgres | repair
END
	q{SELECT grp, consumer, pending} => <<'END',
   grp   | consumer | pending |   idle
---------+----------+---------+----------
 billing | anna     |       1 | 00:00:02
 billing | bert     |       3 | 00:00:02
 letters | dora     |       0 | 00:00:02
END
	q{SELECT entries, since FROM} => <<'END',
 entries | since
---------+-------
       0 |
END
	q{SELECT pg_size_pretty(size)} => <<'END',
 size  |    used
-------+------------
 64 MB | 3328 bytes
END
	q{SELECT pg_size_pretty(unsaved_bytes)} => <<'END',
 dirty   | failed_at | error
---------+-----------+-------
 0 bytes |           |
END
	q{SELECT held_by FROM stream.folds;} => <<'END',
                         held_by
----------------------------------------------------------
 a snapshot or a transaction is older than the last checkpoint
END
	q{SELECT grp, lag, pending} => <<'END',
   grp   | lag | pending | in_flight | failing | parked
---------+-----+---------+-----------+---------+--------
 billing |   6 |       4 |         0 |       0 |      0
 letters |  12 |       1 |         0 |       1 |      1
END
	q{SELECT stream, pid, application_name} => <<'END',
 stream | pid  | application_name | waiting_behind
--------+------+------------------+----------------
 orders | 3823 | shop             |              2
END
	q{SELECT * FROM stream.xreclaim} => <<'END',
 released | dead
----------+------
        1 |    0
END
	q{SELECT stream, grp, id, deliveries} => <<'END',
 stream |   grp   |       id        | deliveries | parked |   reason
--------+---------+-----------------+------------+--------+------------
 orders | billing | 1796066123285-5 |          2 | f      |
 orders | letters | 1796066123285-0 |          3 | t      | no address
 orders | letters | 1796066123285-2 |          1 | f      |
END
	q{SELECT stream, grp, missed} => <<'END',
 stream |   grp   | missed | lag
--------+---------+--------+-----
 orders | letters |      1 |  12
END
);

my ($health) = recipe('Troubleshooting', 'sql');
like(query($health), qr/^orders\|$_\|critical\|/m, "the first query finds the group $_")
  for qw(billing letters);

cmp_ok(check_page($node, 'docs/troubleshooting.md', 'postgres', %unshown), '>=', 15,
	'the page has queries');
is(query(q{SELECT length, clock_ahead FROM stream.streams WHERE stream = 'events'}),
	'2|00:00:00', 'the repair resets the clock and keeps the entries');

$open->query_safe('ROLLBACK');
$open->quit;
is(($reader->())[0], '2', 'the reader gets what was behind');

query(q{SELECT xadd('orders-dead', '{"number":"another"}')});
is(($worker->())[0], 'another', 'the worker its dead letter');

done_testing();
