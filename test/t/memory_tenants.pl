# Many small streams that fill the memory together leave the spare to the others.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;

my $node = stream_node('main', conf => "stream.memory = '8MB'\nsearch_path = 'public, stream'\n");

$node->safe_psql('postgres', q{
	CREATE ROLE app;
	GRANT INSERT ON streams TO app;
	CREATE FUNCTION add(key text, bytes int) RETURNS streamid
		RETURN xadd(key, fields('v', repeat('x', bytes)));
	CREATE PROCEDURE run(times int, command text) LANGUAGE plpgsql AS
		$$ BEGIN FOR i IN 1..times LOOP EXECUTE command USING i; COMMIT; END LOOP; END $$;
	SELECT xgroup_declare('orders', 'g')});

sub as_app { my ($sql) = @_; return sqlstate($node, "SET ROLE app; $sql") }

# --- one open transaction holds them all

my $each = q{SELECT count(add('tenant' || t, 1)) FROM generate_series(1, 64) t};
my $batch = $node->background_psql('postgres');

is(as_app("SELECT xdeclare('mails'), xdeclare('audit'); $each"), '', 'a role has 66 streams');

# A second holder, of a large stream and of one in which nothing waits for it.
my $second = $node->background_psql('postgres');
$node->safe_psql('postgres', q{SELECT xdeclare('large'), xdeclare('quiet')});
$second->query_safe(q{BEGIN; SELECT FROM add('large', 1) a, add('quiet', 1) b});
$node->safe_psql('postgres', q{CALL run(300, $$SELECT add('large', 3000)$$)});

$batch->query_safe("SET ROLE app; BEGIN; $each");
is(as_app(qq{CALL run(100000, \$\$SELECT add('tenant' || \$1 % 64 + 1, $_)\$\$)}), '53200',
	"64 held streams get entries of $_ bytes until the memory is full") for 3000, 500;
is(as_app(q{CALL run(20, $$SELECT add('mails', 1000) FROM generate_series(1, 10)$$)}), '',
	'another stream of the same role goes on');
is($second->query_safe(q{COMMIT; SELECT xlen('quiet')}), 1,
	'a holder is not charged with what its commit releases');
$second->quit;
$batch->query_safe('ROLLBACK');
is(as_app($each), '', 'the streams recover when that transaction ends');

# --- it holds a large stream and a small one

$batch->query_safe(q{BEGIN; SELECT FROM add('tenant1', 1) a, add('audit', 1) b});
is(as_app(q{CALL run(100000, $$SELECT add('tenant1', 3000)$$)}), '53200', 'one stream fills it');
is(as_app(q{CALL run(50, $$SELECT add('audit', 1000)$$)}), '',
	'a small stream with the same holder goes on');
$batch->query_safe('COMMIT');
$batch->quit;

# --- they all have pending entries

is(as_app(q{
	SELECT xdrop(stream) FROM streams;
	SELECT xgroup_declare('queue' || n, 'g') FROM generate_series(0, 399) n}),
	'', 'a role has 400 queues');
is(as_app(qq{CALL run(100000, \$\$
	SELECT CASE WHEN \$1 % 2 = 1
		THEN (SELECT count(xadd(key, fields('n', n))) FROM generate_series(1, $_) n)
		ELSE (SELECT count(*) FROM xreadgroup(key, 'g', 'w', count => 0)) END
	FROM concat('queue', (\$1 - 1) / 2 % 400) key\$\$)}),
	'53200', "it leaves $_ entries at a time pending until the memory is full") for 400, 40, 4;
is(sqlstate($node, q{
	SELECT add('orders', 2000) FROM generate_series(1, 10);
	SELECT 1 / (count(*) / 10) FROM xconsume('orders', 'g', 'w', count => 100)}),
	'', 'another role appends and consumes');

done_testing();
