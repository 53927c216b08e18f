# The size sweep, with each call as the first on its stream after a checkpoint and a restart.
use strict;
use warnings FATAL => 'all';
use lib "$ENV{STREAM_TREE}/test/sweep";

use Sweep;
use Test::More;

start_sweep();
run_sweep(restart => 1);
done_testing();
