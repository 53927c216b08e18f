# A deleted entry between live ones keeps its tombstone.  A stream that fills the memory with them
# stops no other stream, the error's hint works, and the limit spares recovery.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "search_path = 'public, stream'\nstream.memory = 8MB");

ask($node, 'CREATE ROLE app; GRANT INSERT ON streams TO app; CREATE DATABASE shop');
ask($node, q{CREATE EXTENSION stream; SELECT xqueue('orders', 'billing')}, 'shop');

sub sql { return ask($node, "SET ROLE app; $_[0]") }

# Creates a stream with the ids 1-0, 2-0 and so on, in the segment table.
sub create
{
	my ($key, $length) = @_;

	return sql(qq{SELECT count(xadd('$key', fields('n', n), n || '-0'))
		FROM generate_series(1, $length) n; RESET ROLE; CALL fold()});
}

# The statement that deletes entries behind the id `after`: by default, every second one.
sub deletion
{
	my ($key, $after, $count, $step) = (@_, 2);
	my $ids = "SELECT ($after + $step * n || '-0')::streamid FROM generate_series(1, $count) n";

	return "SELECT xdel('$key', array($ids))";
}

# Runs ever smaller transactions until one with 10 items is refused, and returns the items done.
sub until_full
{
	my ($statement, $first) = @_;
	my $session = session($node, 'SET ROLE app');
	my ($done, $count) = (0, $first // 10_000);

	while ($count >= 10)
	{
		my $answer = answer($session, $statement->($done, $count));

		if ($answer eq '53200') { $count /= 10 }
		elsif ($answer eq $count) { $done += $count }
		else { die "expected $count or 53200, got $answer" }
	}
	$session->quit;
	return $done;
}

sub shop_works
{
	my ($when) = @_;
	my (undef, $out, $err) = $node->psql('shop', q{
		SELECT FROM xadd_json('orders', '{"amount": 1}');
		SELECT count(*) FROM xconsume('orders', 'billing', 'worker', count => 100)});

	return is("$out$err", 1, "a queue in another database works $when");
}

# --- the limit, and the ways out ---

create('events', 480_000);
sql(q{SELECT xgrant('events', 'SELECT', 'pg_monitor')});
create('small', 10_000);
sql('BEGIN; ' . deletion('events', 478_000, 1000) . q{; PREPARE TRANSACTION 'deletion'});
my $deleted = 0;
my $delete_more = sub { deletion('events', 2 * ($deleted + $_[0]), $_[1]) };

$deleted += until_full($delete_more);
cmp_ok($deleted, '>', 150_000, 'tombstones can take all of stream.memory');
shop_works('beside them');
is(sql(deletion('small', 0, 4000)), 4000, 'and so do deletions in a small stream');
ask($node, 'CALL fold()');
$node->restart;
is(sql(q{SELECT xlen('events'); COMMIT PREPARED 'deletion'; SELECT xlen('events')}),
	join("\n", 480_000 - $deleted, 479_000 - $deleted),
	'a prepared deletion is recovered, although a new one would not fit');
sql(q{SELECT xdrop('small')});
shop_works('after a restart');
like(($node->psql('postgres', 'SET ROLE app; ' . $delete_more->(0, 10_000)))[2],
	qr/HINT:  Trim the stream .* xcopy/, 'the hint names trimming and xcopy');

is(sql(q{SELECT xtrim('events', minid => '60001-0'); } . $delete_more->(0, 20_000)),
	"30000\n20000", 'a deletion succeeds right after a trim');
$deleted += 20_000;
$deleted += until_full($delete_more);

my $contents = q{SELECT count(*), sum((fields->>'n')::bigint) FROM xrange('events')};
my $before = sql($contents);

sql((recipe('Scattered deletions', 'pgsql'))[0]);
is(sql(q{SELECT grantee FROM grants WHERE stream = 'events'}), 'pg_monitor', 'the grants stay');
is(sql($contents), $before, 'a copy has all entries');
is(sql($delete_more->(0, 30_000)), 30_000, 'and room for more deletions');
sql(q{SELECT xdrop('events')});

# --- many tombstones, while another stream fills the memory ---

create('log', 110_000);
create('jobs', 300_000);
sql(q{SELECT xgroup_create('jobs', 'g')});
sql(deletion('log', 0, 45_000) . '; RESET ROLE; CALL fold()');
until_full(sub { "SELECT count(*) FROM xreadgroup('jobs', 'g', 'w', count => $_[1])" });
is(sql(deletion('log', 100_000, 2000)), 2000, 'deletions go on beside a stream that is full');

# --- a copy that becomes a large transaction only after several megabytes ---

# To save time, entries that no checkpoint evicts take most of this memory.
sql(q{SELECT count(xdrop(stream)) FROM streams});
$node->append_conf('postgresql.conf', "stream.memory = 128MB\nstream.fold_size = 0");
$node->restart;

my $append = q{SELECT count(xadd('%s', fields('v', repeat('x', 1000))))
	FROM generate_series(1, %d)};

create('events', 800_000);
sql(sprintf($append, 'events', 10_000));
evict($node);
sql(deletion('events', 1, 500_000, 1));
until_full(sub { sprintf($append, 'other', $_[1]) }, 1000);
$deleted = 500_000 + until_full(sub { deletion('events', 500_001 + $_[0], $_[1], 1) });
is(sql(q{SELECT xcopy('events', 'copy'); SELECT xlen('copy')}),
	"t\n" . (810_000 - $deleted), 'deletions leave room for the first part of a copy');

done_testing();
