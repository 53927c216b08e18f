# Who can cause a handler to run, with which rights, and in which database.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Replication qw(wait_copied);
use StreamTest;
use Test::More;

my $node = stream_node('main', extension => 0, conf => "wal_level = logical\nmax_wal_senders = 8");

sub sql { my ($text, $db) = @_; return $node->safe_psql($db // 'shop', $text) }

sub refused
{
	my ($role, $text) = @_;
	return sqlstate($node, "SET SESSION AUTHORIZATION $role; $text", dbname => 'shop');
}

sub until_true
{
	my ($query, $db) = @_;
	return wait_for { sql($query, $db) eq 't' } $query, 50;
}

sub add { my ($db) = @_; return sql(q{SELECT stream.xadd('q', '{"n": 1}')}, $db) }
sub handled { my ($n, $db) = @_; return until_true("SELECT count(*) = $n FROM seen", $db) }

sql('CREATE DATABASE shop', 'postgres');
sql(<<'SQL');
CREATE EXTENSION stream;
CREATE ROLE app LOGIN;
CREATE ROLE stranger LOGIN;
CREATE ROLE writer IN ROLE pg_write_all_data, pg_read_all_data;
ALTER ROLE app SET work_mem = '1234kB';
GRANT CREATE ON SCHEMA public TO PUBLIC;
GRANT INSERT ON stream.streams TO app;
SET ROLE app;
CREATE TABLE seen(who text, memory text, escaped boolean);
ALTER TABLE seen REPLICA IDENTITY FULL;
SELECT stream.xgroup_declare('q', 'g');
CREATE FUNCTION probe(stream.job) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
	escaped boolean := false;
BEGIN
	RESET ROLE;
	RESET SESSION AUTHORIZATION;
	BEGIN
		SET SESSION AUTHORIZATION postgres;
		escaped := true;
	EXCEPTION WHEN insufficient_privilege THEN
	END;
	INSERT INTO seen
	VALUES (current_user || ' ' || session_user, current_setting('work_mem'), escaped);
END $$;
CREATE FUNCTION counts(stream.job) RETURNS int LANGUAGE sql AS 'SELECT 1';
SET ROLE stranger;
CREATE FUNCTION theirs(stream.job) RETURNS void LANGUAGE sql AS '';
SET ROLE writer;
CREATE FUNCTION no_login(stream.job) RETURNS void LANGUAGE sql AS '';
SQL

# --- declaring ---

is(refused('app', q{SELECT stream.xhandle('q', 'g', 'probe')}), '42501', 'xhandle needs a grant');
sql('GRANT EXECUTE ON FUNCTION stream.xhandle TO app, stranger');
for (
	[ 'stranger', q{'theirs'}, '42501', 'without UPDATE' ],
	[ 'stranger', 'NULL', '42501', 'a removal without UPDATE' ],
	[ 'app', q{'theirs'}, '42501', "another role's function" ],
	[ 'app', q{'probe', '{"role": "stranger"}'}, '42501', 'another role' ],
	[ 'postgres', q{'probe', '{"role": "postgres"}'}, '42501', "a superuser for a user's code" ],
	[ 'postgres', q{'no_login'}, '28000', 'a role that cannot log in' ],
	[ 'app', q{'probe', '{"role": "nobody"}'}, '42704', 'a missing role' ],
	[ 'app', q{'probe', '{"timeout": "0"}'}, '22023', 'no timeout' ],
	[ 'app', q{'probe', '{"bacth": 1}'}, '22023', 'an unknown option' ],
	[ 'app', q{'counts'}, '42P17', 'a function with a result' ],
	[ 'app', q{'pg_backend_pid'}, '42883', 'a function without a job' ])
{
	my ($role, $arguments, $state, $what) = @$_;

	is(refused($role, "SELECT stream.xhandle('q', 'g', $arguments)"), $state, "refused: $what");
}
is(refused('app', q{BEGIN; SELECT stream.xhandle('q', 'g', 'probe'); PREPARE TRANSACTION 'p'}),
	'0A000', 'refused: a prepared transaction');
is(refused('stranger', q{CALL stream.work('q', 'g', 'theirs')}), '42501', 'work() needs UPDATE');
for my $function (qw(xreadgroup xconsume xack xnack))
{
	my $grant = sub {
		sql(qq{SELECT format('$_[0]', oid::regprocedure) FROM pg_proc WHERE proname = '$function'
			\\gexec});
	};

	$grant->('REVOKE EXECUTE ON FUNCTION %s FROM PUBLIC');
	is(refused('app', q{CALL stream.work('q', 'g', 'probe')}), '42501', "and $function");
	$grant->('GRANT EXECUTE ON FUNCTION %s TO PUBLIC');
}

# --- running ---

sql(q{SELECT stream.xhandle('q', 'g', 'probe')});
add();
handled(1);
is(sql('TABLE seen'), 'app app|1234kB|f', "a superuser's declaration runs as the function's owner");
is(sql("SET ROLE $_->[0]; SELECT count(*) FROM stream.handlers"), $_->[1], "$_->[0] sees $_->[1]")
  for [ 'app', 1 ], [ 'stranger', 0 ];
is(refused('writer', q{UPDATE stream.handler SET login = 10}), '55000', 'SQL cannot change a row');

my $n = 1;
for (
	[
		'ALTER FUNCTION probe OWNER TO postgres',
		'another owner',
		'ALTER FUNCTION probe OWNER TO app'
	],
	[ 'ALTER ROLE app NOLOGIN', 'log in', 'ALTER ROLE app LOGIN' ],
	[
		'REVOKE EXECUTE ON FUNCTION probe FROM PUBLIC, app',
		'permission denied',
		'GRANT EXECUTE ON FUNCTION probe TO app'
	])
{
	my ($break, $error, $repair) = @$_;

	sql($break);
	add();
	until_true("SELECT state = 'failing' AND error ~ '$error' FROM stream.handlers");
	is(sql('SELECT count(*) FROM seen'), $n, "stopped by $break");
	sql($repair);
	handled(++$n);
}

sql('ALTER SYSTEM SET stream.max_handlers = 0; SELECT pg_reload_conf()');
until_true(q{SELECT current_setting('stream.max_handlers') = '0'});
until_true(q{SELECT count(*) = 0 FROM pg_stat_activity WHERE backend_type = 'stream handler'});
add();
like(
	($node->psql('shop', q{SELECT stream.xhandle('q', 'g', 'probe')}))[2],
	qr/WARNING: .* leave no process/,
	'xhandle warns if no process can start');
like(sql('SELECT detail FROM stream.stalled'), qr/is waiting: the settings/, 'so does the view');

# --- copies, each with a waiting job ---

my $dump = PostgreSQL::Test::Utils::tempdir() . '/shop.dump';
system_or_bail('pg_dump', '-Fc', '-f', $dump, '-d', $node->connstr('shop'));
sql("CREATE DATABASE $_", 'postgres') for 'restored', 'follower', 'copied TEMPLATE shop';
system_or_bail('pg_restore', '-e', '-d', $node->connstr('restored'), $dump);
system_or_bail('pg_restore', '-e', '-s', '-d', $node->connstr('follower'), $dump);

sql(q{CREATE PUBLICATION everything FOR ALL TABLES;
	SELECT pg_create_logical_replication_slot('shop', 'pgoutput')});
my $publisher = $node->connstr('shop') =~ s/'/''/gr;
sql(qq{CALL stream.follow();
	CREATE SUBSCRIPTION shop CONNECTION '$publisher' PUBLICATION everything
	WITH (create_slot = off)},
	'follower');

# On one server, DROP SUBSCRIPTION would deadlock with an initial copy that is creating its slot.
wait_copied([ $node, 'follower' ]);
is(sql('SELECT database FROM stream.handler', $_), 0, "$_: the row has no database")
  for qw(restored follower);
sql('DROP SUBSCRIPTION shop', 'follower');

sql('ALTER SYSTEM RESET stream.max_handlers; SELECT pg_reload_conf()');
handled($n + 1);
for my $db (qw(restored copied))
{
	add($db);
	add();
	handled($n + 1 + ($db eq 'restored' ? 1 : 2));
	is(sql('SELECT state, (SELECT count(*) FROM seen) FROM stream.handlers', $db),
		"off|$n", "$db: the handler is off");
	like(sql('SELECT detail FROM stream.stalled', $db), qr/^The handler is off/, 'and says so');
	sql('SELECT stream.xhandle(stream, grp, handler::regproc, options) FROM stream.handlers', $db);
	handled($n + 2, $db);
}

# Its process is still there.
sql('CREATE DATABASE again TEMPLATE copied', 'postgres');
$node->restart;
add();
handled($n + 4);
pass('a handler outlives a restart');

# --- dropping roles ---

sub messages { my ($text) = @_; return ($node->psql('shop', $text))[2] }

my $stops = qr/WARNING: +the handler of stream "r", group "(\w+)" stops/;
my $redeclare = q{SELECT stream.xhandle(stream, grp, handler::regproc, options)
	FROM stream.handlers WHERE grp = };

sql(q{CREATE ROLE author LOGIN; CREATE ROLE runner LOGIN; CREATE ROLE idler;
	CREATE FUNCTION noop(stream.job) RETURNS void LANGUAGE sql AS '';
	ALTER FUNCTION noop OWNER TO author;
	SELECT stream.xgroup_declare('r', 'own'), stream.xgrant('r', 'UPDATE', r::regrole)
	FROM unnest('{author,runner,app}'::text[]) r;
	SELECT stream.xhandle('r', 'own', 'noop');
	SELECT stream.xhandle('r', 'lent', 'noop', '{"role": "runner"}')});
for (
	[ 'REASSIGN OWNED BY idler, runner TO app; DROP OWNED BY idler; DROP ROLE idler', '' ],
	[ 'REASSIGN OWNED BY author TO author', '' ],
	[ 'BEGIN; DROP OWNED BY author; ROLLBACK', 'lent own' ],
	[ 'DROP OWNED BY runner', 'lent' ],
	[ 'DROP ROLE runner', 'lent' ],
	[ 'REASSIGN OWNED BY author TO app', 'lent own' ],
	[ 'DROP ROLE author', 'own' ])
{
	my ($command, $groups) = @$_;

	is(join(' ', sort(messages($command) =~ /$stops/g)), $groups, "$command warns of '$groups'");
}
is( sql(q{SELECT state, error FROM stream.handlers WHERE stream = 'r' ORDER BY grp}),
	qq{failing|its role "runner" was dropped; call xhandle() again with another role\n}
	  . "failing|its role, the function's former owner, was dropped; call xhandle() again",
	'the view gives the remedy');
like(
	messages("$redeclare 'lent'"),
	qr/"runner" does not exist\nCONTEXT: +declaring the handler of stream "r", group "lent"/,
	'a refused declaration names its handler');
sql(qq{$redeclare 'own'; SELECT stream.xadd('r', '{"n": 1}')});
until_true(q{SELECT acked = 1 FROM stream.groups WHERE stream = 'r' AND grp = 'own'});
pass('the remedy works');

done_testing();
