# Large transactions beside a busy queue, other imports, other databases, a subscription and a
# full volume.
use strict;
use warnings FATAL => 'all';

use LargeTest;
use NodeTest;
use StreamTest;
use Test::More;

my $node = primary_node('main', conf => "stream.memory = 8MB\nwal_level = logical");

large_schema($node);
ask($node, 'CREATE DATABASE other');

sub in_other { return $node->safe_psql('other', $_[0]) }

in_other(q{CREATE EXTENSION stream; SELECT xdeclare('events')});

# Sessions that take turns, each with one of these statements.  Returns the errors of their ends.
sub alternate
{
	my ($turns, @sessions) = @_;
	my $script = q{
import sys, psycopg2
conninfo, turns, *sql = sys.argv[1:]
cursors = [psycopg2.connect(conninfo).cursor() for _ in sql[::3]]
for cursor, begin in zip(cursors, sql[::3]):
    cursor.connection.autocommit = True
    cursor.execute(begin)
for _ in range(int(turns)):
    for cursor, step in zip(cursors, sql[1::3]):
        cursor.execute(step)
for cursor, end in zip(cursors, sql[2::3]):
    try:
        cursor.execute(end)
    except psycopg2.Error as error:
        print(error.pgcode, error)
};
	my @sql = map {@$_} @sessions;
	my @output = PostgreSQL::Test::Utils::run_command(
		[ '/usr/bin/python3', '-c', $script, $node->connstr('postgres'), $turns, @sql ]);

	return join('', @output);
}

