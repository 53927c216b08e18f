# A stream that fills the memory does not stop the others, and a full memory costs no job an
# attempt.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;

my $node = stream_node('main', extension => 0,
	conf => "stream.memory = '16MB'\nsearch_path = 'public, stream'\nlc_messages = 'C'\n");

$node->safe_psql('template1', q{
	CREATE EXTENSION stream;
	CREATE ROLE tenant;
	GRANT INSERT ON streams TO tenant;
	CREATE FUNCTION add(key text, bytes int) RETURNS streamid
		RETURN xadd(key, fields('v', repeat('x', bytes)));
	CREATE PROCEDURE run(times int, command text) LANGUAGE plpgsql AS
		$$ BEGIN FOR i IN 1..times LOOP EXECUTE command; COMMIT; END LOOP; END $$});
$node->safe_psql('postgres', "CREATE DATABASE $_") for qw(web shop);

sub shop { my ($sql) = @_; return $node->safe_psql('shop', $sql) }
sub error_in { my ($database, $sql) = @_; return ($node->psql($database, $sql))[2] }

sub fill
{
	my ($key, $prefix) = @_;

	return map { error_in('web', "$prefix CALL run(100000, \$\$SELECT add('$key', $_)\$\$)") }
	  40000, 2000;
}

shop(q{
	CREATE TABLE customer(name text);
	CREATE TRIGGER capture AFTER INSERT ON customer
		FOR EACH ROW EXECUTE FUNCTION xcapture('customers');
	SELECT xadd('orders', '{"n": 1}', '1-0');
	SELECT xgroup_declare('orders', 'billing', '{"max_deliveries": 2}')});
my $holder = $node->background_psql('web');
$holder->query_safe(q{SET ROLE tenant; SELECT xdeclare('clicks'), xdeclare('views')});
my $pid = $holder->query_safe(
	q{BEGIN; SELECT pg_backend_pid() FROM add('clicks', 1) a, add('views', 1) b});

like((fill('clicks', 'SET ROLE tenant;'))[1],
	qr/process $pid keeps \d+ bytes of stream "clicks" of database "web"/,
	'the stream that fills the memory is refused, and its owner is told why');
cmp_ok(shop(q{SELECT bytes FROM memory_use WHERE kind = 'held'}), '>', 14 * 2**20,
	'it has had the whole of stream.memory');
is( error_in('shop', q{CALL run(2500, $$
		SELECT add('log', 2000); INSERT INTO customer VALUES (repeat('c', 2000))$$)}),
	'', 'another database appends five times the spare');
like((fill('views', ''))[1], qr/in memory, and \d{6,} bytes of 1 other stream\./,
	'a second stream that keeps growing is refused, and counts against the same transaction');
is(error_in('shop', q{CALL run(100, $$SELECT add('log', 2000)$$)}), '', 'and leaves room as well');

# More than is left, but not the cause.
my $append = q{SELECT add('log', 3000000)};
my $take = q{SELECT FROM xconsume('orders', 'billing', 'w', block => '1 min', count => 100)};
my $jobs = q{SELECT dead, waiting + retrying FROM queues WHERE stream = 'orders'};
my $error;

$error = error_in('shop', "BEGIN; $take; $append; COMMIT") for 1 .. 3;
like($error, qr/process $pid keeps \d+ bytes of a stream of database "web"/,
	'another database is told the session, but not the stream');
is(shop($jobs), '0|1', 'a rollback for lack of memory costs no attempt');
shop(qq{DO \$\$ BEGIN
	PERFORM @{[ $take =~ s/^SELECT//r ]};
	BEGIN PERFORM @{[ $append =~ s/^SELECT//r ]};
	EXCEPTION WHEN out_of_memory THEN
		PERFORM xnack('orders', 'billing', 'FAIL', '1-0', delay => '0');
	END; END \$\$}) for 1 .. 3;
is(shop($jobs), '0|1', 'nor does xnack in the transaction that caught the error');

sub fail_with
{
	my ($reason) = @_;

	return shop(qq{
		SELECT FROM xreadgroup('orders', 'billing', 'w', block => '1 min');
		SELECT xnack('orders', 'billing', 'FAIL', '1-0', delay => '0', reason => '$reason')});
}

fail_with('OutOfMemory: shared memory for streams is full') for 1 .. 3;
is(shop($jobs), '0|1', 'nor in a later one, if the reason quotes the error');
fail_with('no such customer');
is(shop(q{SELECT deliveries FROM xpending('orders', 'billing')}), 1, 'other reasons still count');

$holder->query_safe('COMMIT');
$holder->quit;
is(error_in('web', q{CALL fold(); SELECT add('clicks', 40000)}), '', 'the stream recovers');
like(error_in('shop', "BEGIN; $take; SELECT add('log', 30000000)"),
	qr/A single entry must fit/, 'a job can be too large by itself');
is(shop(qq{SELECT FROM xreadgroup('orders', 'billing', 'w'); $jobs}) =~ s/^\s+//r, '1|0',
	'which does cost an attempt');

done_testing();
