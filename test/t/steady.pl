# The manual's queues make progress and level off; see test/steady/cycles.py.
use strict;
use warnings FATAL => 'all';

use SteadyState;
use Test::More;

check_steady_state(cycles => 3, checkpoints => 'manual');

done_testing();
