# A session's PL/pgSQL plans do not survive a change of a column's type.  A handler must.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "search_path = 'public, stream'\nstream.max_handlers = 1");

sub sql { return $node->safe_psql('postgres', @_); }

# Adds 350 jobs and returns how many are done, and how many dead.
sub run
{
	my ($key, $change) = @_;

	sql("DELETE FROM done; $change;
		SELECT xadd('$key', fields('n', n)) FROM generate_series(1, 350) n");
	wait_for { sql("SELECT waiting + active + retrying FROM queues WHERE stream = '$key'") == 0 }
	"$key drains";
	return sql("SELECT (SELECT count(*) FROM done), dead FROM queues WHERE stream = '$key'");
}

sql(<<'SQL');
CREATE TABLE item(n int);
CREATE TABLE done(n bigint PRIMARY KEY);
CREATE TABLE broken(n int);
CREATE FUNCTION one(j job) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
	r item = unpack_row(NULL::item, j.fields);
BEGIN
	INSERT INTO done VALUES (r.n);
	IF r.n IN (TABLE broken) THEN
		RAISE datatype_mismatch;
	END IF;
END $$;
CREATE FUNCTION many(jobs job[]) RETURNS void LANGUAGE sql AS
	'SELECT count(one(j)) FROM unnest(jobs) j';
SQL

for ([ 'one', 'bigint' ], [ 'many', 'numeric' ])
{
	my ($key, $type) = @$_;

	sql(qq{SELECT xgroup_declare('$key', 'g', '{"max_deliveries": 2, "backoff": ["1ms"]}');
		SELECT xhandle('$key', 'g', '$key')});
	is(run($key, 'TRUNCATE broken'), '350|0', "$key: before the change");
	is(run($key, "ALTER TABLE item ALTER n TYPE $type"), '350|0', "$key: after it");
	is(run($key, 'INSERT INTO broken VALUES (1), (200), (350)'),
		'347|3', "$key: jobs that fail in a new session too die alone");
}

my %migrations = (
	'a table is swapped' =>
	  'BEGIN; ALTER TABLE item RENAME TO old; CREATE TABLE item(n int); DROP TABLE old; COMMIT',
	'a type is replaced' => 'BEGIN; ALTER TABLE item ALTER n TYPE int; DROP DOMAIN number; COMMIT');

sql(<<'SQL');
CREATE DOMAIN number AS int;
CREATE FUNCTION wrapped(j job) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
	PERFORM one(j);
EXCEPTION WHEN OTHERS THEN
	RAISE 'job % has failed: %', j.id, SQLERRM;
END $$;
TRUNCATE broken;
SELECT xgroup_declare('wrapped', 'g', '{"max_deliveries": 2, "backoff": ["1ms"]}');
SELECT xhandle('wrapped', 'g', 'wrapped');
SQL
for my $what (sort keys %migrations)
{
	is(run('wrapped', 'ALTER TABLE item ALTER n TYPE number'), '350|0', 'any error code will do');
	is(run('wrapped', $migrations{$what}), '350|0', $what);
}

# Old plans can also give wrong results, so a busy process is replaced without any error.
my $process = q{SELECT pid FROM pg_stat_activity WHERE backend_type = 'stream handler'};
my $before = wait_for { run('wrapped', '') && sql($process) } 'a process';

sql('ALTER TABLE item ADD note text');
ok((wait_for { run('wrapped', '') eq '350|0' && sql($process) ne $before } 'another process'),
	'a change of the schema ends the process');

done_testing();
