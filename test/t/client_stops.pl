# Clients that stop early: by leaving during a blocking call, or with a row limit on a portal.
use strict;
use warnings FATAL => 'all';

use IO::Socket::UNIX;
use StreamTest;
use Test::More;

my $node = stream_node('client_stops', conf => "search_path = 'public, stream'\n");

sub sql
{
	my ($statement) = @_;

	return $node->safe_psql('postgres', $statement);
}

sub send_message
{
	my ($socket, $type, $body) = @_;

	print {$socket} $type, pack('N', 4 + length $body), $body;
	return;
}

# Returns the types of the messages up to ReadyForQuery.
sub read_replies
{
	my ($socket) = @_;
	my $types = '';

	until ($types =~ /Z$/)
	{
		read($socket, my $head, 5) == 5 or die 'the server has closed the connection';
		my ($type, $length) = unpack('aN', $head);

		read($socket, my $body, $length - 4);
		$types .= $type;
	}
	return $types;
}

# psql can neither limit the rows of a portal nor vanish at a known moment.
sub connect_raw
{
	my $socket = IO::Socket::UNIX->new(Peer => $node->host . '/.s.PGSQL.' . $node->port)
	  or die "cannot connect: $!";

	send_message($socket, '',
		pack('N', 3 << 16) . "user\0$ENV{PGUSER}\0database\0postgres\0application_name\0raw\0\0");
	read_replies($socket);
	return $socket;
}

sub raw_backend
{
	my ($column, $condition) = @_;

	return sql("SELECT $column FROM pg_stat_activity WHERE application_name = 'raw' $condition");
}

sub start_waiting
{
	my ($statement, $event) = @_;
	my $socket = connect_raw();
	my $pid;

	send_message($socket, 'Q', "$statement\0");
	wait_for { $pid = raw_backend('pid', "AND wait_event_type = '$event'") } 'the wait';
	return ($socket, $pid);
}

sub wait_for_exit
{
	return wait_for { raw_backend('count(*)', '') == 0 } 'the end of the backend';
}

sub reset_stream
{
	return sql(q{SELECT xdrop('s'); SELECT xgroup_create('s', 'g', mkstream => true)});
}

my $add = q{SELECT xadd('s', fields('n', 1), '1-0')};
my $next = q{SELECT id, deliveries FROM xreadgroup('s', 'g', 'new')};
my @group_calls = (
	q{SELECT xreadgroup('s', 'g', 'old', block => '0')},
	q{SELECT xreadgroup_many('{s}', 'g', 'old', block => '1h', noack => true)},
	q{SELECT xconsume('s', 'g', 'old', block => '0')},
	q{CALL xwaitgroup('s', 'g')});

for my $call (@group_calls, q{SELECT xread('s', '$', block => '0')},
	q{SELECT xread_many('{s,absent}', '{$,$}', block => '1h')}, q{CALL xwait('s', '$')})
{
	reset_stream();
	my ($socket) = start_waiting($call, 'Extension');

	close $socket;
	ok(wait_for_exit(), "the backend exits with its client: $call");
}

# The backend learns of the entry and of the closed socket at once, and is first in the queue.
for my $call (@group_calls)
{
	reset_stream();
	my ($socket, $pid) = start_waiting($call, 'Extension');
	my $successor = background($node, $next =~ s/\)$/, block => '0');/r);

	wait_for { sql(q{SELECT count(*) FROM activity WHERE state = 'waiting'}) == 2 } 'two readers';
	kill('STOP', $pid);
	close $socket;
	sql($add);
	kill('CONT', $pid);
	is(($successor->())[0], '1-0|0', "the next reader gets a first delivery: $call");
	wait_for_exit();
}

# The backend is awake and about to read when its client leaves and the entry arrives.
for my $call (grep { !/xwaitgroup/ } @group_calls)
{
	reset_stream();
	my $holder = connect_raw();

	send_message($holder, 'Q', "SET application_name = holder; SELECT pg_advisory_lock(0)\0");
	read_replies($holder);
	my ($socket) = start_waiting("SET stream.test_point = 'pause:wait-enlisted'; $call", 'Lock');

	close $socket;
	sql($add);
	close $holder;
	wait_for_exit();
	is(sql($next), '1-0|0', "a read takes no entry that is added after its client left: $call");
}

# A read also waits for a transaction that has the stream to itself.
reset_stream();
sql($add);
my $admin = background($node, q{BEGIN; SELECT xsetid('s', '5-0');
	SELECT FROM xread('go', '0', block => '0'); COMMIT;});
wait_for { sql(q{SELECT count(*) FROM pg_stat_activity
	WHERE backend_type = 'client backend' AND wait_event_type = 'Extension'}) } 'the change';
my ($socket) = start_waiting($group_calls[0], 'Lock');
close $socket;
sql(q{SELECT xadd('go', fields('n', 1))});
$admin->();
wait_for_exit();
is(sql($next), '1-0|0', 'a read whose client left during a lock wait takes nothing');

# What JDBC's setMaxRows and asyncpg's fetchrow send: Parse, Bind, Execute with a limit, Sync.
for (['', 'DDs', '3-0|0'], ['ORDER BY id DESC', 'DDsE', "1-0|0\n2-0|0\n3-0|0"])
{
	my ($order, $replies, $rest) = @$_;
	my $batch = q{(SELECT * FROM xconsume('s', 'g', 'c') LIMIT 100) b};

	reset_stream();
	sql(q{SELECT xadd('s', fields('n', n), n || '-0') FROM generate_series(1, 3) n});
	$socket = connect_raw();
	send_message($socket, 'P', "\0SELECT id FROM $batch $order\0" . pack('n', 0));
	send_message($socket, 'B', "\0\0" . pack('n3', 0, 0, 0));
	send_message($socket, 'E', "\0" . pack('N', 2));
	send_message($socket, 'S', '');
	is(read_replies($socket), "12${replies}Z", "a portal returns two rows: '$order'");
	is(sql($next), $rest, 'and no job is lost');
	close $socket;
}

done_testing();
