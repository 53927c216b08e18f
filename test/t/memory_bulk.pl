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

# An unfinished job and 200,000 finished ones, which would not fit with a tombstone each.
sub fill_orders
{
	sql(qq{SELECT xdrop('orders'); SELECT xdeclare('orders', '$_[0]'),
			xgroup_declare('orders', 'g', '{"retry": "1h"}'), xadd('orders', '{"n": 0}', '1-0');
		SELECT FROM xreadgroup('orders', 'g', 'slow')});
	repeat(4, q{PERFORM xadd_many('orders', array_fill('{"n": 1}'::streamfields, '{50000}'))});
	return sql(q{SELECT xgroup_setid('orders', 'g', '$')});
}

fill_orders('{}');
is(sql(q{BEGIN; SELECT xtrim('orders', 1000); ROLLBACK}), 199_000,
	'a trim behind an unfinished job');
my $trim = q{SELECT xtrim('orders', minid => now() + '1 hour', refs => 'ACKED')};
is(sql($trim), 200_000, '... also with ACKED');
$node->stop('immediate');
$node->start;
is(sql(q{SELECT id FROM xrange('orders')}), '1-0', '... is replayed after a crash');

fill_orders('{"node_max_entries": 2}');
like(hint($trim), qr/^Call xtrim with approx => true/, 'with tiny nodes, it does not fit');
is(sql(q{SELECT xtrim('orders', 0, approx => true, refs => 'ACKED')}), 10_000, 'works in steps');
sql(q{SELECT xack('orders', 'g', '1-0')});
is(sql($trim), 190_001, 'a finished history is trimmed at once');
is(sql(q{SELECT xlen(stream), missed FROM groups}), '0|0', 'and no job is missed');

# Every third job is snoozed, so the tombstones of the others cannot be merged.
sql(q{SELECT xqueue('snoozed', 'g')});
repeat(12, q{PERFORM xadd_many('snoozed', array(SELECT fields('n', n % 3)
		FROM generate_series(1, 15000) n));
	COMMIT;
	PERFORM xack('snoozed', 'g', array_agg(id) FILTER (WHERE fields->>'n' <> '0')),
		xnack('snoozed', 'g', 'SILENT', array_agg(id) FILTER (WHERE fields->>'n' = '0'),
			delay => '1 day')
	FROM xreadgroup('snoozed', 'g', 'c', count => 0)});
$node->safe_psql('postgres', 'GRANT EXECUTE ON PROCEDURE upkeep TO app; CALL fold()');
sql(q{SELECT xdeclare('snoozed', '{"maxage": "1ms"}')});
repeat(60, 'CALL upkeep()');
is(sql(q{SELECT xlen('snoozed') < 180000, xadd('snoozed', '{"n": 1}') IS NOT NULL}), 't|t',
	'retention between pending jobs leaves room for appends');
sql(q{SELECT xdrop('snoozed')});

# --- state that fills the memory, and what health says meanwhile ---

sub health
{
	return sql("SELECT concat_ws('|', status, reason, detail) FROM health WHERE stream = '$_[0]'");
}

sql(q{SELECT xdeclare('readings', '{"idmp_duration": "1 day", "maxlen": 1000}')});
like(hint(q{DO $$ BEGIN FOR p IN 1 .. 500 LOOP
		PERFORM xadd('readings', '{"n": 1}', producer => 'p' || p, iid => n::text)
		FROM generate_series(1, 1000) n;
		COMMIT;
	END LOOP; END $$}), qr/^Lower idmp_maxsize or idmp_duration/, 'idempotency keys');
like(health('readings'), qr/^(warning|critical)\|memory full\|.*idmp_maxsize/,
	'... show in health');
sql(q{SELECT xdeclare('readings', '{"idmp_maxsize": 10}')});
is(health('readings'), '', '... until the hint has been followed');

