# Handlers get a process when they have work, and only then: after a change of role, beside renamed
# databases, and while their jobs wait for a key.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StreamTest;
use Test::More;

my $node = primary_node('main');

# The launcher probes all handlers once a minute, which would hide a missed run.
my $SECONDS = 20;
my $PROCESSES = q{SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'stream handler'};

sub sql { return ask($node, "SET ROLE app; $_[0]") }

sub await_answer
{
	my ($query, $expected, $what) = @_;

	return ok(scalar(eval { wait_for { ask($node, $query) eq $expected } $what, $SECONDS }), $what);
}

ask($node, q{
	CREATE ROLE runner LOGIN;
	CREATE ROLE app LOGIN IN ROLE runner;
	GRANT CREATE ON SCHEMA public TO app;
	GRANT INSERT ON streams TO app;
	GRANT EXECUTE ON FUNCTION xhandle TO app});
sql(q{
	CREATE TABLE done(queue text, role name DEFAULT current_user);
	GRANT INSERT ON done TO runner;
	CREATE FUNCTION handle(job job) RETURNS void LANGUAGE plpgsql AS $$
	BEGIN
		CASE job.fields->>'kind'
			WHEN 'blocks' THEN PERFORM pg_advisory_xact_lock_shared(1);
			WHEN 'fails' THEN RAISE 'the provider is down';
			ELSE
		END CASE;
		INSERT INTO done VALUES (job.stream);
	END $$});

# --- a change of role during a run ---

my $blocker = session($node, 'SELECT pg_advisory_lock(1)');

sql(q{
	SELECT xqueue('moved', 'g'), xgrant('moved', 'UPDATE', 'runner'), xqueue('marker', 'g');
	SELECT xadd('moved', '{"kind": "blocks"}'), xhandle('moved', 'g', 'handle', '{"batch": 1}')});
await_answer("$PROCESSES AND wait_event = 'advisory'", 1, 'the first job runs');

# The backlog rings the doorbell now, so that the first job's commit does not.  The launcher learns
# of both declarations together.
sql(q{
	SELECT count(xadd('moved', '{"kind": "quick"}')) FROM generate_series(1, 2);
	SELECT xhandle('moved', 'g', 'handle', '{"batch": 1, "role": "runner"}'),
		xhandle('marker', 'g', 'handle'), xadd('marker', '{"kind": "quick"}')});
await_answer(q{SELECT count(*) FROM done WHERE queue = 'marker'}, 1, 'the change is known');
$blocker->quit;
await_answer(q{SELECT string_agg(role, ' ' ORDER BY role) FROM done WHERE queue = 'moved'},
	'app runner runner', 'the new role continues with the backlog');

# --- one transaction renames two databases that have a busy handler ---

ask($node, 'CREATE DATABASE live; CREATE DATABASE staged');
ask($node, q{
	CREATE EXTENSION stream;
	CREATE FUNCTION tick(job job) RETURNS void LANGUAGE sql
		AS $$ SELECT xadd('ticks', job.fields, delay => '50 ms') $$;
	SELECT xqueue('ticks', 'g');
	SELECT xhandle('ticks', 'g', 'tick'), xadd('ticks', '{"n": 1}')}, $_) for qw(live staged);
await_answer("$PROCESSES AND datname IN ('live', 'staged')", 2, 'both databases have a process');
is( sqlstate($node, q{
		BEGIN;
		ALTER DATABASE live RENAME TO retired;
		ALTER DATABASE staged RENAME TO live;
		COMMIT}),
	'', 'the databases can be swapped');
await_answer("$PROCESSES AND datname IN ('retired', 'live')", 2, 'and their handlers resume');
ask($node, "DROP DATABASE IF EXISTS $_") for qw(retired live staged);

# --- more workers than processes, and only a job that waits for its key ---

sql(q{
	SELECT xqueue('keyed', 'g', '{"order_key": "customer", "backoff": ["1 hour"]}');
	SELECT xhandle('keyed', 'g', 'handle', '{"workers": 4}');
	SELECT xadd('keyed', fields('customer', 1, 'kind', kind))
	FROM unnest('{fails,quick}'::text[]) kind});
await_answer(q{SELECT retrying, waiting FROM queues WHERE stream = 'keyed'}, '1|1',
	'a job waits behind a failed one');
await_answer($PROCESSES, 0, 'the handler is not run for it, so its processes exit');
sql(q{SELECT xcancel('keyed', 'g', id) FROM xjobs_range('keyed', 'g', 'retrying')});
await_answer(q{SELECT count(*) FROM done WHERE queue = 'keyed'}, 1, 'it runs once its key is free');

done_testing();
