# stream.session_mark, and which sessions the Node library shares by it, directly and behind
# PgBouncer.  The library's tests are in test/drivers/worker_sessions.mjs.
use strict;
use warnings FATAL => 'all';

use PgBouncer qw(start_pgbouncer);
use StreamTest;
use Test::More;
use Workers qw(install_clients owned_database start_program check_program);

my $node = stream_node('workers_sessions');
my $env = owned_database($node, 'sessions');

install_clients();

my $program = start_program({ %$env, POOLER => start_pgbouncer($node->host, $node->port) },
	'worker_sessions.mjs');

# The mark of a new session that has run these statements.
sub mark
{
	return $node->safe_psql('postgres', "\\o /dev/null\n$_[0];\n\\o\nSHOW stream.session_mark");
}

my $new = mark('');
my %seen = ('' => 1, $new => 1);

like($new, qr/^\d+$/, 'a new session has a mark');
is(mark($_), $new, "unchanged: $_")
  for 'BEGIN; SET LOCAL ROLE app; SET LOCAL work_mem = 999; COMMIT',
  'CREATE TEMP TABLE t() ON COMMIT DROP', 'SELECT pg_advisory_xact_lock(1)',
  'PREPARE stream_0123456789abcdef01234567 AS SELECT';
ok(!$seen{ mark($_) }++, "different: $_")
  for 'SET app.a = 1', 'SET app.a = 2', 'SET app.b = 1', 'BEGIN; SET LOCAL app.a = 1; ROLLBACK',
  'SET work_mem = 999', 'SET ROLE app', 'SET SESSION AUTHORIZATION app';
is(mark($_), '', "empty: $_")
  for 'CREATE FUNCTION pg_temp.f() RETURNS int RETURN 1', 'SELECT pg_advisory_lock(1)',
  'DECLARE c CURSOR WITH HOLD FOR SELECT', 'LISTEN c', "LOAD 'plpgsql'",
  q{DO 'BEGIN PREPARE stream_statement_of_our_handler AS SELECT; END'};
is(mark('SET app.a = 1; SET app.b = 2'), mark('SET app.b = 2; SET app.a = 1'),
	'the order of changes does not count');
like(($node->psql('postgres', 'SET stream.session_mark = 1'))[2], qr/cannot be changed/,
	'it is read-only');

check_program($program, 'sessions');

done_testing();