sql(q{SELECT xdrop('readings'); SELECT xqueue('shared', 'g')});
repeat(8, q{PERFORM xadd_many('shared', array(SELECT fields('n', n % 2)
	FROM generate_series(1, 50000) n))});
sql(q{SELECT xgroup_setid('shared', 'g', '$')});
$node->safe_psql('postgres', 'GRANT EXECUTE ON PROCEDURE erase, compact TO app; CALL fold()');
like(hint(q{CALL erase('shared', '{n}', '1')}), qr/^Delete fewer entries.*xcopy/, 'an erasure');
is(health('shared'), 'ok', '... whose failure leaves room for appends');
like(hint(q{DO $$ DECLARE ids streamid[] := array(SELECT id FROM xrange('shared')
		WHERE fields->>'n' = '1');
	BEGIN FOR i IN 0 .. 199 LOOP
		PERFORM xdel('shared', ids[i * 1000 + 1 : i * 1000 + 1000]);
		COMMIT;
	END LOOP; END $$}), qr/tombstones.*xcopy/, 'deletions in slices');
$node->safe_psql('postgres', 'CALL fold()');
like(hint(q{SELECT xadd('shared', '{"n": 0}')}), qr/tombstones.*xcopy/, '... make appends fail');
like(health('shared'), qr/^critical\|memory full\|Appends fail.*xcopy/, '... as health says');
is(health('orders'), 'ok', '... but not those to a small stream');
sql(q{SELECT xcopy('shared', 'shared-new'); SELECT xdrop('shared')});
is(health('shared-new'), 'ok', 'a copy is healthy before its first append');
sql(q{SELECT xdrop('shared-new')});

# --- other large statements ---

sql(q{SELECT xgroup_declare('mail', 'g', '{"max_deliveries": 5, "dead_letter": "dead"}')});
repeat(45, q{PERFORM xadd_many('mail', array_fill('{"n": 1}'::streamfields, '{1000}')); COMMIT;
	PERFORM xnack('mail', 'g', 'FATAL',
		array(SELECT id FROM xreadgroup('mail', 'g', 'c', count => 1000)))});
like(hint("SELECT xredrive('mail', 'g')"), qr/^Call xredrive with a count/, 'a redrive');
is(sql("SELECT xredrive('mail', 'g', count => 1000)"), 1000, 'works in steps');

repeat(45, q{PERFORM xreclaim('mail', 'g', count => 1000)});
like(hint("SELECT xgroup_setid('mail', 'g', '0')"), qr/^Redrive or cancel the group's dead jobs/,
	'a rewind over those dead letters');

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

# The record of scattered cancellations can fill the memory, but not what consumers need.
sql(q{SELECT xdrop(stream) FROM streams});
$node->restart;    # releases their slots, which would take more
sql(q{SELECT xgroup_declare('wide', g::text) FROM generate_series(1, 8) g});
repeat(8, q{PERFORM xadd_many('wide', array_fill('{"n": 1}'::streamfields, '{5000}'))});
sql(q{
	SELECT FROM xreadgroup('wide', '1', 'c', count => 1);
	CREATE TABLE scattered AS SELECT n / 1000 AS part, array_agg(id) AS ids
	FROM (SELECT id, row_number() OVER () AS n FROM xrange('wide')) e WHERE n % 2 = 0 GROUP BY 1});
like(
	hint(q{
		SELECT format($$SELECT xcancel('wide', '%s', ids) FROM scattered WHERE part = %s$$, g, part)
		FROM generate_series(1, 8) g, scattered ORDER BY g, part \gexec}),
	qr/^Trim the streams that have the cancelled jobs/, 'cancellations are refused');
is(sql(q{SELECT xack('wide', '1', id) FROM xpending('wide', '1')}), 1, 'a job can still finish');
is(sql(q{SELECT xtrim('wide', 0)}), 40_000, 'a trim works');
is(sql(q{SELECT xcancel('wide', '1', xadd('wide', '{"n": 1}'))}), 1, 'and makes room');

done_testing();
