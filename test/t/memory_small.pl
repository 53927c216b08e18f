# Streams, and backlogs of groups, that are larger than stream.memory.  Producers that
# are faster than the saving wait for it, and lose nothing.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "stream.memory = '16MB'\n");
$node->safe_psql('postgres', 'CREATE TABLE kept (stream text, id stream.streamid, v text)');

# Each transaction adds so many entries, and the same to a table.
my $add = sub {
	my ($stream, $n, $bytes) = @_;

	return "INSERT INTO kept SELECT '$stream', stream.xadd('$stream', stream.fields('v', v)), v
		FROM (SELECT n || repeat('v', $bytes) AS v FROM generate_series(1, $n) n OFFSET 0) x;\n";
};
my $differences = sub {
	my ($stream, $order) = @_;

	return $node->safe_psql('postgres', qq{
		SELECT count(*) FROM (SELECT id, v FROM kept WHERE stream = '$stream') k
		FULL JOIN (SELECT id, fields->>'v' AS v FROM stream.$order('$stream')) s USING (id, v)
		WHERE k.v IS NULL OR s.v IS NULL});
};

# Almost four times the memory, by two sessions at once.
my @sessions = map { background($node, $add->($_, 400, 1000) x 80) } 'a', 'b';
$_->() for @sessions;
is($node->safe_psql('postgres', q{SELECT count(*), sum(length(v)) > 60 * 1024 * 1024 FROM kept}), '64000|t', 'more than the memory was added');
is($node->safe_psql('postgres', q{SELECT stream.xlen('a'), stream.xlen('b')}), '32000|32000', 'the lengths are right');
for my $order ('xrange', 'xrevrange')
{
	is($differences->($_, $order), 0, "$order reads all of \"$_\"") for 'a', 'b';
}
is($node->safe_psql('postgres', q{
	SELECT bool_and(n = stream.xlen('a') - (SELECT count(*) FROM kept k WHERE k.stream = 'a' AND k.id < i))
	FROM (SELECT id AS i, (SELECT count(fields) FROM stream.xrange('a', id::text::stream.streampos)) AS n
		FROM (SELECT id FROM kept WHERE stream = 'a' ORDER BY hashtext(id::text) LIMIT 10) x OFFSET 0) y}), 't', 'parts of it, too');

# What is removed there is gone.
$node->safe_psql('postgres', q{
	WITH old AS (SELECT id FROM kept WHERE stream = 'a' AND hashtext(id::text) % 5 = 0),
		gone AS (DELETE FROM kept WHERE stream = 'a' AND id IN (SELECT id FROM old))
	SELECT count(stream.xdel('a', id)) FROM old});
is($differences->('a', 'xrange'), 0, 'deletions');
$node->safe_psql('postgres', q{
	SELECT stream.xtrim('b', 10000);
	DELETE FROM kept WHERE stream = 'b' AND id < (SELECT min(id) FROM stream.xrange('b'))});
is($node->safe_psql('postgres', q{SELECT count(*), stream.xlen('b') FROM kept WHERE stream = 'b'}), '10000|10000', 'a trim');
is($differences->('b', 'xrevrange'), 0, 'and what it leaves');
is($node->safe_psql('postgres', q{SELECT count(*) FROM stream.streams s WHERE s.first_id = (SELECT min(id) FROM kept k WHERE k.stream = s.stream::text)}), 2, 'the view tells the first ids');
my $state = logical_state($node);
$node->restart;
is(logical_state($node), $state, 'a restart changes nothing');
$node->stop('immediate');
$node->start;
is(logical_state($node), $state, 'nor does a crash');

# An old entry is claimed by a group that never had it.
is($node->safe_psql('postgres', q{
	SELECT stream.xgroup_create('a', 'late', '$');
	SELECT (c).id = (x).id AND (c).fields::text = (x).fields::text
	FROM stream.xrange('a', count => 1) x, LATERAL stream.xclaim('a', 'late', 'c', '0', ARRAY[(x).id], force => true) c}), "t\nt", 'a claim');

# A backlog larger than the memory.  Three consumers work it off, one of which gives back what it read.
$node->safe_psql('postgres', q{
	SELECT stream.xgroup_create('c', 'g', mkstream => true), stream.xgroup_create('c', 'h', in_order => false);
	CREATE TABLE worked (grp text, id stream.streamid, v text);
	CREATE PROCEDURE work(g text, consumer text, fails bool) LANGUAGE plpgsql AS $$
	DECLARE
		n bigint;
	BEGIN
		LOOP
			WITH given AS MATERIALIZED (SELECT id, fields->>'v' AS v FROM stream.xreadgroup('c', g, consumer, count => 1 + (random() * 300)::int)),
				kept AS (INSERT INTO worked SELECT g, id, v FROM given RETURNING id)
			SELECT stream.xack('c', g, array_agg(id)) INTO n FROM kept;
			EXIT WHEN n IS NULL OR n = 0;
			IF fails AND random() < 0.3 THEN ROLLBACK; ELSE COMMIT; END IF;
		END LOOP;
	END $$});
