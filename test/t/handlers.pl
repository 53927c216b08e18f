# Handlers beside failing, hanging and crashing jobs: every sound job is done once, at attempt 1.
use strict;
use warnings FATAL => 'all';

use IPC::Run ();
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "deadlock_timeout = '50ms'");

sub sql { my ($text) = @_; return $node->safe_psql('postgres', "SET ROLE app; $text") }
sub root { my ($text) = @_; return $node->safe_psql('postgres', $text) }

sub until_true
{
	my ($query) = @_;
	return wait_for { (eval { root($query) } // '') eq 't' } $query, 50;
}

sub drained
{
	my ($key) = @_;
	return until_true(
		"SELECT waiting + active + retrying + delayed = 0 FROM stream.queues
		WHERE stream = '$key'");
}

# Jobs 1 to $n.  $kind is an expression of n.
sub add
{
	my ($key, $n, $kind) = @_;
	return sql(
		qq{SELECT count(stream.xadd('$key', stream.fields('n', n, 'k', n % 3, 'kind', $kind)))
		FROM generate_series(1, $n) n});
}

sub done
{
	my ($key) = @_;
	return root("SELECT count(*), count(DISTINCT n), max(attempt) FROM done WHERE queue = '$key'");
}

sub dead
{
	my ($key) = @_;
	return root(
		qq{SELECT fields->>'kind', split_part(error, E'\\n', 1), count(*)
		FROM stream.xjobs_range('$key', 'g', 'dead') GROUP BY 1, 2 ORDER BY 1, 2});
}

my $PROCESSES = q{FROM pg_stat_activity WHERE backend_type = 'stream handler'};

root(
	q{CREATE ROLE app LOGIN;
	GRANT CREATE ON DATABASE postgres TO app;
	GRANT CREATE ON SCHEMA public TO app;
	GRANT INSERT ON stream.streams TO app;
	GRANT EXECUTE ON FUNCTION stream.xhandle TO app});
sql(<<'SQL');
CREATE TABLE done(queue text, n int, attempt bigint, k int, place serial);
CREATE TABLE parent(n int PRIMARY KEY);
CREATE TABLE child(n int REFERENCES parent DEFERRABLE INITIALLY DEFERRED);
CREATE TABLE total(queue text PRIMARY KEY, jobs bigint);
CREATE TABLE wake(at timestamptz);
CREATE FUNCTION one(job stream.job) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
	INSERT INTO done
	VALUES (job.stream, (job.fields->>'n')::int, job.attempt, (job.fields->>'k')::int);
	CASE job.fields->>'kind'
		WHEN 'error' THEN RAISE 'no such customer';
		WHEN 'flaky' THEN IF job.attempt = 1 THEN RAISE 'not yet'; END IF;
		WHEN 'fatal' THEN PERFORM stream.fatal('hopeless');
		WHEN 'deferred' THEN INSERT INTO child VALUES (1);
		WHEN 'snooze' THEN IF NOT EXISTS (TABLE wake) THEN PERFORM stream.snooze('50ms'); END IF;
		WHEN 'hang' THEN SET application_name = 'hung'; LOOP END LOOP;
		WHEN 'temp' THEN CREATE TEMP TABLE scratch() ON COMMIT DROP;
		WHEN 'locks' THEN
			PERFORM pg_advisory_xact_lock(7, (job.fields->>'k')::int);
			PERFORM count(*) FROM generate_series(1, 15000);
			PERFORM pg_advisory_xact_lock(7, ((job.fields->>'k')::int + 1) % 3);
		WHEN 'setting' THEN
			ASSERT current_setting('work_mem') <> '77kB';
			SET work_mem = '77kB';
		ELSE
	END CASE;
END $$;
CREATE FUNCTION many(jobs stream.job[]) RETURNS void LANGUAGE sql AS $$
	SELECT one(j) FROM unnest(jobs) j $$;
CREATE FUNCTION roll_up(jobs stream.job[]) RETURNS void LANGUAGE sql AS $$
	INSERT INTO total AS t VALUES (jobs[1].stream, cardinality(jobs))
	ON CONFLICT (queue) DO UPDATE SET jobs = t.jobs + excluded.jobs $$;
SQL

# --- outcomes ---

my $mixed = q{CASE n % 500 WHEN 11 THEN 'error' WHEN 12 THEN 'fatal' WHEN 140 THEN 'deferred'
	WHEN 270 THEN 'snooze' WHEN 300 THEN 'setting' ELSE 'sound' END};
my $policy = q{'{"max_deliveries": 2, "backoff": ["10ms"]}'};
my $errors = <<'TEXT' =~ s/\n\z//r;
deferred|insert or update on table "child" violates foreign key constraint "child_n_fkey"|4
error|no such customer|4
fatal|hopeless|4
TEXT

for my $function (qw(one many))
{
	sql(qq{TRUNCATE wake; SELECT stream.xgroup_declare('$function', 'g', $policy);
		SELECT stream.xhandle('$function', 'g', '$function', '{"workers": 2}')});
	add($function, 2000, $function eq 'one' ? $mixed : $mixed =~ s/'setting'/'sound'/r);
	until_true("SELECT count(*) = 1984 FROM done WHERE queue = '$function'");
	sql('INSERT INTO wake VALUES (now())');
	drained($function);
	is(done($function), '1988|1988|1', "$function: sound and snoozed jobs are done at attempt 1");
	is(dead($function), $errors, "$function: dead jobs have their own errors");
}

sql("SELECT stream.xgroup_declare('call', 'g', '{\"max_deliveries\": 1}')");
add('call', 2000, $mixed);
is(sql(q{SET client_min_messages = error;
		CALL stream.work('call', 'g', 'one', '{"batch": 100}', idle => '10ms')}),
	'1988|12', 'work() counts its jobs');
is(dead('call'), $errors, 'and has the same outcomes');
is(sqlstate($node, q{BEGIN; CALL stream.work('call', 'g', 'one')}), '25001', 'it must commit');

# After the catch, the handler returns, raises another error, or asks for the opposite.
sql(<<'SQL');
CREATE FUNCTION catch(kind text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
	IF kind ~ 'snooze' THEN PERFORM stream.snooze('1h'); END IF;
	IF kind ~ 'fatal' THEN PERFORM stream.fatal('hopeless'); END IF;
EXCEPTION WHEN OTHERS THEN
	IF kind ~ 'wrapped' THEN RAISE 'wrapped: %', SQLERRM; END IF;
	IF kind = 'snooze reversed' THEN PERFORM stream.fatal(SQLERRM); END IF;
	IF kind = 'fatal reversed' THEN PERFORM stream.snooze('1h'); END IF;
END $$;
CREATE TABLE later(kind text);
CREATE FUNCTION catch_later() RETURNS trigger LANGUAGE plpgsql AS
	'BEGIN PERFORM catch(NEW.kind); RETURN NULL; END';
CREATE CONSTRAINT TRIGGER catch AFTER INSERT ON later INITIALLY DEFERRED
	FOR EACH ROW EXECUTE FUNCTION catch_later();
CREATE FUNCTION catch_one(job stream.job) RETURNS void LANGUAGE sql AS $$
	INSERT INTO done VALUES (job.stream, (job.fields->>'n')::int, job.attempt);
	INSERT INTO later SELECT job.fields->>'kind' WHERE job.fields->>'kind' ~ 'deferred';
	SELECT catch(job.fields->>'kind') WHERE job.fields->>'kind' !~ 'deferred' $$;
CREATE FUNCTION catch_many(jobs stream.job[]) RETURNS void LANGUAGE sql AS $$
	SELECT count(catch_one(j)) FROM unnest(jobs) j; SELECT catch('') $$;
SQL
for my $key (qw(catch_one catch_many work_catch_one work_catch_many))
{
	my $function = $key =~ s/^work_//r;
	my $queue = "FROM stream.queues WHERE stream = '$key'";

	sql(qq{SELECT stream.xgroup_declare('$key', 'g', '{"backoff": ["1h"]}')});
	add($key, 90, q{CASE WHEN n % 10 > 0 OR n = 90 THEN 'sound'
		ELSE ('{snooze,fatal}'::text[])[1 + n / 10 % 2] || ' '
			|| ('{caught,deferred,reversed,wrapped}'::text[])[1 + (n - 1) / 20] END});
	sql($key eq $function
		? "SELECT stream.xhandle('$key', 'g', '$function')"
		: qq{SET client_min_messages = error;
			CALL stream.work('$key', 'g', '$function', '{"batch": 100}')});
	until_true("SELECT waiting + active = 0 $queue");
	is(done($key) . ' ' . root("SELECT delayed, retrying $queue"),
		'82|82|1 4|0', "$key: a snooze holds although it is caught");
	is( dead($key),
		join("\n", map { "fatal $_|hopeless|1" } qw(caught deferred reversed wrapped)),
		"$key: and so does fatal");
}
is( sql(q{SELECT catch('fatal'), stream.xadd('work_catch_one', '{"n": 91, "kind": "sound"}') \gset
		CALL stream.work('work_catch_one', 'g', 'catch_one')}),
	'1|0', 'fatal outside a handler affects no later job');

# Job 1 asks for no wait until it is dead.  Job 2 asks for a day, and catches that error.
sql(<<'SQL');
CREATE FUNCTION retry_one(job stream.job) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
	INSERT INTO done VALUES (job.stream, (job.fields->>'n')::int, job.attempt);
	IF job.fields->>'n' = '1' THEN PERFORM stream.retry('0', 'HTTP 429'); END IF;
	BEGIN
		IF job.fields->>'n' = '2' THEN PERFORM stream.retry('1 day'); END IF;
	EXCEPTION WHEN OTHERS THEN
	END;
END $$;
CREATE FUNCTION retry_many(jobs stream.job[]) RETURNS void LANGUAGE sql AS $$
	SELECT retry_one(j) FROM unnest(jobs) j $$;
SQL
for my $key (qw(retry_one retry_many))
{
	my $jobs = "FROM stream.xjobs('$key', 'g')";

	sql(qq{SELECT stream.xgroup_declare('$key', 'g', '{"backoff": ["1h"], "max_deliveries": 3}')});
	add($key, 5, q{'sound'::text});
	sql("SELECT stream.xhandle('$key', 'g', '$key')");
	until_true("SELECT array_agg(state ORDER BY id) = '{dead,retrying}' $jobs");
	is( done($key) . "\n"
		  . root("SELECT deliveries, due > now() + '23h', error $jobs ORDER BY id"),
		"3|3|1\n3||HTTP 429\n1|t|the handler has asked for a retry",
		"$key: retry has its own delay, and uses an attempt");
}

sql(q{CREATE SCHEMA other; CREATE TABLE other.o(); SET search_path = other, public;
	CREATE FUNCTION public.lost(stream.job) RETURNS void LANGUAGE sql AS 'DELETE FROM o';
	SELECT stream.xgroup_declare('lost', 'g', '{"max_deliveries": 1}');
	SELECT stream.xhandle('lost', 'g', 'lost')});
add('lost', 3, q{'sound'::text});
my $lost = q{FROM stream.handlers WHERE stream = 'lost'};
drained('lost');
until_true("SELECT state = 'idle' $lost");
like(
	root(q{SELECT error FROM stream.xjobs_range('lost', 'g', 'dead') LIMIT 1}),
	qr/^HINT: Handlers run with their role's search_path \("\$user", public/m,
	"the declaring session's search_path does not apply, and the error says so");
like(root("SELECT error $lost"), qr/^its latest 3 attempts have failed/, 'the view has failures');
sql('ALTER FUNCTION lost SET search_path = other');
add('lost', 1, q{'sound'::text});
until_true("SELECT error IS NULL $lost");
pass('until a job succeeds');

for my $kind (qw(temp setting locks))
{
	sql("SELECT stream.xhandle('$kind', 'g', 'one', '{\"workers\": 2}')");
	add($kind, 60, "'$kind'::text");
	drained($kind);
	is(done($kind), '60|60|1', "$kind: no job is charged for what another has done");
}

for my $function (qw(one many))
{
	sql(qq{SELECT stream.xgroup_declare('hang_$function', 'g', '{"max_deliveries": 1}');
		SELECT stream.xhandle('hang_$function', 'g', '$function', '{"timeout": "1s"}')});
	add("hang_$function", 3, q{CASE n WHEN 3 THEN 'hang' ELSE 'sound' END});
}
for my $key (qw(hang_one hang_many))
{
	drained($key);
	is(done($key) . ' ' . dead($key), '2|2|1 hang|timed out after 1000 ms|1', "$key times out");
}

sql(q{SELECT stream.xgroup_declare('keyed', 'g', '{"order_key": "k", "backoff": ["20ms"]}');
	SELECT stream.xhandle('keyed', 'g', 'one', '{"workers": 2}')});
add('keyed', 600, q{CASE n % 50 WHEN 0 THEN 'flaky' ELSE 'sound' END});
drained('keyed');
is( root(
		q{SELECT count(*), count(*) FILTER (WHERE n < before)
		FROM (SELECT n, lag(n) OVER (PARTITION BY k ORDER BY place) AS before
			FROM done WHERE queue = 'keyed') d}),
	'600|0',
	'retries keep the order of each key');

# --- changing a handler ---

sql(q{SELECT stream.xhandle('swap', 'g', 'one')});
add('swap', 1, q{'sound'::text});
drained('swap');
sql(q{BEGIN; SELECT stream.xhandle('swap', 'g', 'roll_up'), stream.xadd('swap', '{"n": 2}'); END});
drained('swap');
is(done('swap') . ' ' . root('TABLE total'), '1|1|1 swap|1', 'a new handler gets the next job');

sql(q{ALTER FUNCTION roll_up RENAME TO away; SELECT stream.xadd('swap', '{"n": 3}')});
until_true(q{SELECT state = 'failing' FROM stream.handlers WHERE stream = 'swap'});
is( sql(q{SELECT reason, detail FROM stream.stalled WHERE stream = 'swap'}),
	'handler|The handler is failing: function public.roll_up(stream.job) does not exist.',
	'a missing function stalls the queue');
sql('ALTER FUNCTION away RENAME TO roll_up');
drained('swap');
is(root('TABLE total'), 'swap|2', 'until it is back');

sql(q{CREATE OR REPLACE FUNCTION roll_up(jobs stream.job[]) RETURNS void LANGUAGE sql AS
		'UPDATE total SET queue = ''replaced'' ';
	SELECT stream.xadd('swap', '{"n": 4}')});
drained('swap');
is(root('TABLE total'), 'replaced|2', 'replaced code gets the next job');

sql(q{CREATE FUNCTION shrink() RETURNS trigger LANGUAGE plpgsql AS
		'BEGIN SET work_mem = 77; RETURN NULL; END';
	CREATE CONSTRAINT TRIGGER shrink AFTER INSERT ON done INITIALLY DEFERRED
		FOR EACH ROW WHEN (NEW.queue = 'late') EXECUTE FUNCTION shrink();
	SELECT stream.xgroup_declare('late', 'g', '{"max_deliveries": 1}');
	SELECT stream.xhandle('late', 'g', 'one', '{"batch": 1}')});
add('late', 3, q{'setting'::text});
drained('late');
is(done('late'), '3|3|1', 'what a deferred trigger has set is undone too');
sql('DROP TRIGGER shrink ON done');

# --- streams and jobs that others change ---

my $health = q{SELECT status, reason, target FROM stream.health WHERE stream = 'purged'};
sql(q{SELECT stream.xhandle('purged', 'g', 'one'); SELECT stream.xdrop('purged')});
add('purged', 50, q{'sound'::text});
is(sql($health), 'critical|handler|', 'a handler that has lost its group is in stream.health');
sql(q{SELECT stream.xhandle('purged', 'g', 'one')});
drained('purged');
is(done('purged') . ' ' . sql($health), '50|50|1 ok||00:05:00', 'until it is declared again');
sql(q{SELECT stream.xdrop('purged');
	SELECT stream.xhandle(stream, grp, NULL) FROM stream.handlers WHERE stream = 'purged'});
is(sql(q{SELECT count(*) FROM stream.handlers WHERE stream = 'purged'}), 0, 'or removed');

my $pending = q{SELECT pending FROM stream.groups WHERE stream = 'deleted'};
for (['', 1], ['"order_key": "n"', 1], ['"fair_key": "k"', 1], ['', 2000])
{
	my ($option, $n) = @$_;

	sql(qq{SELECT stream.xdrop('deleted');
		SELECT stream.xgroup_declare('deleted', 'g', '{$option}')});
	add('deleted', $n, q{'sound'::text});
	sql(q{SELECT count(stream.xnack('deleted', 'g', 'FAIL', id, delay => '300ms'))
		FROM stream.xreadgroup('deleted', 'g', 'w', count => 2000);
		SELECT count(*)
		FROM stream.xrange('deleted') e, stream.xdelex('deleted', e.id, 'KEEPREF')});
	is(root($pending), $n, "{$option}: $n retries outlast their entries");
	sql(q{SELECT stream.xhandle('deleted', 'g', 'one')});
	until_true("SELECT ($pending) = 0");
	is(done('deleted'), '0|0|', 'until the handler clears them');
	sql(q{SELECT stream.xhandle('deleted', 'g', NULL)});
}

sql(q{SELECT stream.xgroup_declare('held', 'g')});
add('held', 3, q{'sound'::text});
sql(q{SELECT stream.xreadgroup('held', 'g', 'gone', count => 2)});
my $declare = q{SELECT stream.xhandle('held', 'g', 'one')};
like(
	($node->psql('postgres', $declare))[2],
	qr/WARNING: +the handler will not take over .*\nDETAIL: .*: 2\.\nHINT: .*"retry"/,
	'xhandle warns of jobs that other consumers hold');
sql(q{SELECT stream.xgroup_declare('held', 'g', '{"retry": "10ms"}')});
is(($node->psql('postgres', $declare))[2], '', 'unless they time out');
drained('held');
is(done('held'), '3|3|2', 'and then it runs them');

# --- processes ---

sql(q{SELECT stream.xhandle('swap', 'g', NULL), stream.xadd('swap', '{"n": 5}');
	SELECT stream.xgroup_declare('paused', 'g', '{"paused": true}');
	SELECT stream.xhandle('paused', 'g', 'one'), stream.xadd('paused', '{"n": 1}');
	SELECT stream.xgroup_declare('later', 'g', '{"order_key": "k", "backoff": ["1h"]}');
	SELECT stream.xhandle('later', 'g', 'one')});
add('later', 4, q{CASE n WHEN 1 THEN 'flaky' ELSE 'sound' END});
until_true(q{SELECT count(*) = 2 FROM done WHERE queue = 'later'});
until_true("SELECT count(*) = 0 $PROCESSES");
pass('a paused group, a blocked key and a later retry keep no process');
is(root(q{SELECT waiting FROM stream.queues WHERE stream = 'swap'}),
	1, 'a removed handler gets no job');
sql(q{SELECT stream.xgroup_declare('paused', 'g', '{"paused": false}');
	SELECT stream.xnack('later', 'g', 'FAIL', id, delay => '300ms')
	FROM stream.xpending('later', 'g')});
drained($_) for qw(paused later);
is(done('later'), '4|4|2', 'a retry that comes due starts one');

# Each of these jobs adds the next, so the backlogs never end.
sql(q{CREATE FUNCTION again(job stream.job) RETURNS void LANGUAGE sql AS
		'SELECT stream.xadd(job.stream, job.fields, maxlen => 10);
		 SET application_name = busy; SELECT count(*) FROM generate_series(1, 40000)';
	SELECT stream.xhandle(s, 'g', 'again'), stream.xadd(s, '{"n": 1}'), stream.xadd(s, '{"n": 2}')
	FROM unnest('{loop1,loop2,loop3}'::text[]) s;
	SELECT stream.xschedule('paused', '{"n": 2}', now() + '100ms')});
until_true(q{SELECT count(*) = 2 FROM done WHERE queue = 'paused'});
pass('backlogs starve neither a delayed entry nor another handler');
sql(q{SELECT stream.xhandle(stream, grp, NULL) FROM stream.handlers WHERE handler ~ 'again'});

my $WORKING = q{FROM pg_stat_activity WHERE query LIKE 'CALL stream.work%'};
my $client = IPC::Run::start(
	[ 'psql', '-X', '-c', q{CALL stream.work('loop1', 'g', 'again', idle => '1h')},
		'-d', $node->connstr('postgres') ]);
until_true("SELECT count(*) = 1 $WORKING AND application_name = 'busy'");
$client->kill_kill;
until_true("SELECT count(*) = 0 $WORKING");
pass('work() ends with its client, in spite of a backlog');

root('CREATE DATABASE other');
$node->safe_psql(
	'other', q{CREATE EXTENSION stream;
	CREATE FUNCTION hang(stream.job) RETURNS void LANGUAGE plpgsql
		AS 'BEGIN SET application_name = hung; LOOP END LOOP; END';
	SELECT stream.xhandle(s, 'g', 'hang'), stream.xadd(s, '{"n": 1}')
	FROM unnest('{a,b}'::text[]) s});
until_true("SELECT count(*) = 2 $PROCESSES AND datname = 'other' AND application_name = 'hung'");
sql(q{SELECT stream.xschedule('paused', '{"n": 3}', now() + '10ms')});
until_true(q{SELECT detail ~ 'is waiting' FROM stream.stalled WHERE stream = 'paused'});
root('DROP DATABASE other');
drained('paused');
is(done('paused'), '3|3|1', 'hanging handlers delay neither xschedule nor DROP DATABASE');

# --- crashes ---

my $running = "SELECT pid $PROCESSES AND application_name = 'hung'";

for my $function (qw(one many))
{
	my $key = "crash_$function";
	my $crashes = 0;

	sql("SELECT stream.xhandle('$key', 'g', '$function')");
	add($key, 300, q{CASE n WHEN 200 THEN 'hang' ELSE 'sound' END});
	wait_for
	{
		my $pid = root($running);

		$crashes++ if $pid && kill_process($node, $pid);
		$crashes > 3 || done($key) =~ /^299/ && dead($key) ne '';
	}
	'the job dies';
	is($crashes, $function eq 'one' ? 2 : 3, "$key: the crashes end");
	is( done($key) . ' ' . dead($key),
		'299|299|1 hang|the server crashed twice while this job ran|1',
		'and that job dies alone');
}

done_testing();
