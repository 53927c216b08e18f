# Every table of the extension is rewritten under load, and then the server crashes.  No job may be
# lost or repeated.  ROUNDS lengthens the test.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use Rewrites;
use StandbyTest;
use StreamTest;
use Test::More;

my $node = stream_node('main', streaming => 1, conf => q{
	search_path = 'public, stream'
	wal_level = logical
	max_connections = 30
	stream.fold_size = '64kB'});
my $as_app = 'SET SESSION AUTHORIZATION app;';

ask($node, 'CREATE ROLE app LOGIN; GRANT INSERT ON streams TO app');
rewrite_schema($node);
ask($node, $as_app . q{
	CREATE TABLE sent(n serial);
	CREATE TABLE done(n int);
	CREATE TABLE running();
	CREATE FUNCTION finish(job job) RETURNS void LANGUAGE sql
		AS $$ INSERT INTO done VALUES ((job.fields->>'n')::int) $$;
	CREATE FUNCTION new_job() RETURNS streamfields LANGUAGE sql
		AS $$ INSERT INTO sent DEFAULT VALUES RETURNING fields('n', n, 'v', repeat('v', 500)) $$;
	CREATE PROCEDURE produce() LANGUAGE plpgsql AS $$
	DECLARE
		id streamid;
	BEGIN
		WHILE EXISTS (TABLE running) LOOP
			PERFORM xadd('jobs', new_job()), xschedule('jobs', new_job(), now());
			id = xschedule('jobs', fields('n', 0), now() + '1 day');
			PERFORM xgrant('brief', 'SELECT', 'pg_monitor') FROM xdeclare('brief');
			COMMIT;
			ASSERT xcancel('jobs', 'g', ARRAY[id]) = 1, 'a delayed job is missing';
			ASSERT xdrop('brief'), 'a stream is missing';
			COMMIT;
		END LOOP;
	END $$;
	SELECT xgroup_declare('jobs', 'g');
	SELECT xhandle('jobs', 'g', 'finish')});

my $standby = standby_node($node, 'standby', 'hot_standby_feedback = on');
my @tables = split /\n/, ask($node, q{SELECT tablename FROM pg_tables WHERE schemaname = 'stream'
	ORDER BY 1});

sub is_exact
{
	my ($server, $what) = @_;

	return is(ask($server, q{
		SELECT array(SELECT n FROM done ORDER BY 1) = sent,
			array(SELECT (fields->>'n')::int FROM xrange('jobs') ORDER BY 1) = sent,
			(SELECT count(*) FROM delay), xexists('brief')
		FROM (SELECT array(SELECT n FROM sent ORDER BY 1) AS sent) s;
		SELECT * FROM xcheck()}), 't|t|0|f', $what);
}

# Runs the statement on each table.  Returns those for which it has failed, with the SQLSTATE.
sub rewrite_under_load
{
	my ($name, $statement) = @_;
	my $admin = session($node, 'INSERT INTO running DEFAULT VALUES');
	my $producer = background($node, "$as_app CALL produce()");
	my $progress = 'SELECT count(*) FROM done';
	my %refused;

	for my $table ((@tables) x ($ENV{ROUNDS} // 1))
	{
		my $error = answer($admin, sprintf($statement, $table));
		my $before = answer($admin, $progress);

		$refused{$table} = $error if $error ne '';
		wait_for { answer($admin, $progress) > $before } "a job after the rewrite of $table";
	}
	answer($admin, 'DELETE FROM running');
	$admin->quit;
	is(($producer->())[1], '', "$name: the producer meets no error");
	wait_for {
		ask($node, q{SELECT count(*) FROM delay; SELECT waiting + active + retrying FROM queues})
		  eq "0\n0"
	}
	'the queue drains';
	note(ask($node, $progress) . ' jobs so far');
	is_exact($node, "$name: each job has run once");
	replay($node, $standby);
	is_exact($standby, "$name: a standby agrees");

	my $state = logical_state($node);
	$node->stop('immediate');
	$node->start;
	is(logical_state($node), $state, "$name: a crash changes nothing");
	is_exact($node, "$name: the recovered streams are sound");
	return \%refused;
}

is_exact($standby, 'the standby has loaded the streams');
is_deeply(rewrite_under_load('ALTER TABLE', q{CALL rewrite('%s')}), {}, 'all tables allow it');
if (ask($node, q{SELECT count(*) FROM pg_get_keywords() WHERE word = 'repack'}))
{
	my $refused = rewrite_under_load('REPACK', 'REPACK (CONCURRENTLY) stream.%s');

	note(explain($refused));
	is(join(' ', grep { !$refused->{$_} } @tables),
		'catalog delay handler prepared redis_keys shelf state',
		'REPACK accepts the tables that have a primary key');
}

done_testing();
