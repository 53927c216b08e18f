# Retention that spares unfinished jobs levels off: a limited stream holds its limit plus what is
# unfinished, with parked jobs, a slow group, eviction and restarts.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use RedisPort;
use StreamTest;
use Test::More;

my ($node, $port) = port_node('main',
	conf => "search_path = 'public, stream'\nmax_prepared_transactions = 1");

sub sql { return $node->safe_psql('postgres', "SET ROLE app; SET synchronous_commit = off; $_[0]") }

$node->safe_psql('postgres', 'GRANT CREATE ON SCHEMA public TO app');

# Every 500th job is parked by group g.
sql(q{
	CREATE SEQUENCE job;
	CREATE PROCEDURE produce(key text, commits int, jobs int) LANGUAGE plpgsql AS $$
	BEGIN
		FOR i IN 1 .. commits LOOP
			PERFORM xadd(key, fields('n', nextval('job'))) FROM generate_series(1, jobs);
			COMMIT;
		END LOOP;
	END $$;
	CREATE PROCEDURE finish(key text, grp text) LANGUAGE sql AS $$
		SELECT CASE WHEN grp = 'g' AND (fields->>'n')::int % 500 = 1
			THEN xnack(key, grp, 'FATAL', id) ELSE xack(key, grp, id) END
		FROM xreadgroup(key, grp, 'w', count => 0) $$});

for my $limit ('"maxlen": 300', '"maxbytes": 3000')
{
	sql(qq{SELECT xdrop('s'), setval('job', 1, false);
		SELECT xgroup_declare('s', 'g'), xgroup_declare('s', 'slow'), xdeclare('s', '{$limit}')});
	for my $round (1 .. 4)
	{
		sql(q{CALL produce('s', 4, 990); CALL finish('s', 'g'); CALL produce('s', 1, 1)});
		is(sql(q{SELECT lag >= 3961, xlen('s') - lag - pending < 600, missed
			FROM groups WHERE stream = 's' AND grp = 'slow'}), 't|t|0', "$limit: a slow group");
		sql(q{CALL finish('s', 'slow')});
		evict($node) if $round >= 2;
		$node->stop('immediate'), $node->start if $round == 3;

		# A crash makes the sequence skip.
		sql(qq{SELECT setval('job', 4000 * $round - 39)});

		# One append removes only a part of a large excess.
		sql(q{CALL produce('s', 39, 1)});
		is(sql(q{SELECT xlen('s') - parked < 500, parked, missed
			FROM groups WHERE stream = 's' AND grp = 'g'}), 't|' . 8 * $round . '|0',
			'... leaves the limit and the parked jobs when it has caught up');
	}
}

sql(q{CALL finish('s', 'g'); CALL finish('s', 'slow'); SELECT xdeclare('s', '{"maxage": "50ms"}')});
ok($node->poll_query_until('postgres', q{SELECT xlen('s') = 32}), 'maxage needs no append');
sql(q{SELECT xdiscard('s', 'g', array_agg(id))
	FROM (SELECT id FROM xrange('s') ORDER BY id OFFSET 1 LIMIT 20) parked});
ok($node->poll_query_until('postgres', q{SELECT xlen('s') = 12}), '... nor for discarded jobs');
is($node->safe_psql('postgres', 'SELECT count(*) FROM xcheck()'), 0, 'the stream is sound');

# --- runs of deletions behind pending jobs ---

# Job n has the id n-0.  Jobs 1 and 1550 are active.
sub renew
{
	sql(q{SELECT xdrop('r'); SELECT xgroup_declare('r', 'g', '{"retry": "1h"}');
		SELECT xadd('r', fields('n', n), n || '-0') FROM generate_series(1, 3000) n;
		SELECT xack('r', 'g', id) FROM xreadgroup('r', 'g', 'w', count => 0)
		WHERE id NOT IN ('1-0', '1550-0')});
	return;
}

sub crash
{
	ask($node, 'CREATE TABLE flushed(); DROP TABLE flushed');
	$node->stop('immediate');
	return $node->start;
}

