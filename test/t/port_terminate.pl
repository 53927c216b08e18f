# Backends of the Redis port that are terminated in the middle of a command.  Their timer goes on
# while they exit, so enough of them are terminated for some to get a tick at any stage of that.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RedisPort;
use StreamTest;
use Test::More;

my $WRITERS = 20;
my $ROUNDS = 10;

my ($node, $port) = port_node('terminate');
my $waiting = q{FROM pg_stat_activity WHERE usename = 'app' AND wait_event_type = 'Lock'};

RedisPort->login($port)->call(qw(XADD locked 1-1 n 1));
my $holder = $node->background_psql('postgres');
$holder->query_safe(q{BEGIN; SELECT stream.xdrop('locked')});

my $replies = '';
for (1 .. $ROUNDS)
{
	my @writers = map { RedisPort->login($port) } 1 .. $WRITERS;

	$_->send(qw(XADD locked * n 1)) for @writers;
	wait_for { $node->safe_psql('postgres', "SELECT count(*) $waiting") == $WRITERS } 'the waits';
	$node->psql('postgres', "SELECT pg_terminate_backend(pid) $waiting");
	$replies .= $_->reply for @writers;
	last if slurp_file($node->logfile) =~ /terminated by signal/;
}
unlike(slurp_file($node->logfile), qr/terminated by signal/, 'no backend crashes') or die 'a crash';
is($replies, '', 'their clients are closed');
$holder->query_safe('ROLLBACK');
$holder->quit;
is($node->safe_psql('postgres', q{SELECT stream.xlen('locked')}), 1, 'and have added nothing');

done_testing();
