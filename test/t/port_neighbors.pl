# A Redis command's result does not depend on the commands that share its transaction, or on the
# waits that the port gives up.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use RedisPort;
use StreamTest;
use Test::More;

# A deadlock would hang, instead of being resolved by a repetition.
my ($node, $port) = port_node('neighbors', conf => q{
	search_path = 'public, stream'
	stream.fold_size = 0
	stream.redis_backends = 6
	stream.redis_database = 'postgres, second'
	deadlock_timeout = '1h'});

port_role($node, $_, 'IN ROLE app') for qw(impatient paused);
ask($node, q{
	ALTER ROLE impatient SET lock_timeout = '20ms';
	ALTER ROLE paused SET stream.test_point = 'pause:gates-patience';
	CREATE DATABASE second});
ask($node, q{
	CREATE EXTENSION stream;
	GRANT EXECUTE ON PROCEDURE redis_serve TO app;
	GRANT INSERT ON streams TO app}, 'second');

my ($app, $other, $third) = map { RedisPort->login($port) } 1 .. 3;
my $producer = session($node, 'SET ROLE app');
my $admin = session($node);

sub sql { return ask($node, "SET ROLE app; $_[0]") }
sub flat { return $_[0]->reply =~ s/^[*\$]\d+\r\n//mgr =~ s/\r\n$//r =~ s/\r\n/ /gr; }

# Sends a pipeline.  The result waits for the reply to its last command.
sub post
{
	my ($client, @commands) = @_;

	$client->write_bytes(join('', map { "$_\r\n" } @commands));
	return sub { (map { flat($client) } @commands)[-1] };
}

sub call { return post(@_)->(); }

sub await_lock_waits
{
	my ($count, $condition) = @_;

	return wait_for {
		ask($node, "SELECT count(*) FROM pg_locks WHERE NOT granted AND $condition") == $count
	} "$count lock waits with $condition";
}

subtest 'COPY in the second database' => sub {
	my $client = RedisPort->login($port);

	call($client, 'SELECT 1', 'XADD drafts 1 state draft', 'XADD orders 1 state paid');
	is(call($client, 'COPY drafts backup DB 1'), ':1', 'DB may name the selected database');
	like(call($client, 'COPY drafts orders DB 0 REPLACE'), qr/^-ERR/, 'but not the first');
	is(call($client, 'XRANGE orders - +'), '1-0 state paid', 'and then nothing is overwritten');
};

subtest 'XNACK FAIL after a command that has met an open transaction' => sub {
	my $read = 'XREADGROUP GROUP g w COUNT 1 STREAMS mails >';
	my $listener = listener_pid($node);

	sql(q{SELECT xgroup_declare('mails', 'g', '{"backoff": ["1h"]}')});
	call($third, 'XADD mails 1 n 1', 'XADD mails 2 n 2', 'XADD audit 1 n 1', $read);
	$producer->query_safe(q{BEGIN; SELECT xadd('audit', '2-0', 'n', '2')});
	sql(q{SELECT xadd('audit', '3-0', 'n', '3')});

	stop_process($listener);
	my @replies = (
		post($app, $read), post($other, 'XREVRANGE audit + - COUNT 10'),
		post($third, 'XNACK mails g FAIL IDS 1 1-0'));
	kill('CONT', $listener);
	is($replies[2]->(), ':1', 'the job is released');
	$producer->query_safe('COMMIT');
	$_->() for @replies[ 0, 1 ];
	is(sql(q{SELECT deliveries, due > now() + '9 min' FROM xjobs_range('mails', 'g', 'retrying')}),
		'1|t', 'with an attempt, and its backoff');
};

subtest 'ACKED after XGROUP DELCONSUMER' => sub {
	call($app, 'XGROUP CREATE boxes g 0 MKSTREAM', ('XADD boxes * n 1') x 3,
		'XREADGROUP GROUP g gone STREAMS boxes >');
	is(call($app, 'XGROUP DELCONSUMER boxes g gone', 'XTRIM boxes MAXLEN 0 ACKED'), ':3',
		'a pipeline trims the entries of the deleted consumer');
};

subtest 'a lock wait that is given up costs no attempt' => sub {
	my $read = 'XREADGROUP GROUP g w COUNT 1000 STREAMS labels >';
	my $failing = q{SELECT failing FROM groups WHERE stream = 'labels'};
	my $leaver = RedisPort->login($port);

	sql(q{
		SELECT xgroup_declare('labels', 'g', '{"backoff": ["1h"]}');
		SELECT count(xadd('labels', fields('text', repeat(md5(n::text), 30))))
		FROM generate_series(1, 600) n});
	evict($node);
	call($app, 'XREADGROUP GROUP g w COUNT 1 STREAMS labels >');

	# A batch waits for 100 ms.  The command then runs alone, and waits until its client leaves.
	$admin->query_safe('BEGIN; LOCK shelf');
	post($leaver, $read);
	await_lock_waits(1, q{waitstart < now() - interval '250 ms'});
	$leaver->disconnect;
	await_lock_waits(0, 'true');
	$admin->query_safe('COMMIT');
	is(sql($failing), 0, 'in a batch, or when the client disconnects');
	is(scalar(() = call($app, $read) =~ /text/g), 599, 'the next read gets all jobs');

	sql(q{
		SELECT xgroup_declare('parcels', 'g', '{"max_deliveries": 2, "dead_letter": "returned"}');
		SELECT xadd('parcels', '1-0', 'n', '1')});
	my $impatient = RedisPort->login($port, 'impatient');

	$read = 'XREADGROUP GROUP g w STREAMS parcels >';
	$admin->query_safe('BEGIN; LOCK journal_0, journal_1 IN SHARE MODE');
	like(call($impatient, $read), qr/^-TRYAGAIN/, 'a commit runs into lock_timeout');
	$admin->query_safe('COMMIT');
	is(call($app, $read), 'parcels 1-0 n 1', 'and the job is still alive');
};

subtest 'a batch keeps its gates if a transaction ends as it is about to wait' => sub {
	my $paused = RedisPort->login($port, 'paused');

	call($app, 'XADD sales * n first', 'XADD log 1 n 1');
	$producer->query_safe(q{BEGIN; SELECT xadd('log', '2-0', 'n', '2')});
	call($app, 'XADD log 3 n 3');
	$admin->query_safe('SELECT pg_advisory_lock(0)');
	my $batch = post($paused, 'XADD sales * n batch', 'XRANGE log - +');

	await_lock_waits(1, q{locktype = 'advisory'});
	$producer->query_safe('COMMIT');
	my $rival = post($app, 'XADD sales * n rival');

	await_lock_waits(1, q{locktype = 'object' AND waitstart < now() - interval '150 ms'});
	$admin->query_safe(
		'BEGIN; LOCK journal_0, journal_1 IN SHARE MODE; SELECT pg_advisory_unlock(0)');
	await_lock_waits(1, q{locktype = 'relation'});
	is(ask($node, q{SELECT usename FROM pg_stat_activity WHERE wait_event = 'relation'}), 'paused',
		'the batch commits first');
	$admin->query_safe('COMMIT');
	$_->() for $batch, $rival;
	is(sql(q{SELECT string_agg(fields->>'n', ' ') FROM xrange('sales')}), 'first batch rival',
		'and each entry is added once');
};

subtest 'a DEL of two streams that waits for SQL, and a block that appends to both' => sub {
	my @block = ('MULTI', 'XADD views * n 1', 'XADD clicks * n 1', 'EXEC');

	call($app, @block);
	$producer->query_safe(q{BEGIN; SELECT xadd('clicks', '*', 'n', '2')});
	my $del = post($app, 'DEL clicks views');

	await_lock_waits(1, q{locktype = 'transactionid'});
	my $append = post($other, @block);

	await_lock_waits(2, q{locktype = 'transactionid'});
	$producer->query_safe('COMMIT');
	is($del->(), ':2', 'they do not deadlock');
	like($append->(), qr/^\d+-\d+ \d+-\d+$/, 'and the block succeeds');
};

$_->quit for $producer, $admin;

done_testing();