sub kept
{
	return $node->safe_psql('postgres', q{
		SELECT range_agg(int4range(n, n, '[]')), count(*) = xlen('r'),
			(SELECT count(*) FROM xcheck('r')) FROM xrange('r'), CAST(fields->>'n' AS int) n});
}

my $trim = q{SELECT xtrim('r', minid => '2950')};
my $trimmed = '{[1,2),[1550,1551),[2950,3001)}|t|0';

renew();
evict($node);
sql($trim);
is(kept(), $trimmed, 'runs of evicted entries');
crash();
is(kept(), $trimmed, '... are replayed');
evict($node) for 1 .. 2;
crash();
is(kept(), $trimmed, '... and checkpointed');

renew();
my $open = session($node, "SET client_min_messages = warning; BEGIN; $trim");
evict($node);
sql(q{SELECT xgroup_create('r', 'late', '1620');
	SELECT xadd('r', fields('n', 3001), '3001-0', minid => '120', refs => 'DELREF')});
answer($open, 'COMMIT');
is(kept(), '{[1550,1551),[2950,3002)}|t|0', 'an eviction and a trim beside open runs');
is(sql(q{SELECT lag, missed FROM groups WHERE grp = 'late'}), '52|0', '... and a new group');

renew();
evict($node);
answer($open, "BEGIN; $trim; " . q{SELECT xgroup_setid('r', 'g', '1620');
	SELECT count(*) FROM xreadgroup('r', 'g', 'w', count => 5); COMMIT});
$open->quit;
is(sql(q{SELECT lag, missed FROM groups WHERE stream = 'r'}), '46|0', 'a read across own runs');

for my $evicted (0, 1)
{
	renew();
	evict($node) if $evicted;
	sql("BEGIN; $trim; PREPARE TRANSACTION 'runs'");
	crash();
	evict($node);
	sql(q{COMMIT PREPARED 'runs'});
	is(kept(), $trimmed, "prepared runs, evicted: $evicted");
}
crash();
is(kept(), $trimmed, '... are replayed');

# --- random histories against the rule ---

# A trim leaves the entries from its bound or the first undelivered job on, and the pending ones.
sql(q{
	CREATE FUNCTION ids() RETURNS streamid[] LANGUAGE sql
		AS $$ SELECT array(SELECT id FROM xrange('m')) $$;
	CREATE FUNCTION any_id() RETURNS streamid LANGUAGE sql
		AS $$ SELECT id FROM xrange('m') ORDER BY random() LIMIT 1 $$;
	CREATE PROCEDURE check_trim(bound streamid) LANGUAGE plpgsql AS $$
	DECLARE
		before streamid[] := ids();
		expected streamid[] := array(SELECT id FROM unnest(before) id
			WHERE id >= bound OR id > (SELECT min(last_delivered_id) FROM groups WHERE stream = 'm')
				OR id IN (SELECT p.id FROM unnest('{a,b}'::text[]) g,
					xpending('m', g, count => 100000) p));
		removed bigint := xtrim('m', minid => bound);
	BEGIN
		ASSERT ids() = expected, 'the entries differ';
		ASSERT removed = cardinality(before) - xlen('m'), 'the count differs';
		ASSERT xlen('m') = cardinality(expected), 'the length differs';
	END $$;
	CREATE PROCEDURE history(steps int) LANGUAGE plpgsql AS $$
	DECLARE
		g text;
	BEGIN
		FOR i IN 1 .. steps LOOP
			g := CASE WHEN random() < 0.5 THEN 'a' ELSE 'b' END;
			CASE floor(random() * 9)
			WHEN 0, 1 THEN
				PERFORM xadd('m', '{"n": 1}') FROM generate_series(1, (random() * 120)::int);
			WHEN 2, 3, 4 THEN
				PERFORM xack('m', g, id) FROM xreadgroup('m', g, 'w', count => 200)
				WHERE random() < 0.95;
			WHEN 5 THEN
				PERFORM xack('m', g, id) FROM xpending('m', g, count => 1000) WHERE random() < 0.2;
			WHEN 6 THEN
				PERFORM xdel('m', id) FROM any_id() id WHERE id IS NOT NULL;
			ELSE
				CALL check_trim(coalesce(any_id(), '0'));
			END CASE;
			CASE floor(random() * 8) WHEN 0 THEN ROLLBACK; WHEN 1, 2 THEN NULL;
			ELSE COMMIT; END CASE;
		END LOOP;
	END $$;
	SELECT xdeclare('m', '{"node_max_entries": 16}'), xgroup_declare('m', 'a', '{"retry": "1h"}'),
		xgroup_declare('m', 'b')});
