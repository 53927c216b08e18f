# Streams move between a real Redis and the port with the manual's commands: MIGRATE, DUMP and the
# script.  migration.pl has the other cases.
use strict;
use warnings FATAL => 'all';

use Migration;
use Test::More;

check_moves('commands_of_the_manual');
done_testing();
