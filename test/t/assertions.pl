# A failed assertion is an error before the commit, and stops the server after it.  Either way no
# job is lost or stuck.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "search_path = 'public, stream'\n");
my $failed = qr/assertion failed in extension "stream"/;

sub sql { return $node->safe_psql('postgres', shift) }

sub fail_at
{
	my ($point, $statement) = @_;

	return ($node->psql('postgres', "SET stream.test_point = 'overflow:$point'; $statement"))[2];
}

sub fill
{
	my ($key, $options) = @_;

	sql(qq{
		SELECT xgroup_declare('$key', 'g', '$options');
		SELECT count(xadd('$key', fields('k', n), n || '-0')) FROM generate_series(1, 5) n});
	return;
}

sub drained
{
	return sql("SELECT count(*), max(deliveries) FROM xconsume('$_[0]', 'g', 'other', 100)");
}

my $kinds = 0;
for my $options ('{}', '{"order_key": "k"}', '{"fair_key": "k", "max_active": 5}')
{
	my $key = 's' . $kinds++;
	my $read = "xreadgroup('$key', 'g', 'c')";

	fill($key, $options);
	like(fail_at('group-in-flight', "SELECT * FROM $read"), qr/ERROR: +$failed/,
		"$options: an error between taking jobs and recording them");
	is(fail_at('group-in-flight',
			"DO \$\$ BEGIN PERFORM $read; EXCEPTION WHEN internal_error THEN NULL; END \$\$"),
		'', "$options: which a savepoint can catch");
	is(drained($key), '5|0', "$options: the jobs are delivered, at no cost in attempts");
}

fill('acks', '{}');
sql("SELECT * FROM xreadgroup('acks', 'g', 'c')");
my $ack = "SELECT xack('acks', 'g', array_agg(id)) FROM xrange('acks')";
like(fail_at('group-in-flight', $ack), qr/ERROR: +$failed/, 'the same in an acknowledgement');
is(sql($ack), 5, 'which can be repeated');

my $add = "SELECT xadd('log', fields('n', 1))";
like(fail_at('xact-journaled', $add), qr/ERROR: +$failed/, 'just before the commit');
is(sql("SELECT xlen('log')"), 0, 'it rolls back');

my $committed = 0;
for my $point ('xact-committed', 'store-before-merge-apply')
{
	my $offset = -s $node->logfile;

	like(fail_at($point, $add), qr/PANIC: +$failed/, "at $point the server stops");
	$node->wait_for_log(qr/ready to accept connections/, $offset);
	is(sql("SELECT xlen('log')"), ++$committed, 'and recovers the commit');
}
is(sql('SELECT count(*) FROM xcheck()'), 0, 'all streams are sound');

# The test run fails on internal errors in a server's log, and these were intended.
$node->stop;
is(scalar(() = slurp_file($node->logfile) =~ / XX000 (?:ERROR|FATAL|PANIC)|TRAP:/g),
	7, 'the log has no others');
unlink $node->logfile;

done_testing();
