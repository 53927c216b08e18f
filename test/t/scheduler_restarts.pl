# As scheduler.pl, with crashes and eviction, and then also with thousands of jobs.
use strict;
use warnings FATAL => 'all';

use SchedulerModel;
use Test::More;

my $node = model_node();
my @restart = ('--restart', qw(pg_ctl restart -w -m immediate -D), $node->data_dir,
	'-l', $node->logfile);

check_histories($node, 'small histories', 48, @restart);
check_histories($node, 'large histories', 12, '--large', @restart);
$node->_update_pid(1);

done_testing();
