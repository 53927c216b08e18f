# Replaying a captured table's stream gives the table, whatever its triggers and functions do.
#
# Several sessions run random statements with savepoints.  Each row version has its own number, so
# the replay also checks that every entry continues from the row's previous one.
use strict;
use warnings FATAL => 'all';

use JSON::PP qw(decode_json);
use StreamTest;
use TableChanges qw(changes_conf prepare_changes create_item start_changes);
use Test::More;

my $rounds = $ENV{ROUNDS} || 200;

random_seed();
my $node = stream_node('main', conf => changes_conf());

prepare_changes($node);

# Returns the rows as "id:version" and the number of entries, or the first entry that does not fit.
sub replay
{
	my ($stream) = @_;
	my @entries = split(/\n/,
		$node->safe_psql('postgres', "SELECT unpack_json(fields) FROM xrange('$stream')"));
	my %rows;

	for my $entry (@entries)
	{
		my $e = decode_json($entry);
		my $op = $e->{tg_op};

		%rows = () if $op eq 'TRUNCATE';
		if ($op eq 'UPDATE' || $op eq 'DELETE')
		{
			my $had = delete $rows{ $e->{tg_old_id} // $e->{id} };
			my $old = $op eq 'DELETE' ? $e : $e->{tg_old};

			return "no such row: $entry" if !defined $had || ($old && $had != $old->{version});
		}
		if ($op eq 'UPDATE' || $op eq 'INSERT')
		{
			return "the key is taken: $entry" if exists $rows{ $e->{id} };
			$rows{ $e->{id} } = $e->{version};
		}
	}
	return (join(' ', map { "$_:$rows{$_}" } sort { $a <=> $b } keys %rows), scalar @entries);
}

for my $kind ('one table', 'partitions')
{
	create_item($node, $kind eq 'partitions');
	is(join("\n", start_changes($node, $rounds)->()), '', "$kind: no unexpected error");

	my $table = $node->safe_psql('postgres',
		q{SELECT string_agg(id || ':' || version, ' ' ORDER BY id) FROM item});
	for my $stream ('typed', 'plain')
	{
		my ($rows, $entries) = replay($stream);

		is($rows, $table, "$kind: the replay of the $stream entries is the table");
		cmp_ok($entries // 0, '>', $rounds, "$kind: there are many $stream entries");
	}
	$node->safe_psql('postgres', q{DROP TABLE item; SELECT xdrop('typed'), xdrop('plain')});
}

done_testing();
