# Streams are read after a start by a process that gets too little memory of its
# own: it says that, blames no setting, and the next try reads them.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "stream.fold_size = 0\nstream.max_workers = 0\n");
$node->safe_psql('postgres', q{SELECT stream.xadd('s', stream.fields('v', repeat('v', 20000000)))});
my $state = logical_state($node);
$node->restart;

my $session = $node->background_psql('postgres', on_error_stop => 0);
my $pid = $session->query_safe('SELECT pg_backend_pid()');
my ($size) = slurp_file("/proc/$pid/status") =~ /^VmSize:\s*(\d+) kB/m;
# Only the limit that the process may raise again itself.
my $limit = sub { system_or_bail('prlimit', "--pid=$pid", "--as=$_[0]:") };

$limit->(($size + 8 * 1024) * 1024);
$session->query(q{SELECT stream.xlen('s')});
like($session->{stderr}, qr/ERROR:  out of memory/, 'the process lacks memory');
unlike($session->{stderr}, qr/stream\.memory/, 'and blames no setting');
$session->{stderr} = '';
$limit->('unlimited');
is($session->query(q{SELECT stream.xlen('s')}), 1, 'the next try reads the streams');
$session->quit;
is(logical_state($node), $state, 'all of them');

done_testing();
