# The console's verdicts, without a browser.  The cases are in test/console/verdicts.cjs.
use strict;
use warnings FATAL => 'all';

use IPC::Run ();
use JSON::PP ();
use Test::More;

my $cases = "$ENV{STREAM_TREE}/test/console/verdicts.cjs";
my ($out, $err);

ok(IPC::Run::run([ 'node', $cases ], '>', \$out, '2>', \$err), 'all cases ran') or diag($err);
is($_->{got}, $_->{expected}, $_->{name}) for map { JSON::PP->new->decode($_) } split /\n/, $out;

done_testing();
