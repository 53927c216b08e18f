# A job in a batch behaves as it would in a transaction of its own.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "search_path = 'public, stream'");

sub sql { return $node->safe_psql('postgres', @_); }

sub await_drained
{
	my ($key) = @_;

	return wait_for { !sql("SELECT waiting + active + retrying FROM queues WHERE stream = '$key'") }
	"$key drains";
}

sql(<<'SQL');
CREATE TABLE account AS SELECT 0 AS balance;
CREATE TABLE audit(balance int, tenant text);
CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
	ASSERT (SELECT balance >= 0 FROM account);
	INSERT INTO audit SELECT balance, current_setting('app.tenant') FROM account;
	RETURN NULL;
END $$;
CREATE CONSTRAINT TRIGGER audit AFTER UPDATE ON account INITIALLY DEFERRED
	FOR EACH ROW EXECUTE FUNCTION audit();
CREATE FUNCTION post(j job) RETURNS void LANGUAGE sql AS $$
	SELECT set_config('app.tenant', j.fields->>'n', true);
	UPDATE account SET balance = -1;
	UPDATE account SET balance = (j.fields->>'n')::int $$;
SELECT xgroup_declare('postings', 'g', '{"max_deliveries": 2, "backoff": ["1ms"]}');
SELECT xadd('postings', fields('n', CASE n % 50 WHEN 0 THEN -n ELSE n END))
FROM generate_series(1, 1001) n;
SELECT xhandle('postings', 'g', 'post');
SQL
await_drained('postings');
is(sql('SELECT dead FROM queues'), 20, 'a deferred check sees what its own job has left');
is(sql('SELECT count(*), count(DISTINCT balance) FROM audit WHERE tenant = balance::text'),
	'1962|981', "and that job's settings");

# The application locks row 50 and then row 49.  A batch has reached them in the other order.
sql(<<'SQL');
CREATE TABLE counter AS SELECT n, 0 AS attempts FROM generate_series(1, 100) n;
CREATE FUNCTION bump(j job) RETURNS void LANGUAGE sql AS
	$$ UPDATE counter SET attempts = attempts + j.attempt WHERE n = (j.fields->>'n')::int $$;
CREATE FUNCTION catching(j job) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
	PERFORM bump(j);
EXCEPTION WHEN OTHERS OR query_canceled THEN
END $$;
CREATE FUNCTION tidy(j job) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
	PREPARE resource AS SELECT;
	PERFORM bump(j);
	DEALLOCATE resource;
EXCEPTION WHEN OTHERS THEN
	DEALLOCATE resource;
	PERFORM fatal(SQLERRM);
END $$;
CREATE SEQUENCE cancels;
CREATE FUNCTION stubborn(j job) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
	PERFORM bump(j);
EXCEPTION WHEN query_canceled THEN
	PERFORM nextval('cancels'), stubborn(j);
END $$;
SQL
my $application = $node->background_psql('postgres');

sub start_behind_lock
{
	my ($function, $options) = @_;

	sql('UPDATE counter SET attempts = 0');
	$application->query_safe('BEGIN; SELECT FROM counter WHERE n = 50 FOR UPDATE');
	return sql("BEGIN; SELECT xhandle('bumps', 'g', '$function', '$options');
		SELECT xadd('bumps', fields('n', n)) FROM generate_series(1, 100) n; COMMIT");
}

sub finish
{
	$application->query_safe('COMMIT');
	await_drained('bumps');
	return sql('SELECT count(*) FROM counter WHERE attempts = 1');
}

for my $function (qw(bump catching tidy))
{
	start_behind_lock($function, '{}');
	wait_for { sql('SELECT sum(attempts) FROM counter') == 49 } 'the commit of the earlier jobs';
	$application->query_safe('SELECT FROM counter WHERE n = 49 FOR UPDATE NOWAIT');
	is(finish(), 100, "$function: each job runs once");
}

# On a slow machine a sound job can reach the timeout too.  Then repeat with a longer one.
my $unharmed;
for my $seconds (2, 4, 8, 16)
{
	start_behind_lock('tidy', qq({"timeout": "${seconds}s"}));
	wait_for { sql('SELECT attempts FROM counter WHERE n = 100') } 'the jobs after the timeout';
	last if ($unharmed = finish()) >= 99;
}
is($unharmed, 99, 'a timeout skips the cleanup too, and harms no other job');

# Job 50 is not cancelled if it happens to begin a batch.  Then repeat.
my $cancelled;
for (1 .. 20)
{
	start_behind_lock('stubborn', '{}');
	wait_for { sql(q{SELECT count(*) FROM pg_locks WHERE waitstart < now() - interval '0.2s'}) }
	'a wait that can reach the check for deadlocks';
	$cancelled = finish() . ' ' . sql('SELECT last_value, is_called FROM cancels');
	last if $cancelled ne '100 1|f';
}
is($cancelled, '100 1|t', 'a wait is cancelled once');

sql(q{UPDATE counter SET attempts = 0; SELECT xhandle('bumps', 'g', NULL), xdrop('bumps');
	SELECT xgroup_declare('bumps', 'own');
	SELECT xadd('bumps', fields('n', n)) FROM generate_series(1, 100) n});
$application->query_safe('BEGIN; SELECT FROM counter WHERE n = 50 FOR UPDATE');
my $caller = $node->background_psql('postgres');
$caller->query_until(qr/started/, "\\echo started\nCALL work('bumps', 'own', 'bump');\n");
wait_for { sql(q{SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'transactionid'}) }
'the wait of CALL work';
is(sql('SELECT count(*) FROM (SELECT FROM counter FOR UPDATE SKIP LOCKED) free'),
	99, "CALL work waits without other jobs' locks");
is(finish(), 100, 'and runs each job once');
$_->quit for $caller, $application;

my (undef, $done, $warnings) = $node->psql('postgres', q{
	DECLARE own CURSOR WITH HOLD FOR SELECT;
	SELECT FROM xgroup_declare('beside', 'g'), xadd('beside', '{"n": 1}');
	CALL work('beside', 'g', 'bump', '{"batch": 100}')});
is("$done$warnings", '1|0', 'an open cursor causes no warning');

done_testing();
