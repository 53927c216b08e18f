# No call crashes or raises an internal error while its stream, its group or its dead-letter queue
# is dropped, renamed and created again, or a schema, function or role that it uses.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main', extension => 0, conf => "stream.max_handlers = 0\n");
my @program = ('/usr/bin/python3', '-B', "$ENV{STREAM_TREE}/test/calls/vanishing.py");

$node->safe_psql('postgres', 'CREATE ROLE app LOGIN IN ROLE pg_monitor');
my ($out, $err) = run_command([ @program, $node->connstr('postgres'), $ENV{PAUSES} // 12 ]);

is($?, 0, 'no call crashes, hangs or raises an internal error') or diag($err);
note($out);
like($out, qr/^xfail has \d+ pauses, and failed in [1-9]/m, 'the changes came during the calls');
is(scalar(() = $out =~ /^committed [1-9]/mg), 16, 'every kind of change was made');
is($node->safe_psql('postgres', 'SELECT * FROM stream.xcheck()'), '', 'the streams are intact');

done_testing();
