# Handlers return to full speed after trouble, and say what is wrong meanwhile.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "search_path = 'public, stream'");

sub sql { my ($text) = @_; return $node->safe_psql('postgres', "SET ROLE app;\n$text") }

# Passes once the query returns what is expected.
sub becomes
{
	my ($query, $expected, $name) = @_;
	my $got;

	eval { wait_for { ($got = sql($query)) =~ $expected } $name } or note($@);
	return like($got, $expected, $name);
}

# Declares the handler of that name, with a backlog.
sub start
{
	my ($name, $jobs, $options) = @_;

	return sql("SELECT xadd('$name', fields('n', n)) FROM generate_series(1, $jobs) n;
		SELECT xhandle('$name', 'g', '$name', '$options')");
}

$node->safe_psql('postgres', q{
	CREATE ROLE app LOGIN IN ROLE pg_execute_server_program;
	GRANT CREATE ON SCHEMA public TO app;
	GRANT INSERT ON stream.streams TO app;
	GRANT EXECUTE ON FUNCTION stream.xhandle TO app});

# --- the size of batches ---

# A call waits for a reply that never comes, for over a third of the timeout.
# `bounded` never finishes more than one job.
sql(<<'SQL');
CREATE TABLE batch(stream text, jobs int, call bigint);
SELECT xdeclare('replies');
CREATE SEQUENCE refresh;
CREATE SEQUENCE bounded;
CREATE FUNCTION refresh(jobs job[]) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
	INSERT INTO batch VALUES ('refresh', cardinality(jobs), nextval('refresh'));
	IF lastval() <= 2 THEN RAISE lock_not_available; END IF;
	PERFORM xread('replies', '0', block => '1400ms');
END $$;
CREATE FUNCTION bounded(jobs job[]) RETURNS void LANGUAGE sql AS $$
	INSERT INTO batch VALUES ('bounded', cardinality(jobs), nextval('bounded'));
	SELECT count(*) FROM xread('replies', '0',
		block => CASE cardinality(jobs) WHEN 1 THEN interval '510ms' ELSE '1h' END) $$;
SQL
start('refresh', 2000, '{"timeout": "4s"}');
start('bounded', 19, '{"timeout": "1500ms", "batch": 2}');
becomes(q{SELECT max(jobs) FROM batch WHERE stream = 'refresh'},
	qr/^1000$/, 'a slow batch returns to its size after a passing error');
is(scalar(() = slurp_file($node->logfile) =~ /"refresh" failed .* halved: lock_not_available/g),
	1, 'which is logged once');
becomes(q{SELECT count(*), array_agg(call ORDER BY call) FROM batch WHERE stream = 'bounded'},
	qr/^19\|\{@{[ join ',', 2 .. 18, 20, 21 ]}\}$/,
	'a size that has timed out is tried again, but seldom');

# --- errors ---

sql(<<'SQL');
CREATE FUNCTION blocked(jobs job[]) RETURNS void LANGUAGE sql AS 'SELECT pg_advisory_xact_lock(1)';
SQL
my $migration = $node->background_psql('postgres');
my $error = q{SELECT error FROM handlers WHERE stream = 'blocked'};

$migration->query_safe('SELECT pg_advisory_lock(1)');
start('blocked', 1000, '{"timeout": "1s"}');
becomes($error, qr/SQLSTATE 57014 and is being halved/, 'the view shows a batch being halved');
like(slurp_file($node->logfile),
	qr/batch of 1000 jobs of stream "blocked" .*: timed out .*\n.*"g".* public\.blocked\./,
	'the log has its error');
$migration->quit;
becomes("SELECT waiting + active + retrying, ($error) FROM queues WHERE stream = 'blocked'",
	qr/^0\|$/, 'until it succeeds');

# The second program reports success when it is interrupted.
sql(<<'SQL');
CREATE TABLE output(line text);
CREATE FUNCTION child(j job) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
	CASE j.fields->>'n'
		WHEN '1' THEN COPY output FROM PROGRAM 'tail -f /dev/null';
		WHEN '2' THEN COPY output FROM PROGRAM 'trap "exit 0" INT; echo half; tail -f /dev/null';
	END CASE;
END $$;
SELECT xgroup_declare('child', 'g', '{"max_deliveries": 1}');
SQL
start('child', 2, '{"timeout": "200ms"}');
becomes(q{SELECT count(*) FROM xjobs('child', 'g', 'dead') WHERE error ~ '^timed out after'},
	qr/^2$/, 'the timeout ends a child process');
like(slurp_file($node->logfile), qr/job \S+ of stream "child" failed: .*\n.*"g".* public\.child\./,
	"a job's warning names its group and function");

# Each job relies on one constraint being deferred, and on another being immediate.
sql(<<'SQL');
CREATE TABLE parent(n int PRIMARY KEY);
CREATE TABLE late(n int REFERENCES parent INITIALLY DEFERRED);
CREATE TABLE early(n int REFERENCES parent DEFERRABLE);
CREATE FUNCTION modes(j job) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
	n int = j.fields->>'n';
BEGIN
	INSERT INTO late VALUES (n);
	INSERT INTO parent VALUES (n);
	BEGIN INSERT INTO early VALUES (0); EXCEPTION WHEN foreign_key_violation THEN END;
	IF n % 100 = 20 THEN SET CONSTRAINTS ALL IMMEDIATE; END IF;
	IF n % 100 = 70 THEN SET CONSTRAINTS early_n_fkey DEFERRED; END IF;
END $$;
SELECT xgroup_declare('modes', 'g', '{"backoff": ["1h"]}');
SQL
start('modes', 1001, '{}');
wait_for { !sql(q{SELECT waiting + active FROM queues WHERE stream = 'modes'}) } 'the jobs';
is(sql('SELECT count(*) FROM parent'), 1001, 'SET CONSTRAINTS does not reach the next job');

# --- the postmaster's death ---

# Each job adds the next, so neither process ever waits for a job.
sql(<<'SQL');
CREATE FUNCTION endless(j job) RETURNS void LANGUAGE sql AS
	'SELECT xadd(j.stream, j.fields, maxlen => 10)';
SELECT xgroup_declare('called', 'g'), xadd('called', '{"n": 1}');
SQL
start('endless', 2, '{}');

# PostgreSQL exits silently from a lock wait if the postmaster is dead.  So the caller's first job
# spins until the other processes, which could hold a lock, are gone.
$node->safe_psql('postgres', <<'SQL');
CREATE SEQUENCE calls;
CREATE FUNCTION gated(j job) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
	PERFORM endless(j), nextval('calls');
	WHILE pg_stat_file('gate', true) IS NULL LOOP END LOOP;
END $$;
SQL
my $caller = background($node, q{CALL work('called', 'g', 'gated')});

$node->poll_query_until('postgres', q{SELECT xlen('endless') > 5 AND is_called FROM calls})
  or die 'the loops did not start';
my @pids = split /\n/, $node->safe_psql('postgres',
	q{SELECT pid FROM pg_stat_activity ORDER BY query ~ '^CALL work' DESC NULLS LAST});
my (undef, @others) = @pids;

$node->kill9;
my $started = eval {
	wait_for { !kill(0, @others) } 'the end of the other processes';
	append_to_file($node->data_dir . '/gate', '');
	start_again($node);
};
ok($started, 'a backlog does not keep a new server from starting') or kill('KILL', @pids);
like(($caller->())[1], qr/57P01: .* postmaster has exited/, 'CALL work says why it ends');
$node->stop;

done_testing();
