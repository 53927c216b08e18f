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
SQL
my $application = $node->background_psql('postgres');
my $caller = $node->background_psql('postgres');

for my $start (map { ("SELECT xhandle($_)", "CALL work($_)") } map { "'bumps', 'g', '$_'" }
	qw(bump catching))
{
	sql(q{UPDATE counter SET attempts = 0; SELECT xgroup_declare('bumps', 'g');
		SELECT xadd('bumps', fields('n', n)) FROM generate_series(1, 100) n});
	$application->query_safe('BEGIN; SELECT FROM counter WHERE n = 50 FOR UPDATE');
	$caller->query_until(qr/started/, "\\echo started\n$start;\n");
	wait_for { sql('SELECT sum(attempts) FROM counter') == 49 } 'the commit of the earlier jobs';
	$application->query_safe('SELECT FROM counter WHERE n = 49 FOR UPDATE NOWAIT; COMMIT');
	await_drained('bumps');
	is(sql('SELECT count(*) FROM counter WHERE attempts = 1'), 100, "$start: each job runs once");
	$caller->query_safe(q{SELECT xhandle('bumps', 'g', NULL)});
}
$_->quit for $application, $caller;

done_testing();
