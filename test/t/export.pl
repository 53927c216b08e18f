# xexport and ximport: the manual's recipe moves a stream with everything, and bad input is refused.
use strict;
use warnings FATAL => 'all';

use IPC::Run ();
use NodeTest qw(primary_node ask evict session);
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = primary_node('main');

ask($node, 'CREATE DATABASE new');
ask($node, 'CREATE EXTENSION stream', 'new');

sub move
{
	my ($recipe) = recipe('Moving one stream', 'sh');
	my $directory = PostgreSQL::Test::Utils::tempdir();
	local @ENV{qw(OLD NEW)} = map { $node->connstr($_) } qw(postgres new);
	my $output;

	IPC::Run::run([ 'sh', '-c', $recipe ], '>&', \$output, init => sub { chdir $directory or die });
	return $? == 0 ? '' : $output;
}

# All that should move, and the entries that each group would deliver next.
sub describe
{
	my ($dbname) = @_;

	return ask($node, q{
		SELECT id, fields FROM xrange('orders');
		SELECT grp, options FROM options WHERE stream = 'orders' ORDER BY 1;
		SELECT due, dedup_key, fields FROM delayed WHERE stream = 'orders' ORDER BY due, id;
		SELECT grp, j.* FROM groups, xjobs('orders', grp) j
		WHERE stream = 'orders' AND j.state <> 'delayed' ORDER BY 1, j.id;
		SELECT name, lag, pending, last_delivered_id FROM xinfo_groups('orders')}, $dbname);
}

ask($node, q{
	SELECT xdeclare('orders', '{"maxage": "30 days", "maxlen": 5000, "refs": "ACKED",
		"publish": true, "idmp_duration": "1h", "expires_at": "2100-01-01T00:00:00Z"}');
	SELECT xadd('orders', fields('n', n, 'k', n % 4), producer => 'p', iid => n::text)
	FROM generate_series(1, 12) n;
	SELECT xgroup_declare('orders', 'g', '{"order_key": "k", "max_deliveries": 3, "retry": "1h",
		"backoff": ["1h", "2h"], "consumer_ttl": "1 day"}');
	SELECT xgroup_declare('orders', 'it''s', '{"dead_letter": "dead", "in_order": false}');
	SELECT xreadgroup('orders', 'it''s', 'w', count => 12);
	SELECT xgroup_declare('orders', 'it''s', '{"paused": true}');
	SELECT xnack('orders', 'g', CASE fields->>'n' WHEN '1' THEN 'FATAL' ELSE 'FAIL' END, id,
		reason => 'bad ' || (fields->>'n'))
	FROM xreadgroup('orders', 'g', 'w', count => 3) WHERE fields->>'n' <> '3';
	SELECT xreadgroup('orders', 'g', 'w', count => 1);
	SELECT xdelex('orders', id, 'KEEPREF') FROM xrevrange('orders', count => 1);
	SELECT xschedule('orders', fields('n', n), '2099-01-01') FROM generate_series(100, 350) n;
	SELECT xschedule('orders', '{"n": 20}', '2098-01-01', dedup_key => 'once');
	SELECT xadd('orders', '{"n": 21}', delay => '1 day', producer => 'p', iid => 'later');
	SELECT xadd('other', '{"n": 1}', delay => '1 day')});
evict($node);

like(($node->psql('postgres', q{SELECT length(xdump('orders'))}))[2],
	qr/leaves out: stream options, group options, which entries are parked, delayed entries\./,
	'xdump warns of what it leaves out');
is(($node->psql('postgres', q{SELECT xdeclare('plain'); SELECT xdump('plain')}))[2], '',
	'and only then');

is( ask($node, q{
		CREATE TABLE numbers AS SELECT generate_series(1, 10) AS n;
		SET client_min_messages = error;
		SET parallel_setup_cost = 0; SET parallel_tuple_cost = 0;
		SET min_parallel_table_scan_size = 0;
		SELECT length(xexport('orders')) > length(xdump('orders')) FROM numbers WHERE n = 1}),
	't', 'both run in the leader of a parallel query');

# --- refusals ---

