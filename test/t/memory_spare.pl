# Neither very many streams nor one huge transaction use up the spare that the others need.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "stream.memory = '8MB'\nsearch_path = 'public, stream'\n");

$node->safe_psql('postgres', q{
	CREATE ROLE tenant;
	GRANT INSERT ON streams TO tenant;
	CREATE PROCEDURE run(times int, command text) LANGUAGE plpgsql AS
		$$ BEGIN FOR i IN 1..times LOOP EXECUTE command USING i; COMMIT; END LOOP; END $$;
	SELECT xgroup_declare('orders', 'g'), xgroup_declare('mails', 'g')});

sub others_work
{
	my ($name) = @_;

	is(sqlstate($node, qq{
		SELECT xadd('orders', fields('v', repeat('x', 2000)), producer => 'p', iid => '$name');
		SELECT xadd('mails', fields('n', n)) FROM generate_series(1, 100) n;
		SELECT xdeclare('after $name'), xlisten('after $name');
		SELECT FROM xread_many('{orders,mails}', '{\$,\$}', block => '1 ms');
		SELECT FROM xconsume('orders', 'g', 'w', count => 100);
		SELECT 1 / (count(*) / 100) FROM xconsume('mails', 'g', 'w', count => 100)}),
		'', "beside $name, another role appends, creates, waits and consumes");
	return;
}

# Repeats the statement in an open transaction until it is refused.
sub beside_transaction
{
	my ($name, $statement) = @_;
	my $session = $node->background_psql('postgres');

	$session->query_safe(qq{
		SET ROLE tenant; BEGIN;
		DO \$\$ DECLARE n int = 1000; BEGIN
			FOR i IN 0..2000 LOOP
				BEGIN $statement; EXCEPTION WHEN out_of_memory THEN n = n / 4; END;
				IF n = 0 THEN RETURN; END IF;
			END LOOP;
			RAISE 'the memory is not full';
		END \$\$});
	others_work($name);
	$session->query_safe('ROLLBACK');    # psql exits before its backend has freed the memory
	$session->quit;
	return;
}

$node->safe_psql('postgres', q{
	SET ROLE tenant;
	CALL run(10, $$SELECT count(xadd('deep', '{"n": 1}', $1 || '-' || n))
		FROM generate_series(1, 20000) n$$);
	SELECT xgroup_declare('deep', 'g' || n) FROM generate_series(0, 9) n;
	RESET ROLE;
	CALL fold()});
beside_transaction('a huge read',
	q{PERFORM FROM xreadgroup('deep', 'g' || i % 10, 'w', count => n)});
beside_transaction('many idempotency keys',
	q{PERFORM xadd('keyed', '{"n": 1}', producer => 'p', iid => i || '.' || k)
	  FROM generate_series(1, n) k});
beside_transaction('many uncommitted streams',
	q{PERFORM xdeclare('open' || i || '.' || k) FROM generate_series(1, n) k});

# The slots of those streams would stay until a restart.
$node->restart;
is(sqlstate($node, qq{SET ROLE tenant; CALL run(100000, \$\$
	SELECT xgroup_declare('s$_.' || \$1 || '.' || n, 'g') FROM generate_series(1, $_) n\$\$)}),
	'53200', "a role creates streams $_ at a time until it is refused") for 50, 1;
others_work('many streams');
is(sqlstate($node, q{
	SET ROLE tenant; SELECT xdrop(stream) FROM streams WHERE stream LIKE 's50.1.%'}),
	'', 'the role can drop them');

my $streams = $node->safe_psql('postgres', 'SELECT count(*) FROM streams');

$node->restart;
is($node->safe_psql('postgres', 'SELECT count(*) FROM streams'), $streams,
	'all of them load again');

done_testing();
