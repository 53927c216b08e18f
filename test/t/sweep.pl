# The size sweep on a running server.  Its calls are in test/sweep/SweepCalls.pm.
use strict;
use warnings FATAL => 'all';
use lib "$ENV{STREAM_TREE}/test/sweep";

use Sweep;
use SweepCoverage;
use Test::More;

check_coverage(start_sweep());
run_sweep(restart => 0);
done_testing();