ask($node, q{
	CREATE TABLE saved AS SELECT xexport('orders') AS bytes;
	CREATE ROLE app;
	GRANT SELECT ON saved TO app;
	GRANT CREATE ON SCHEMA stream TO app});

for my $case (
	[ q{xexport('missing')}, '42704' ],
	[ q{ximport('orders', bytes)}, '42710' ],
	[ q{ximport('x', NULL)}, '22004' ],
	[ q{ximport('x', '')}, '22P03' ],
	[ q{ximport('x', xdump('plain'))}, '22P03' ],
	[ q{xrestore('x', bytes)}, '22P03' ],
	[ q{ximport('x', substr(bytes, 1, length(bytes) - 1))}, '22P03' ],
	[ q{ximport('x', set_byte(bytes, 900, 255 - get_byte(bytes, 900)))}, '22P03' ],
	[ q{ximport('x', set_byte(bytes, 8, 3))}, '0A000' ],
	[ q{ximport('dead', bytes)}, '22023' ])
{
	is(sqlstate($node, "SELECT $case->[0] FROM saved"), $case->[1], $case->[0]);
}
is(sqlstate($node, q{BEGIN; SELECT xdeclare('plain', '{"maxlen": 5}'); SELECT xexport('plain')}),
	'55000', 'uncommitted options are not left out silently');
is(sqlstate($node, q{SET ROLE app; SELECT xexport('orders')}), '42501', 'an export needs SELECT');
is(sqlstate($node, q{SET ROLE app; SELECT ximport('orders', bytes, true) FROM saved}),
	'42501', 'replacing needs ownership');
is( sqlstate($node, q{
		BEGIN; REVOKE EXECUTE ON FUNCTION xdump FROM PUBLIC; SELECT xdeclare('mine');
		SELECT xowner('mine', 'app'); SET ROLE app; SELECT xexport('mine')}),
	'42501', 'a REVOKE on xdump also closes xexport');

sub crc32c
{
	my ($bytes) = @_;
	my $crc = 0xFFFFFFFF;

	for my $byte (unpack('C*', $bytes))
	{
		$crc ^= $byte;
		$crc = ($crc >> 1) ^ ($crc & 1 ? 0x82F63B78 : 0) for 1 .. 8;
	}
	return $crc ^ 0xFFFFFFFF;
}

# The SQLSTATE of importing these items, in the layout of docs/internals/dump.md.
sub import_items
{
	my ($items, $encoding, $format, $check) = @_;
	my ($payload, $ours) = split /\|/,
	  ask($node, q{SELECT encode(xdump('plain'), 'hex'), getdatabaseencoding()});
	my $bytes = pack('a8 C N/a N/a a*', 'PGSTREAM', $format // 2, $encoding // $ours,
		pack('H*', $payload), $items);
	my $hex = unpack('H*', $bytes . pack('N', crc32c($bytes)));

	return ask($node, "SELECT FROM ximport('x', '\\x$hex'); $check; SELECT FROM xdrop('x')")
	  if $check;
	return sqlstate($node, "BEGIN; SELECT ximport('x', '\\x$hex'); ROLLBACK");
}

my $options = pack('a N/a', 'S', '{}');
is(import_items($options), '', 'the documented layout');
is(import_items($options, 'KOI8U'), '0A000', 'another encoding');
is(import_items($options, undef, 3), '0A000', 'a later format');
for (
	[ 1, '{"maxlen": 9}', 'DELREF' ], [ 1, '{"maxlen": 9, "refs": "ACKED"}', 'ACKED' ],
	[ 1, '{}', 'none' ], [ 2, '{"maxlen": 9}', 'none' ])
{
	my ($format, $limits, $refs) = @$_;

	is(import_items(pack('a N/a', 'S', $limits), undef, $format,
			q{SELECT coalesce(refs, 'none') FROM streams WHERE stream = 'x'}),
		$refs, "the refs of $limits in format $format");
}
is(import_items(''), '22P03', 'no options');
is(import_items("${options}Z"), '22P03', 'an unknown item');
is(import_items(pack('a N', 'S', 1000)), '22P03', 'a string beyond the end');
is(import_items(pack('a N/a', 'S', '{"colour": 1}')), '22023', 'an unknown option');
is(import_items($options . pack('a q> N/a', 'D', 0, 'fields')), '22P03', 'invalid fields');
is(import_items($options . pack('a Q>3 N/a', 'P', 1, 1, 1, 'why')), '', 'an id not pending');
is(import_items($options . pack('a N Q>2', 'N', 1, 1, 1)), '22P03', 'a pin without a group');
for my $limits ('{}', '{"maxlen": 10}')
{
	is(import_items(pack('a N/a a N/a N Q>', 'S', $limits, 'R', 'missing', $_, 100)),
		'22P03', "headroom of $_ entries through a missing group, with the options $limits")
	  for 0, 1;
}
is(ask($node, q{SELECT xexists('x') OR xexists('dead')}), 'f', 'a refused import leaves nothing');

