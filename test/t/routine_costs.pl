# Routine work costs what it changes, not what is stored: in segment rows, transaction ids and
# private memory.  Monitoring lets appends through while it inspects a large stream.
use strict;
use warnings FATAL => 'all';

use List::Util qw(sum);
use NodeTest;
use StandbyTest;
use Test::More;

# Plain rows, so that counting the fetched rows counts nodes.
my $node = primary_node('main', conf => "stream.memory = '256MB'\nstream.test_rows = plain\n");

# The segment rows that the server has fetched, and those that a session has not yet reported.
my $fetched = q{SELECT idx_tup_fetch + seq_tup_read
	FROM pg_stat_all_tables WHERE relname = 'shelf'};
my $own = q{SELECT idx_tup_fetch + seq_tup_read
	FROM pg_stat_xact_all_tables WHERE relname = 'shelf'};

# The segment rows that a session fetches for PL/pgSQL statements and their commits.
sub rows_for
{
	my ($session, $statements) = @_;

	return $session->query_safe(qq{
		DO \$\$ DECLARE before bigint := ($own); BEGIN
			$statements;
			COMMIT;
			PERFORM set_config('test.rows', (($own) - before)::text, false);
		END \$\$;
		SHOW test.rows});
}

sub in_new_session
{
	my ($server, $statements) = @_;
	my $session = session($server);
	my $rows = rows_for($session, $statements);

	$session->quit;
	return $rows;
}

# --- a capped stream with 2,000 gaps, whose rows exceed a backend's cache ---

ask($node, q{
	SELECT xgroup_declare('feed', 'g', '{"priority_key": "p"}');
	SELECT count(xadd('feed', fields('p', CASE n % 25 WHEN 0 THEN 1 ELSE 5 END,
		'body', repeat(md5(n::text), 6)))) FROM generate_series(1, 50000) n;
	SELECT count(*) FROM xconsume('feed', 'g', 'w', 2000)});

my $resume = pause_at($node, 'lock-yielded', 'SELECT count(*) > 0 FROM memory_use');
is(ask($node, q{SELECT xdel('feed', xadd('feed', '{"p": 5}'))}), 1,
	'a writer gets through while the nodes are counted');
is(($resume->())[0], 't', 'and the count ends');

evict($node);
my $standby = standby_node($node, 'standby');
my $append = q{PERFORM xadd('feed', fields('p', 5), maxlen => 50000); COMMIT};
my $counts = q{SELECT lag, missed FROM groups WHERE stream = 'feed'};

ask($standby, q{SELECT xlen('feed')});
cmp_ok(in_new_session($node, "FOR i IN 1..20 LOOP $append; END LOOP"), '<', 20,
	'trimming appends do not count the backlog');

# A background worker may do the replay, so count for the whole server.  It reports when it stops.
sub rows_until_restart
{
	my ($server) = @_;

	ask($server, q{SELECT xlen('feed')});
	$server->restart;
	return ask($server, $fetched);
}

replay($node, $standby);
cmp_ok(rows_until_restart($standby), '<', 200, 'nor does a standby');
ask($node, 'SELECT pg_stat_reset()');
$node->restart;
cmp_ok(rows_until_restart($node), '<', 200, 'nor does their replay');
is(ask($_, $counts), '48000|20', 'the counts are exact on ' . $_->name) for $node, $standby;
$standby->stop;

# A purge between two trims of retention is not a loss, and hides none.
in_new_session($node, "$append; PERFORM xtrim('feed', 49998); COMMIT");
is(ask($node, $counts), '47998|23', 'trims of both kinds add up');
like(ask($node, q{SELECT reason FROM health WHERE stream = 'feed'}), qr/lost jobs/,
	'health reports the loss');
is(ask($node, q{SELECT * FROM xcheck('feed'); SELECT xdrop('feed')}), 't', 'nothing is miscounted');

# --- twenty connections take turns at a stream that has reached its limit ---

ask($node, q{
	SELECT xdeclare('log', '{"maxlen": 100000}');
	SELECT count(xadd('log', fields('n', n))) FROM generate_series(1, 100000) n});
evict($node);
my @producers = map { session($node) } 1 .. 20;
my $rows =
  sum(map { rows_for($producers[ $_ % 20 ], q{PERFORM xadd('log', '{"n": 0}')}) } 1 .. 600);
$_->quit for @producers;
note "rows for 600 appends: $rows";
cmp_ok($rows / 600, '<=', 0.25, 'few appends at the retention limit read a row');
is(ask($node, q{SELECT xlen('log') BETWEEN 100000 AND 100099; SELECT xdrop('log')}), "t\nt",
	'and the limit holds');

# --- a trim searches only near its bound ---