$node->safe_psql('postgres', $add->('c', 400, 1000) x 70);
is($node->safe_psql('postgres', q{SELECT grp, lag, oldest_undelivered = (SELECT min(id) FROM kept WHERE stream = 'c') FROM stream.groups WHERE stream = 'c'}),
	"g|28000|t\nh|28000|t", 'the groups know what they have to deliver');
$node->stop('immediate');
$node->start;
my $worked = sub {
	my ($group, $what) = @_;

	is($node->safe_psql('postgres', qq{
		SELECT count(*), count(DISTINCT id), (SELECT count(*) FROM worked w JOIN kept k USING (id, v) WHERE grp = '$group' AND stream = 'c')
		FROM worked WHERE grp = '$group'}), '28000|28000|28000', "$what: each entry once");
};
for my $group ('g', 'h')
{
	my @consumers = map { background($node, "CALL work('$group', 'c$_', $_ = 1)") } 1 .. 3;
	$_->() for @consumers;
	# the last of them may have given back what the others would have taken
	$node->safe_psql('postgres', "CALL work('$group', 'last', false)");
	$worked->($group, $group eq 'g' ? 'in order' : 'in any order');
}
is($node->safe_psql('postgres', q{SELECT lag, pending, entries_read FROM stream.xinfo_groups('c')}), "0|0|28000\n0|0|28000", 'nothing is left to deliver');
is($node->safe_psql('postgres', 'SELECT count(*) FROM stream.xcheck()'), 0, 'and all is sound');

# A new group from somewhere in the middle, and one that is set back.
for my $statement ("stream.xgroup_create('c', 'new', id::text::stream.streampos)", "stream.xgroup_setid('c', 'g', id::text::stream.streampos)")
{
	my ($group) = $statement =~ /, '(\w+)'/;

	$node->safe_psql('postgres', "SELECT $statement FROM (SELECT id FROM kept WHERE stream = 'c' ORDER BY id OFFSET 9999 LIMIT 1) k");
	$node->restart;
	is($node->safe_psql('postgres', "SELECT lag FROM stream.groups WHERE stream = 'c' AND grp = '$group'"), 18000, "$group: its lag");
	is($node->safe_psql('postgres', qq{
		SELECT count(*), min(id) = (SELECT id FROM kept WHERE stream = 'c' ORDER BY id OFFSET 10000 LIMIT 1)
		FROM stream.xreadgroup('c', '$group', 'c', count => 100000, noack => true)}), '18000|t', "$group: and what it gets");
}

# What comes after an id that is reserved cannot be saved.  So adding fails in the end, and goes on
# when the transaction that has the id has ended.
my $holder = $node->background_psql('postgres');
$holder->query_safe(q{BEGIN; SELECT stream.xadd('held', '{"v":"first"}')});
my ($status, undef, $err) = $node->psql('postgres', $add->('held', 400, 1000) x 60, extra_params => [ '-v', 'VERBOSITY=verbose' ], on_error_stop => 1);
like($err, qr/ERROR:  53200/, 'while a transaction stays open, the memory fills');
is($node->safe_psql('postgres', q{SELECT stream.xlen('c')}), 28000, 'other streams can be read');
$holder->query_safe(q{SELECT stream.xadd('other', '{"v":"more"}')});
$holder->query_safe('COMMIT');
$holder->quit;
$node->safe_psql('postgres', q{INSERT INTO kept SELECT 'held', id, 'first' FROM stream.xrange('held', count => 1); CALL stream.fold()});
$node->safe_psql('postgres', $add->('held', 400, 1000) x 10);
is($differences->('held', 'xrange'), 0, 'then there is room again, and nothing is lost');

# A refused entry does not count towards the size of later transactions, or the rest of its own.
for my $end ('NULL', 'COMMIT')
{
	is($node->psql('postgres', qq{
		DO \$\$
		BEGIN
			FOR i IN 1..10 LOOP
				BEGIN
					PERFORM stream.xadd('huge', '*', 'v', repeat('v', n * 2000000)) FROM unnest('{1,1,1,10}'::int[]) n;
					RAISE 'it was accepted';
				EXCEPTION WHEN out_of_memory THEN
				END;
				$end;
			END LOOP;
			PERFORM stream.xadd('huge', '*', 'v', repeat('v', 2000000));
		END \$\$}), 0, "an entry fits after others were refused ($end)");
}

done_testing();
