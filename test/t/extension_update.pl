# An update of the extension, from the install script of the version before: what works
# while the library is new and the objects are old, what ALTER EXTENSION UPDATE makes of
# them, and that streams are as they were.  Last, a script written by the rules of
# docs/releasing.md leaves grants, views and the guard as they were.
use strict;
use warnings FATAL => 'all';

use ExtensionCatalog qw(catalog);
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use ServerCopy;
use StreamTest;
use Test::More;

my $copy = ServerCopy->new;
$copy->add_first_script;

my $old = '0.1.0';
my $scripts = $copy->extension_dir;
my ($new) = slurp_file("$scripts/stream.control") =~ /default_version = '(.*)'/;

my $node = stream_node('main', install_path => $copy->install_path, extension => 0,
	conf => "stream.fold_size = '64kB'\nlog_min_messages = debug1\n");
my $dir = PostgreSQL::Test::Utils::tempdir();

sub query { return $node->safe_psql('postgres', @_) }

sub crash
{
	$node->stop('immediate');
	$node->start;
	return;
}

# --- old objects, new library -------------------------------------------

query("CREATE EXTENSION stream VERSION '$old'");
change_streams($node);
query(q{
	CREATE ROLE maker LOGIN;
	GRANT INSERT ON stream.streams TO maker;
	SELECT stream.xcreate('open');
	CREATE VIEW mine AS SELECT stream, length FROM stream.streams WHERE stream = 'mixed'});
my $state = full_state($node);

