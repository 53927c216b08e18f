# order_key under a backlog: bounded work and memory, no starvation, and order within each key.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "stream.memory = 8MB\nsearch_path = 'public, stream'\n");

sub sql { return $node->safe_psql('postgres', shift) }
sub shown { return sql('SELECT ' . shift() . q{ FROM order_keys WHERE stream = 's' AND grp = 'g'}) }

my $read = q{SELECT string_agg(id::text, ' ') FROM xreadgroup('s', 'g', 'c')};

# Entries 1-0 to $count-0; $key is an expression in n.
sub backlog
{
	my ($count, $key, $stream) = @_;
	$stream //= 's';
	return sql(qq{
		SELECT xdrop('$stream'); TRUNCATE done;
		SELECT xgroup_create('$stream', 'g', mkstream => true, in_order => false);
		SELECT xgroup_declare('$stream', 'g', '{"order_key": "k"}');
		DO \$\$ BEGIN FOR i IN 1 .. $count BY 5000 LOOP
			PERFORM xadd('$stream', fields(CASE WHEN k IS NULL THEN 'x' ELSE 'k' END, concat(k)),
				n || '-0')
			FROM generate_series(i, least(i + 4999, $count)) n, LATERAL (SELECT $key) e(k);
			COMMIT;
		END LOOP; END \$\$;
		CALL fold()});
}

sub done_in_order
{
	my ($count, $name) = @_;
	return is(
		sql(q{SELECT count(*), count(DISTINCT id), count(*) FILTER (WHERE early AND k IS NOT NULL)
			FROM (SELECT *, id < lag(id) OVER (PARTITION BY k ORDER BY n) early FROM done) d}),
		"$count|$count|0", $name);
}

sql(q{
	CREATE TABLE done (n bigserial, id streamid, k text);
	-- Some reads are rolled back and some fail.
	CREATE PROCEDURE work(reads int DEFAULT 100000, size int DEFAULT 10) LANGUAGE plpgsql AS $$
	BEGIN
		FOR i IN 1 .. reads LOOP
			IF i % 7 = 0 THEN
				PERFORM xnack('s', 'g', 'FAIL', id) FROM xreadgroup('s', 'g', 'c', count => size);
			ELSE
				INSERT INTO done(id, k) SELECT id, fields->>'k'
				FROM xreadgroup('s', 'g', 'c', count => size) WHERE xack('s', 'g', id) = 1;
			END IF;
			EXIT WHEN NOT FOUND;
			IF i % 11 = 0 THEN ROLLBACK; ELSE COMMIT; END IF;
		END LOOP;
	END $$});

my $skewed = 'CASE WHEN n % 3 = 0 THEN 0 WHEN n % 10 > 0 THEN n % 500 END';
for my $key ('n % 5', $skewed)
{
	backlog(4000, $key);
	sql('CALL work(200); CALL fold()');
	$node->restart;
	sql('CALL work()');
	done_in_order(4000, "$key: done in order across a restart");
	cmp_ok(shown('examined'), '<', 6 * 4000, 'each entry is examined a few times');
	is(shown('index_bytes'), 0, 'the index is freed');
	is(sql(q{SELECT xtrim('s', maxlen => 0, refs => 'ACKED')}), 4000, 'all can be trimmed');
}

backlog(3000, 'n % 100');
my $out = split / /, sql("$read; $read");
my $examined = shown('examined');
is(sql($read) . shown('examined'), $examined, 'keys with a pending entry are not examined again');
sql(q{SELECT xgroup_delconsumer('s', 'g', 'c')});
is(scalar(split / /, sql($read)), $out, 'deleting their consumer frees them');

my $index_bytes = shown('index_bytes');
sql(q{SELECT xgroup_declare('s', 'g', '{"retry": "1 day"}')});
ok($index_bytes > 0 && shown('index_bytes') == $index_bytes, 'another option keeps the index');
is(sql($read), '', 'and the keys stay busy');
sql(q{SELECT xgroup_declare('s', 'g', '{"order_key": "other"}')});
is(shown('index_bytes'), 0, 'another key drops it');

backlog(50, '0');
sql("CALL work(5); $read; SELECT xnack('s', 'g', 'FAIL', '6-0'), xgroup_setid('s', 'g', '0')");
is(sql($read), '1-0', 'after a rewind, the oldest entry comes before the one that has failed');
is(sql($read), '', 'and holds the key');
is(sql("SELECT xack('s', 'g', '1-0'); BEGIN; SELECT xdel('s', '2-0'); $read; COMMIT"),
	"1\n1\n3-0", 'a read skips what its transaction has deleted');

my $producer = $node->background_psql('postgres');
$producer->query_safe(q{BEGIN; SELECT xadd('s', fields('k', 'late'), '60-0')});
sql(q{SELECT xadd('s', fields('k', 'early'), '61-0')});
is(sql($read), '61-0', 'the index passes an uncommitted entry');
$producer->query_safe('COMMIT');
$producer->quit;
is(sql($read), '60-0', 'and finds it after its commit');

