# ALTER EXTENSION UPDATE on databases of real releases: what works before it, what stops it, and
# what single update scripts do.  releases.pl compares the data.
use strict;
use warnings FATAL => 'all';

use ExtensionCatalog qw(catalog);
use NodeTest;
use PostgreSQL::Test::Utils;
use ServerCopy;
use StandbyTest;
use StreamTest;
use Test::More;

my $latest = (slurp_file("$ENV{STREAM_TREE}/test/releases/list") =~ /^(\d\S*)/mg)[-1];
my $copy = ServerCopy->new;
my $dir = PostgreSQL::Test::Utils::tempdir();
my $update = 'ALTER EXTENSION stream UPDATE';
my $too_old = qr/55000: extension "stream" is too old.*HINT:  Run \Q$update/s;
my ($node, $nodes);

# Runs the test on a server of that release, until it calls upgrade.
sub from_release
{
	my ($release, $test) = @_;

	return if $ENV{RELEASES} && !-d "$ENV{STREAM_RELEASES}/$release";
	$copy->install($release);
	$node = stream_node("from_${release}_" . $nodes++, install_path => $copy->install_path,
		extension => 0, streaming => 1, conf => "search_path = 'public, stream'\n");
	ask($node, 'CREATE EXTENSION stream; CREATE ROLE app; CREATE ROLE dumper', 'template1');
	subtest "from $release" => $test;
	$node->stop;
	unlike(slurp_file($node->logfile), qr/terminated by signal/, "$release: nothing has crashed");
	return;
}

sub upgrade
{
	$node->stop;
	$copy->install;
	$node->start;
	return;
}

