# An append that fails after it has registered its idempotency key leaves that key free.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StreamTest;
use Test::More;

my $node = primary_node('main', conf => "stream.max_workers = 0\n");
my $max = '18446744073709551615';

sub add { return qq{SELECT xadd('s', '{"n":1}', producer => 'p', iid => '$_[0]');} }

ask($node, q{SELECT xdeclare('s', '{"idmp_duration": "1 day"}')});

# The append waits for the transaction that has reserved the last possible id.
my $holder = session($node, qq{BEGIN; SELECT xadd('s', '{"n":0}', '$max-$max')});
my $waiter = background($node, add('a'));

wait_for { ask($node, 'SELECT count(*) FROM pg_locks WHERE NOT granted') } 'the append';
answer($holder, 'ROLLBACK');
my ($id, $error) = $waiter->();
is($error, '', 'an append that has waited for an id succeeds');
is(ask($node, add('a')), $id, 'and its key finds duplicates');

answer($holder, qq{BEGIN; SELECT xadd('s', '{"n":0}'); SAVEPOINT p;
	SELECT xadd('s', '{"n":0}', '$max-$max')});
is(answer($holder, add('b')), '54000', 'an append fails if no id is left');
answer($holder, 'ROLLBACK TO p');
is(sqlstate($node, q{SET lock_timeout = '10s';} . add('b')), '', 'its key blocks nobody');
answer($holder, 'COMMIT');
$holder->quit;
is(ask($node, q{SELECT xlen('s'); SELECT * FROM xcheck()}), 3, 'each entry is there once');

done_testing();
