# Two workers of a handler are killed at random moments.  Each sound job is done once, at attempt 1.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;

my $kills = $ENV{ROUNDS} || 4;

random_seed();
my $node = stream_node('main', conf => "search_path = 'public, stream'\nlog_min_messages = error");

sub sql { my ($text) = @_; return $node->safe_psql('postgres', $text) }

sql(<<'SQL');
CREATE ROLE app LOGIN;
GRANT CREATE ON SCHEMA public TO app;
GRANT INSERT ON streams TO app;
GRANT EXECUTE ON FUNCTION xhandle TO app;
SET ROLE app;
CREATE TABLE added(queue text, n serial, kind text);
CREATE TABLE done(queue text, n int, attempt bigint, pid int);
CREATE TABLE parent(n int PRIMARY KEY);
CREATE TABLE child(n int REFERENCES parent INITIALLY DEFERRED);
CREATE FUNCTION one(job job) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
	INSERT INTO done VALUES (job.stream, (job.fields->>'n')::int, job.attempt, pg_backend_pid());
	CASE job.fields->>'kind'
		WHEN 'flaky' THEN IF job.attempt = 1 THEN RAISE 'not yet'; END IF;
		WHEN 'hopeless' THEN RAISE 'never';
		WHEN 'deferred' THEN INSERT INTO child VALUES (1);
		WHEN 'slow' THEN PERFORM count(*) FROM generate_series(1, 8000);
		ELSE
	END CASE;
END $$;
CREATE FUNCTION many(jobs job[]) RETURNS void LANGUAGE sql AS 'SELECT one(j) FROM unnest(jobs) j';
CREATE PROCEDURE add(key text) LANGUAGE sql AS $$
	WITH a AS (
		INSERT INTO added(queue, kind)
		SELECT key, CASE WHEN r < 0.002 THEN 'hopeless' WHEN r < 0.004 THEN 'deferred'
			WHEN r < 0.02 THEN 'flaky' WHEN r < 0.2 THEN 'slow' ELSE 'sound' END
		FROM (SELECT random() AS r FROM generate_series(1, 1500)) s RETURNING n, kind)
	SELECT count(xadd(key, fields('n', n, 'kind', kind))) FROM a $$;
SQL

for my $key (qw(one many))
{
	my $backlog = "SELECT waiting + active + retrying FROM queues WHERE stream = '$key'";
	my $done = "SELECT count(*) FROM done WHERE queue = '$key'";

	sql(qq{SET ROLE app;
		SELECT xgroup_declare('$key', 'g', '{"max_deliveries": 2, "backoff": ["10ms"]}');
		SELECT xhandle('$key', 'g', '$key', '{"workers": 2, "batch": 100}')});

	# The handler gets past a kill before the next, since a job that is hit twice is dead.
	for (1 .. $kills)
	{
		my $target = sql($done) + 400 + int(rand(400));

		wait_for {
			sql("SELECT setseed(@{[ rand() ]}); CALL add('$key')") if sql($backlog) < 1000;
			my @pids = split /\n/, sql(
				"SELECT pid FROM pg_stat_activity WHERE backend_type = 'stream handler'
				AND state = 'active' AND ($done) >= $target");

			@pids == 2 && kill_process($node, $pids[ rand(2) ]);
		} 'two busy workers';
	}
	wait_for { sql($backlog) == 0 } 'the queue to drain';

	is( sql(qq{
			SELECT n, kind, array_agg(attempt) FROM added LEFT JOIN done USING (queue, n)
			WHERE queue = '$key' GROUP BY n, kind HAVING array_agg(attempt) <> CASE
				WHEN kind IN ('hopeless', 'deferred') THEN '{NULL}'::bigint[]
				WHEN kind = 'flaky' THEN '{2}' ELSE '{1}' END
			LIMIT 10}),
		'', "$key: each job is done once, and only failures count as attempts");
	is( sql(qq{
			SELECT fields->>'n', CASE WHEN error ~ '^never' THEN 'hopeless'
				WHEN error ~ 'child_n_fkey' THEN 'deferred' ELSE error END
			FROM xjobs_range('$key', 'g', 'dead') ORDER BY id}),
		sql(qq{SELECT n, kind FROM added WHERE queue = '$key' AND kind IN ('hopeless', 'deferred')
			ORDER BY n}),
		"$key: the others are dead, with their own errors");
}
is(sql('SELECT * FROM xcheck()'), '', 'the streams are sound');

done_testing();
