# A standby has no memory for the names of renamed streams.  It refuses reads, frees the names that
# it had entered, and catches up once they fit.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StandbyTest;
use StreamTest;
use Test::More;

my $streams = 4500;
my $primary = primary_node('primary', conf => "stream.memory = '128MB'\nstream.max_workers = 0\n");
my $short = q{'s' || n};
my $long = 'repeat(md5(n::text), 16)';
my $all = "FROM generate_series(1, $streams) n";

ask($primary, "SELECT count(xadd($short, fields('n', n))) $all");
evict($primary);
ask($primary, 'CREATE EXTENSION stream', 'template1');
my $standby = standby_node($primary, 'standby', q{stream.memory = '8MB'});
my $intact = "SELECT count(*) $all, xrange($short) WHERE fields->>'n' = n::text";

sub used { return ask($standby, 'SELECT used FROM memory', 'template1') }

# A standby sees only the catalog's rows.  xrename would scan all streams for each of them.
sub rename_from
{
	my ($first, $name) = @_;

	ask($primary, "SET stream.repair = on;
		UPDATE catalog SET name = $name $all WHERE id = n AND n >= $first");
	return replay($primary, $standby);
}

is(ask($standby, $intact), $streams, 'the short names fit');
my $used = used();

rename_from(1, $long);
is(sqlstate($standby, q{SELECT xlen('s1')}), '53200', 'the long names do not');
cmp_ok(used(), '<', $used + 100_000, 'other databases get that memory back');

rename_from(2, $short);
is(ask($standby, $intact), $streams - 1, 'the standby follows the next renames');
is(ask($standby, "SELECT n, xlen($long) $all WHERE xexists($long)"), '1|1',
	'and has only the long name that remains');

done_testing();
