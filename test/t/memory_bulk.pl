# Single statements that touch more than fits into memory.  An ACKED trim of a finished history
# succeeds, and the others fail with a hint that works.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "search_path = 'public, stream'\nstream.memory = 8MB");
$node->safe_psql('postgres',
	'CREATE ROLE app; GRANT INSERT ON streams TO app; GRANT CREATE ON SCHEMA public TO app');

sub sql { return $node->safe_psql('postgres', "SET ROLE app; $_[0]") }
sub repeat { return sql("DO \$\$ BEGIN FOR i IN 1..$_[0] LOOP $_[1]; COMMIT; END LOOP; END \$\$") }

# The hint of the last error 53200.
sub hint
{
	my (undef, undef, $error) =
	  $node->psql('postgres', "\\set VERBOSITY verbose\nSET ROLE app; $_[0]", on_error_stop => 0);

	return $error =~ /.*ERROR:  53200.*HINT:  (\N*)/s ? $1 : "no 53200: $error";
}

sql(q{SELECT xgroup_declare('orders', 'g'), xadd('orders', '{"n": 0}', '1-0');
	SELECT FROM xreadgroup('orders', 'g', 'slow')});
repeat(40, q{PERFORM xadd_many('orders', array_fill('{"n": 1}'::streamfields, '{5000}')); COMMIT;
	PERFORM count(*) FROM xreadgroup('orders', 'g', 'c', count => 5000, noack => true)});
my $trim = q{SELECT xtrim('orders', minid => now() + '1 hour', refs => 'ACKED')};
like(hint($trim), qr/^Call xtrim with approx => true/, 'a trim behind an unfinished job');
is(sql(q{SELECT xtrim('orders', 0, approx => true, refs => 'ACKED')}), 10_000, 'works in steps');
sql(q{SELECT xack('orders', 'g', '1-0')});
is(sql($trim), 190_001, 'a finished history is trimmed at once');
is(sql(q{SELECT xlen(stream), missed FROM groups}), '0|0', 'and no job is missed');

sql(q{SELECT xgroup_declare('mail', 'g', '{"max_deliveries": 5, "dead_letter": "dead"}')});
repeat(45, q{PERFORM xadd_many('mail', array_fill('{"n": 1}'::streamfields, '{1000}')); COMMIT;
	PERFORM xnack('mail', 'g', 'FATAL',
		array(SELECT id FROM xreadgroup('mail', 'g', 'c', count => 1000)))});
like(hint("SELECT xredrive('mail', 'g')"), qr/^Call xredrive with a count/, 'a redrive');
is(sql("SELECT xredrive('mail', 'g', count => 1000)"), 1000, 'works in steps');

# These entries seem to fit until the commit reserves a node in each stream.
my $import = q{SELECT count(xadd('tenant:' || n, '{"n": 1}')) FROM generate_series};
like(hint("$import(1, 600) n"), qr/^Append to fewer streams/, 'an import over many streams');
is(sql("$import(1, 60) n"), 60, 'works with fewer');

my $keys = q{SELECT count(xadd('keys', '{"n": 1}', producer => 'p', iid => n::text))
	FROM generate_series(1, 100000) n};
my $streams = q{SELECT count(xdeclare('empty:' || n)) FROM generate_series(1, 4500) n};
like(hint($keys), qr/^Append fewer entries with idempotency keys/, 'keyed appends');
like(hint("$keys; $streams"), qr/^(Use smaller transactions|Acknowledge)/,
	'which are not blamed for the next transaction');

done_testing();
