# A handler finds the state of a client's session, and no other background process runs user code.
# HANDLER_JOBS lengthens the test of memory.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;

my $library = compile_library('needs_session');
my $node = stream_node('main', conf => qq{
	shared_preload_libraries = 'stream,$library'
	search_path = 'public, stream'
	wal_level = logical});

sub admin { return $node->safe_psql('postgres', $_[0]); }
sub sql { return $node->safe_psql('postgres', $_[0], extra_params => ['--username=app']); }

# Adds the jobs with these numbers, and waits until all are done or dead.
sub run_jobs
{
	my ($key, $from, $to) = @_;

	sql("SELECT count(xadd('$key', fields('n', n))) FROM generate_series($from, $to) n");
	wait_for { sql("SELECT waiting + active + retrying FROM queues WHERE stream = '$key'") == 0 }
	"$key drains";
	return;
}

admin(qq{
	CREATE ROLE app LOGIN;
	GRANT CREATE ON SCHEMA public TO app;
	GRANT INSERT ON streams TO app;
	GRANT EXECUTE ON FUNCTION xhandle TO app;
	CREATE FUNCTION use_session() RETURNS text LANGUAGE C AS '$library';
	CREATE FUNCTION allocated_bytes() RETURNS bigint LANGUAGE C AS '$library'});
is(sql('SELECT use_session()'), '', 'a client lacks nothing');

# --- a body that is stored parsed

sql(q{
	CREATE TABLE seen(n int CHECK (n <> 2), lacks text, bytes bigint, pid int);
	CREATE FUNCTION look(job job) RETURNS void
	BEGIN ATOMIC
		INSERT INTO seen
		VALUES ((job.fields->>'n')::int, use_session(), allocated_bytes(), pg_backend_pid());
	END;
	SELECT xqueue('looks', 'g', '{"max_deliveries": 1}');
	SELECT xhandle('looks', 'g', 'look')});
run_jobs('looks', 1, 1);
is(sql('SELECT n, lacks FROM seen'), '1|', 'nor does the first job of a handler');
run_jobs('looks', 2, 3);
is(sql('SELECT n, lacks FROM seen WHERE n > 1'), '3|', 'nor a job after a commit and a failure');

# Each job leaves 2 kB behind.  Only the jobs of one batch may add up.
my $jobs = $ENV{HANDLER_JOBS} // 4000;
sql('TRUNCATE seen');
run_jobs('looks', 10, 9 + $jobs);
my ($done, $processes, $early, $late) = split /\|/, sql(qq{
	SELECT count(*), count(DISTINCT pid), max(bytes) FILTER (WHERE n < $jobs / 4), max(bytes)
	FROM seen});
note("at most $early bytes in the first quarter of $jobs jobs, and $late in all");
is("$done|$processes", "$jobs|1", 'one process runs a backlog');
cmp_ok($late - $early, '<', 1024 * 1024, 'and its memory stays level');

# --- a consuming query that must be verified

sql(q{
	CREATE TABLE item AS SELECT generate_series(1, 20000) AS n;
	CREATE TABLE picked(n int);
	ANALYZE item;
	SELECT xgroup_declare('stock', 'g');
	SELECT xadd('stock', fields('n', n)) FROM generate_series(1, 6) n;
	CREATE FUNCTION pick(job job) RETURNS void LANGUAGE sql AS $$
		INSERT INTO picked SELECT n FROM xconsume('stock', 'g', 'c', 3)
		JOIN item ON n = (fields->>'n')::int LIMIT 3 $$;
	SELECT xqueue('orders', 'g', '{"max_deliveries": 1}');
	SELECT xhandle('orders', 'g', 'pick')});
run_jobs('orders', 1, 2);
is(sql('SELECT array_agg(n ORDER BY n) FROM picked'),
	'{1,2,3,4,5,6}', 'a handler can join xconsume with a table');

# --- the worker that writes and empties the outbox

admin(q{
	CREATE TABLE fired(event text);
	CREATE FUNCTION note_event() RETURNS trigger LANGUAGE plpgsql
		AS 'BEGIN INSERT INTO public.fired VALUES (TG_OP); RETURN NULL; END';
	CREATE TRIGGER note_event AFTER INSERT OR TRUNCATE ON outbox EXECUTE FUNCTION note_event();
	ALTER TABLE outbox ENABLE ALWAYS TRIGGER note_event;
	CREATE PUBLICATION entries FOR TABLE outbox;
	SELECT xdeclare('published', '{"publish": true}');
	ALTER SYSTEM SET stream.fold_size = '64kB'});
$node->restart;
my $size = q{SELECT pg_total_relation_size('outbox')};
my $file = q{SELECT pg_relation_filenode('outbox')};
my ($empty, $first_file) = (admin($size), admin($file));
admin(q{SELECT xschedule('published', fields('v', string_agg(md5(n::text), '')), now())
	FROM generate_series(1, 20000) n});
wait_for { admin($file) != $first_file } 'a checkpoint empties the outbox';
is(admin($size), $empty, 'a checkpoint empties the TOAST table of the outbox too');
is(admin('TABLE fired'), '', 'the worker fires no trigger of the outbox');

done_testing();
