# Two transactions can commit in the opposite order of their journal numbers.  A standby that reads
# in between must not wait for the missing one, and must end up like the primary.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StandbyTest;
use StreamTest;
use Test::More;

my $primary = primary_node('primary');
ask($primary, q{SELECT xdeclare('other')});
my $standby = standby_node($primary, 'standby');

# Group g has 1 to 10 pending, group h has 1 to 4.  Operations name different entries, unless they
# can work on the same ones without waiting for each other.
my $setup = q{
	SELECT xdeclare(KEY, jsonb_build_object('delete_acked', DELETE));
	SELECT xadd(KEY, fields('n', n), n || '-0') FROM generate_series(1, 30) n;
	SELECT xgroup_create(KEY, 'g'), xgroup_create(KEY, 'h', in_order => false);
	SELECT xreadgroup(KEY, 'g', 'a', count => 10), xreadgroup(KEY, 'h', 'a', count => 4);
	SELECT xack(KEY, 'h', '1-0')};
my %operation = (
	add => q{SELECT xadd(KEY, '{"n":0}')},
	deduplicated => q{SELECT xadd(KEY, '{"n":0}', producer => 'p', iid => random()::text)},
	deliver => q{SELECT xreadgroup(KEY, 'g', 'b', count => 3)},
	consume => q{SELECT xconsume(KEY, 'h', 'b', count => 3)},
	ack => q{SELECT xack(KEY, 'g', '{1-0,2-0}')},
	nack => q{SELECT xnack(KEY, 'g', 'FAIL', '3-0', reason => 'why', delay => '1 day')},
	claim => q{SELECT xclaim(KEY, 'g', 'c', '0', '5-0')},
	delete => q{SELECT xdel(KEY, '25-0')},
	create_group => q{SELECT xgroup_create(KEY, 'new')},
	move_group => q{SELECT xgroup_setid(KEY, 'h', '0')},
	drop_group => q{SELECT xgroup_destroy(KEY, 'h')},
	expire => q{SELECT xexpire(KEY, '1 day')},
	expire_later => q{SELECT xexpire(KEY, '2 days')},
	trim => q{SELECT xtrim(KEY, minid => '13')});
my @pairs = (
	(map { [ 'add', $_ ] } sort keys %operation),
	(map { [ 'ack', $_ ] } qw(deliver consume nack claim create_group move_group drop_group)),
	[qw(deduplicated deduplicated)], [qw(deliver deliver)], [qw(consume consume)],
	[qw(deliver consume)], [qw(deliver delete)], [qw(delete trim)], [qw(expire expire_later)]);

# Each transaction does its half of every pair, on a stream of its own for each.
my (@setups, @first, @second);
for my $delete (qw(false true))
{
	for my $order (map { ($_, $_->[0] eq $_->[1] ? () : [ reverse @$_ ]) } @pairs)
	{
		my $key = "'@$order $delete'";

		# xtrim waits for an exact count.
		next if $order->[1] eq 'trim' && $order->[0] eq 'delete';

		# With delete_acked, a move and the consumers of other groups wait for each other.
		next if $delete eq 'true' && join(' ', sort @$order) eq 'ack move_group';
		push @setups, $setup =~ s/KEY/$key/gr =~ s/DELETE/$delete/r;
		push @first, $operation{ $order->[0] } =~ s/KEY/$key/r;
		push @second, $operation{ $order->[1] } =~ s/KEY/$key/r;
	}
}
ask($primary, join(";\n", @setups));
replay($primary, $standby);

my $entries = 'SELECT sum(entries_added) FROM streams';
my $before = ask($standby, $entries);
my $resume = pause_at($primary, 'xact-journaled', join(";\n", 'BEGIN', @first, 'COMMIT'));
ask($primary, join(";\n", q{SET lock_timeout = '10s'; BEGIN}, @second, 'COMMIT'));
replay($primary, $standby);
is(ask($standby, $entries), $before + grep({ /xadd/ } @second),
	'the standby applies the higher number without the lower one');
is(ask($standby, q{SELECT xlen('add add false'), count(*) FROM xread('add add false', '0')}),
	'31|30', 'a cursor waits for it');
is(($resume->())[1], '', 'the lower number commits');
replay($primary, $standby);

# entries_read is unknown after a delivery that follows a deletion, so it depends on their order.
sub streams_of
{
	my ($node) = @_;

	return map { /^(.*?)\|/ => /^(deliver delete|delete deliver)/ ? s/"entries_read": \w+//gr : $_ }
	  split /\n/, logical_state($node);
}
my %expected = streams_of($primary);
my %got = streams_of($standby);
is($got{$_}, $expected{$_}, "as on the primary: $_") for sort keys %expected;

# A trim and a delivery of the same entries can count differently until the next checkpoint.
ask($primary, q{
	SELECT xadd('trimmed', fields('n', n), n || '-0') FROM generate_series(1, 30) n;
	SELECT xgroup_create('trimmed', 'g')});
$resume = pause_at($primary, 'xact-journaled', q{SELECT xconsume('trimmed', 'g', 'a', count => 9)});
ask($primary, q{SELECT xadd('trimmed', '{"n":31}', '31-0', minid => '20')});
replay($primary, $standby);
is(ask($standby, q{SELECT xlen('trimmed')}), 12, 'the trim has overtaken');
$resume->();
replay($primary, $standby);
my $position = q{SELECT lag, pending, last_delivered_id FROM groups WHERE stream = 'trimmed'};
my $counters = q{SELECT acked, missed FROM groups WHERE stream = 'trimmed'};
is(ask($standby, $position), ask($primary, $position), 'lag and cursor agree');
isnt(ask($standby, $counters), ask($primary, $counters), 'the counters do not');

my @expected = (ask($primary, $counters), logical_state($primary));
$primary->stop;
promote($standby);
is_deeply([ ask($standby, $counters), logical_state($standby) ],
	\@expected, 'a promotion restores the order of the primary');

done_testing();
