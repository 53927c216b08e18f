# Moving streams between a real Redis and the port: every way, with failures at each step.
use strict;
use warnings FATAL => 'all';

use Migration;
use Test::More;

check_moves();
done_testing();
