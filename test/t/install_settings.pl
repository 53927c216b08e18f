# The settings of the session that creates the extension do not change its functions.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;

my $node = stream_node('main', extension => 0);

# From PostgreSQL 19 on, this setting is always on.
$node->safe_psql('postgres', q{
	SELECT set_config('standard_conforming_strings', 'off', false)
	WHERE current_setting('server_version_num')::int < 190000;
	CREATE EXTENSION stream});
is($node->safe_psql('postgres', q{SELECT stream.error_cause(E'order 17: HTTP 503\nDETAIL: x')}),
	'order #: HTTP 503', 'error_cause masks numbers');

done_testing();
