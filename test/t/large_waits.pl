# The commit of a large transaction among other producers, consumers, trims and checkpoints.
use strict;
use warnings FATAL => 'all';

use LargeTest;
use NodeTest;
use StandbyTest;
use StreamTest;
use Test::More;

my $node = primary_node('main', conf => "stream.memory = 8MB\nwork_mem = 64MB\nlc_messages = 'C'");

large_schema($node);

sub sql { return ask($node, $_[0]) =~ s/^\n+//r }

my ($small, $large) = map { session($node) } 1 .. 2;
my %pid = map { $_ => answer($_, 'SELECT pg_backend_pid()') } $small, $large;

# Starts a statement without waiting for it.  answer() then gives its error, if any.
sub start { return $_[0]->query_until(qr/started/, "\\echo started\n$_[1];\n") }
sub outcome { return answer($_[0], q{SELECT 'ok'}) =~ s/.*\n//sr }

sub waits_for
{
	my ($waiter, $holder) = @_;

	return wait_for { sql("SELECT $pid{$holder} = ANY (pg_blocking_pids($pid{$waiter}))") eq 't' }
	'a lock wait';
}

sub keep_last
{
	my ($key, $n) = @_;

	return sql(qq{DELETE FROM kept WHERE key = '$key' AND id <
		(SELECT id FROM kept WHERE key = '$key' ORDER BY id DESC OFFSET $n - 1 LIMIT 1)});
}

sql(q{CREATE TABLE migrated AS SELECT 0 AS n; SELECT add('s', 10)});

# --- earlier producers ---

answer($small, q{BEGIN; SELECT add('s', 1)});
my (undef, $error) = background($node, q{SET lock_timeout = '10ms'; SELECT add('s')})->();
like($error, qr/55P03.*large transaction on stream "s", waiting for transaction \d+, which/s,
	'lock_timeout ends the wait, and says what it was for');

start($large, q{SELECT add('s')});
waits_for($large, $small);
is(sql("SELECT state FROM activity WHERE pid = $pid{$large}"), 'committing', 'a commit that waits');
sql("SELECT pg_cancel_backend($pid{$large})");
is(outcome($large), '57014', 'can be cancelled');
is(temp_files($node), 0, 'which removes its file');

start($large, q{SELECT add('s')});
waits_for($large, $small);
sql(q{SELECT add('s', 3); CALL fold()});
answer($small, q{SELECT add('s', 1); COMMIT});
is(outcome($large), 'ok', 'or goes on when the earlier producer has ended');
is_exact($node, 's', 12_015, 'with its entries in their place');

sql(q{BEGIN; SELECT add('s', 2); PREPARE TRANSACTION 'earlier'});
start($large, q{SELECT add('s')});
wait_for { sql("SELECT pg_blocking_pids($pid{$large})") eq '{0}' } 'the wait for a prepared one';
sql(q{COMMIT PREPARED 'earlier'});
is(outcome($large), 'ok', 'it also waits for a prepared transaction');

answer($large, q{BEGIN; SELECT add('s')});
answer($small, q{BEGIN; SELECT add('s', 1)});
(undef, $error) = background($node, q{SELECT add('s')})->();
like($error, qr/53200.*another transaction larger.*HINT:  Retry when/s, 'a second one is refused');
is(sqlstate($node, q{SELECT add('s', 100), add('elsewhere')}), '', 'unless its part there fits');
answer($large, 'COMMIT');
answer($small, 'COMMIT');
is_exact($node, 's', 36_118, 'a later producer is not waited for');

# --- deadlocks cost the small transaction ---

for my $next ('COMMIT', q{SELECT xtrim('s', 0)})
{
	answer($small, q{BEGIN; SELECT add('s', 1)});
	answer($large, q{BEGIN; UPDATE migrated SET n = n + 1; SELECT add('s')});
	start($small, 'UPDATE migrated SET n = n + 100');
	waits_for($small, $large);
	answer($large, 'COMMIT');
	is(answer($small, $next), '40001', "one that was waiting is overtaken, and fails at $next");
	answer($small, 'ROLLBACK');
}

# With the usual check, the large transaction would notice this cycle first.
answer($small, q{BEGIN; SET LOCAL deadlock_timeout = '1200ms'; SELECT add('s', 1)});
start($large, q{BEGIN; UPDATE migrated SET n = n + 1; SELECT add('s'); COMMIT});
waits_for($large, $small);
is(answer($small, 'UPDATE migrated SET n = n + 100'), '40P01', 'one that waits later finds it');
answer($small, 'ROLLBACK');
is(outcome($large) . sql('TABLE migrated'), 'ok3', 'the large ones have committed');
is_exact($node, 's', 72_118, 'without the entries of the small ones');
sql(q{SELECT xdrop('s'), xdrop('elsewhere')});

# --- trims ---

sql(q{SELECT add('t', 50)});
answer($small, q{BEGIN; SELECT xtrim('t', 20)});
start($large, q{SELECT add('t')});
waits_for($large, $small);
answer($small, 'COMMIT');
is(outcome($large), 'ok', 'the commit waits for an open trim');
keep_last('t', 12_020);
is_exact($node, 't', 12_020, 'which removes what it has counted');

sql(q{SELECT add('new', 50)});
my $resume = pause_at($node, 'large-rows', q{SELECT add('new')});
sql(q{INSERT INTO kept SELECT 'new', xadd('new', fields('v', body(1, 9)), maxlen => 30), 1, 9});
is(sql(q{SELECT xlen('new')}), 51, 'while rows are written, an append does not trim');
start($small, q{SELECT xtrim('new', 30)});
wait_for { sql("SELECT pg_blocking_pids($pid{$small})") ne '{}' } 'the wait of xtrim';
is(($resume->())[1] . outcome($small), 'ok', 'and xtrim waits');
keep_last('new', 30 + 12_001);
is_exact($node, 'new', 30 + 12_001, 'and keeps all from the first entry that it does not see');

# --- consumers that pass its ids ---

sql(q{SELECT xgroup_create('q', 'g', mkstream => true, in_order => false);
	SELECT xdeclare('q', '{"delete_acked": true}')});
for my $cancelled (1, 0)
{
	my $gate = session($node, 'SELECT pg_advisory_lock(0)');
	my $consume = q{WITH done AS MATERIALIZED (SELECT id FROM xconsume('q', 'g', 'c', count => %d))
		DELETE FROM kept WHERE key = 'q' AND id IN (SELECT id FROM done)};

	answer($large, q{BEGIN; SELECT add('q', 6000)});
	sql(q{SELECT add('q', 20)});
	answer($large, q{SELECT add('q', 6000); SET LOCAL stream.test_point = 'pause:large-rows'});
	start($large, 'COMMIT');
	wait_for { sql("SELECT pg_blocking_pids($pid{$large})") ne '{}' } 'the test point';
	sql(sprintf($consume, $_)) for 3, 2;
	sql("SELECT pg_cancel_backend($pid{$large})") if $cancelled;
	is(outcome($large), '57014', 'a commit is cancelled after its rows') if $cancelled;
	$gate->quit;
	outcome($large);
	is_exact($node, 'q', $cancelled ? 15 : 12_015, 'delete_acked removes only what is done');
	sql(sprintf($consume, 15)) if $cancelled;
}
is(sql(q{SELECT lag FROM xinfo_groups('q')}), 12_015, 'the group has those behind its cursor');

sql(q{SELECT xdeclare('passed')});
answer($large, q{BEGIN; SELECT add('passed', 7000)});
sql(q{SELECT add('passed', 1);
	SELECT xgroup_create('passed', 'g', id::text::streampos) FROM kept WHERE key = 'passed'});
answer($large, q{SELECT add('passed', 5000); COMMIT});
is(sql(q{SELECT lag FROM xinfo_groups('passed')}), 5000, 'one that starts among them recounts');

# --- other commits and checkpoints ---

sql(q{SELECT xgroup_create('c', 'g', mkstream => true); SELECT add('c', 30)});
$resume = pause_at($node, 'xact-journaled', q{SELECT FROM xreadgroup('c', 'g', 'c', count => 4)});
start($large, q{SELECT add('c')});
wait_for { sql("SELECT pg_blocking_pids($pid{$large})") ne '{}' } 'the wait for a commit';
$resume->();
is(outcome($large), 'ok', 'the state waits for an earlier commit');

$resume = pause_at($node, 'fold-written', 'CALL fold()');
start($large, q{SELECT add('c'), add('t'), add('new'), add('q'), add('passed')});
wait_for { sql("SELECT pg_blocking_pids($pid{$large})") ne '{}' } 'the wait for a checkpoint';
$resume->();
is(outcome($large), 'ok', 'the rows wait for a checkpoint');

$resume = pause_at($node, 'large-rows', q{SELECT add('c')});
sql(q{SELECT add('c', 30); CALL fold()});
is(($resume->())[1], '', 'and a checkpoint leaves the stream out meanwhile');
is_exact($node, 'c', 36_060, 'so that each entry is saved once');
is(sql(q{SELECT lag, pending FROM xinfo_groups('c')}), '36056|4', 'and the group is right');

answer($small, q{BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT xlen('c')});
sql(q{SELECT add('c')});
is(answer($small, q{SELECT count(fields) FROM xrange('c'); COMMIT}), 36_060,
	'an older snapshot sees none of the entries');

$_->quit for $small, $large;
is_exact_after_crash($node);

done_testing();