# --- the recipe ---

my $before = describe('postgres');
like($before, qr/\|dead\|.*bad 1$/m, 'the stream has a parked entry');
ask($node, q{SELECT xdeclare('orders')}, 'new');
like(move(), qr/already exists/, 'the recipe stops if the name is taken');
is(describe('postgres'), $before, 'and keeps the original');
ask($node, q{SELECT xdrop('orders')}, 'new');

is(move(), '', 'the recipe runs');
is(describe('new'), $before, 'everything has moved');
is(ask($node, q{SELECT xexists('orders')}), 'f', 'the original is gone');
is(ask($node, 'SELECT count(*) FROM outbox', 'new'), 0, 'nothing is published again');
isnt(move(), '', 'a second run fails');

$node->stop('immediate');
$node->start;
is(describe('new'), $before, 'it survives a crash');
is(ask($node, q{SELECT string_agg(fields->>'n', ' ') FROM xreadgroup('orders', 'g', 'v')}, 'new'),
	'5', 'only the key without a pending entry is delivered');
ask($node, q{
	SELECT xadd('orders', '{"n": 0}', producer => 'p', iid => '5'),
		xadd('orders', '{"n": 0}', delay => '1 day', producer => 'p', iid => 'later'),
		xschedule('orders', '{"n": 0}', now(), dedup_key => 'once')}, 'new');
is(ask($node, q{SELECT xlen('orders'), count(*) FROM delayed}, 'new'),
	'11|253', 'duplicates are still recognized');

ask($node, q{SELECT ximport('orders', bytes) FROM saved});
ask($node, q{SELECT ximport('orders', xexport('orders'), replace => true)});
is(describe('postgres'), $before, 'a stream can replace itself');

# --- changes before the export reads the options, or the delayed entries ---

my $other = session($node);
for (
	[ q{xgroup_create('moving', 'new', '$')}, '55006' ],
	[ q{xgroup_destroy('moving', 'g')}, '55006' ],
	[ q{xgroup_destroy('moving', 'g'), xgroup_create('moving', 'new')}, '55006' ],
	[ q{xrename('moving', 'moved'), xgroup_declare('moving', 'g')}, '55006' ],
	[ q{xgroup_create('moving', 'late')}, '55006', 'delayed' ],
	[ q{xgroup_destroy('moving', 'g')}, '55006', 'delayed' ],
	[ q{xadd('moving', '{"n": 2}')}, '' ])
{
	my ($change, $expected, $view) = @$_;

	$view //= 'options';
	ask($node, q{SELECT xadd('moving', '{"n": 1}'), xgroup_create('moving', 'g')});
	$other->query_safe("BEGIN; LOCK $view");
	my $export = background($node, q{SELECT xexport('moving')});
	$node->poll_query_until('postgres', 'SELECT EXISTS (SELECT FROM pg_locks WHERE NOT granted)')
	  or die 'the export does not wait';
	ask($node, "SELECT $change");
	$other->query_safe('COMMIT');
	my (undef, $errors) = $export->();
	is($errors =~ /ERROR:\s+(\w+)/ ? $1 : '', $expected, "an export at $view beside $change");
	ask($node, q{SELECT xdrop('moving')});
}
$other->quit;

done_testing();
