# A large transaction kills its backend at each step of its commit, with fsync on.  Its stream also
# has a Redis client, a handler and a group with keys, and a standby follows.  Then a dump.
use strict;
use warnings FATAL => 'all';

use LargeTest;
use NodeTest;
use PostgreSQL::Test::Utils;
use RedisPort;
use StandbyTest;
use StreamTest;
use Test::More;

my ($node, $port) = port_node('main', fsync => 1, streaming => 1,
	conf => "search_path = 'public, stream'\nstream.memory = 8MB\nwork_mem = 64MB\n"
	  . "wal_keep_size = 256MB\njit = off");
my $standby = standby_node($node, 'standby', "stream.redis_port = 0\nhot_standby_feedback = on");

sub sql { return ask($node, $_[0]) =~ s/^\n+//r }

large_schema($node);
sql(q{CREATE TABLE done (id streamid, grp text, k text, place serial);
	GRANT ALL ON done, done_place_seq TO app;
	CREATE FUNCTION handle(jobs job[]) RETURNS void LANGUAGE sql AS
		$$ INSERT INTO public.done SELECT id, grp FROM unnest(jobs) $$;
	CREATE PROCEDURE take(n int) LANGUAGE sql AS $$
		INSERT INTO done SELECT id, 'keyed', fields->>'k' FROM xconsume('s', 'keyed', 'c', n) $$;
	SET ROLE app;
	SELECT xgroup_declare('s', 'keyed', '{"fair_key": "k"}'), xgroup_declare('s', 'handler'),
		xgroup_declare('s', 'redis', '{"in_order": false}');
	RESET ROLE;
	SELECT xhandle('s', 'handler', 'handle')});

my $length = 0;
my $acked = 0;

# The Redis client appends, and consumes past the ids of the open transaction.
sub use_port
{
	wait_port($port);
	my $client = RedisPort->login($port);
	my ($id) = $client->call(qw(XADD s * k 1 v 1)) =~ /(\d+-\d+)/;
	my @ids = $client->call(qw(XREADGROUP GROUP redis r COUNT 3 STREAMS s >)) =~ /^(\d+-\d+)\r/mg;

	$acked += ($client->call(qw(XACK s redis), @ids) =~ /^:(\d+)/)[0];
	sql("INSERT INTO kept VALUES ('s', '$id', 1, 3)");
	$length++;
	return;
}

for my $step ([ 'large-rows', 0 ], [ 'xact-numbered', 0 ], [ 'large-state', 0 ],
	[ 'xact-journaled', 0 ], [ 'xact-committed', 1 ], [ 'store-before-merge-apply', 1 ],
	[ 'xact-merged', 1 ])
{
	my ($point, $committed) = @$step;
	my $offset = -s $node->logfile;
	my $gate = session($node, 'SELECT pg_advisory_lock(1)');

	sql(q{SELECT add('s', 20)});
	$length += 20 + 1200 * $committed;

	# Any process may apply the change set, so the committer reads afterwards and makes sure.
	my $large = background($node, qq{
		BEGIN; SELECT add('s', 600, 10000); SELECT pg_advisory_xact_lock(1);
		SELECT add('s', 600, 10000); SET stream.test_point = '$point'; COMMIT;
		SELECT xlen('s'), xadd('other', '{"n": 1}');
		\\echo survived});
	wait_for { sql('SELECT count(*) FROM pg_locks WHERE NOT granted AND objid = 1') } 'its ids';
	use_port();
	sql('CALL take(5)');
	$gate->quit;
	unlike(($large->())[0], qr/survived/, "$point: the backend died");
	wait_for { slurp_file($node->logfile, $offset) =~ /reinitializing/ } 'the crash';
	wait_back($node);
	is_exact($node, 's', $length, "$point: stream and table agree");
	is(temp_files($node), 0, "$point: the file is gone");
	replay($node, $standby);
	is(ask($standby, q{SELECT xlen('s'), differences('s')}), "$length|0", "$point: on the standby");
}

# --- a standby's snapshots and cursors ---

my $old = session($standby, q{BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT xlen('s')});
my $before = $length;
my $large = session($node, q{BEGIN; SELECT add('s', 600, 10000)});
my $tail = sql(q{SELECT xtail('s')});
my $cursor = qq{SELECT count(*) FROM xread('s', '$tail', count => 5000)};

use_port();
answer($large, q{SELECT add('s', 600, 10000)});
replay($node, $standby);
is(ask($standby, $cursor), 0, 'a cursor on the standby stops before the open transaction');
answer($large, 'COMMIT');
$length += 1200;
replay($node, $standby);
is(ask($standby, $cursor), 1201, 'and then gets all of it');
is(answer($old, q{SELECT count(fields) FROM xrange('s')}), $before, 'an older snapshot lacks it');
$_->quit for $old, $large;

# --- every group gets every entry once ---

is(sql(q{SELECT lag + pending FROM xinfo_groups('s') WHERE name = 'redis'}),
	$length - $acked, 'the group of the Redis client has the rest');
wait_for { sql(q{CALL take(2000); SELECT sum(lag + pending) FROM xinfo_groups('s')
	WHERE name <> 'redis'}) == 0 } 'the end of the jobs';
is( sql(q{SELECT grp, count(*), count(DISTINCT id) FROM done JOIN kept USING (id)
		GROUP BY 1 ORDER BY 1}),
	"handler|$length|$length\nkeyed|$length|$length", 'the others have done each job once');

# --- a dump, and a promotion ---

my $dump = PostgreSQL::Test::Utils::tempdir() . '/dump';

sql(q{SELECT xhandle('s', 'handler', NULL); SELECT add('s', 1200, 10000)});
sql('CREATE DATABASE restored');
my $state = logical_state($node);
system_or_bail('pg_dump', '--format=custom', '--compress=0', "--file=$dump",
	$node->connstr('postgres'));
system_or_bail('pg_restore', '--exit-on-error', '--dbname', $node->connstr('restored'), $dump);
is(logical_state($node, 'restored'), $state, 'a dump taken right after a large commit restores');

replay($node, $standby);
$node->stop('immediate');
promote($standby);
is(logical_state($standby), $state, 'a promoted standby has the same streams');
ask($standby, q{SELECT add('s', 1200, 10000)});
is_exact($standby, 's', $length + 2400, 'and commits large transactions itself');

done_testing();
