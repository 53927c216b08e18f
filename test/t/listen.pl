# LISTEN alone turns a stream's notifications on: transactions, privileges, limits and restarts.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StreamTest;
use Test::More;

my $node = primary_node('listen', conf => "max_prepared_transactions = 2\nstream.memory = 8MB\n");

ask($node, q{
	CREATE ROLE reader; CREATE ROLE stranger; CREATE DATABASE bare TEMPLATE template0;
	CREATE TABLE once(n int UNIQUE DEFERRABLE INITIALLY DEFERRED);
	SELECT xdeclare(key), xgrant(key, 'SELECT', 'reader') FROM unnest('{a,b}'::text[]) key});

# Runs statements, and returns the SQLSTATEs of their warnings and errors.
sub complaints
{
	my ($session, $sql) = @_;

	$session->query($sql);
	my @codes = $session->{stderr} =~ /((?:WARNING|ERROR):\s+\w+)/g;
	$session->{stderr} = '';
	return join(', ', @codes) =~ s/:\s+/ /gr;
}

# The observer hears the channels of a and b, but does not turn them on.
my $observer;

sub start_observer
{
	$observer = session($node, q{
		LISTEN "stream.a"; LISTEN "stream.b"; LISTEN "stream.marker";
		SELECT xunlisten('a'), xunlisten('b'), xlisten('marker')});
	return;
}

# The streams whose appends are announced.  The marker's notification comes last.
sub enabled
{
	my $heard = '';

	ask($node, join '', map { "SELECT xadd_json('$_', '1');" } qw(a b marker));
	wait_for { ($heard .= $observer->query_safe('SELECT')) =~ /stream\.marker/ } 'the marker';
	return join '', $heard =~ /"stream\.([ab])"/g;
}

start_observer();
my $session = session($node);

# A and B stand for the two channels.
sub check
{
	my ($sql, $enabled, $complaints) = @_;

	$session->query_safe('DISCARD ALL; SET ROLE reader');
	my $said = complaints($session, $sql =~ s/\b([AB])\b/"stream.\l$1"/gr);
	return is(enabled() . "|$said", "$enabled|" . ($complaints // ''), $sql =~ s/\s+/ /gr);
}

check('LISTEN A', 'a');
check('LISTEN a; LISTEN "stream#a"; LISTEN "stream."', '');
check('LISTEN A; LISTEN A; LISTEN B; UNLISTEN A; UNLISTEN other', 'b');
check('LISTEN A; LISTEN B; UNLISTEN *', '');
check('BEGIN; LISTEN A; ROLLBACK', '');
check('LISTEN A; BEGIN; UNLISTEN A; UNLISTEN *; ROLLBACK', 'a');
check('BEGIN; LISTEN A; UNLISTEN *; LISTEN B; COMMIT', 'b');
check('LISTEN A; BEGIN; UNLISTEN A; LISTEN A; COMMIT', 'a');
check('BEGIN; LISTEN A; SAVEPOINT s; UNLISTEN A; SAVEPOINT t; LISTEN B; RELEASE t; ROLLBACK TO s;
	COMMIT', 'a');
check('BEGIN; SAVEPOINT s; LISTEN A; RELEASE s; SAVEPOINT t; ROLLBACK TO t; COMMIT', 'a');
check('DO $$BEGIN LISTEN A; COMMIT; LISTEN B; ROLLBACK; END$$', 'a');
check('RESET ROLE; BEGIN; LISTEN A; INSERT INTO once VALUES (1), (1); COMMIT', '', 'ERROR 23505');
check(q{BEGIN; LISTEN A; PREPARE TRANSACTION 'p'}, '', 'ERROR 0A000');
is(ask($node, q{BEGIN; UNLISTEN *; PREPARE TRANSACTION 'p'; COMMIT PREPARED 'p'; SELECT 1}), 1,
	'an UNLISTEN that the server ignores can be prepared');

# The statement takes no snapshot, and its commit waits for no serializable writer.
my $writer = session($node, 'BEGIN ISOLATION LEVEL SERIALIZABLE; INSERT INTO once VALUES (2)');
check('BEGIN; LISTEN A; SET TRANSACTION ISOLATION LEVEL SERIALIZABLE, READ ONLY, DEFERRABLE;
	COMMIT', 'a');
$writer->quit;

# Other sessions may rely on an xlisten, and xunlisten has always ended the notifications.
check(q{SELECT xlisten('a'); LISTEN A; LISTEN B; SELECT xlisten('b'); UNLISTEN *}, 'ab');
check(q{SELECT xlisten('a'); LISTEN A; SELECT xunlisten('a')}, '');

# The role that ran the statement needs the privileges of xlisten.
check('SET ROLE stranger; LISTEN A', '', 'WARNING 42501');
is(answer($session, 'SELECT pg_listening_channels()'), 'stream.a', 'the LISTEN itself has worked');
check('BEGIN; LISTEN A; SET ROLE stranger; LISTEN B; RESET ROLE; COMMIT', 'a', 'WARNING 42501');
for my $privilege ('EXECUTE ON FUNCTION xlisten', 'USAGE ON SCHEMA stream')
{
	ask($node, "REVOKE $privilege FROM PUBLIC");
	check('LISTEN A', '', 'WARNING 42501');
	ask($node, "GRANT $privilege TO PUBLIC");
}
is(($node->psql('bare', 'LISTEN "stream.a"'))[2], '', 'without the extension, nothing warns');

sub listen_to
{
	return qq{DO \$\$BEGIN FOR n IN 1 .. $_[0] LOOP EXECUTE format('LISTEN "stream.%s"', n);
		END LOOP; END\$\$};
}

# A session can exceed 1000 names until the server has one for each 4 kB.  The observer has one.
my $all = listen_to(8 * 1024 / 4 - 1);
my $used = ask($node, 'SELECT used FROM memory');
check(listen_to(1000) . '; LISTEN A', 'a');
check("$all; LISTEN A; SELECT xlisten('b')", 'b', 'WARNING 54000');
is(($node->psql('postgres', 'LISTEN "stream.a"'))[2], '', 'other sessions can still listen');
like(($node->psql('postgres', listen_to(1000) . '; LISTEN "stream.a"'))[2],
	qr/exceed 1000 only while all sessions together listen to fewer than 2048/, 'to 1000 names');
check(qq{$all; UNLISTEN "stream.7"; LISTEN A}, 'a');
$session->query_safe('UNLISTEN *');
cmp_ok(ask($node, 'SELECT used FROM memory'), '<', $used + 16384, 'UNLISTEN frees the names');

check(q{RESET ROLE; BEGIN; LISTEN A; SELECT xadd_json('other', '1'); COMMIT}, 'a');
$session->quit;
ok((wait_for { enabled() eq '' } 'the end of the session'), 'it ends with the session');
$observer->quit;

# A prepared lock keeps the streams from loading after the restart.
ask($node, q{BEGIN; LOCK stream.catalog; PREPARE TRANSACTION 'lock'});
$node->restart;
$session = session($node, q{SET ROLE reader; SET application_name = early});
$session->query_until(qr/sent/, qq{\\echo sent\nLISTEN "stream.a";\n});
wait_for {
	ask($node, q{SELECT count(*) FROM pg_stat_activity
		WHERE application_name = 'early' AND state = 'active' AND wait_event IS NOT NULL})
} 'the wait for the load';
ask($node, q{ROLLBACK PREPARED 'lock'});
is(complaints($session, 'SELECT'), '', 'a LISTEN waits for the streams to load');
start_observer();
is(enabled(), 'a', 'and then turns notifications on');
$_->quit for $session, $observer;

done_testing();
