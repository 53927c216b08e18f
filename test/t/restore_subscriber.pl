# A restored dump or a database without streams refuses them once it subscribes to its source.
# Unrelated streams stay usable.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use Replication qw(replication_conf wait_copied);
use StreamTest;
use Test::More;

my $node = stream_node('main', conf => replication_conf() . "search_path = 'public, stream'\n");
my $file = PostgreSQL::Test::Utils::tempdir() . '/dump.sql';
my $add = q{SELECT count(xadd('orders', fields('n', n))) FROM generate_series(1, 100) n};
my $length = q{SELECT xlen('orders')};

sub create
{
	my ($name, $sql, $template) = @_;

	$node->safe_psql('template1', "CREATE DATABASE $name TEMPLATE " . ($template // 'template0'));
	$node->safe_psql($name, $sql);
	return $name;
}

sub restore
{
	my ($source, $name, @options) = @_;

	system_or_bail('pg_dump', "--file=$file", @options, $node->connstr($source));
	return create($name, "\\i '$file'");
}

# Returns the messages.  The verdict is reached before any row arrives, so no worker is needed.
sub subscribe
{
	my ($source, $name, $role) = @_;
	my $connection = $node->connstr . " dbname=$source user=" . ($role // 'postgres');

	return ($node->psql($name, "CREATE SUBSCRIPTION $name CONNECTION '$connection'
		PUBLICATION everything
		WITH (slot_name = NONE, create_slot = false, copy_data = false, enabled = false)"))[2];
}

sub is_stale
{
	my ($source, $name, $what, $role) = @_;

	like(subscribe($source, $name, $role), qr/WARNING: .* stale copy/, "$what is recognized");
	like(($node->psql($name, $length))[2], qr/stale copy.*HINT.*follow\(\).*force_promote/s,
		'and refuses its streams');
	is($node->safe_psql($name, 'SELECT stream, grp, status, reason, age, target
		FROM stream.health'),
		'||critical|stale copy||', 'which stream.health reports');
	return;
}

sub is_kept
{
	my ($source, $name, $what, $entries) = @_;

	like(subscribe($source, $name), qr/WARNING: .* discards the streams/, "$what is only warned");
	is($node->safe_psql($name, $length), $entries // 100, 'and keeps its streams');
	return;
}

$node->safe_psql('postgres', q{
	CREATE PUBLICATION everything FOR ALL TABLES;
	CREATE ROLE replicator LOGIN REPLICATION});
create('old', $add, 'postgres');
is_stale('old', restore('old', 'moved'), 'a restored dump');
is($node->safe_psql('moved', 'SELECT state FROM following'), 'stale', 'the view says so');
$node->safe_psql('moved', 'DROP SUBSCRIPTION moved');
$node->restart;
is(sqlstate($node, $length, dbname => 'moved'), '55000', 'also after the cutover and a restart');
is($node->safe_psql('moved', "CALL force_promote(); $length"), 100, 'until it is forced');

$node->safe_psql($_, "CALL fold(); $add; CALL fold()") for 'old', restore('old', 'written');
is_stale('old', restore('written', 'grandchild'), 'a dump of a restored dump');
is_stale('old', 'written', 'one that was written to and checkpointed');
is_stale('old', restore('old', 'unprivileged'), 'one whose role cannot read tables', 'replicator');

create('sibling', $add, 'postgres');
restore('old', 'schema_only', '--schema-only');
$node->safe_psql('schema_only', $add);
is_kept('old', 'sibling', 'a clone of the same empty template');
is_kept('old', 'schema_only', 'a restored schema');
is_kept('old', restore('sibling', 'namesake'), 'a dump of another database with the same names');

# The usual move copies the schema, and then subscribes.
my $declare = q{SELECT xqueue('orders', 'g')};
my $lacks = qr/lacks the streams of its publisher.*follow\(\).*force_promote/s;

like(subscribe('old', restore('old', 'bare', '--schema-only')), qr/WARNING: .*$lacks/,
	'a database that has never had streams is warned');
$node->safe_psql('bare', 'DROP SUBSCRIPTION bare');
like(($node->psql('bare', $declare))[2], qr/ERROR: .*$lacks/, 'and cannot declare an empty queue');
like($node->safe_psql('bare', 'SELECT status, reason, detail FROM stream.health'),
	qr/^critical\|stale copy\|.*$lacks/, 'which stream.health reports');
like(($node->psql('bare', 'CALL promote()'))[2], qr/ERROR: .*has none of its publisher's streams/s,
	'it cannot be promoted');
is($node->safe_psql('bare', 'CALL follow(); SELECT state FROM following'), 'unsubscribed',
	'but it can still follow');
like(($node->psql('written', 'CALL follow()'))[2], qr/has had streams/, 'unlike a stale dump');

subscribe('old', create('reporting', '', 'postgres'));
$node->safe_psql('reporting', 'ALTER SUBSCRIPTION reporting RENAME TO first');
$node->safe_psql('reporting', 'CALL force_promote()');
like(subscribe('sibling', 'reporting'), qr/WARNING: .* discards the streams/,
	'a replica that was forced open stays open for a second publisher');
is($node->safe_psql('reporting', "$add; $length"), "100\n100", 'and can have its own streams');

# What 0.5.0 has stored: streams in use, without an identity.
my $forget_identity = 'SET stream.repair = on; DELETE FROM state WHERE stream_id = -3';

create('earlier', "$add; $forget_identity", 'postgres');
is_stale('earlier', create('cloned', '', 'earlier'), 'a physical copy without an identity');
isnt($node->safe_psql('cloned', 'CALL force_promote(); SELECT stored_identity()'), '',
	'gets one at its promotion');
is_stale('earlier', restore('earlier', 'old_dump'), 'a dump without an identity');
is($node->safe_psql('old_dump', "CALL force_promote(); $length"), 100, 'until it is forced');
is_stale('earlier', restore('earlier', 'unchecked'), 'one that cannot be compared', 'replicator');

# A delayed job that comes due does not make the streams a database's own.  A client's write does.
create('scheduling', "$add; SELECT xadd('orders', fields('n', 0), delay => '1 day')", 'postgres');
$node->safe_psql('scheduling', $forget_identity);
system_or_bail('pg_dump', "--file=$file", $node->connstr('scheduling'));
my $overdue = slurp_file($file) =~ s/^(COPY stream\.delay .*\n\S+\t)\d{4}/${1}2001/mr;
append_to_file("$file.overdue", $overdue);
create('came_due', "\\i '$file.overdue'");
wait_for { $node->safe_psql('came_due', $length) == 101 } 'the delayed job';
is_stale('scheduling', 'came_due', 'one whose delayed job has come due');
create('went_live', "\\i '$file.overdue'");
wait_for { $node->safe_psql('went_live', $length) == 101 } 'the delayed job';
$node->safe_psql('went_live', q{SELECT xgroup_create('orders', 'g')});
is_kept('scheduling', 'went_live', 'one that a client has written to after that', 101);
$node->safe_psql(restore('earlier', 'adopted'), q{SELECT xgroup_create('orders', 'g')});
is_kept('earlier', 'adopted', 'one that a client has written to');

create('unrelated', q{SELECT xdeclare('it''s {"a", \b}')}, 'postgres');
is_kept('unrelated', restore('earlier', 'other_names'), 'one whose streams the publisher lacks');
$node->safe_psql('unrelated', $forget_identity);
is_stale('unrelated', restore('unrelated', 'odd_names'), 'one with names that need quoting');

$node->safe_psql('old', 'REVOKE EXECUTE ON FUNCTION stored_identity FROM PUBLIC');
is_stale('old', restore('old', 'denied'), 'a dump whose source denies it', 'replicator');

# Since PostgreSQL 19, a subscription can name a foreign server instead of a connection string.
if ($node->safe_psql('postgres', 'SHOW server_version_num') >= 190000)
{
	my $server = sprintf(q{
		CREATE EXTENSION postgres_fdw;
		CREATE SERVER old FOREIGN DATA WRAPPER postgres_fdw
			OPTIONS (host '%s', port '%s', dbname 'old');
		CREATE USER MAPPING FOR CURRENT_USER SERVER old;}, $node->host, $node->port);
	my $subscribe = 'CREATE SUBSCRIPTION s SERVER old PUBLICATION';
	my $idle = 'WITH (slot_name = NONE, create_slot = false, enabled = false)';

	$node->safe_psql(restore('old', 'by_server'), "$add; $server $subscribe everything $idle");
	is(sqlstate($node, $length, dbname => 'by_server'), '55000',
		'a dump that subscribes through a foreign server is recognized');

	$node->safe_psql('old', q{
		CREATE PUBLICATION inserts FOR ALL TABLES WITH (publish = 'insert');
		SELECT FROM pg_create_logical_replication_slot('s', 'pgoutput')});
	create('replica', "$server CALL follow()", 'postgres');
	like(($node->psql('replica', "$subscribe inserts WITH (slot_name = 'unwanted')"))[2],
		qr/a follower needs all changes/, 'a filter is refused before the slot is created');
	$node->safe_psql('replica', "$subscribe everything WITH (create_slot = false)");
	wait_copied([ $node, 'replica' ]);
	$node->safe_psql('replica', 'ALTER SUBSCRIPTION s DISABLE');
	$node->safe_psql('replica', 'DROP USER MAPPING FOR CURRENT_USER SERVER old');
	like(($node->psql('replica', 'CALL promote()'))[2],
		qr/could not be asked.*user mapping not found/, 'an unusable server gives no answer');
	is( $node->safe_psql('replica',
			"CREATE USER MAPPING FOR CURRENT_USER SERVER old; CALL promote(); $length"),
		200, 'and a usable one allows the promotion');
}

done_testing();
