# docs/install.md#uninstalling and tools/uninstall.sql, in a psql that goes on after errors.
use strict;
use warnings FATAL => 'all';

use NodeTest qw(evict);
use PostgreSQL::Test::Utils;
use RedisPort;
use StreamTest;
use Test::More;

my ($node, $port) = port_node('uninstall', conf => 'stream.max_handlers = 1');
my ($command) = recipe('1. Find what depends on the extension', 'sh');
my $script = slurp_file("$ENV{STREAM_TREE}/" . ($command =~ / -f (\S+)/)[0]);
my ($drop, $unfence) = recipe('2. Copy, convert and drop', 'pgsql');

sub sql { return $node->safe_psql('postgres', $_[0]) }

# Returns the output and the errors.
sub paste { return ($node->psql('postgres', join('', @_), on_error_stop => 0))[ 1, 2 ] }

sub unpadded { return sql($_[0]) =~ s/\b(?=\d{20}\b)0+(?=\d)//gr }

# The README's queue, which needs no decision.
my $readme = <<'SQL';
CREATE TABLE bill(id stream.streamid, customer text, amount numeric, worker text);
CREATE FUNCTION make_bill(job stream.job) RETURNS void LANGUAGE sql AS $$
	INSERT INTO bill VALUES (job.id, job.fields->>'customer', (job.fields->>'amount')::numeric) $$;
SELECT stream.xqueue('orders', 'billing');
SELECT stream.xhandle('orders', 'billing', 'make_bill');
SELECT stream.xadd_json('orders', '{"customer": "Ada", "amount": 12.5}');
SQL
sql($readme);
wait_for { sql('SELECT count(*) FROM bill') } 'the bill';
my $bill = sql('TABLE bill');
is((paste($script, $drop))[1], '', 'the steps succeed');
is(unpadded('TABLE bill'), $bill, 'bill.id survives');

sql("DROP SCHEMA stream_archive CASCADE; DROP TABLE bill; CREATE EXTENSION stream; $readme");
wait_for { sql('SELECT count(*) FROM bill') } 'the next bill';

# An ordinary role's jobs in every state, and its columns.
port_role($node, 'shop');
sql(<<'SQL');
GRANT CREATE ON SCHEMA public TO shop;
SET ROLE shop;
SET search_path = public, stream;
SELECT xqueue('mail', 'send', '{"retry": "1h", "maxage": null}');
SELECT xgroup_declare('mail', 'audit');
SELECT count(xadd('mail', pack_json(jsonb_build_object('n', n)), id => '5-' || n))
	FROM generate_series(1, 2000) n;
SELECT count(*) FROM xreadgroup('mail', 'send', 'c', count => 6);
SELECT xack('mail', 'send', '5-1');
SELECT xnack('mail', 'send', 'FAIL', '5-2', delay => '1h', reason => 'busy');
SELECT xnack('mail', 'send', 'SILENT', '5-3', delay => '1h');
SELECT xnack('mail', 'send', 'FATAL', '5-4', reason => 'bounced');
SELECT xreclaim('mail', 'send');
SELECT count(*) FROM xreadgroup('mail', 'audit', 'c', count => 1);
SELECT xnack('mail', 'audit', 'FATAL', '5-1');
BEGIN; SELECT count(*) FROM xreadgroup('mail', 'audit', 'c', count => 3); ROLLBACK;
SELECT xschedule(key, pack_json('{"n": 0}'), '2999-01-01') FROM unnest('{mail,later}'::text[]) key;
SELECT xadd('images', fields_from('{b,a,b}', ARRAY['\x00ff', 'x', 'y']::bytea[]),
	id => '1796057641952-0');
SELECT xadd('images', '{"$bytea:\\x00": "v", "$json": "malformed"}',
	id => '18446744073709551615-18446744073709551615');
CREATE TABLE "Odd name"("Id" streamid PRIMARY KEY, fields streamfields, key stream);
INSERT INTO "Odd name"
	SELECT id, fields, key FROM unnest('{mail,images}'::text[]) key, xrange(key, count => 12);
CREATE DOMAIN ref AS streamid CHECK (VALUE > '0-0');
CREATE DOMAIN refs AS ref[];
CREATE TABLE parts(n int, id ref REFERENCES "Odd name", ids streamid[], more refs,
	batch streamfields[], job job, pos streampos) PARTITION BY LIST (n);
CREATE TABLE part PARTITION OF parts DEFAULT;
CREATE INDEX ON parts(id);
INSERT INTO parts VALUES (1, '5-10', '[0:1][1:1]={{10-0},{NULL}}', '{9-1}',
	ARRAY(SELECT fields FROM xrange('images')), ROW('1-1', '{"a": 1}', 1, 's', 'g'), '$');
INSERT INTO parts(n, id, ids) VALUES (2, '5-9', '{}'), (3, NULL, NULL);
CREATE TRIGGER capture AFTER INSERT ON parts FOR EACH ROW EXECUTE FUNCTION xcapture('changes');
CREATE FUNCTION hidden() RETURNS bigint LANGUAGE sql AS $$ SELECT stream.xlen('mail') $$;
CREATE VIEW bills AS SELECT count(id) FROM bill;
RESET ROLE;
SQL
evict($node);

RedisPort->login($port, 'shop')->call(qw(SET k v));

my $rows = 'TABLE bill; TABLE "Odd name" ORDER BY 1; TABLE parts ORDER BY id';
my $keys = q{SELECT indexdef FROM pg_indexes WHERE schemaname = 'public' ORDER BY 1;
	SELECT conrelid, pg_get_constraintdef(oid) FROM pg_constraint
	WHERE contype = 'f' AND connamespace = 'public'::regnamespace ORDER BY 1};
my ($old_rows, $old_keys) = (sql($rows), sql($keys));

my ($out, $err) = paste($script, $drop);
like($out, qr/^\Q$_\E$/m, "step 1 finds $_")
  for 'column id of table bill', 'function make_bill(stream.job)', 'column more of table part',
  'rule _RETURN on view bills', 'hidden()';
unlike($out, qr/(table|view|function|type) stream\.|^stream(_archive)?\.|^operator/m,
	'but nothing of ours');
like($err, qr/\A.*ERROR: .*\nDETAIL: .*view public\.bills/, 'a view stops step 2');
is(sql($rows), $old_rows, 'the tables are unchanged');
sql('DROP VIEW bills');

# The other objects that need a decision, and the page's advice for each.
for my $case (
	[ 'FOREIGN TABLE blocker(n int) SERVER stream', 'DROP FOREIGN TABLE blocker' ],
	[ q{MATERIALIZED VIEW blocker AS SELECT stream.xlen('s')}, 'DROP MATERIALIZED VIEW blocker' ],
	[ q{TABLE t(blocker stream.streamid DEFAULT '0')}, 'ALTER TABLE t ALTER blocker DROP DEFAULT' ],
	[ 'TABLE g(id stream.streamid, blocker stream.streamid GENERATED ALWAYS AS (id) STORED)',
		'ALTER TABLE g ALTER blocker DROP EXPRESSION' ],
	[ 'TABLE blocker(id stream.streamid) PARTITION BY RANGE (id)', 'DROP TABLE blocker' ],
	[ 'TYPE blocker AS (id stream.streamid); CREATE TABLE c(v blocker)',
		'ALTER TABLE c ALTER v TYPE text; DROP TYPE blocker' ])
{
	sql("$unfence CREATE $case->[0]");
	like(sql('TABLE stream_archive.dependents'), qr/blocker/, "step 1 finds $case->[0]");
	like((paste($drop))[1], qr/blocker/, 'and it stops step 2');
	sql($case->[1]);
}

sql('CREATE TABLE stream_archive.jobs()');
like((paste($drop))[1], qr/"jobs" already exists/, 'so does a failed copy');
sql("DROP TABLE stream_archive.jobs; $unfence");
like((paste($drop =~ s/^CALL stream.fence.*//r))[1], qr/can still change/, 'and a missing fence');

sql(q{BEGIN; SELECT stream.xadd('late', '{"a": 1}'); PREPARE TRANSACTION 'late'});
my $fencing = background($node, $drop, go_on => 1);
wait_for { sql('SELECT count(*) FROM stream.fence') } 'the fence';
sql(q{SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE query ^@ 'CALL stream.fence'});
like(($fencing->())[1], qr/can still change/, 'and a fence that was cancelled while it waited');
sql(q{COMMIT PREPARED 'late'});

my $entries = sql(q{SELECT stream::text, id, fields FROM stream.streams, stream.xrange(stream)
	ORDER BY 1, 2});
is((paste($drop))[1], '', 'step 2 succeeds');
$node->append_conf('postgresql.conf', recipe('3. Stop preloading the library', 'ini'));
$node->restart;
is(sql(q{SELECT to_regnamespace('stream'), count(*) FROM pg_settings WHERE name ^@ 'stream.'}),
	'|0', 'the server runs without the extension');

is(unpadded($rows), $old_rows, 'the columns keep their values and their order');
is(sql($keys), $old_keys, 'and their indexes and foreign keys');
ok(unpadded('SELECT stream, id, fields FROM stream_archive.entries ORDER BY 1, 2') eq $entries,
	'all entries are there, in order');
is(sql('SELECT message::jsonb FROM bill JOIN stream_archive.entries USING (id)'),
	'{"amount": 12.5, "customer": "Ada"}', 'a bill still finds its order');
is( sql(q{SELECT grp, state, count(*), min(n), max(n), max(error)
		FROM stream_archive.jobs, CAST(message->>'n' AS int) n GROUP BY 1, 2 ORDER BY 1, 2}) . "\n",
	<<'ROWS', 'so are all unfinished jobs');
audit|dead|1|1|1|
audit|delayed|1|0|0|
audit|retrying|3|2|4|
audit|waiting|1996|5|2000|
send|active|2|5|6|
send|dead|1|4|4|bounced
send|delayed|2|0|3|
send|retrying|1|2|2|busy
send|waiting|1994|7|2000|
ROWS
is(sql(q{SELECT due::date, message::jsonb FROM stream_archive.delayed WHERE stream = 'later'}),
	'2999-01-01|{"n": 0}', 'a delayed entry without a group');
is(sql('SELECT owner, key, value FROM stream_archive.redis_keys'), 'shop|\x6b|\x76', 'side keys');
is(sql(q{SELECT setting->>'handler' FROM stream_archive.settings WHERE source = 'handlers'}),
	'public.make_bill', 'settings');
like(sql('SELECT old_definition FROM stream_archive.changes ORDER BY step'),
	qr/CREATE TRIGGER capture.*INSERT INTO bill.*CHECK/s, 'and the dropped definitions');

my ($jobs, $bytes) = recipe('Reading the archive', 'pgsql');
like(sql($jobs), qr/^mail\|send\|waiting\|\|\{"n": ?2000\}$/m, 'the query for jobs');
is(sql($bytes), join("\n", map { "2026-11-30 16:54:01.952+00|$_" } qw(b|\x00ff a|\x78 b|\x79)),
	'binary values and repeated fields');

done_testing();
