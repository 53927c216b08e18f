# Every wait in PREPARE TRANSACTION ends, even if the holder is another branch of the same
# distributed transaction, which commits only after all branches are prepared.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('main', conf => <<'END');
search_path = 'public, stream'
max_prepared_transactions = 20
wal_level = logical
max_wal_senders = 4
wal_retrieve_retry_interval = 100ms
END

sub sql { return $node->safe_psql($_[0], $_[1]); }

sub branch
{
	my ($gid) = @_;

	return "BEGIN; SELECT FROM xadd('s', fields('gid', '$gid')); PREPARE TRANSACTION '$gid';";
}

sub await_lock_waits
{
	my ($db, $n) = @_;

	return wait_for {
		sql($db, "SELECT count(*) FROM pg_stat_activity
			WHERE datname = '$db' AND wait_event_type = 'Lock'") >= $n
	} "$n waits in $db";
}

sub contents
{
	return sql($_[0], q{SELECT string_agg(fields->>'gid', ' ' ORDER BY fields->>'gid')
		FROM xrange('s')});
}

# Each case has its own database, so that all of them wait at the same time.
for my $db (qw(creator successor subscriber vacuumed locked))
{
	sql('postgres', "CREATE DATABASE $db");
	sql($db, 'CREATE EXTENSION stream');
}

# --- a subscription meets a local creator

sql('postgres', q{CREATE TABLE feed(gid text); CREATE PUBLICATION feed FOR TABLE feed;
	SELECT pg_create_logical_replication_slot('feed', 'pgoutput', twophase => true)});
sql('subscriber', qq{
	CREATE TABLE feed(gid text);
	CREATE FUNCTION feed() RETURNS trigger LANGUAGE plpgsql AS \$\$
	BEGIN
		PERFORM stream.xadd(s, stream.fields('gid', NEW.gid)) FROM unnest('{s,own}'::text[]) s;
		RETURN NEW;
	END \$\$;
	CREATE TRIGGER feed BEFORE INSERT ON feed FOR EACH ROW EXECUTE FUNCTION feed();
	ALTER TABLE feed ENABLE ALWAYS TRIGGER feed;
	CREATE SUBSCRIPTION feed CONNECTION '@{[ $node->connstr ]} dbname=postgres' PUBLICATION feed
		WITH (create_slot = false, copy_data = false, two_phase = true)});
wait_for { sql('subscriber', 'SELECT subtwophasestate FROM pg_subscription') eq 'e' } 'two_phase';
sql('subscriber', branch('local'));
sql('postgres', q{BEGIN; INSERT INTO feed VALUES ('remote'); PREPARE TRANSACTION 'remote';
	COMMIT PREPARED 'remote'});

# --- two branches append to a new stream

sql('creator', branch('first'));
my $second = background($node, branch('second') . 'SHOW lock_timeout',
	dbname => 'creator', go_on => 1);

# --- an exclusive lock on one of our tables is queued between two branches

sql('vacuumed', q{SELECT xdeclare('s');} . branch('ahead'));
my $vacuum = background($node, 'VACUUM FULL stream.prepared', dbname => 'vacuumed');
await_lock_waits('vacuumed', 1);
my $behind = background($node, branch('behind'), dbname => 'vacuumed');

# --- a branch holds a lock that an earlier step of PREPARE needs

sql('locked', q{SELECT xdeclare('s', '{"publish": true}');
	BEGIN; LOCK stream.outbox; PREPARE TRANSACTION 'locker'});
my $publisher = background($node, branch('publisher'), dbname => 'locked');

# --- the creator rolls back, and one of two waiting branches takes its place

sql('successor', branch('gone'));
my @heirs = map { background($node, branch("heir $_"), dbname => 'successor') } 1, 2;
await_lock_waits('successor', 2);
sql('successor', q{ROLLBACK PREPARED 'gone'});

# --- the results

my $creating = qr/55P03: cannot PREPARE while another transaction is creating stream "s"/;
like(sqlstate($node, "SET lock_timeout = '5ms';" . branch('hasty'), dbname => 'creator'),
	qr/55P03/, 'a shorter lock_timeout applies');

my ($timeout, $error) = $second->();
like($error, qr/$creating.*HINT:  .*xdeclare/s, 'the second branch fails, and says what to do');
is($timeout, 0, 'its session keeps its lock_timeout');
sql('creator', q{COMMIT PREPARED 'first'});
is(sql('creator', "SET lock_timeout = '1h';" . branch('a') . branch('b') . 'SHOW lock_timeout'),
	'1h', 'so does one that succeeds');
sql('creator', q{COMMIT PREPARED 'a'; COMMIT PREPARED 'b'});
is(contents('creator'), 'a b first', 'once the stream exists, two branches can be prepared');

is(scalar(grep { ($_->())[1] =~ $creating } @heirs), 1, 'a successor is not awaited for ever');
my $heir = sql('successor', q{SELECT gid FROM pg_prepared_xacts WHERE database = 'successor'});
sql('successor', "COMMIT PREPARED '$heir'");
is(contents('successor'), $heir, 'and creates the stream');

my $timed_out = qr/55P03: .*lock timeout.*CONTEXT:  .*at most 10 seconds/s;
like(($behind->())[1], $timed_out, 'a branch behind VACUUM FULL fails');
sql('vacuumed', q{COMMIT PREPARED 'ahead'});
is(($vacuum->())[1], '', 'VACUUM ends');
is(contents('vacuumed'), 'ahead', 'and the first branch has committed');
like(($publisher->())[1], $timed_out, 'a branch that cannot write the outbox fails');
sql('locked', q{ROLLBACK PREPARED 'locker'});

wait_for { slurp_file($node->logfile) =~ /55P03 CONTEXT: .*\n.*remote data/ }
  "the apply worker's timeout";
sql('subscriber', q{COMMIT PREPARED 'local'});
wait_for { sql('subscriber', 'SELECT count(*) FROM feed') } 'the subscription';
is(contents('subscriber'), 'local remote', 'a two_phase subscription tries again, and succeeds');
is(sql('subscriber', q{SELECT xlen('own')}), 1, 'it also creates a stream itself');
is(sql('postgres', 'SELECT count(*) FROM pg_prepared_xacts'), 0, 'nothing is left in doubt');

done_testing();