my %lengths = (short => 4000, long => 64000, behind => 4000);
ask($node, qq{
	SELECT xdeclare('$_', '{"node_max_entries": 10}');
	SELECT count(xadd('$_', fields('n', n), 1000000 + n || '-0'))
	FROM generate_series(1, $lengths{$_}) n}) for sort keys %lengths;
ask($node, q{SELECT xqueue('behind', 'g', '{"maxlen": 3100}')});
evict($node);
my ($short, $long) =
  map { in_new_session($node, "ASSERT xtrim('$_', $lengths{$_} - 500) = 500") } qw(short long);
is($long, $short, 'a trim reads as many rows of a long stream as of a short one');
ask($node, q{SELECT FROM xconsume('behind', 'g', 'w', 5)});
cmp_ok(in_new_session($node, q{PERFORM xadd('behind', '{"n": 0}')}), '<=', 6,
	'retention does not search beyond the oldest unfinished job');
is(ask($node, q{SELECT xlen('behind')}), 3996, 'and removes the jobs before it');
ask($node, "SELECT xdrop('$_')") for keys %lengths;

# --- searching by position does not walk the tombstones, which would take ANALYZE many minutes ---

ask($node, q{
	CREATE FOREIGN TABLE holes(n int) SERVER stream;
	SELECT count(xadd('holes', '{"n": 1}', n || '-0')) FROM generate_series(1, 720000) n});
evict($node);
ask($node, q{
	SELECT xdel('holes', array_agg((n || '-0')::streamid)) FROM generate_series(8, 720000, 8) n});
is( ask($node, q{
		SET statement_timeout = '1min';
		ANALYZE holes;
		SELECT reltuples, xcount('holes', '8001', '16000') FROM pg_class WHERE relname = 'holes';
		SELECT xtrim('holes', 315000);
		SELECT id FROM xrange('holes', count => 1)}),
	"630000|7000\n315000\n360001-0", 'a sample, a count and a trim among 90,000 tombstones');
ask($node, q{SELECT xdrop('holes')});

# --- changing a stream's options keeps the index of a group's backlog ---

ask($node, q{
	SELECT xqueue('fair', 'g', '{"fair_key": "k"}');
	SELECT count(xadd('fair', fields('k', n / 1000))) FROM generate_series(1, 10000) n});
evict($node);
my $read = q{PERFORM FROM xconsume('fair', 'g', 'w', 1)};
cmp_ok(in_new_session($node, "$read; COMMIT; $read"), '>=', 100, 'reads index the backlog');
ask($node, q{SELECT xqueue('fair', 'g', '{"maxage": "1 day"}')});
cmp_ok(in_new_session($node, $read), '<', 20, 'a new maxage does not repeat that');
ask($node, q{SELECT xdrop('fair')});

# --- idle queues: new ones, and those with a finished job, under each kind of retention ---

ask($node, q{
	DO $$ BEGIN FOR i IN 1..1000 LOOP
		PERFORM xqueue('tenant' || i, 'workers', (ARRAY['{}', '{"maxlen": 10}',
			'{"maxbytes": 100000}', '{"delete_acked": true}'])[1 + i % 4]::jsonb);
		PERFORM xadd_json('tenant' || i, '{}') WHERE i % 3 = 0;
		COMMIT;
		PERFORM FROM xconsume('tenant' || i, 'workers', 'w', count => 100);
		COMMIT;
	END LOOP; END $$});
my $peak_kb = q{substring(pg_read_file('/proc/self/status') FROM 'VmHWM:\s*(\d+)')::int};
for my $call ('SELECT FROM xreclaim_all()', 'CALL upkeep()')
{
	my ($no_xid, $kb) = split /\|/, ask($node, qq{
		SELECT $peak_kb AS kb, count(*) FROM groups \\gset
		BEGIN;
		$call;
		SELECT pg_current_xact_id_if_assigned() IS NULL, $peak_kb - :kb;
		COMMIT});

	is($no_xid, 't', "$call takes no transaction id");
	cmp_ok($kb, '<', 8000, 'and little memory');
}

# --- the only due job stands behind thousands that are backing off ---

ask($node, q{
	SELECT xqueue('mail', 'g');
	SELECT count(xadd('mail', fields('n', n), n || '-0')) FROM generate_series(1, 3500) n;
	SELECT count(*) FROM xreadgroup('mail', 'g', 'w', count => 3500);
	SELECT xnack('mail', 'g', 'SILENT', array(SELECT id FROM xrange('mail', '-', '3499')),
		delay => '1 day')});
$resume = pause_at($node, 'lock-yielded',
	q{SELECT age > '1 year' FROM health WHERE stream = 'mail'});
is(ask($node, q{SELECT xadd('mail', '{"n": 0}') IS NOT NULL}), 't',
	'an append passes stream.health');
is(($resume->())[0], 't', 'which then finds that job');

done_testing();
