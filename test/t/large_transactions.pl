# A transaction that appends more than stream.memory, alone: what it can do, what is still refused,
# and what an error leaves behind.  large_waits.pl has it among others.
use strict;
use warnings FATAL => 'all';

use IPC::Run ();
use LargeTest;
use NodeTest;
use StreamTest;
use Test::More;

my $node = primary_node('main', conf => "stream.memory = 8MB\nwork_mem = 64MB\nlc_messages = 'C'");

large_schema($node);

sub sql { return ask($node, "SET ROLE app; $_[0]") =~ s/^\n+//r }

# The messages of a transaction that fails, on one line.
sub error_of
{
	my $script = "\\set VERBOSITY verbose\nBEGIN; $_[0]; COMMIT";

	return ($node->psql('postgres', $script))[2] =~ s/\n/ /gr;
}

# --- what commits ---

sql(q{SELECT add('first')});
is_exact($node, 'first', 12_000, 'a large transaction can be the first write of a database');
cmp_ok(ask($node, 'SELECT unsaved_bytes FROM folds'), '<', 1000, 'its entries skip the journal');
sql(q{SELECT add('first', 10); SELECT add('first'); SELECT add('first', 10)});
is_exact($node, 'first', 24_020, 'it follows and precedes small ones');

ask($node, q{SET temp_file_limit = 0; SELECT add('fits', 3000)});
cmp_ok(ask($node, 'SELECT unsaved_bytes FROM folds'), '>', 10_000, 'one that fits is journaled');
ask($node, q{SELECT xdrop('fits')});

sql(q{BEGIN; SELECT add('sizes', 6, 1500000), add('sizes', 300, 9000), add('sizes', 5000, 5);
	COMMIT});
is_exact($node, 'sizes', 5306, 'entries of all sizes');

sql(q{SELECT add('many:' || n, 400) FROM generate_series(1, 30) n});
is(sql(q{SELECT sum(xlen('many:' || n)), sum(differences('many:' || n))
	FROM generate_series(1, 30) n}), '12000|0', 'many streams at once');

is(sql(q{BEGIN; SELECT FROM add('undo', 100);
	SAVEPOINT a; SELECT FROM add('undo'); ROLLBACK TO a; SELECT FROM add('undo');
	SAVEPOINT b; SELECT FROM add('undo'); ROLLBACK TO b; SELECT FROM add('undo', 7);
	SELECT differences('undo'); COMMIT}), 0, 'it reads its own entries, also after savepoints');
is_exact($node, 'undo', 12_107, 'and commits what they have left');

my $session = session($node, 'SET ROLE app');
my $activity = q{SELECT state FROM activity WHERE stream = 'back'};

sql(q{SELECT xdeclare('back')});
answer($session, q{BEGIN; SELECT add('back', 100); SAVEPOINT a; SELECT add('back')});
is(temp_files($node) . ask($node, $activity), '1spilled', 'stream.activity shows the file');
answer($session, q{ROLLBACK TO a; SELECT add('back', 1)});
is(ask($node, $activity), 'open', 'a rollback to a savepoint makes it a small one again');
answer($session, 'COMMIT');
is_exact($node, 'back', 101, 'which commits from the file');

sql(q{SELECT xdeclare('capped', '{"maxlen": 5000}'); SELECT add('capped', 50);
	BEGIN; SELECT add('capped'); SELECT xtrim('capped', 4321); COMMIT;
	DELETE FROM kept WHERE key = 'capped' AND id <
		(SELECT id FROM kept WHERE key = 'capped' ORDER BY id DESC OFFSET 4320 LIMIT 1)});
is_exact($node, 'capped', 4321, 'its own trim ends among its entries');

ask($node, q{SELECT add('lowered', 500); CALL fold();
	WITH gone AS (DELETE FROM kept WHERE key = 'lowered' AND n > 250 RETURNING id)
	SELECT xdel('lowered', array_agg(id)) FROM gone;
	SELECT xsetid('lowered', max(id), max_deleted_id => '0-1') FROM kept WHERE key = 'lowered';
	SELECT add('lowered')});
is_exact($node, 'lowered', 12_250, 'it cuts the rows above a last id that was lowered earlier');

sql(q{BEGIN; SELECT add('settings', 6000); SELECT xdeclare('settings', '{"maxlen": 50000}');
	SELECT add('settings', 6000); COMMIT});
is( sql(q{SELECT entries_added,
			xtail('settings') = (SELECT max(id) FROM kept WHERE key = 'settings')
		FROM streams WHERE stream = 'settings'}),
	'12000|t', 'a change of settings between its entries forgets none of the later ones');

sql(q{BEGIN; SELECT xgroup_create('own', 'g', mkstream => true); SELECT add('own');
	SELECT count(*) FROM xconsume('own', 'g', 'c', count => 100);
	SELECT count(*) FROM xreadgroup('own', 'g', 'c', count => 10); COMMIT});
is(sql(q{SELECT lag, pending FROM xinfo_groups('own')}), '11890|10', 'it consumes its own entries');
sql(q{SELECT xcopy('own', 'copy'); INSERT INTO kept SELECT 'copy', id, n, size FROM kept
	WHERE key = 'own'});
is_exact($node, 'copy', 12_000, 'a copy');
is(sql(q{SELECT lag, pending FROM xinfo_groups('copy')}), '11890|10', 'with its group');

ask($node, q{CREATE TABLE article AS SELECT n, body(n, 1000) FROM generate_series(1, 12000) n;
	CREATE TRIGGER changes AFTER UPDATE ON article
		FOR EACH ROW EXECUTE FUNCTION xcapture('changes');
	UPDATE article SET n = -n});
is(ask($node, q{SELECT count(*), sum((fields->>'n')::int) FROM xrange('changes')}),
	'12000|-72006000', 'a captured UPDATE');

# --- what is refused ---

my $large = q{SELECT add('first')};

for my $refusal (
	[ "$large; PREPARE TRANSACTION 'p'", 'being prepared.*HINT:  Commit it without PREPARE' ],
	[ "$large; SELECT xdel('first', xtail('first'))", 'deletes some of its own.*HINT:  Delete' ],
	[ "$large; SELECT xdrop('first')", 'drops the stream.*HINT:  Drop the stream in a later' ],
	[ q{SELECT xdeclare('low'), xsetid('low', '9-0'), xsetid('low', '1-0'); SELECT add('low')},
		'lowers the last id.*HINT:  Commit xsetid separately' ],
	[ qq{$large; SELECT xadd('first', '{"n": 1}', '18446744073709551615-18446744073709551615')},
		'greatest possible id.*HINT:  Append the entry with that id in a later' ],
	[ q{SELECT add('few:' || n, 40) FROM generate_series(1, 300) n},
		'less than 64 kB each.*HINT:  Append to fewer streams' ],
	[ q{SELECT add('first', 1, 9000000)}, 'A single entry must fit.*HINT:  Store the payload' ],
	[ "$large; SELECT add('first', 1, 9000000)", 'A single entry must fit' ],
	[ q{SELECT count(xadd('keys', '{"n": 1}', producer => 'p', iid => n::text))
		FROM generate_series(1, 100000) n}, 'HINT:  Append fewer entries with idempotency keys' ])
{
	my ($statements, $message) = @$refusal;

	next if $ENV{SMALL_BATCH} && $message =~ /64 kB/;    # see STREAM_BYTES

	like(error_of($statements), qr/ERROR:  53200: .*$message/, "refused: $message");
}
sql(q{SELECT xdelex('own', array(SELECT id FROM xpending('own', 'g', count => 1)), 'KEEPREF')});
like(error_of(q{SELECT xcopy('own', 'refused')}), qr/53200.*deleted entry is still pending/,
	'refused: a copy with a deleted pending entry');
sql(q{SELECT xack('own', 'g', array(SELECT id FROM xpending('own', 'g', count => 1)))});
is(error_of(q{SELECT xcopy('own', 'refused')}), '', 'and the hint works');

# --- errors ---

like(error_of("SET temp_file_limit = '2MB'; $large"), qr/53400.*temp_file_limit/, 'a file limit');
for my $point (qw(large-rows xact-numbered large-state xact-journaled))
{
	like(error_of("SET stream.test_point = 'error:$point'; $large"), qr/test point/, "at $point");
}
answer($session, "BEGIN; $large; ROLLBACK");
is(temp_files($node), 0, 'a rollback removes the file');
answer($session, "BEGIN; SAVEPOINT a; $large; ROLLBACK TO a; COMMIT");
is(temp_files($node), 0, 'also if a savepoint has left nothing to commit');

SKIP:
{
	my $pid = answer($session, 'SELECT pg_backend_pid()');
	my $limit = sub { eval { IPC::Run::run([ 'prlimit', "--pid=$pid", "--fsize=$_[0]:" ]) } };

	skip 'prlimit is missing', 2 unless $limit->('unlimited');
	answer($session, q{BEGIN; SELECT add('first', 5); SAVEPOINT a});

	# The limit is above the size of a WAL segment, and no page of a table must be written under it.
	ask($node, 'CHECKPOINT');
	$limit->(20_000_000);
	like(answer($session, q{SELECT count(xadd('first', fields('v', body(n, 1000))))
		FROM (SELECT generate_series(1, 30000)) g(n)}), qr/^(53100|58030)$/, 'a failed write');
	$limit->('unlimited');
	answer($session, 'ROLLBACK TO a');
	is(answer($session, q{SELECT xlen('first'), differences('first'); ROLLBACK}),
		'24025|0', 'loses no earlier entry');
}
$session->quit;
is_exact($node, 'first', 24_020, 'none of these has changed the stream');
is(ask($node, 'SELECT count(*) FROM activity'), 0, 'or holds anything in it');
ask($node, "SELECT add('first', 500); CALL fold(); $large");
is_exact($node, 'first', 36_520, 'checkpoints and large transactions go on');

is_exact_after_crash($node);

done_testing();