sub importer { return [ 'BEGIN', $_[0], $_[1] // 'COMMIT' ] }
sub application { return [ 'SELECT', $_[0], 'SELECT' ] }

# --- interleaved ids ---

my $row = q{SELECT add('import', 1, 10)};
ask($node, q{SELECT xdeclare('import')});
is(alternate(2000, importer($row), application($row)), '', 'short interleaved entries commit');
is_exact($node, 'import', 4000, 'with all entries');
like(alternate(2000, importer($row, q{PREPARE TRANSACTION 'p'}), application($row)),
	qr/^53200 .*interleaved.*Use smaller transactions/s, 'a refusal names the interleaving');

my $tiny = q{SELECT xadd('tiny', '{"n": 1}')};
ask($node, $tiny);
is(alternate(800, importer($tiny), application($tiny)) . ask($node, q{SELECT xlen('tiny')}),
	1601, 'interleaved entries commit however few bytes they have');

ask($node, q{SELECT xqueue('mails', 'g')});
my $take = q{SELECT count(*) FROM xconsume('mails', 'g', 'c', count => 1)};
is(alternate(300, importer(q{SELECT add('mails', 30)}),
		application("SELECT add('mails', 1); $take")),
	'', 'a backfill commits beside a busy queue');
like(ask($node, qq{BEGIN; $take; SELECT pg_stat_get_xact_numscans('shelf_pkey'::regclass); COMMIT}),
	qr/^1\n\d$/, 'the first read after it fetches only its own rows');
is(ask($node, q{SELECT lag FROM xinfo_groups('mails')}), 8999, 'and the lag is exact');

# A trim deletes the finished jobs 11 to 15 as one run, which must stay in one row.  Their node also
# has an entry that follows the import's first, and the node before it has room for four more.
for my $trimmer (qw(importer other))
{
	my $key = "split by $trimmer";
	my %sessions = map { $_ => $node->background_psql('postgres') } qw(importer other);

	ask($node, qq{SELECT xdeclare('$key', '{"node_max_entries": 10}'), xgroup_create('$key', 'g');
		SELECT add('$key', 1, 10) FROM generate_series(1, 15);
		SELECT FROM xreadgroup('$key', 'g', 'stuck', count => 1);
		SELECT FROM xconsume('$key', 'g', 'c', count => 14);
		DELETE FROM kept WHERE key = '$key' AND id > (SELECT min(id) FROM xrange('$key'));
		SELECT xdel('$key', ARRAY(SELECT id FROM xrange('$key') OFFSET 1 LIMIT 4))});
	$sessions{importer}->query_safe(qq{BEGIN; SELECT add('$key', 1, 10)});
	ask($node, qq{SELECT add('$key', 1, 10)});
	$sessions{other}->query_safe('BEGIN');
	is($sessions{$trimmer}->query_safe(qq{SELECT xtrim('$key', 0, refs => 'ACKED')}),
		10, "the $trimmer trims behind a pending job");
	$sessions{importer}->query_safe(qq{SELECT add('$key'); COMMIT});
	$sessions{other}->query_safe('COMMIT');
	$_->quit for values %sessions;
	is_exact($node, $key, 12_003, 'and a large commit that splits the node keeps the run whole');
}

# No stream has half as many runs as the server remembers, but together they have more than all.
my $old = $node->background_psql('other', on_error_stop => 0);
my $each = q{SELECT xadd('runs' || n, fields('v', repeat('x', 20))) FROM generate_series(1, 34) n};
ask($node, $each);
answer($old, "\\set VERBOSITY sqlstate\nBEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1");
in_other(q{SELECT xadd('events', '{"n": 1}')});
is(alternate(2000, importer($each, 'ROLLBACK'), importer($each)),
	'', 'a transaction commits 68,000 runs of ids');
is(answer($old, q{SELECT count(*) FROM xrange('events')}),
	0, 'other databases keep their snapshots');
$old->quit;

# --- a subscription with two_phase ---

in_other(q{CREATE TABLE feed (n int); CREATE PUBLICATION feed FOR TABLE feed;
	SELECT pg_create_logical_replication_slot('feed', 'pgoutput', twophase => true)});
ask($node, qq{
	ALTER SYSTEM SET wal_retrieve_retry_interval = '100ms'; SELECT pg_reload_conf();
	CREATE TABLE feed (n int);
	SELECT xdeclare('fed');
	CREATE FUNCTION feed() RETURNS trigger LANGUAGE plpgsql SET search_path = public, stream
		AS 'BEGIN PERFORM add(''fed'', NEW.n); RETURN NEW; END';
	CREATE TRIGGER feed BEFORE INSERT ON feed FOR EACH ROW EXECUTE FUNCTION feed();
	ALTER TABLE feed ENABLE ALWAYS TRIGGER feed;
	CREATE SUBSCRIPTION feed CONNECTION '@{[ $node->connstr ]} dbname=other' PUBLICATION feed
		WITH (create_slot = false, copy_data = false, two_phase = true)});
wait_for { ask($node, 'SELECT subtwophasestate FROM pg_subscription') eq 'e' } 'the subscription';
in_other(q{BEGIN; INSERT INTO feed VALUES (1); PREPARE TRANSACTION 'small';
	INSERT INTO feed VALUES (12000); COMMIT PREPARED 'small'; INSERT INTO feed VALUES (1)});
ok($node->wait_for_log(qr/53200 DETAIL: .* a subscription cannot wait for a prepared/),
	'an apply worker does not wait for itself');

my $gid = ask($node, 'SELECT gid FROM pg_prepared_xacts');
ask($node, "COMMIT PREPARED '$gid'; BEGIN; PREPARE TRANSACTION '$gid'");
wait_for { ask($node, 'SELECT count(*) FROM feed') == 3 } 'the subscriber';
is_exact($node, 'fed', 12_002, "the manual's remedy lets it go on");
ask($node, 'DROP SUBSCRIPTION feed; CALL fold()');

# --- the checkpoint after it ---

$node->append_conf('postgresql.conf', 'stream.fold_size = 64MB');
$node->restart;
ask($node, q{BEGIN; SET LOCAL stream.test_rows = mixed; SELECT add('capped');
	SELECT xtrim('capped', 10); COMMIT});
ok( $node->poll_query_until('postgres',
		'SELECT count(*) < 10 FROM shelf WHERE stream_id = (SELECT max(stream_id) FROM shelf)'),
	'a checkpoint deletes the rows that a large commit has trimmed');

# --- a volume that reports a lost write only at fsync ---

SKIP:
{
	skip 'needs LD_PRELOAD and /proc', 2 if $^O ne 'linux';
	local $ENV{LD_PRELOAD} = compile_library('full_volume');

	$node->append_conf('postgresql.conf', 'fsync = on');
	$node->restart;
	is(sqlstate($node, q{SELECT add('fed')}), '53100', 'a full thin volume is an ordinary error');
	is_exact($node, 'fed', 12_002, 'which leaves the stream as it was');
}

done_testing();
