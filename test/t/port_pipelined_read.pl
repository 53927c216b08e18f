# An XREADGROUP behind XACK shares its commit, and answers as it would alone.
use strict;
use warnings FATAL => 'all';

use RedisPort;
use StreamTest;
use Test::More;

my ($node, $port) = port_node('pipelined_read', conf => "autovacuum = off\nstream.max_workers = 0");
my $sql = sub { $node->safe_psql('postgres', $_[0]) };
my $client = RedisPort->login($port);
my $READ = 'XREADGROUP GROUP g c COUNT 1 STREAMS s';

# The replies in short: the ids that they hold, or their first word.
sub pipeline
{
	my @commands = @_;

	$client->write_bytes(join('', map { "$_\r\n" } @commands));
	my @replies = map { $client->reply } @commands;

	return join(' ', map { /^(\d+-\d+)\r$/m || /^(\S+)/ ? $1 : '' } @replies);
}

sub next_xid { return $sql->('SELECT pg_snapshot_xmax(pg_current_snapshot())'); }

pipeline('XGROUP CREATE s g 0 MKSTREAM', map { "XADD s $_-1 k same" } 1 .. 5);
pipeline("$READ >");
my $before = next_xid();
is(pipeline('XACK s g 1-1', "$READ >"), ':1 2-1', 'an acknowledgement and the next read');
is(next_xid() - $before, 1, 'take one transaction');
is($sql->('SELECT id FROM stream.pending'), '2-1', 'and both are committed');

is(pipeline('XACK s g 2-1', 'XREADGROUP GROUP none c STREAMS s >', "$READ >"),
	':1 -NOGROUP 3-1', 'a failed read leaves the acknowledgement');
is(pipeline('XACK s g 3-1', 'XREADGROUP GROUP g c STREAMS s missing > >', "$READ >"),
	':1 -NOGROUP 4-1', 'and delivers nothing');
is($sql->('SELECT id, deliveries FROM stream.pending'), '4-1|1', 'nor counts as an attempt');
is(pipeline('XACK s g 4-1', "$READ 0"), ':1 *1', 'the history lacks the acknowledged entry');

$sql->(q{SELECT stream.xgroup_declare('s', 'g', '{"order_key": "k"}')});
is(pipeline('XADD s 6-1 k same', "$READ >", "$READ >"), '6-1 5-1 *-1', 'an order key holds back');
is(pipeline('XACK s g 5-1', "$READ >"), ':1 6-1', 'the entry that the acknowledgement releases');

is(pipeline('XACK s g 6-1', "$READ >", 'PING'), ':1 *-1 +PONG', 'an empty read is answered once');
pipeline('XADD s 7-1 k same', "$READ >");
$client->write_bytes("XACK s g 7-1\r\nXREADGROUP GROUP g c BLOCK 0 STREAMS s >\r\n");
is($client->reply . $sql->('SELECT count(*) FROM stream.pending'),
	":1\r\n0", 'the acknowledgement is committed before a read blocks');
$sql->(q{SELECT stream.xadd('s', '{"k": "same"}', '8-1')});
like($client->reply, qr/8-1/, 'which then gets its entry');

done_testing();
