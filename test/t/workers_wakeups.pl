# One job wakes one of the libraries' workers, and an absent worker loses no wake-up.
use strict;
use warnings FATAL => 'all';

use Test::More;
use Wakeups qw(check_wakeups);
use Workers qw(install_clients);

install_clients();
check_wakeups();
done_testing();
