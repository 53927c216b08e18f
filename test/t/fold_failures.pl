# Stream checkpoints and compactions that fail report why, and lose nothing.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StreamTest;
use Test::More;

my $node = primary_node('main');

sub add
{
	my ($key, $from, $to) = @_;

	return ask($node, qq{SELECT count(xadd('$key', fields('v', md5(n::text)), n || '-0'))
		FROM generate_series($from, $to) n});
}

sub configure
{
	$node->append_conf('postgresql.conf', join "\n", @_);
	return $node->reload;
}

sub survives_crash
{
	my ($what) = @_;
	my $state = logical_state($node);

	$node->stop('immediate');
	$node->start;
	return is(logical_state($node), $state, $what);
}

sub wait_for_success
{
	my $succeeded = q{SELECT last_round IS NOT NULL AND error IS NULL AND unsaved_bytes = 0
		AND NOT EXISTS (SELECT FROM tasks WHERE task = 'checkpoint' AND failures > 0) FROM folds};

	return wait_for { ask($node, $succeeded) eq 't' } 'a complete checkpoint';
}

sub task_error
{
	my $failed = q{SELECT error FROM tasks WHERE task = 'checkpoint' AND failures > 0};
	my $error;

	wait_for { $error = ask($node, $failed) } 'a failed checkpoint';
	return $error;
}

# --- a compaction meets a corrupt row

my $flip = q{SET stream.repair = on;
	UPDATE shelf SET crc = ~crc WHERE id = (SELECT max(id) FROM shelf)};
my $with_secret = q{SELECT count(*) FROM shelf WHERE position(md5('2')::bytea IN bytes) > 0};

add('people', 1, 500);
evict($node);
ask($node, q{SELECT xdel('people', '2-0')});
my $state = logical_state($node);

ask($node, $flip);
like((background($node, q{CALL compact('people')})->())[1],
	qr/XX001: cannot compact stream number 1\n.*"stream.shelf" is corrupt.*xcheck/s,
	'a compaction refuses a corrupt row');
like(ask($node, 'SELECT * FROM xcheck()'), qr/^people\|stream\.shelf \(/, 'xcheck finds that row');
is(ask($node, $with_secret), 1, 'the rows before it are unchanged');
is(ask($node, "$flip; CALL compact('people'); $with_secret"), 0, 'after a repair, it erases');
is(logical_state($node), $state, 'and all other entries remain');

# --- the background worker cannot save one stream

my $saved = q{SELECT string_agg(name, ' ' ORDER BY id) FROM catalog
	WHERE id IN (SELECT stream_id FROM state)};

add($_, 1, 2000) for qw(before bad after);
my $bad = ask($node, q{SELECT id FROM catalog WHERE name = 'bad'});

# A stray row has the key of the stream's first segment.
ask($node, qq{SET stream.repair = on;
	CREATE TEMP TABLE stray AS SELECT * FROM shelf ORDER BY id LIMIT 1;
	UPDATE stray SET stream_id = $bad;
	INSERT INTO shelf SELECT * FROM stray});
configure(q{stream.fold_size = '64kB'});
$node->restart;
add('bad', 2001, 4000);
like(task_error(), qr/duplicate key/, 'stream.tasks has the error');
is(ask($node, $saved), 'people before after', 'the other streams are saved');
like(ask($node, 'SELECT held_by, error FROM folds'),
	qr/could not be checkpointed: stream number $bad\|duplicate key/,
	'stream.folds names the stream');
survives_crash('the journal still has its entries');

add('bad', 4001, 6000);
task_error();
ask($node, "SET stream.repair = on; DELETE FROM shelf WHERE stream_id = $bad");
wait_for_success();
is(ask($node, $saved), 'people before bad after', 'after a repair, the worker saves it too');

# --- it fails between streams, or at more streams than it can skip

for my $point ('round-changed', 'fold-written')
{
	configure("stream.test_point = 'error:$point'");
	$node->restart;
	ask($node, q{SELECT count(xadd('s' || n % 20, fields('v', md5(n::text))))
		FROM generate_series(1, 4000) n});
	like(task_error(), qr/$point/, "$point: stream.tasks has the error");
	like(ask($node, 'SELECT error FROM folds'), qr/$point/, "$point: so has stream.folds");
	configure(q{stream.test_point = ''});
	wait_for_success();
}
survives_crash('the retries have saved everything');
is(ask($node, 'SELECT * FROM xcheck()'), '', 'and no stream is corrupt');

done_testing();