random_seed();
for my $round (1 .. 6)
{
	my $seed = rand;
	my $state = q{SELECT ids(), xlen('m'), array_agg(lag ORDER BY grp), sum(missed),
		(SELECT count(*) FROM xcheck('m')) FROM groups WHERE stream = 'm'};

	sql("SET client_min_messages = warning; SELECT setseed($seed); CALL history(80);
		SET synchronous_commit = on; CALL produce('m', 1, 20)");
	my $before = ask($node, $state);
	crash() if $round % 3 == 0;
	evict($node) if $round % 2 == 1;
	ok(ask($node, $state) eq $before && $before =~ /\|0\|0$/, "random trims, round $round");
}

# --- an abandoned group ---

sql(q{SELECT xgroup_declare('left', 'gone', '{"target": "10ms"}'),
		xdeclare('left', '{"maxlen": 10}');
	CALL produce('left', 5, 100)});
ok($node->poll_query_until('postgres', q{SELECT status = 'critical' AND reason = 'no consumer'
	FROM health WHERE stream = 'left'}), 'an abandoned group shows in health');
is(sql(q{SELECT xlen('left')}), 500, '... and keeps its jobs');
sql(q{SELECT xgroup_destroy('left', 'gone'); CALL produce('left', 1, 1)});
cmp_ok(sql(q{SELECT xlen('left')}), '<=', 110, '... until it is destroyed');

# --- the option is stored ---

sql(q{SELECT xdeclare('o:limit', '{"maxlen": 5}'), xdeclare('o:named', '{"refs": "DELREF"}'),
	xdeclare('o:both', '{"maxlen": 5, "refs": "DELREF"}'),
	xdeclare('o:acked', '{"maxlen": 5, "refs": "ACKED"}')});
for my $step ('SELECT', 'CALL fold()',
	q{SELECT ximport(stream, xexport(stream), replace => true) FROM streams WHERE stream ~ '^o:'})
{
	$node->safe_psql('postgres', $step);
	$node->restart;
	is($node->safe_psql('postgres',
			q{SELECT array_agg(refs ORDER BY stream) FROM streams WHERE stream ~ '^o:'}),
		'{ACKED,DELREF,NULL,DELREF}', "refs survives a restart after $step");
}

# --- the port ---

my $redis = RedisPort->login($port);
for my $case (
	[ 'XTRIM p MAXLEN 2', 2, 10 ],
	[ 'XTRIM p MINID 9', 2, 10 ],
	[ 'XADD p MAXLEN 2 * n 0', 2, 11 ],
	[ 'XACKDEL p g IDS 1 1-0', 9, 10 ],
	[ 'XTRIM p MAXLEN 2 KEEPREF', 2, 2 ],
	[ 'XTRIM p MAXLEN 0', 0, 0 ],
	[ 'XDELEX p IDS 1 1-0', 9, 9 ])
{
	my ($command, @lengths) = @$case;

	for my $options ('{}', '{"retry": "1h"}')
	{
		sql(qq{SELECT xdrop('p'); SELECT xgroup_declare('p', 'g', '$options');
			SELECT xgroup_declare('p', 'h');
			SELECT xadd('p', fields('n', n), n || '-0') FROM generate_series(1, 10) n;
			SELECT FROM unnest('{g,h}'::text[]) g, xreadgroup('p', g, 'w', count => 1)});
		$redis->call(split ' ', $command);
		is(sql(q{SELECT xlen('p'), count(*) FROM xpending('p', 'h')}), shift(@lengths) . '|1',
			"$command, with the group options $options");
	}
}

done_testing();
