# The tests' background sessions survive any idle time.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;

my $session = stream_node('main', extension => 0)->background_psql('postgres');

$session->{timeout}->end_time(time - 10);
is($session->query_safe('SELECT 1'), 1, 'a query has its own timeout');
$session->{timeout}->end_time(time - 10);
ok($session->quit, 'and so has the end of the session');

done_testing();
