# Clients of the Redis port that are slow, leave early or hold much memory harm no other.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RedisPort;
use Socket qw(SO_RCVBUF);
use StreamTest;
use Test::More;

my $PONG = "+PONG\r\n";
my $MB = 1024 * 1024;
my ($node, $port) = port_node('clients', streaming => 1, conf => q{
	search_path = 'public, stream'
	stream.redis_backends = 4
	synchronous_standby_names = 'absent'
	synchronous_commit = local});
my $sql = sub { $node->safe_psql('postgres', $_[0]) };
my $client = RedisPort->login($port);

sub closings
{
	my ($offset, $reason) = @_;

	return scalar(() = slurp_file($node->logfile, $offset) =~ /closing Redis client .*$reason/g);
}

# The supervisor writes the listener's log, so a line can appear after the connection has closed.
sub closed_one
{
	my ($offset, $reason, $name) = @_;

	wait_for { closings($offset, $reason) } $name;
	return is(closings($offset, $reason), 1, $name);
}

sub listener_bytes
{
	my ($field) = @_;
	my ($kb) = slurp_file('/proc/' . listener_pid($node) . '/status') =~ /^$field:\s*(\d+)/m;

	return $kb * 1024;
}

# A client with a small receive buffer, so that the listener has to hold its replies.
sub slow_reader
{
	my @command = @_;
	my $reader = RedisPort->login($port);

	$reader->{socket}->sockopt(SO_RCVBUF, 65536);
	$reader->send(@command);
	$reader->readable(180);
	return $reader;
}