crash();
is(full_state($node), $state, 'old objects: after a crash the streams are the same');
query(q{SELECT count(stream.xadd('more', stream.fields('v', repeat('x', 1000)))) FROM generate_series(1, 200)});
query(q{SELECT stream.xadd('more', '{"a":1}')});
$state = full_state($node);
wait_for { slurp_file($node->logfile) =~ /unregistering background worker "stream worker/ } 'the worker to come and go';
unlike(slurp_file($node->logfile), qr/ERROR:|exited with exit code [1-9]/, 'nothing has failed, in the worker either');

my (undef, undef, $err) = $node->psql('postgres', q{
	CREATE PROCEDURE pg_temp.fold() AS '$libdir/stream', 'stream_fold' LANGUAGE C;
	\set VERBOSITY verbose
	CALL pg_temp.fold()});
like($err, qr/55000: .*HINT:  Use ALTER EXTENSION stream UPDATE/s, 'what is new says what to do');
command_ok([ 'pg_dump', '-f', "$dir/old", '-d', $node->connstr('postgres') ], 'pg_dump of old objects');
my $dumped = $state;

# --- the update ----------------------------------------------------------

query('REVOKE EXECUTE ON FUNCTION stream.xgroup_set FROM PUBLIC; GRANT EXECUTE ON FUNCTION stream.xgroup_set TO maker');

my $idle = $node->background_psql('postgres');
my $open = $node->background_psql('postgres');
$_->query_safe(q{SELECT stream.xlen('mixed')}) for $idle, $open;
$open->query_safe(q{BEGIN; SELECT stream.xadd('open', '{"a":1}')});
$idle->query_safe(q{BEGIN; ALTER EXTENSION stream UPDATE; SELECT stream.xadd('open', '{"a":0}'); SELECT count(*) FROM stream.folds; ROLLBACK});
is($idle->query_safe(q{SELECT stream.xadd('idle', '{"a":1}') IS NOT NULL}), 't', 'rolled back, the update leaves the old objects');
query(q{SELECT stream.xdrop('idle')});

query('GRANT SELECT ON stream.journal_0 TO maker');
query('ALTER EXTENSION stream UPDATE');
is(query(q{SELECT extversion FROM pg_extension WHERE extname = 'stream'}), $new, 'updated');
is(full_state($node), $state, 'the streams are as they were');
query('CALL stream.fold()') for 1 .. 2;
is(query('SELECT count(*) > 0 FROM stream.shelf'), 't', 'they are saved');
$open->query_safe('COMMIT');
is($idle->query_safe(q{SELECT stream.xlen('open'); CALL stream.fold()}), 1, 'sessions from before work on');
$_->quit for $idle, $open;
$state = full_state($node);

is(query('SELECT length > 0 FROM mine'), 't', 'views over ours work on');
is(query(q{SELECT has_function_privilege(r, 'stream.xgroup_set'::regproc::oid, 'EXECUTE') FROM unnest('{maker,pg_monitor}'::text[]) r}), "t\nf", 'functions that have more arguments keep their grants');
is(sqlstate($node, q{SET ROLE maker; SELECT count(*) FROM stream.journal_0; INSERT INTO stream.streams(stream) VALUES ('made')}), '', 'grants are kept');
query(q{SELECT stream.xdrop('made')});
is(sqlstate($node, "TRUNCATE stream.$_"), '55000', "the guard of $_ stands") for qw(journal_0 journal_1 shelf state);
crash();
is(full_state($node), $state, 'after a crash the streams are the same');
my $round = query('SELECT last_round FROM stream.folds');
change_streams($node);
wait_for { query('SELECT last_round FROM stream.folds') ne $round } 'the worker to save streams';
$state = full_state($node);
$node->restart;
is(full_state($node), $state, 'and after a restart');

# --- dumps ---------------------------------------------------------------

query("CREATE DATABASE $_") for qw(from_old from_new updated fresh);
command_ok([ 'pg_dump', '-f', "$dir/new", '-d', $node->connstr('postgres') ], 'pg_dump of new objects');
command_ok([ 'psql', '-Xq', '-v', 'ON_ERROR_STOP=1', '-f', "$dir/$_", '-d', $node->connstr("from_$_") ], "a dump of $_ objects is restored")
	for qw(old new);
is(full_state($node, 'from_new'), $state, 'its streams are the same');
is(full_state($node, 'from_old'), $dumped, 'and those of the older dump');
$node->safe_psql('from_old', 'CALL stream.fold()');
crash();
is(full_state($node, 'from_old'), $dumped, 'which are saved and read again');

# --- the catalogue -------------------------------------------------------

$node->safe_psql('updated', "CREATE EXTENSION stream VERSION '$old'; ALTER EXTENSION stream UPDATE");
$node->safe_psql('fresh', 'CREATE EXTENSION stream');
my $fresh = catalog($node, 'fresh');
cmp_ok(scalar(@$fresh), '>', 200, 'the catalogue has objects');
is_deeply(catalog($node, 'updated'), $fresh, 'an updated extension is the same as a new one');

# --- the next version ----------------------------------------------------

append_to_file("$scripts/stream--$new--next.sql", q{
-- a column more in a view that has grants and a trigger
CREATE OR REPLACE VIEW stream.streams AS
    SELECT *, 0::bigint AS disk_bytes, length > 0 AS filled FROM stream.stream_details();
-- a new function
CREATE FUNCTION stream.xfilled(key text) RETURNS boolean
    LANGUAGE sql STABLE STRICT AS 'SELECT stream.xlen($1) > 0';
});
append_to_file("$scripts/stream--$new--99.0.0.sql", "SELECT 1;\n");
is(sqlstate($node, q{ALTER EXTENSION stream UPDATE TO '99.0.0'}), '55000', 'no update beyond the loaded library');
$state = logical_state($node);
query(q{ALTER EXTENSION stream UPDATE TO 'next'});
is(logical_state($node), $state, 'next version: the streams are as they were');
is(query(q{SELECT filled, stream.xfilled('mixed') FROM stream.streams WHERE stream = 'mixed'}), 't|t', 'what is new is there');
is(query('SELECT length > 0 FROM mine'), 't', 'views over ours work on');
is(sqlstate($node, q{SET ROLE maker; INSERT INTO stream.streams(stream) VALUES ('made'); SELECT stream.xadd('made', '{"n":1}')}), '', 'grants are kept');
is(sqlstate($node, 'TRUNCATE stream.journal_0'), '55000', 'the guard stands');
$node->restart;
is(query(q{SELECT stream.xlen('made')}), 1, 'after a restart too');

# --- two-phase commit needs a table that only the update brings ----------

query('CREATE DATABASE twophase');
$node->safe_psql('twophase', "CREATE EXTENSION stream VERSION '$old'; SELECT stream.xcreate('s')");
my $prepare = q{SELECT stream.xadd('s', '{"n":1}', '1-0'); PREPARE TRANSACTION 'p';};
is(sqlstate($node, "BEGIN; $prepare", dbname => 'twophase'), '0A000', 'old objects cannot prepare');
is(sqlstate($node, "BEGIN; ALTER EXTENSION stream UPDATE; $prepare", dbname => 'twophase'),
	'0A000', 'nor can the transaction that updates them');
is($node->safe_psql('twophase', "ALTER EXTENSION stream UPDATE; BEGIN; $prepare
	COMMIT PREPARED 'p'; SELECT stream.xlen('s')"), "1-0\n1", 'but the next one can');

# A backup role with grants of its own can still dump, and the dump has those grants.
query('CREATE DATABASE granted; CREATE ROLE dumper');
$node->safe_psql('granted', q{
	CREATE EXTENSION stream VERSION '0.1.0';
	ALTER EXTENSION stream UPDATE TO '0.3.0';
	GRANT SELECT ON ALL TABLES IN SCHEMA stream TO dumper;
	GRANT SELECT ON stream.delay_id TO dumper;
	ALTER EXTENSION stream UPDATE});
$node->command_like([ 'pg_dump', '--role=dumper', '-d', $node->connstr('granted') ],
	qr/^GRANT SELECT ON TABLE stream\.journal_dump TO dumper;/m, 'a backup role keeps working');

# --- 0.2.0: a new overload gets the grants of the old one, and dumps check the journal

query('CREATE DATABASE second');
$node->safe_psql('second', q{
	CREATE EXTENSION stream VERSION '0.1.0';
	REVOKE EXECUTE ON FUNCTION stream.fields("any") FROM PUBLIC;
	GRANT EXECUTE ON FUNCTION stream.fields("any") TO maker;
	ALTER EXTENSION stream UPDATE TO '0.2.0';
	SELECT stream.xadd('s', '{"n": 1}');
	CALL stream.fold();
	SELECT stream.xadd('s', '{"n": 2}')});
my @dump_second = ('pg_dump', '-f', "$dir/second", '-d', $node->connstr('second'));
command_ok(\@dump_second, 'pg_dump of the objects of 0.2.0');
is(join(', ', slurp_file("$dir/second") =~ /ON FUNCTION stream\.fields\(.*text\[\]\) (.*);/g),
	'FROM PUBLIC, TO maker', 'has the privileges that the update has copied');
query('CREATE DATABASE from_second');
$node->safe_psql('from_second', "\\i $dir/second");
is($node->safe_psql('from_second', q{SELECT fields->>'n' FROM stream.xrange('s')}), "1\n2",
	'and the entries from before and after a stream checkpoint');
$node->safe_psql('second', 'SET stream.repair = on; TRUNCATE stream.journal_0, stream.journal_1');
command_fails_like(\@dump_second, qr/a stream checkpoint has removed rows that this dump needs/,
	'it fails if the journal has been truncated');
query('DROP DATABASE second WITH (FORCE)');

# --- 0.6.0: the owner's schema dumps, and the identity of streams that are in use

my @updated = qw(owned twin following);
query('CREATE ROLE app; CREATE DATABASE owned OWNER app');
$node->safe_psql('owned', q{
	CREATE EXTENSION stream VERSION '0.1.0';
	ALTER EXTENSION stream UPDATE TO '0.5.0';
	GRANT SELECT ON stream.delay_id TO dumper;
	SELECT stream.xadd('s', '{"n": 1}');
	SET stream.repair = on;
	DELETE FROM stream.state WHERE stream_id = -3});
query("CREATE DATABASE $_ TEMPLATE owned") for qw(twin following);
$node->safe_psql('following', 'SET stream.repair = on; INSERT INTO stream.follower VALUES (0)');
my %identity = map {
	$_ => $node->safe_psql($_, 'ALTER EXTENSION stream UPDATE; SELECT stream.stored_identity()')
} @updated;
like($identity{owned}, qr/^\\x[0-9a-f]{16}$/, 'the update gives streams in use an identity');
is($identity{twin}, $identity{owned}, 'the same one in a physical copy');
is($identity{following}, '', 'but none in a follower, which receives that row');
my ($schema, $errors) =
  run_command([ 'pg_dump', '--role=app', '--schema-only', '-d', $node->connstr('owned') ]);
is($errors, '', 'the owner of an updated database dumps its schema');
is(join("\n", $schema =~ /^(?:GRANT|REVOKE) .*delay_id.*/mg),
	'GRANT SELECT ON SEQUENCE stream.delay_id TO dumper;', 'with just the grants that users made');

# --- 0.7.0: ACKED retention without a group

query('CREATE DATABASE unread');
$node->safe_psql('unread', q{
	CREATE EXTENSION stream VERSION '0.1.0';
	ALTER EXTENSION stream UPDATE TO '0.6.0';
	SELECT stream.xdeclare(key, '{"maxlen": 9, "refs": "ACKED"}') FROM unnest('{a,b}'::text[]) key;
	SELECT stream.xgroup_declare('a', 'g'), stream.xdeclare('log', '{"maxlen": 9}')});
$node->restart;
like(($node->psql('unread', 'ALTER EXTENSION stream UPDATE'))[2],
	qr/WARNING:  streams with ACKED retention .*: 'b'$/m, 'the update names a stream that has no group');

done_testing();