sub create
{
	my ($db, $sql, $options) = @_;

	ask($node, "CREATE DATABASE $db " . ($options // ''));
	return ask($node, $sql, $db);
}

sub messages
{
	my ($db, $sql, $server) = @_;

	return (($server // $node)->psql($db, "\\set VERBOSITY verbose\n$sql"))[2];
}

sub dump_of
{
	my ($db, @options) = @_;
	my ($dump, $errors) = run_command([ 'pg_dump', @options, '-d', $node->connstr($db) ]);

	is($errors, '', "$db: pg_dump @options");
	return $dump;
}

sub restore
{
	my ($db, $dump) = @_;

	unlink "$dir/$db";
	append_to_file("$dir/$db", "$dump\n");
	ask($node, "CREATE DATABASE $db TEMPLATE template0");
	command_ok(
		[ qw(psql -Xq -v ON_ERROR_STOP=1 -1 -f), "$dir/$db", '-d', $node->connstr($db) ],
		"$db: restores in one transaction");
	return;
}

sub crash
{
	$node->stop('immediate');
	$node->start;
	return;
}

sub check_sessions
{
	my ($state) = @_;
	my ($idle, $open) = map { $node->background_psql('busy') } 1 .. 2;

	$idle->query_safe(q{SELECT xlen('mixed')});
	$open->query_safe(q{BEGIN; SELECT xadd('open', '{"a":1}')});
	$idle->query_safe(qq{BEGIN; $update; SELECT xadd('open', '{"a":0}'); ROLLBACK});
	is($idle->query_safe(q{SELECT xadd('idle', '{"a":1}') IS NOT NULL; SELECT xdrop('idle')}),
		"t\nt", 'a session works after it has rolled the update back');
	ask($node, $update, 'busy');
	is(full_state($node, 'busy'), $state, 'after the update the streams are the same');
	ask($node, 'CALL fold()', 'busy') for 1 .. 2;
	$open->query_safe('COMMIT');
	is($idle->query_safe(q{SELECT xlen('open'); CALL fold()}), 1, 'sessions from before work on');
	$_->quit for $idle, $open;
	return;
}

from_release $latest => sub {
	create('busy', q{
		SELECT xdeclare('open');
		CREATE VIEW mine AS SELECT stream, length FROM streams WHERE stream = 'mixed'});
	change_streams($node, 'busy');
	upgrade();
	my $state = full_state($node, 'busy');

	crash();
	is(full_state($node, 'busy'), $state, 'old objects: after a crash the streams are the same');
	restore('old_objects', dump_of('busy'));
	is(full_state($node, 'old_objects'), $state, 'and in their dump');
	check_sessions($state);
	is(ask($node, 'SELECT length > 0 FROM mine', 'busy'), 't', 'views over ours work on');
	is(sqlstate($node, "TRUNCATE stream.$_", dbname => 'busy'), '55000', "the guard of $_ stands")
	  for qw(journal_0 journal_1 shelf state);
	$state = full_state($node, 'busy');
	crash();
	is(full_state($node, 'busy'), $state, 'after a crash the streams are the same');
	is(join("\n", grep { !/by hand/ } slurp_file($node->logfile) =~ /ERROR:.*/g),
		'', 'nothing else has failed');
};

# The last release that has the undocumented functions.
from_release '0.14.0' => sub {
	create('used', q{
		SELECT xadd('s', '{"a": {"b": 1}}');
		CREATE TABLE kept AS SELECT fields FROM xrange('s');
		CREATE VIEW lags AS SELECT grp, lag FROM groups_rows();
		CREATE FUNCTION enqueue() RETURNS streamid RETURN xadd_0_1('s', '{"a":1}')});
	create('granted', q{
		SELECT xadd('s', '{"a":1}');
		REVOKE EXECUTE ON ALL ROUTINES IN SCHEMA stream FROM PUBLIC;
		GRANT EXECUTE ON ALL ROUTINES IN SCHEMA stream TO app});
	my $dump = dump_of('granted');

	upgrade();
	like(messages('used', "SELECT $_"), $too_old, "a stub: $_")
	  for q{whole(true)}, q{may_read('s')}, 'streams_rows()', q{job_rows('s', 'g', NULL, NULL)},
	  q{xcreate('s')}, q{xcfgset('s', maxlen => 5)}, q{xcfgset('s', publish => true)},
	  q{xgroup_set('s', 'g', paused => true)}, q{xgroup_set_consumer_ttl('s', 'g', '1h')},
	  q{xredrive('s', 'g')}, q{xredrive('s', 'g', all_groups => true)};
	is(ask($node, q{SELECT 1 FROM kept WHERE fields #>> '{a,b}' = '1'}, 'used'),
		1, '#>> works on a table before the update');

	my $objects = catalog($node, 'used');
	my $refusal = messages('used', $update);

	like($refusal, qr/2BP01: cannot update extension "stream"/, 'objects stop the update');
	like($refusal, qr/\Q$_\E depends on/, "it names $_")
	  for 'view public.lags', 'function public.enqueue()';
	unlike($refusal =~ s/^CONTEXT.*//msr, qr/CASCADE/, 'and does not advise CASCADE');
	is_deeply(catalog($node, 'used'), $objects, 'nothing has changed');
	is(messages('used', qq{
		CREATE OR REPLACE VIEW lags AS SELECT grp, lag FROM groups;
		CREATE OR REPLACE FUNCTION enqueue() RETURNS streamid RETURN xadd('s', '{"a":1}');
		$update}), '', 'once they are rewritten, the update works');

	like($dump, qr/^GRANT ALL ON FUNCTION stream\.whole\(/m, 'a dump names removed functions');
	restore('regranted', $dump);
	is( ask($node, q{
			SELECT xlen('s'), has_function_privilege('app', 'xlen(stream)', 'EXECUTE'),
				has_function_privilege('dumper', 'xlen(stream)', 'EXECUTE')}, 'regranted'),
		'1|t|f',
		'with its entries, grants and revocations');
};

from_release '0.6.0' => sub {
	create('unread', q{
		SELECT xdeclare(key, '{"maxlen": 9, "refs": "ACKED"}') FROM unnest('{a,b}'::text[]) key;
		SELECT xgroup_declare('a', 'g'), xdeclare('log', '{"maxlen": 9}')});
	upgrade();
	like(messages('unread', $update), qr/WARNING: .* streams with ACKED retention .*: 'b'$/m,
		'the update names a stream that has no group');
};

from_release '0.14.0' => sub {
	my $add = q{SELECT count(xadd(key, fields('n', n)))
		FROM unnest('{capped,folded}'::text[]) key, generate_series(1, 500) n};
	my $refs = q{SELECT string_agg(stream || ' ' || coalesce(refs, 'none'), ', ' ORDER BY stream)
		FROM streams};

	create('caps', q{
		SELECT xdeclare('folded', '{"maxlen": 9}'); CALL fold();
		SELECT xdeclare('capped', '{"maxlen": 9}'), xdeclare('log', '{"maxage": "1 day"}');
		SELECT xqueue('queue', 'g');
		SELECT xgroup_declare(key, 'g') FROM unnest('{capped,folded,plain}'::text[]) key});
	my $dump = dump_of('caps');
	my $export = ask($node, q{SELECT xexport('capped')}, 'caps');

	upgrade();
	like(messages('caps', $update), qr/WARNING: .* unfinished jobs: 'capped', 'folded'$/m,
		'the update names the streams whose limits can overtake a group');
	restore('caps_restored', $dump);
	for my $db (qw(caps caps_restored))
	{
		is(ask($node, $refs, $db),
			'capped DELREF, folded DELREF, log DELREF, plain none, queue ACKED, queue-dead none',
			"$db: refs");
		is(ask($node, "$add; SELECT max(length) < 200 FROM streams", $db),
			"1000\nt", 'stored limits stay hard');
		is( ask($node, qq{SELECT count(xdeclare(stream, '{"refs": null}')) FROM streams;
				$add; SELECT xlen('capped') >= 500}, $db), "6\n1000\nt", 'until refs is reset');
	}
	ask($node, "SELECT ximport('imported', '$export')", 'caps');
	like(ask($node, $refs, 'caps'), qr/imported DELREF/, 'so does the limit in an export');
};

sub create_refused
{
	create('refused', q{
		CREATE ROLE idle;
		CREATE ROLE keeper;
		SELECT xadd('s', '{"n": 1}'), xowner('s', 'keeper');
		BEGIN;
		SELECT xadd('s', '{"n": 2}');
		PREPARE TRANSACTION 'across'});
	return;
}

sub check_refusals
{
	my $standby = standby_node($node, "standby_$nodes", undef, install_path => $copy->install_path);
	my $length = q{SELECT xlen('s')};

	like(messages('refused', $_), $too_old, "refused: $_")
	  for $length, q{SELECT xadd('s', '{"n": 2}')}, 'TABLE streams', 'CALL fold()';
	like(messages('refused', $length, $standby), $too_old, 'also on a standby');

	# These need no streams.
	is(sqlstate($node, 'DROP ROLE idle', dbname => 'refused'), '', 'a role can be dropped');
	like(messages('refused', 'BEGIN; DROP ROLE keeper; ROLLBACK'),
		qr/\A[^\n]*WARNING: .*streams of role "keeper" remain/,
		"a stream's owner gets the warning");
	is(messages('refused', q{COMMIT PREPARED 'across'}), '', 'a prepared transaction commits');
	restore('rescued', dump_of('refused'));
	is(ask($node, $length, 'rescued'), 2, 'a dump has the entries');

	# From 0.5.0, the script for 0.7.0 has loaded the streams when the view stops the update.
	ask($node, 'CREATE VIEW lags AS SELECT grp, lag FROM groups_rows()', 'refused');
	like(messages('refused', $update), qr/2BP01: .*view public.lags/s, 'a view stops the update');
	like(messages('refused', $length), $too_old, 'and the streams are still refused');
	ask($node, "DROP VIEW lags; $update", 'refused');
	replay($node, $standby);
	is(ask($_, $length, 'refused'), 2, $_->name . ': the update opens them') for $node, $standby;
	$standby->stop;
	return;
}

sub check_identities
{
	my %identity =
	  map { $_ => ask($node, "$update; SELECT stored_identity()", $_) } qw(owned twin following);

	like($identity{owned}, qr/^\\x[0-9a-f]{16}$/, 'the update gives streams in use an identity');
	is($identity{twin}, $identity{owned}, 'the same one in a physical copy');
	is($identity{following}, '', 'but none in a follower, which receives that row');
	return;
}

sub wait_for_retries
{
	my ($db) = @_;

	return wait_for {
		ask($node, "SELECT 1 FROM tasks WHERE database = '$db' AND failures >= 2", 'current') ne ''
	} "$db: a background task to fail twice";
}

# The last release whose SQL objects the library refuses.
from_release '0.14.0' => sub {
	create_refused();
	create($_, qq{
		CREATE TABLE done(n text, attempt bigint);
		CREATE FUNCTION handle(job job) RETURNS void LANGUAGE sql
			AS \$\$ INSERT INTO public.done VALUES (job.fields->>'n', job.attempt) \$\$;
		SELECT xhandle('jobs', 'g', 'handle');
		BEGIN;
		SELECT xadd('jobs', '{"n": 1}'), xadd('jobs', '{"n": 2}', delay => '1 ms');
		PREPARE TRANSACTION '$_'}) for qw(waiting undone);
	upgrade();
	create('current', $update);
	check_refusals();
	ask($node, "COMMIT PREPARED '$_'", $_) for qw(waiting undone);

	# This loads the streams, so the workers find their jobs.
	like(messages('undone', qq{BEGIN; $update; SELECT xlen('jobs'); ROLLBACK; SELECT xlen('jobs')}),
		$too_old, 'a session that rolls the update back is refused again');
	for my $db (qw(waiting undone))
	{
		wait_for_retries($db);
		ask($node, $update, $db);
		wait_for { ask($node, 'SELECT count(*) FROM done', $db) == 2 } "$db: the handler";
		is(ask($node, 'TABLE done ORDER BY n', $db),
			"1|1\n2|1", "$db: handlers and delays resume by themselves, and have spent no attempt");
	}
};

# The last release that lacks a table.
from_release '0.5.0' => sub {
	create('owned', q{GRANT SELECT ON delay_id TO dumper; SELECT xadd('s', '{"n": 1}')},
		'OWNER app');
	create('twin', '', 'TEMPLATE owned');
	create('following', 'SET stream.repair = on; INSERT INTO follower VALUES (0)',
		'TEMPLATE owned');
	create_refused();
	upgrade();
	check_refusals();
	check_identities();
	is( join("\n",
			dump_of('owned', '--role=app', '--schema-only') =~ /^(?:GRANT|REVOKE) .*delay_id.*/mg),
		'GRANT SELECT ON SEQUENCE stream.delay_id TO dumper;',
		"the owner's schema dump has just the grants that users made");
};

from_release '0.3.0' => sub {
	create('backed_up', q{
		GRANT SELECT ON ALL TABLES IN SCHEMA stream TO dumper;
		GRANT SELECT ON delay_id TO dumper});

	# Before 0.6.0, a trim counted a pending entry as missed although it had been deleted.
	my $lose = q{
		SELECT count(xadd(:'key', fields('n', n), n || '-0')) FROM generate_series(1, 3) n;
		SELECT xgroup_create(:'key', 'g');
		SELECT count(*) FROM xreadgroup(:'key', 'g', 'c');
		SELECT xdelex(:'key', '2-0', 'KEEPREF');
		SELECT xtrim(:'key', maxlen => 0);};
	my $missed = 'SELECT stream, missed FROM groups ORDER BY stream::text';

	create('missed', "\\set key folded\n$lose CALL fold();\n\\set key replayed\n$lose");
	is(ask($node, $missed, 'missed'), "folded|3\nreplayed|3", 'it has missed a deleted entry');
	upgrade();
	is(ask($node, "$update; $missed", 'missed'),
		"folded|3\nreplayed|2", 'a checkpoint keeps that count, and replay corrects it');
	is(sqlstate($node, 'CREATE ROLE idle; DROP ROLE idle', dbname => 'backed_up'),
		'', 'a role can be dropped before the update');
	ask($node, $update, 'backed_up');
	like(
		dump_of('backed_up', '--role=dumper'),
		qr/^GRANT SELECT ON TABLE stream\.journal_dump TO dumper;/m,
		'a backup role keeps working');
};

from_release '0.14.0' => sub {
	my $guards = q{
		SELECT pg_get_triggerdef(oid), tgenabled FROM pg_trigger WHERE NOT tgisinternal ORDER BY 1;
		SELECT relname, relreplident FROM pg_class WHERE relkind = 'r'
			AND relnamespace = 'stream'::regnamespace
			AND (relhasindex OR relname ~ 'privilege|fence') ORDER BY 1};

	create('scripted', q{
		SELECT format('DROP TRIGGER %I ON %s', tgname, tgrelid::regclass)
		FROM pg_trigger JOIN pg_class c ON c.oid = tgrelid
		WHERE NOT tgisinternal AND relkind = 'r' \gexec
		SELECT format('ALTER TABLE stream.%I REPLICA IDENTITY NOTHING', tablename)
		FROM pg_tables WHERE schemaname = 'stream' \gexec});
	upgrade();
	ask($node, $update, 'scripted');
	create('untouched', 'CREATE EXTENSION stream', 'TEMPLATE template0');
	is(ask($node, $guards, 'scripted'), ask($node, $guards, 'untouched'),
		'the update puts back the triggers and replica identities that a script has removed');
};

from_release '0.15.0' => sub {
	create('keys', q{
		CREATE ROLE gone;
		INSERT INTO redis_keys
		SELECT owner::stream.role, 0, expires, NULL, 's', key::bytea, '', '', ''
		FROM (VALUES ('app', 'lock', NULL), ('dumper', 'lock', NULL), ('gone', 'left', NULL),
			('app', 'left', NULL), ('app', 'late', NULL), ('dumper', 'late', 1))
			k(owner, key, expires);
		DROP ROLE gone});
	upgrade();
	like(messages('keys', $update), qr/WARNING: .* several roles have .* these names: lock$/m,
		'the update names the live keys that several roles have stored');
};

from_release '0.1.0' => sub {
	my $prepare = q{SELECT xadd('s', '{"n":1}', '1-0'); PREPARE TRANSACTION 'p'};
	my $stored = q{CREATE VIEW adds AS SELECT xadd_many('s', ARRAY[fields('a', 1)])};

	create('twophase', q{SELECT xcreate('s')});
	create('stored', $stored);
	create('overloaded', q{
		REVOKE EXECUTE ON FUNCTION fields("any") FROM PUBLIC;
		GRANT EXECUTE ON FUNCTION fields("any") TO app});
	upgrade();
	is(sqlstate($node, "BEGIN; $update; $prepare", dbname => 'twophase'),
		'0A000', 'the transaction that creates the table for that cannot prepare');
	is(ask($node, "$update; BEGIN; $prepare; COMMIT PREPARED 'p'; SELECT xlen('s')", 'twophase'),
		"1-0\n1", 'but the next one can');

	like(messages('stored', $update), qr/2BP01: .*view public.adds depends on .*xadd_many_0_1/s,
		'a stored call of xadd_many stops the update');
	is(ask($node, "DROP VIEW adds; $update; $stored; SELECT count(*) FROM adds", 'stored'),
		1, 'and can be created again after it');

	ask($node, $update, 'overloaded');
	is( join(', ', dump_of('overloaded') =~ /ON FUNCTION stream\.fields\(.*text\[\]\) (.*);/g),
		'FROM PUBLIC, TO app',
		'a new overload has the privileges of the old function, also in a dump');
};

done_testing();