sub range { return ('XRANGE', 'large', '-', '+', 'COUNT', $_[0]); }
sub megabytes { return ($_[0]->reply =~ tr/x//) / $MB; }

$sql->(qq{SET ROLE app; SELECT xadd('large', fields('f', repeat('x', $MB)))});
$sql->(qq{SELECT count(xadd('large', fields('f', repeat('x', $MB)))) FROM generate_series(1, 13);}
	x 3);

subtest 'a large reply' => sub {
	my $before = listener_bytes('VmHWM');

	is(megabytes(slow_reader(range(40))), 40, 'arrives');
	cmp_ok(listener_bytes('VmHWM') - $before, '<', 60 * $MB, 'and the listener holds it once');
};

subtest 'many more slow clients than backends' => sub {
	my $echo = encode_command('ECHO', 'x' x 1000);
	my @in_multi = map { RedisPort->login($port) } 1 .. 150;
	my @in_command = map { RedisPort->login($port) } 1 .. 150;
	my @in_reply = map { slow_reader(range(6)) } 1 .. 20;

	$_->call('MULTI') for @in_multi;
	$_->call(qw(XADD slow * a 1)) for @in_multi;
	$_->write_bytes(substr($echo, 0, 500)) for @in_command;
	is($client->call(qw(XLEN slow)), ":0\r\n", 'another client is answered');
	is((grep { $_->call('EXEC') =~ /^\*1\r\n\$/ } @in_multi), 150, 'every block runs');
	$_->write_bytes(substr($echo, 500)) for @in_command;
	is((grep { $_->reply =~ /^\$1000\r/ } @in_command), 150, 'and every command');
	is((grep { megabytes($_) == 6 } @in_reply), 20, 'every reply arrives');
	is(closings(0, ''), 0, 'nobody was closed');
};

subtest 'a pipeline that is sent in pieces before any reply is read' => sub {
	my $loader = RedisPort->login($port);
	my $piece = encode_command('ECHO', 'x' x 50_000) x 4;

	for (1 .. 200)
	{
		$loader->write_bytes($piece);
		$client->call('PING');
	}
	is((grep { length($loader->reply) > 50_000 } 1 .. 800), 800, 'is answered');
};

# A backend that has run no command yet is spared: repeated cancels of its start close the client.
subtest 'cancels among blocks' => sub {
	$sql->(q{SET ROLE app; SELECT xdeclare('cancels')});
	my $canceller = background($node, q{
		DO $$ BEGIN
			WHILE NOT xexists('enough') LOOP
				PERFORM xread('none', '0', block => '1 ms');
				PERFORM xadd('cancels', '{"a": 1}') FROM pg_stat_activity
				WHERE CASE WHEN usename = 'app' AND query ~* '^(exec|xadd)'
					THEN pg_cancel_backend(pid) END;
				COMMIT;
			END LOOP;
		END $$});
	my ($done, @odd) = (0);

	# No cancel is sent between two polls, so each poll has many blocks.
	wait_for {
		$client->write_bytes("MULTI\r\nXADD debits * a 1\r\nXADD credits * a 1\r\nEXEC\r\n" x 1000);
		for (1 .. 1000)
		{
			my $replies = join('', map { $client->reply } 1 .. 4);

			push @odd, $replies if $replies !~ /^\+OK\r\n(\+QUEUED\r\n){2}(\*2|-ERR cancel)/;
			$done++ if $replies =~ /^\*2/m;
		}
		@odd || $client->call(qw(XLEN cancels)) =~ /\d{4}/
	} 'a thousand cancels';
	$sql->(q{SELECT xdeclare('enough')});
	$canceller->();
	is($odd[0], undef, 'hit only EXEC');
	is($sql->(q{SELECT xlen('debits'), xlen('credits')}), "$done|$done", 'and roll back the block');
};

subtest 'clients that send and close' => sub {
	for (1 .. 20)
	{
		my $sender = RedisPort->connect($port);

		$sender->write_bytes("AUTH app secret\r\nSELECT 0\r\nSELECT 0\r\nXADD audit * a 1\r\n");
		$sender->disconnect;
		wait_for { $client->info('connected_clients') == 1 } 'its end';
	}
	is($client->call(qw(XLEN audit)), ":20\r\n", 'have their commands run');
};

subtest 'clients that leave while commits hang' => sub {
	port_role($node, 'careful');
	$sql->('ALTER ROLE careful SET synchronous_commit = on');
	my @producers = map { RedisPort->login($port, 'careful') } 1 .. 50;
	my $commits = q{FROM pg_stat_activity WHERE wait_event = 'SyncRep'};

	for my $n (1, 2)
	{
		$producers[$n]->send('XADD', "hung$n", qw(* a 1));
		$node->poll_query_until('postgres', "SELECT count(*) = $n $commits") or die;
	}
	$_->send(qw(XADD hung1 * a 1)) for @producers[ 0, 3 .. 49 ];
	$_->disconnect for @producers;
	ok((wait_for { $client->info('connected_clients') == 3 } 'the drops'), 'are dropped');
	$sql->("SELECT pg_cancel_backend(pid) $commits");
	wait_for { $client->info('connected_clients') == 1 } 'the two commits';
	is($sql->(q{SELECT xlen('hung1')}), 1, 'with their commands');
};

subtest 'the system refuses the listener more memory' => sub {
	my $listener = listener_pid($node);
	my $offset = -s $node->logfile;

	system_or_bail('prlimit', "--pid=$listener", '--as=' . (listener_bytes('VmSize') + 150 * $MB));
	my @readers = map { slow_reader(range($_)) } 10, 40, 20, 30;

	is(join(' ', map { megabytes($_) } @readers), '10 0 20 30', 'the largest reply is given up');
	closed_one($offset, 'short of memory', 'which is logged');

	my $writer = RedisPort->login($port);

	$writer->send('ECHO', 'x' x (160 * $MB));
	is($writer->reply, '', 'so is a command that does not fit');

	system_or_bail('prlimit', "--pid=$listener", '--as=' . (listener_bytes('VmSize') + 30 * $MB));
	my $reader = RedisPort->login($port);

	$offset = -s $node->logfile;
	$reader->write_bytes(encode_command(range(40)) . encode_command('PING'));
	is($reader->reply, '', 'a reply that does not fit is not skipped: its client is closed');
	closed_one($offset, 'no memory for its commands or replies', 'and no other');
	is($client->call('PING') . listener_pid($node), "$PONG$listener", 'all else goes on');
};

subtest 'the listener reaches its own limit' => sub {
	is($node->safe_psql('postgres', 'SHOW stream.redis_buffers'), '2GB', 'the default');
	$node->append_conf('postgresql.conf', q{stream.redis_buffers = '64MB'});
	$node->restart;
	wait_port($port);
	my @readers = map { slow_reader(range($_)) } 10, 30, 20, 15;

	is(join(' ', map { megabytes($_) } @readers), '10 0 20 15', 'the largest reply is given up');
};

done_testing();
