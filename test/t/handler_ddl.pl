# A session keeps PL/pgSQL plans and temporary tables.  Neither may affect a handler's later jobs.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;

my $node = stream_node('main', conf => q{
	search_path = 'public, stream'
	stream.max_handlers = 1
	max_prepared_transactions = 1});

sub sql { return $node->safe_psql('postgres', @_); }

sub add_and_drain
{
	my ($key, $jobs) = @_;

	sql("SELECT xadd('$key', fields('n', n)) FROM generate_series(1, $jobs) n");
	wait_for { sql("SELECT waiting + active + retrying FROM queues WHERE stream = '$key'") == 0 }
	"$key drains";
	return;
}

# Adds 350 jobs and returns how many are done, and how many dead.
sub run
{
	my ($key, $change) = @_;

	sql("DELETE FROM done; $change");
	add_and_drain($key, 350);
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

# Names in a function can come to mean other types in many ways.  Each has a setup, the body that
# reads r.v, and a migration from integers to fractions.
my $typed = 'DECLARE v amount.v%TYPE = 1.25; BEGIN SELECT v INTO r; END';
my %renamings = (
	'schemas are swapped' => [
		'CREATE TABLE back.amount(v int); CREATE TABLE spare.amount(v numeric)',
		$typed, 'ALTER SCHEMA back RENAME TO retired; ALTER SCHEMA spare RENAME TO back' ],
	'a new table hides another' =>
	  [ 'CREATE TABLE back.amount(v int)', $typed, 'CREATE TABLE front.amount(v numeric)' ],
	'the search path changes' => [
		'CREATE TABLE back.amount(v int); CREATE TABLE spare.amount(v numeric)',
		$typed, 'ALTER ROLE postgres SET search_path = public, stream, spare' ],
	'it is changed from another database' => [
		'CREATE TABLE back.amount(v int); CREATE TABLE spare.amount(v numeric)',
		$typed, "\\c template1\nALTER ROLE postgres SET search_path = public, stream, spare" ],
	'a function returns another type' => [
		'CREATE FUNCTION back.f() RETURNS int RETURN 1',
		'SELECT f() AS v INTO r',
		'DROP FUNCTION f; CREATE FUNCTION back.f() RETURNS numeric RETURN 1.25' ]);

# Runs jobs of a new handler, again after each statement, and returns the sum of the prices.
my $handlers = 0;

sub total
{
	my ($body, $jobs, @statements) = @_;
	my $key = 'h' . ++$handlers;

	sql(qq{DELETE FROM price;
		CREATE FUNCTION $key(j job) RETURNS void LANGUAGE plpgsql AS
			\$\$ DECLARE r record; BEGIN $body; END \$\$;
		SELECT xgroup_declare('$key', 'g', '{"max_deliveries": 2, "backoff": ["1ms"]}');
		SELECT xhandle('$key', 'g', '$key')});
	for my $statement (@statements, '')
	{
		add_and_drain($key, $jobs);
		sql($statement);
	}
	return sql('SELECT trim_scale(sum(v)) FROM price');
}

for my $what (sort keys %renamings)
{
	my ($setup, $body, $migration) = @{ $renamings{$what} };

	sql("DROP SCHEMA IF EXISTS front, back, spare CASCADE;
		CREATE SCHEMA front; CREATE SCHEMA back; CREATE SCHEMA spare; $setup;
		ALTER ROLE postgres SET search_path = public, stream, front, back");
	is(total("$body; INSERT INTO price VALUES (r.v)", 4, $migration), 4 + 5, $what);
}

# ON COMMIT takes effect after each job.
my $n = q{SELECT (j.fields->>'n')::int};
is(total("$_; INSERT INTO price TABLE staged", 100), 5050, s/\s+/ /gr)
  for "CREATE TEMP TABLE IF NOT EXISTS staged ON COMMIT DROP AS $n",
  "BEGIN CREATE TEMP TABLE staged ON COMMIT DROP AS $n;
	EXCEPTION WHEN OTHERS THEN PERFORM fatal(SQLERRM); END",
  "CREATE TEMP TABLE IF NOT EXISTS staged(n int) ON COMMIT DELETE ROWS; INSERT INTO staged $n";

total('CREATE TEMP TABLE IF NOT EXISTS done(n int)', 1);
is(run('wrapped', ''), '350|0', "a handler does not see another's temporary table");
add_and_drain("h$handlers", 1);
is(run("h$handlers", "SELECT xhandle('h$handlers', 'g', 'one')"), '350|0', "nor its predecessor's");

my $other = "SELECT xadd('wrapped', fields('n', 0))";
is( total('CREATE TEMP TABLE IF NOT EXISTS own(n int);
		r = unpack_row(NULL::own, j.fields); INSERT INTO price VALUES (r.n)',
		4, ($other) x 3),
	40, 'a temporary row type stays valid while other handlers run');

sql(<<'SQL');
CREATE TABLE pending(n int);
CREATE FUNCTION stage() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
	CREATE TEMP TABLE IF NOT EXISTS staged(n int) ON COMMIT DELETE ROWS;
	INSERT INTO staged VALUES (NEW.n);
	INSERT INTO price TABLE staged;
	RETURN NULL;
END $$;
CREATE CONSTRAINT TRIGGER stage AFTER INSERT ON pending INITIALLY DEFERRED
	FOR EACH ROW EXECUTE FUNCTION stage();
SQL
is(total("INSERT INTO pending $n WHERE ($n) > 20", 100), 5050 - 210, 'also in a deferred trigger');
is( total("DECLARE c refcursor = 'c'; BEGIN OPEN c FOR SELECT; INSERT INTO price $n;
		EXCEPTION WHEN OTHERS THEN END", 100),
	5050, 'a cursor is closed before the next job');

# A rollback keeps a prepared statement, as it does a connection of dblink.
is( total("EXECUTE 'PREPARE p AS SELECT'; ASSERT ($n) <> 10; EXECUTE 'DEALLOCATE p';
		INSERT INTO price $n", 100),
	5050 - 10, 'what a failed job leaves in the session kills no other');

# Jobs that are cut off from a batch would use up the rate without running.
sql(<<'SQL');
DELETE FROM price;
SELECT xgroup_declare('quota', 'g', '{"rate": 60, "rate_period": "300 days", "burst": 60}');
SELECT xadd('quota', fields('v', 1, 'sql', CASE n % 10
	WHEN 5 THEN 'CREATE TEMP TABLE t() ON COMMIT DROP' ELSE 'SELECT' END))
FROM generate_series(1, 60) n;
SELECT xhandle('quota', 'g', 'priced');
SQL
wait_for { !sql(q{SELECT waiting + active FROM queues WHERE stream = 'quota'}) } 'the whole burst';
is(sql('SELECT count(*) FROM price'), 60, 'each delivery that the rate allows runs a job');

done_testing();