backlog(1000, '0');
sql(q{SELECT xgroup_declare('s', 'g', '{"order_key": null, "max_deliveries": 5}');
	SELECT xnack('s', 'g', CASE WHEN id < '999-0' THEN 'FATAL' ELSE 'FAIL' END, id)
	FROM xreadgroup('s', 'g', 'c', count => 999)});
is(sql($read), '999-0 1000-0', 'a retry and a new entry are delivered while many await parking');
is(sql("$read;" x 9) =~ s/\s//gr, '', 'the next reads deliver none of those');
is(sql(q{SELECT parked FROM groups WHERE stream = 's'}), 998, 'but park them');

# One key is stuck, and every delivery of another key leaves a gap.
backlog(40_000, 'CASE WHEN n % 2 = 1 THEN -1 END');
sql(q{SELECT xreadgroup('s', 'g', 'stuck', count => 1); CALL work(size => 100)});
is(shown('throttled'), 't', 'gaps are limited');
sql(q{SELECT xnack('s', 'g', 'SILENT', '1-0', delay => '1h')});
like(sql(q{SELECT status, reason, detail FROM health WHERE stream = 's'}),
	qr/^critical\|throttled\|Too many jobs have been passed/, 'health says so');
my $done = sql('SELECT count(*) FROM done');
cmp_ok($done, '<', 17_000, 'to a part of the memory');
sql(q{SELECT xack('s', 'g', '1-0'); CALL work(1000)});
cmp_ok(sql('SELECT count(*) FROM done WHERE k IS NULL'), '>', $done, 'until the key moves again');

# 8 MB allow all groups together 8,192 keys that wait for a retry, and a quarter more.
backlog(12_000, 'n');
sql(q{SELECT xgroup_declare('s', g, '{"order_key": "k"}') FROM unnest('{second,small}'::text[]) g;
	CREATE PROCEDURE snooze(grp text, reads int) LANGUAGE plpgsql AS $$
	BEGIN
		FOR i IN 1 .. reads LOOP
			PERFORM xnack('s', grp, 'SILENT', array_agg(id), delay => '1h')
			FROM xreadgroup('s', grp, 'c', count => 100);
			COMMIT;
		END LOOP;
	END $$;
	CALL snooze('g', 120); CALL snooze('second', 120); CALL snooze('small', 2)});
is( sql(q{SELECT string_agg(concat_ws(' ', pending, throttled, reason), ', ' ORDER BY grp)
		FROM groups JOIN order_keys USING (stream, grp) JOIN health USING (stream, grp)
		WHERE stream = 's'}),
	'8200 t throttled, 1100 t throttled, 200 f falling behind',
	'the groups with the most waiting keys start no new jobs');
sql(q{SELECT xrun('s', 'g', array_agg(id)) FROM xpending('s', 'g'); CALL work(size => 500)});
done_in_order(12_000, 'but they start their retries, and then go on');

# A rewind makes them new jobs again.  An old snapshot keeps their keys from being freed.
backlog(9000, 'n');
my $old = $node->background_psql('postgres');
$old->query_safe('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
sql(q{CALL snooze('g', 90)});
is(shown('throttled'), 't', 'a group has too many waiting keys');
sql(q{SELECT xgroup_setid('s', 'g', '0'); CALL work(size => 500)});
done_in_order(9000, 'a rewind runs all of its jobs');
$old->quit;

backlog(110_001, q{rpad((n > 110000)::text, 100)}, 'hot');
is(sql('BEGIN;' . $read =~ s/'s'/'hot'/r . '; ROLLBACK'),
	'1-0 110001-0', 'a key behind a backlog larger than stream.memory is delivered');
sql(q{SELECT xdrop('s')});
$node->restart;
is(sql($read =~ s/'s'/'hot'/r), '1-0 110001-0', 'also after a restart');

# More groups use up the memory for long queues, and then most of the rest.
for my $groups (1, 2)
{
	backlog(6000, $skewed);
	sql(qq{SELECT xgroup_create('hot', 'g' || n, '100000', if_not_exists => true),
			xgroup_declare('hot', 'g' || n, '{"order_key": "k"}'),
			xgroup_setid('hot', 'g' || n, '105000')
		FROM generate_series(1, 22 * $groups) n;
		SELECT count(*) FROM generate_series(1, 22 * $groups) n, xreadgroup('hot', 'g' || n, 'c');
		BEGIN; SELECT count(*) FROM xreadgroup('s', 'g', 'c', count => 0); ROLLBACK});
	my $bytes = sql('SELECT sum(index_bytes) FROM order_keys');
	ok($bytes > 2**19 && $bytes <= 2**20, "indexes stay within their limit: $bytes bytes");
	sql('CALL work()');
	done_in_order(6000, 'order holds with a partial index');

	# Without room for one block per key, reads fall back to walking the backlog.
	cmp_ok(shown('examined'), '<', 10 * 6000, 'at a bounded cost') if $groups == 1;
}
is(sql('SELECT count(*) FROM xcheck()'), 0, 'the streams are consistent');
done_testing();
