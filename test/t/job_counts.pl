# stream.groups, stream.queues and xjobs agree after every step of a random workload: for the
# transaction that runs it, for another session, and under an old snapshot.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;

my $node = stream_node('job_counts',
	conf => "search_path = 'public, stream'\nclient_min_messages = error\n");
my $seed = random_seed();
my $rounds = $ENV{ROUNDS} || 4;

srand($seed);
$node->safe_psql('postgres', <<'SQL');
CREATE FUNCTION upto(n int) RETURNS int RETURN 1 + floor(random() * n);
CREATE FUNCTION pick(VARIADIC choices text[]) RETURNS text
	RETURN choices[upto(cardinality(choices))];
CREATE FUNCTION some_ids() RETURNS streamid[] RETURN ARRAY(
	SELECT id FROM (SELECT id FROM xpending('s', 'g')
		UNION SELECT id FROM xrevrange('s', count => 5) ORDER BY 1) ids
	ORDER BY random() LIMIT upto(3));

-- Nothing comes due by itself: entries time out only through xclaim's idle.
CREATE FUNCTION random_call() RETURNS text RETURN pick(
	$$xadd('s', fields('key', upto(6)), '1-*') FROM generate_series(1, upto(8))$$,
	$$xadd('s', fields('key', upto(6)), '1-*') FROM generate_series(1, upto(8))$$,
	$$xreadgroup('s', 'g', pick('a', 'b'), count => upto(6))$$,
	$$xreadgroup('s', 'g', pick('a', 'b'), count => upto(6))$$,
	$$xreadgroup('s', 'g', 'a', count => upto(3), noack => random() < 0.3, claim => '0')$$,
	$$xreadgroup('s', 'g', 'a', '0', count => upto(3))$$,
	$$count(*) FROM xconsume('s', 'g', 'b', upto(4))$$,
	$$xack('s', 'g', some_ids())$$,
	$$xextend('s', 'g', 'a', some_ids())$$,
	$$xnack('s', 'g', pick('FAIL', 'FAIL', 'SILENT', 'FATAL'), some_ids(),
		force => random() < 0.2, delay => pick(NULL, NULL, '0', '1h')::interval)$$,
	$$xnack('s', 'g', 'FAIL', some_ids())$$,
	$$xclaim('s', 'g', 'b', '0', some_ids(), force => random() < 0.3, idle => '2h')$$,
	$$xautoclaim('s', 'g', 'a', '0', count => upto(2))$$,
	$$xreclaim('s', 'g', '0', count => upto(3))$$,
	$$xredrive('s', 'g', count => upto(3))$$,
	$$xdelex('s', some_ids(), pick('KEEPREF', 'DELREF'))$$,
	$$xtrim('s', 5 + upto(20), refs => pick('KEEPREF', 'DELREF', 'ACKED'))$$,
	pick(
		$$xgroup_setid('s', 'g', coalesce((some_ids())[1], '0-0')::text::streampos)$$,
		$$xgroup_delconsumer('s', 'g', 'a', random() < 0.5)$$,
		$$xgroup_declare('s', 'g', jsonb_build_object('paused', random() < 0.2))$$,
		$$xgroup_declare('s', 'g',
			jsonb_build_object('retry', pick('0', '1h')::interval,
			'backoff', pick('{}', '{0,1h}')::interval[], 'max_deliveries', pick('0', '3')::int,
			'dead_letter', pick('', 'dlq'), 'order_key', pick('', 'key')))$$));

CREATE FUNCTION step() RETURNS text LANGUAGE plpgsql AS $$
DECLARE
	call text = random_call();
BEGIN
	EXECUTE 'SELECT ' || call;
	IF random() < 0.2 THEN
		RAISE 'undo';
	END IF;
	RETURN call;
EXCEPTION WHEN raise_exception THEN
	RETURN call || ' -- rolled back';
END $$;

-- The counts include the pending jobs that are newer than the snapshot, but xjobs leaves them out.
CREATE VIEW listed AS
	SELECT state FROM xjobs('s', 'g', count => NULL)
	UNION ALL
	SELECT j.state FROM xpending('s', 'g') p, xjob('s', p.id) j
	WHERE p.id = ANY (current_setting('test.committed', true)::streamid[])
		AND p.id <> ALL (current_setting('test.seen', true)::streamid[]);

-- The jobs in each state by every account.  A job that is pending and undelivered counts once.
CREATE VIEW accounts AS
	SELECT ARRAY[q.waiting, q.active, q.retrying, q.dead] AS queues,
		(SELECT ARRAY[count(*) FILTER (WHERE state = 'waiting'),
				count(*) FILTER (WHERE state = 'active'),
				count(*) FILTER (WHERE state = 'retrying'), count(*) FILTER (WHERE state = 'dead')]
			FROM listed) AS jobs,
		g.failing, g.parked + dead_letter_count('s', 'g') AS dead,
		g.lag + g.pending - (q.waiting + q.active + q.retrying + q.delayed + g.parked)
			AS counted_twice,
		least(g.lag, g.pending) AS overlap_max
	FROM queues q JOIN groups g USING (stream, grp) WHERE stream = 's';

CREATE FUNCTION verdict() RETURNS text RETURN (
	SELECT CASE WHEN queues = jobs AND failing = jobs[3] AND dead = jobs[4]
			AND counted_twice BETWEEN 0 AND overlap_max
		THEN 'agree ' || array_to_string(jobs, ' ') ELSE to_json(a)::text END
	FROM accounts a);
SQL

my %session = map { $_ => $node->background_psql('postgres') } qw(worker other snapshot);
my @seen = (0) x 4;

sub ask
{
	my ($name, $sql) = @_;

	return scalar $session{$name}->query_safe($sql);
}

# Returns the history up to the first disagreement, or nothing.
sub run_round
{
	my @history;
	my $open = 0;

	ask('worker', q{SELECT xdrop('s'), xdrop('dlq'); SELECT xdeclare('dlq');
		SELECT xgroup_create('s', 'g', mkstream => true);} . 'SELECT setseed(' . rand() . ')');
	for my $step (1 .. 100)
	{
		my $sql = 'SELECT step()';

		if (rand() < 0.25)
		{
			$sql = !$open ? 'BEGIN' : rand() < 0.5 ? 'COMMIT' : 'ROLLBACK';
			$open = !$open;
		}
		ask('snapshot', q{BEGIN ISOLATION LEVEL REPEATABLE READ;
			SELECT set_config('test.seen', ARRAY(SELECT id FROM xrange('s'))::text, false)})
		  if $step % 20 == 1;
		push @history, ask('worker', $sql) || $sql;
		my $committed = ask('other', q{SELECT ARRAY(SELECT id FROM xrange('s'))});

		ask('snapshot', "SET test.committed = '$committed'");
		for my $name (sort keys %session)
		{
			my $verdict = ask($name, 'SELECT verdict()');
			my ($word, @counts) = split(' ', $verdict);

			return (@history, "$name: $verdict") unless $word eq 'agree';
			$seen[$_] ||= $counts[$_] for 0 .. 3;
		}
		ask('snapshot', 'COMMIT') if $step % 20 == 0;
	}
	ask('worker', 'ROLLBACK') if $open;
	return;
}

my @history;

for (1 .. $rounds)
{
	last if @history = run_round();
}
ok(!@history, "the views agree, seed $seed") or diag(join("\n", @history));
is(scalar(grep { $_ } @seen), 4, 'jobs were in every state');
$_->quit for values %session;

done_testing();
