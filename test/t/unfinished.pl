# Retention that spares unfinished jobs levels off: a limited stream holds its limit plus what is
# unfinished, with parked jobs, a slow group, eviction and restarts.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use RedisPort;
use StreamTest;
use Test::More;

my ($node, $port) = port_node('main', conf => "search_path = 'public, stream'");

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
