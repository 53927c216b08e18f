# Makes the timeout of every background psql apply to each query.
#
# By default it runs from the start of the session.  On a busy machine, that fails a test that only
# holds a transaction open while it does other things.
package QueryTimeouts;

use strict;
use warnings FATAL => 'all';
no warnings 'redefine';

use PostgreSQL::Test::BackgroundPsql;
use PostgreSQL::Test::Cluster;

my $start = \&PostgreSQL::Test::Cluster::background_psql;
my $quit = \&PostgreSQL::Test::BackgroundPsql::quit;

*PostgreSQL::Test::Cluster::background_psql = sub {
	my $session = $start->(@_);

	$session->set_query_timer_restart;
	return $session;
};

*PostgreSQL::Test::BackgroundPsql::quit = sub {
	$_[0]{timeout}->start;
	return $quit->(@_);
};

1;
