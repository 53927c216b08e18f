# A read sees exactly what its snapshot sees, and does not pay for the commits since.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use OldSnapshots;
use StreamTest;
use Test::More;

my $node = snapshot_node('8MB');
my $app = session($node, 'SET ROLE app');

sub producer
{
	my ($key) = @_;

	return session($node, "SET ROLE app; BEGIN; SELECT add('$key', 1, 0)");
}

# --- steps and rows ---

ask($node, q{
	CREATE FOREIGN TABLE prices(id streamid, v int) SERVER stream;
	GRANT SELECT ON prices TO app});
$app->query_safe(q{
	SELECT xqueue('prices', 'any'), xgroup_create('prices', 'g', '0');
	SELECT xqueue('prices', 'plain'), xqueue('prices', 'fair', '{"fair_key": "v"}');
	CALL commits('prices', 20)});
my %reads = (
	'the latest entry' => q{SELECT fields->>'v' FROM xrevrange('prices', count => 1)},
	'a scan' => q{SELECT count(fields) FROM xrange('prices')},
	map { ("a $_ queue's read" => "SELECT count(*) FROM xconsume('prices', '$_', 'c', 100)") }
	  qw(plain fair));
my %readers = map { $_ => snapshot($node) } keys %reads;    # each has its own cache of rows
my $old = snapshot($node);

$app->query_safe(q{CALL commits('prices', 3000)});
sees($old, 'prices', 20, 'reads take few steps after 3,000 commits');
is( tried($old, q{SELECT sum(v) FROM kept k,
		LATERAL (SELECT v FROM prices WHERE id <= k.id ORDER BY id DESC LIMIT 1) price}),
	210, 'so does a join');
is(tried($old, 'SELECT sum(lag) FROM groups; SELECT count(*) > 0 FROM health'),
	"80\nt", 'and monitoring');
is( tried($old, q{
		SELECT count(*) FROM add('prices', 2, 0);
		SELECT xlen('prices'), wrong('prices');
		SELECT count(*) FROM xconsume('prices', 'g', 'c', 100);
		SELECT count(*) FROM xreadgroup('prices', 'any', 'c', count => 100);
		SELECT sum(xack('prices', 'any', id)) FROM kept}),
	"1\n22|\n20\n22\n22", 'own entries above the unseen ones are read, and delivered out of order');

ask($node, 'SET stream.test_rows = plain; CALL fold()');    # so that each node is a row
evict($node);
for my $read (sort keys %reads)
{
	my $fetched = q{SELECT idx_tup_fetch FROM pg_stat_xact_all_tables WHERE relname = 'shelf'};
	my ($before, $result, $after) =
	  split /\n/, $readers{$read}->query_safe("$fetched; $reads{$read}; $fetched; COMMIT");

	is($result, 20, "$read is right after an eviction");
	cmp_ok($after - $before, '<', 15, 'and does not fetch the 30 newer segment rows');
}
sees($old, 'prices', 20, 'counts are right too');
for my $group (qw(plain fair))
{
	is($app->query_safe("SELECT count(*) FROM xconsume('prices', '$group', 'c', 5000)"),
		3000, "the $group queue has skipped nothing");
}
$_->quit for $old, values %readers;

# --- producers that overlap the snapshot ---

$app->query_safe(q{CALL commits('mixed', 3)});
my ($slow, $prepared) = map { producer('mixed') } 1, 2;

$prepared->query_safe(q{PREPARE TRANSACTION 'below'});
$app->query_safe(q{CALL commits('mixed', 2)});
$prepared->query_safe(q{BEGIN; SELECT add('mixed', 1, 0); PREPARE TRANSACTION 'above'});
$old = snapshot($node);
$app->query_safe(q{CALL commits('mixed', 300)});
sees($old, 'mixed', 5, 'beside open and prepared producers');
$app->query_safe(q{COMMIT PREPARED 'below'; CALL commits('mixed', 300)});
my $later = snapshot($node);

for (1 .. 220)
{
	$_->query_safe(q{SELECT add('mixed', 1, 0)}) for $slow, $app;
}
my $interleaved = snapshot($node);

$slow->query_safe('COMMIT');
$app->query_safe(q{COMMIT PREPARED 'above'; CALL commits('mixed', 300)});
sees($old, 'mixed', 5, 'their commits hide no entry above theirs');
sees($later, 'mixed', 606, 'nor from a snapshot that sees one of them');
is(tried($interleaved, q{SELECT xlen('mixed')}),
	'P0001', 'runs between visible entries are walked');
$interleaved->query_safe('RESET stream.test_point; SAVEPOINT s');
sees($interleaved, 'mixed', 826, 'and left out');
$_->quit for $old, $later, $interleaved, $slow, $prepared;

# --- large transactions ---

$app->query_safe(q{CALL commits('large', 3)});
my $large = producer('large');

$app->query_safe(q{CALL commits('large', 2)});
$old = snapshot($node);
$large->query_safe(q{SELECT add('large', 1200, 10000); COMMIT});
is(ask($node, q{SELECT nodes FROM streams WHERE stream = 'large'}), 0, 'a transaction was large');
$later = snapshot($node);
$app->query_safe(q{CALL commits('large', 300)});
sees($old, 'large', 5, 'its entries are hidden from an older snapshot');
sees($later, 'large', 1206, 'but not from a newer one');
$_->quit for $old, $later, $large;

# --- ids that are used twice ---

my $lower = q{
	WITH gone AS (DELETE FROM kept WHERE key = 'reused' AND n > 2 RETURNING id)
	SELECT xdel('reused', array_agg(id)) FROM gone;
	SELECT xsetid('reused', '2-0', max_deleted_id => '0-1')};

$app->query_safe(q{SELECT add_at('reused', 1, 2)});
$old = snapshot($node);
$app->query_safe(q{SELECT xdel('reused', xadd('reused', fields('v', 0), '9000000000000-0'))});
$later = snapshot($node);
$app->query_safe(qq{$lower; SELECT add_at('reused', 12, 13); $lower;
	SELECT add_at('reused', 10, 12, 20)});
sees($old, 'reused', 2, 'unseen runs overlap after xsetid');
sees($later, 'reused', 2, "also below the snapshot's last id");
$later->quit;
$later = snapshot($node);
$app->query_safe(q{CALL commits('reused', 300)});
sees($later, 'reused', 5, 'the former last id does not slow later snapshots');
$_->quit for $old, $later;

# --- the ring's 65,536 slots wrap ---

$app->query_safe(q{CALL commits('wrapped', 100)});
my $forgotten = snapshot($node);

$app->query_safe(q{CALL commits('wrapped', 100)});
my $other_streams = q{DO $$ BEGIN FOR i IN 1..400 LOOP
	PERFORM xadd('other' || n, '{"v": 1}', maxlen => 1) FROM generate_series(1, 100) n;
	COMMIT; END LOOP; END $$};

$app->query_safe($other_streams);
$old = snapshot($node);
$app->query_safe(qq{CALL commits('wrapped', 300); $other_streams;
	CALL commits('wrapped', 1000); CALL commits('mixed', 300)});
sees($old, 'wrapped', 200, 'shortcuts lead to overwritten slots');
sees($old, 'mixed', 1348, "a quiet stream's slots were all overwritten");
is(tried($forgotten, q{SELECT xlen('wrapped')}), 100, 'a snapshot that needs one rebuilds');
is(tried($forgotten, q{SELECT xtail('wrapped')}), 72000, 'unless it asks about the present');
$_->quit for $old, $forgotten, $app;

done_testing();
