# A call that removes evicted entries all over a stream keeps only a few segment rows at a time.
# Each one runs in a backend that may grow by less than half of the stream's size.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use PostgreSQL::Test::Utils;
use Test::More;

plan skip_all => 'needs prlimit' if $^O ne 'linux';

my $node = primary_node('main', conf => "jit = off\nwork_mem = 1MB");

ask($node, q{CREATE ROLE app; GRANT INSERT ON streams TO app;
	GRANT EXECUTE ON PROCEDURE erase, compact TO app;
	SET ROLE app;
	SELECT count(xadd('events', fields('v', repeat('x', 700)), n || '-0'))
	FROM generate_series(1, 60000) n;
	SELECT count(xadd('files', fields('k', least(n % 100, 1), 'v', repeat('x', 100000))))
	FROM generate_series(1, 500) n;
	SELECT xgroup_create('events', 'g');
	SELECT count(*) FROM xreadgroup('events', 'g', 'c', count => 60000)});
evict($node);

sub capped
{
	my ($statement) = @_;
	my $session = session($node, 'SET ROLE app; SET client_min_messages = warning');
	my $pid = answer($session, q{SELECT pg_backend_pid() WHERE xexists('events')});
	my ($kb) = slurp_file("/proc/$pid/status") =~ /^VmSize:\s*(\d+)/m;

	system_or_bail('prlimit', "--pid=$pid", '--as=' . ($kb + 20 * 1024) * 1024 . ':');
	my $answer = answer($session, $statement);

	$session->quit;
	return $answer;
}

# One id of each segment row.
sub ids
{
	my ($first) = @_;

	return "array(SELECT (n || '-0')::streamid FROM generate_series($first, 60000, 5) n)";
}

is(capped(q{CALL erase('files', '{k}', '1'); SELECT xlen('files')}), 5, 'erase');
is(capped(q{SELECT xtrim('events', 0, refs => 'ACKED')}), 0, 'a trim that passes pending entries');
is(capped("SELECT xdel('events', @{[ ids(1) ]})"), 12_000, 'xdel');
is(capped("SELECT sum(result) FROM xdelex('events', @{[ ids(2) ]})"), 12_000, 'xdelex');
is(capped("SELECT sum(result) FROM xackdel('events', 'g', @{[ ids(3) ]})"), 12_000, 'xackdel');

done_testing();
