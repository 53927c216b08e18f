# The steady-state test with only background checkpoints, and with slow commits: the journal levels
# off too.
use strict;
use warnings FATAL => 'all';

use SteadyState;
use Test::More;

check_steady_state(cycles => 4, checkpoints => 'background', streaming => 1, conf => q{
	stream.fold_age = 1s
	synchronous_standby_names = absent
	synchronous_commit = local
});

done_testing();
