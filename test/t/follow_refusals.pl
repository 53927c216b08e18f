# What follow() and promote() refuse: above all, an incomplete copy.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use Replication qw(replication_conf run_in subscribe wait_copied catch_up switch_over);
use StandbyTest qw(standby_node);
use StreamTest;
use Test::More;

my $conf = replication_conf() . "search_path = 'public, stream'\n";
my $publisher = stream_node('publisher', conf => $conf, initdb => ['--encoding=UTF8']);
my $node = stream_node('subscriber', conf => $conf, initdb => ['--encoding=UTF8']);
my $source = [ $publisher, 'postgres' ];

sub database
{
	my ($name, $sql) = @_;

	$node->safe_psql('postgres', "CREATE DATABASE $name");
	$node->safe_psql($name, "CREATE EXTENSION stream; $sql");
	return [ $node, $name ];
}

sub refuses
{
	my ($database, $sql, $error, $name) = @_;
	my (undef, undef, $stderr) = $node->psql($database->[1], "\\set VERBOSITY verbose\n$sql");

	return like($stderr, $error, $name);
}

sub stays_follower
{
	my ($database, $error, $name) = @_;

	refuses($database, 'CALL promote()', $error, "promote() refuses $name");
	return refuses($database, q{SELECT xlen('s')}, qr/follows another/, 'and it stays a follower');
}

sub logged
{
	my ($pattern, $name) = @_;

	return ok($node->wait_for_log($pattern), $name);
}

sub disable { my ($db) = @_; return run_in($db, "ALTER SUBSCRIPTION $db->[1] DISABLE") }
sub enable { my ($db) = @_; return run_in($db, "ALTER SUBSCRIPTION $db->[1] ENABLE") }

run_in($source, 'CREATE PUBLICATION everything FOR ALL TABLES');

my $empty = database('empty', 'SELECT count(*) FROM streams; CALL follow()');
subscribe($source, $empty);
switch_over($source, $empty);
run_in($empty, q{SELECT xadd('s', '{"n": 1}'); CALL fold(); SELECT xadd('s', '{"n": 2}')});
$node->restart;
is(run_in($empty, q{SELECT xlen('s')}), 2, 'a publisher without streams can be followed');

run_in($source, q{
	SELECT count(xadd('s', fields('n', n))) FROM generate_series(1, 500) n;
	CALL fold();
	SELECT xadd('s', '{"n": 501}')});

# --- follow() ---

refuses($empty, 'CALL follow()', qr/55000: a database that has had streams/, 'a used database');
refuses($empty, 'CALL promote()', qr/55000.*not a follower/s, 'a second promotion');

my $plain = database('plain', 'BEGIN; CALL follow(); ROLLBACK; CREATE ROLE someone');
is(run_in($plain, 'SELECT count(*) FROM streams'), 0, 'follow() can be rolled back');
for my $call (qw(follow promote))
{
	refuses($plain, "SET ROLE someone; CALL $call()", qr/42501/, "$call() needs EXECUTE");
	refuses($plain, "GRANT EXECUTE ON PROCEDURE $call TO someone; SET ROLE someone; CALL $call()",
		qr/42501: must be superuser/, 'and a superuser');
}
my $writer = $node->background_psql('plain');
$writer->query_safe(q{BEGIN; SELECT xadd('s', '{"n": 1}')});
refuses($plain, 'CALL follow()', qr/55000/, 'a database with an open writer');
$writer->query_safe('ROLLBACK');
$writer->quit;

run_in($source, q{CREATE ROLE absent; SELECT xgrant('s', 'SELECT', 'absent')});
subscribe($source, $plain);
logged(qr/WARNING: +subscription "plain" discards the streams.*\n.*stream\.follow/,
	'an ordinary subscriber warns');
