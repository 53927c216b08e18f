# More histories than twins.pl.  The long suite runs them with SMALL_BATCH=1 and assertions.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;
use Twins;

my $seed = 100 * random_seed();

twins_ok('all twins agree', '--seed', $seed + 1);
twins_ok('the spilled twin agrees', '--seed', $seed + 2, qw(--batches 2 --twins spilled));
twins_ok('the evicted twin agrees', '--seed', $seed + 4, qw(--batches 6 --twins evicted));

done_testing();
