# Where an entry is stored changes no answer: a few random histories on all twins.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;
use Twins;

my $lists = twins_ok('the lists are complete, and the twins are disturbed', '--check-lists');

# This number may only fall.
like($lists, qr/^7 differences are allowed/m, 'no further difference is allowed');
twins_ok('all twins agree', '--seed', 100 * random_seed(), '--history', 0 .. 24);

done_testing();
