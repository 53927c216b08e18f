# Pipelines and MULTI that append to several expired streams, in opposite orders.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RedisPort;
use StreamTest;
use Test::More;

my $STREAMS = 100;

# Without workers, the streams stay expired until a client replaces them.
my ($node, $port) = port_node('main', conf => "deadlock_timeout = '50ms'\nstream.max_workers = 0");
my @clients = map { RedisPort->login($port) } 1 .. 2;
my @keys = map { "chat:$_" } 1 .. $STREAMS;
my $deadlocks = q{SELECT deadlocks FROM pg_stat_database WHERE datname = current_database()};

for my $multi (0, 1)
{
	$node->safe_psql('postgres', qq{
		SET ROLE app;
		SELECT stream.xadd('chat:' || n, '{"old":1}'), stream.xexpire('chat:' || n, '1 ms')
		FROM generate_series(1, $STREAMS) n});
	$node->poll_query_until('postgres', 'SELECT count(*) = 0 FROM stream.streams') or die;

	my @commands;
	for my $order ([@keys], [ reverse @keys ])
	{
		my @pairs = map { ([ 'XADD', $_, '*', 'new', 1 ], [ 'EXPIRE', $_, 1000 ]) } @$order;

		push @commands, $multi ? [ ['MULTI'], @pairs, ['EXEC'] ] : \@pairs;
	}

	# Hold the middle stream until both clients have come to it.
	my $holder = background($node, q{
		BEGIN;
		SELECT stream.xdeclare('chat:50');
		SELECT FROM stream.xread('go', '0', block => '0');
		ROLLBACK;
		SELECT stream.xdrop('go')});
	wait_for { $holder->('peek') =~ /^t$/m } 'the holder';
	$_->call('EXISTS', 'warm up') for @clients;
	$clients[$_]->write_bytes(join '', map { encode_command(@$_) } @{ $commands[$_] }) for 0, 1;
	$node->poll_query_until('postgres', 'SELECT count(*) = 2 FROM pg_locks WHERE NOT granted')
	  or die;
	$node->safe_psql('postgres', q{SELECT stream.xadd('go', '{"n":1}')});
	$holder->();

	my $replies = '';
	for my $client (@clients)
	{
		$replies .= $client->reply for @{ $commands[0] };
	}

	my $name = $multi ? 'MULTI' : 'pipelines';
	unlike($replies, qr/^(-|:0)/m, "$name: every command succeeds");
	is( $node->safe_psql('postgres',
			'SELECT count(expires_at), min(length), max(length) FROM stream.streams'),
		"$STREAMS|2|2", "$name: each new stream has both entries");
}

$_->disconnect for @clients;
$node->restart;    # flushes the statistics
is($node->safe_psql('postgres', $deadlocks), 0, 'nothing has deadlocked');

done_testing();
