# A session's PL/pgSQL plans do not survive a change of a column's type.  A handler must.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;

my $node = stream_node('main', conf => q{
	search_path = 'public, stream'
	stream.max_handlers = 1
	max_prepared_transactions = 1});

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

# Old plans can also round values without any error.  Each migration meets a process that has just
# started, and adds a job itself.
sql(<<'SQL');
CREATE TABLE price(v numeric(30, 0), pid int DEFAULT pg_backend_pid());
CREATE FUNCTION priced(j job) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
	v price.v%TYPE = j.fields->>'v';
BEGIN
	EXECUTE coalesce(j.fields->>'sql', 'SELECT');
	INSERT INTO price VALUES (v);
END $$;
SELECT xgroup_declare('priced', 'g', '{"max_deliveries": 1}');
SELECT xhandle('priced', 'g', 'priced');
SQL
my $prices = 0;

sub await_prices
{
	$prices += shift;
	return wait_for { sql('SELECT count(*) FROM price') == $prices } "$prices prices";
}

for my $scale (1 .. 20)
{
	my $migration = "BEGIN; ALTER TABLE price ALTER v TYPE numeric(30, $scale)";
	my $add = "SELECT xadd('priced', fields('v', '1e-$scale'))";

	sql($scale % 5 ? "$migration; $add; COMMIT"
		: "$migration; PREPARE TRANSACTION 'm'; COMMIT PREPARED 'm'; $add");
	await_prices(1);
}
is(sql('SELECT count(*) FROM price WHERE v = 0'), 0, 'no job is rounded to the old scale');

# Returns how many processes run ten jobs with this statement, among ten that fail.
sub processes
{
	my ($statement) = @_;

	sql("DELETE FROM price;
		SELECT xadd('priced', fields('v', CASE n % 2 WHEN 0 THEN '1' ELSE 'x' END,
			'sql', '$statement'))
		FROM generate_series(1, 20) n");
	$prices = 0;
	await_prices(10);
	return sql('SELECT count(DISTINCT pid) FROM price');
}

sql('CREATE MATERIALIZED VIEW summary AS SELECT 1');
is(processes($_), 1, "one process suffices for $_")
  for 'CREATE TEMP TABLE t(a int DEFAULT 1); ALTER TABLE t ADD b int; DROP TABLE t',
  'REFRESH MATERIALIZED VIEW summary', 'TRUNCATE item';
is(processes('ALTER TABLE item ADD b int; ALTER TABLE item DROP b'),
	10, 'a handler that changes columns itself makes progress');

done_testing();