ok(wait_copied($plain), 'and needs none of the roles that streams name');
refuses($plain, q{SELECT xdeclare('s')}, qr/55000: this database lacks/, 'its streams are closed');
refuses($plain, 'CALL follow()', qr/55000: a subscription already/, 'a subscription made before');
is(sqlstate($node, "ALTER SUBSCRIPTION plain SKIP (lsn = 'FF/0');
		ALTER SUBSCRIPTION plain SKIP (lsn = NONE)", dbname => 'plain'),
	'', 'it may skip a transaction');

my $before_entry = -s $node->logfile;
run_in($source, q{SELECT xdeclare('sent', '{"publish": true}'); SELECT xadd('sent', '{"n": 1}')});
$node->wait_for_log(qr/ERROR: +this database lacks the streams/, $before_entry);
run_in($plain, q{CALL force_promote(); SELECT xdeclare('sent')});
ok((wait_for { run_in($plain, q{SELECT xlen('sent')}) == 1 } 'the published entry'),
	'a published entry waits until they are opened');
run_in($plain, 'DROP SUBSCRIPTION plain');
run_in($source, q{SELECT xdrop('sent'), xrevoke('s', 'SELECT', 'absent')});

# --- a follower ---

my $copy = database('copy', 'CALL follow()');
for my $sql (q{SELECT xadd('s', '{"n": 1}')}, q{SELECT xrange('s')}, 'CALL fold()',
	q{SELECT xadd('s', '{"n": 1}', delay => '1s')})
{
	refuses($copy, $sql, qr/55000: streams cannot be used.*HINT.*promote/s, "a follower: $sql");
}
refuses($copy, $_, qr/55000.*by hand/, "a follower: $_")
  for q{INSERT INTO journal_0 VALUES (1, 0, 0, 0, '')}, 'DELETE FROM follower', 'TRUNCATE follower';
refuses($copy, 'CALL follow()', qr/55000: this database is already/, 'a second follow()');
refuses($copy, 'BEGIN; CALL promote()', qr/25001/, 'promote() in a transaction');

# --- promote() ---

stays_follower($copy, qr/55000.*No subscription/s, 'without a subscription');
subscribe($source, $copy, with => 'enabled = false, two_phase = true');

# As when an update of the extension has added a table, and the subscription was not refreshed.
run_in($copy, q{DELETE FROM pg_subscription_rel WHERE srrelid = 'shelf'::regclass});
stays_follower($copy, qr/55000.*not part of the subscription/s, 'a partial subscription');
run_in($copy, 'DROP SUBSCRIPTION copy');
subscribe($source, $copy, with => 'enabled = false, two_phase = true, binary = true');
stays_follower($copy, qr/55000.*initial copy .* has not finished/s, 'an unfinished copy');
enable($copy);
catch_up($source, $copy);
stays_follower($copy, qr/55000.*is enabled/s, 'an enabled subscription');

run_in($source, q{SELECT xadd('s', '{"n": 0}', delay => '1 day')});
catch_up($source, $copy);
my $views_with_rows = q{
	SELECT format('SELECT %L FROM stream.%1$I v WHERE v::text IS NOT NULL', viewname) FROM pg_views
	WHERE schemaname = 'stream' AND viewname NOT IN
		('append', 'tasks', 'standby', 'following', 'subscriptions', 'memory_use', 'health')
	ORDER BY viewname \gexec};
is(run_in($copy, $views_with_rows), "memory\noverdue", 'the views of a follower show no streams');

my $standby = standby_node($node, 'standby', 'max_logical_replication_workers = 0');
is(run_in([ $standby, 'copy' ], $views_with_rows), "memory\noverdue", 'nor on its standby');
is(run_in($_, 'SELECT stream IS NULL, status, reason FROM health'),
	't|unknown|follower', 'stream.health says why it shows none')
  for $copy, [ $standby, 'copy' ];
is(run_in([ $standby, 'copy' ], 'SELECT promotable FROM standby'), 'f', 'which is not promotable');
$standby->promote;
my $loads = q{SELECT count(*) FROM tasks WHERE task IN ('load', 'replay')};
ok((wait_for { run_in([ $standby, 'copy' ], $loads) == 0 } 'the load tasks'),
	'after a failover no load keeps failing there');
$standby->stop('immediate');

my $skip = q{ALTER SUBSCRIPTION copy SKIP (lsn = 'FF/0')};
refuses($copy, $skip, qr/55000: cannot skip/, 'skipping a transaction');
is(run_in($copy, "SET stream.repair = on; $skip; SELECT subskiplsn FROM pg_subscription;
		RESET stream.repair; ALTER SUBSCRIPTION copy SKIP (lsn = NONE)"),
	'FF/0', 'unless the administrator insists');

wait_for { run_in($copy, 'SELECT subtwophasestate FROM pg_subscription') eq 'e' } 'two_phase';
run_in($source, q{BEGIN; SELECT xadd('s', '{"n": 502}'); PREPARE TRANSACTION 'p'});
wait_for { run_in($copy, 'SELECT count(*) FROM pg_prepared_xacts') == 1 } 'the prepare';
disable($copy);
stays_follower($copy, qr/55000.*still prepared/s, 'a transaction in doubt');
run_in($source, q{COMMIT PREPARED 'p'});
enable($copy);
catch_up($source, $copy);
disable($copy);

my $repair = 'SET stream.repair = on;';
for my $case (
	[ 'state', 'stream_id > 0', qr/XX001: the copy of 1 of 1 streams/, 'a missing state' ],
	[ 'journal_1', 'piece_set = 0 AND num IS NULL', qr/55000.*journal is missing/s, 'a gap' ])
{
	my ($table, $rows, $error, $name) = @$case;

	run_in($copy, "$repair CREATE TABLE removed AS SELECT * FROM $table WHERE $rows;
		DELETE FROM $table WHERE $rows");
	stays_follower($copy, $error, $name);
	run_in($copy, "$repair INSERT INTO $table TABLE removed; DROP TABLE removed");
}

my $offset = -s $node->logfile;
$node->restart;
wait_for { run_in($empty, 'SELECT count(*) FROM stream.tasks') == 0 } 'the startup tasks';
unlike(slurp_file($node->logfile, $offset), qr/ERROR/, 'background work leaves a follower alone');

run_in($source, q{SELECT xadd('s', '{"n": 503}')});
if ($node->pg_version >= 16)
{
	run_in($copy, 'ALTER SUBSCRIPTION copy SET (origin = none)');
	stays_follower($copy, qr/55000.*origin = none/s, 'a subscription that filters by origin');
	run_in($copy, 'ALTER SUBSCRIPTION copy SET (origin = any)');
}
enable($copy);
switch_over($source, $copy);
is(logical_state($node, 'copy'), logical_state($publisher), 'refusals leave no trace');

my $uncopied = database('uncopied', 'CALL follow()');
subscribe($source, $uncopied, with => 'copy_data = false');
run_in($source, q{SELECT xadd('s', '{"n": 504}'); CALL fold(); CALL fold()});
catch_up($source, $uncopied);
disable($uncopied);
stays_follower($uncopied, qr/55000.*copy_data = false/s, 'a subscription without an initial copy');

run_in($uncopied, 'DROP SUBSCRIPTION uncopied');
subscribe($source, $uncopied);
logged(qr/ERROR: +this database already has streams from another subscription/,
	'a second subscription is refused');
disable($uncopied);
stays_follower($uncopied, qr/55000.*has been dropped/s, 'a replaced subscription');

# Its unfinished copies hold replication origins, of which PostgreSQL 18 allows ten.
run_in($uncopied, 'DROP SUBSCRIPTION uncopied');

$node->safe_psql('postgres',
	q{CREATE DATABASE latin TEMPLATE template0 ENCODING LATIN1 LOCALE 'C'});
my $latin = [ $node, 'latin' ];
run_in($latin, q{
	CREATE EXTENSION stream;
	ALTER TABLE stream.encoding DISABLE TRIGGER ALL; ALTER TABLE follower DISABLE TRIGGER ALL;
	CALL follow()});
refuses($latin, 'DELETE FROM follower', qr/55000.*by hand/, 'the guard cannot be disabled');
subscribe($source, $latin);
logged(qr/ERROR: +a database with encoding LATIN1 cannot follow one with encoding UTF8/,
	'another encoding is refused');
my $unfinished = q{SELECT count(*) FROM pg_subscription_rel WHERE srsubstate <> 'r'};
wait_for { run_in($latin, $unfinished) == 1 } 'the other tables';
disable($latin);
stays_follower($latin, qr/55000.*"stream.encoding" has not finished/s, 'another encoding');

run_in($latin, 'DROP SUBSCRIPTION latin; DROP EXTENSION stream CASCADE; CREATE EXTENSION stream');
subscribe($source, $latin);
wait_copied($latin);
is(run_in($latin, 'TABLE stream.encoding'), 'LATIN1', 'an ordinary subscriber may have its own');

$publisher->safe_psql('postgres', 'CREATE DATABASE third');
my $third = [ $publisher, 'third' ];
my $both = database('two_sources', 'CALL follow()');
run_in($third, q{
	CREATE EXTENSION stream; CREATE PUBLICATION entries FOR TABLE outbox;
	SELECT xdeclare('s', '{"publish": true}')});
subscribe($source, $both);
subscribe($third, $both, name => 'entries', publication => 'entries', with => 'copy_data = false');
wait_copied($both);
my $log_size = -s $node->logfile;
run_in($third, q{SELECT xadd('s', '{"n": "published"}')});
$node->wait_for_log(qr/cannot be used while this database follows/, $log_size);
switch_over($source, $both);
my $arrived = q{SELECT count(*) FROM xrange('s') WHERE fields->>'n' = 'published'};
ok((wait_for { run_in($both, $arrived) == 1 } 'the published entry'),
	'entries of another subscription wait for the promotion');

$publisher->safe_psql('postgres', 'CREATE DATABASE late');
is( $publisher->safe_psql('late', q{
		CREATE PUBLICATION everything FOR ALL TABLES;
		SELECT FROM pg_create_logical_replication_slot('late', 'pgoutput');
		CREATE EXTENSION stream;
		SELECT count(*) FROM pg_logical_slot_get_binary_changes('late', NULL, NULL,
			'proto_version', '1', 'publication_names', 'everything')}),
	0, 'creating the extension sends nothing to subscribers, which may lack its tables');

done_testing();
