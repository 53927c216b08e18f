# A delayed entry arrives once and in order: under load, during renames, beside streams that
# are held or corrupt, with little memory, across a crash, and after a restore.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node(
	'main',
	conf => "stream.memory = '16MB'\nsearch_path = 'public, stream'\nautovacuum = off\n"
	  . "wal_writer_delay = '10s'\nbgwriter_delay = '10s'\n");

sub sql { my ($query, $db) = @_; return $node->safe_psql($db // 'postgres', $query) }
sub drained { return wait_for { sql('SELECT count(*) FROM delay') eq '0' } 'the delayed entries' }
sub numbers { my ($s) = @_; return sql("SELECT string_agg(fields->>'n', ' ') FROM xrange('$s')") }

sub task_error
{
	my ($pattern) = @_;
	return $node->poll_query_until('postgres',
		"SELECT count(*) = 1 FROM tasks WHERE state = 'failing' AND error ~ '$pattern'");
}

# --- a crash after a reader has seen the entry ---

sql(q{SELECT xadd('seen', '{"n":1}', delay => '100 ms')});
my $id = sql(q{SELECT id FROM xread('seen', '0', block => '2 min')});
$node->stop('immediate');
$node->start;
drained();
is(sql(q{SELECT id FROM xrange('seen')}), $id, 'an entry keeps its id across a crash');

# --- a restore that is watched ---

sql(q{SELECT xadd('seen', '{"n":2}', delay => '1 day'); UPDATE delayed SET due = '2999-01-01'});
my ($dump) = run_command([ 'pg_dump', '-d', $node->connstr('postgres') ]);
sql('DELETE FROM delayed');
$dump =~ s/\t2999-01-01 /\t2001-01-01 /;
$dump =~ s/^\\(un)?restrict .*//mg;
my ($head, $tail) = split /(?=^COPY stream\.journal_dump)/m, $dump;
for my $db ('one_session', 'two_sessions')
{
	sql("CREATE DATABASE $db");
	my $restore = $node->background_psql($db);

	if ($db eq 'one_session')
	{
		# A parallel restore can set the sequence early.
		$restore->query_safe("$head SELECT setval('stream.delay_id', 9)");
	}
	else
	{
		sql($head, $db);
	}
	sql('SELECT * FROM groups', $db);
	ok(task_error('waits for the restore'), "$db: due entries wait for the restore");
	is(sqlstate($node, 'CALL upkeep()', dbname => $db), '55000', "$db: and so does upkeep");
	$restore->query_safe("$tail\nSELECT 1");
	$restore->quit;
	wait_for { sql('SELECT count(*) FROM delay', $db) eq '0' } 'the restored entry';
	is(sql(q{SELECT xlen('seen')}, $db), 2, "$db: everything is there afterwards");
	sql("DROP DATABASE $db");
}

# --- streams that are held, renamed or swapped ---

my $holder = $node->background_psql('postgres');
for my $case (
	[ q{xdeclare('a', '{"maxlen": 2000}')}, 'a' ],
	[ q{xrename('a', 'c')}, 'c' ],
	[ q{xrename('a', 'c'), xrename('b', 'a'), xrename('c', 'b')}, 'b' ])
{
	my ($change, $name) = @$case;

	sql(q{SELECT xdrop(s) FROM unnest('{a,b,c,other}'::text[]) s; SELECT xdeclare('b');
		SELECT xadd('a', fields('n', n), delay => '1 day') FROM generate_series(1, 1500) n;
		SELECT xadd('other', '{"n":1}', delay => '1 day')});
	$holder->query_safe("BEGIN; SELECT $change");
	sql('UPDATE delayed SET due = now()');
	is(sql(q{SELECT count(*) FROM xread('other', '0', block => '2 min')}),
		1, "$change blocks no other stream");
	ok(task_error('stream "a": another transaction'), 'the view names the held stream');
	$holder->query_safe('COMMIT');
	drained();
	is(numbers($name), join(' ', 1 .. 1500), 'its entries follow it, in order');
}
$holder->quit;

# --- consumers that commit all the time ---

sql(q{SELECT xgroup_create('jobs', 'g', mkstream => true);
	SELECT count(xadd('jobs', fields('n', n), delay => n * interval '50 us'))
	FROM generate_series(1, 40000) n});
my $consumer = background($node, q{
	DO $$ BEGIN WHILE EXISTS (SELECT FROM delay) LOOP
		PERFORM xack('jobs', 'g', id) FROM xreadgroup('jobs', 'g', 'c', count => 5); COMMIT;
	END LOOP; END $$});
# One call site would look the stream up only once.
is(sql(q{CREATE FUNCTION pg_temp.name_of(id bigint) RETURNS text LANGUAGE plpgsql AS $$
		DECLARE name text;
		BEGIN EXECUTE 'SELECT delayed_stream($1)' INTO name USING id; RETURN name; END $$;
	SELECT count(*) FROM generate_series(1, 100000) n, stream.catalog
	WHERE name = 'jobs' AND pg_temp.name_of(id + 0 * n) = 'jobs'}),
	100000, 'a stream never looks missing while changes are applied');
$consumer->();
is(sql(q{SELECT count(*), count(DISTINCT fields->>'n') FROM xrange('jobs')}),
	'40000|40000', 'no entry is lost under load');

# --- more than fits into memory at once ---

is(sqlstate($node, q{SELECT xadd('huge', fields('v', repeat('x', 17000000)), delay => '1 day')}),
	'54000', 'an entry larger than stream.memory is refused at once');
$node->append_conf('postgresql.conf', "stream.memory = '32MB'");
$node->restart;
sql(q{SELECT xadd('huge', fields('v', repeat('x', 16500000)), delay => '1 day')});
$node->append_conf('postgresql.conf', "stream.memory = '16MB'");
$node->restart;
sql(q{
	DO $$ BEGIN FOR i IN 1..2000 LOOP
		PERFORM xadd('user:' || i, '{"n":1}', delay => '1 day'); COMMIT; END LOOP; END $$;
	SELECT xadd('huge', '{"n":2}', delay => '1 day');
	SELECT xadd('large', fields('v', repeat('x', 40000)), delay => '1 day')
	FROM generate_series(1, 600);
	UPDATE delayed SET due = now()});
wait_for { sql('SELECT entries FROM overdue') eq '2' } 'all entries that fit';
is(sql(q{SELECT sum(length), xlen('large') FROM streams WHERE stream LIKE 'user:%'}),
	'2000|600', 'many streams and large entries arrive');
ok(task_error('stream "huge"'), 'an entry that no longer fits is reported');
sql('DELETE FROM delayed WHERE id = (SELECT min(id) FROM delayed)');
drained();
is(numbers('huge'), 2, 'cancelling it unblocks its stream');

# --- a corrupt stream ---

sql(q{SELECT xadd('seen', '{"n":3}', delay => '1 day'); CALL fold(); SET stream.repair = on;
	UPDATE state SET crc = ~crc WHERE stream_id = (SELECT id FROM catalog WHERE name = 'seen')});
$node->restart;
sql('UPDATE delayed SET due = now()');
ok(task_error('stream "seen": .* corrupt'), 'a corrupt stream is reported');
is(sql('SELECT count(*) FROM delay'), 1, 'and keeps its delayed entry');

done_testing();
