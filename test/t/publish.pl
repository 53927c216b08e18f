# Published streams: the rows of the outbox, CDC readers and subscribers, as in docs/publishing.md.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $conf = q{
wal_level = logical
wal_retrieve_retry_interval = '50ms'
search_path = 'public, stream'
stream.fold_size = 0
};
my $shop = stream_node('shop', streaming => 1, conf => $conf);
my $hub = stream_node('hub', streaming => 1, conf => $conf);

sub on_shop { return $shop->safe_psql('postgres', $_[0]) }
sub on_hub { return $hub->safe_psql('postgres', $_[0]) }

sub arrives
{
	my ($node, $sql, $want, $name) = @_;

	eval { wait_for { $node->safe_psql('postgres', $sql) eq $want } $name };
	return is($node->safe_psql('postgres', $sql), $want, $name);
}

# The rows that a script leaves in the outbox.
sub published
{
	my ($script) = @_;

	on_shop("CALL fold(); $script");
	return on_shop(q{SELECT string_agg(stream || ' ' || id, ', ') FROM outbox});
}

# --- the outbox ---

on_shop(q{SELECT xdeclare('a', '{"publish": true, "maxlen": 100}'), xdeclare('b')});
is( published(q{
		BEGIN;
		SELECT xadd('a', '{"n":1}', '1-0'), xadd('b', '{"n":1}', '1-0');
		SAVEPOINT s; SELECT xadd('a', '{"n":2}', '2-0'); ROLLBACK TO s;
		SELECT xadd('a', '{"n":3}', '3-0', maxlen => 0);
		COMMIT;
		BEGIN; SELECT xadd('a', '{"n":4}', '4-0'); ROLLBACK}),
	'a 1-0, a 3-0', 'committed entries of published streams become rows, even if trimmed');
is( published(q{
		SELECT xadd('b', '{"n":1}', '2-0'), xdeclare('b', '{"publish": true}'),
			xadd('b', '{"n":1}', '3-0'), xdeclare('b', '{"publish": false}'),
			xadd('b', '{"n":1}', '4-0')}),
	'b 3-0', 'the setting applies from its place in the transaction');
is( published(q{
		BEGIN;
		SELECT xadd('a', '{"n":1}', '5-0');
		SAVEPOINT s; SELECT xrename('a', 'x'), xadd('x', '{"n":1}', '5-1'); ROLLBACK TO s;
		SELECT xadd('a', '{"n":1}', '5-1'), xrename('a', 'y'), xrename('y', 'z'),
			xadd('z', '{"n":1}', '5-2'), xrename('z', 'c'), xadd('c', '{"n":1}', '5-3');
		COMMIT}),
	'a 5-0, a 5-1, z 5-2, c 5-3', 'an entry is published under the name that it was added to');
is( published(q{
		SELECT xcopy('c', 'a'), xadd('a', '{"n":1}', '6-0');
		SELECT xdeclare('a', '{"publish": true}'), xrename('a', 'x'), xadd('x', '{"n":1}', '6-1'),
			xdrop('x')}),
	'x 6-1', 'also if its stream is dropped; a copy is not published');
is( published(q{
		BEGIN; SELECT xadd('c', '{"n":1}', '7-0'); PREPARE TRANSACTION 'yes';
		BEGIN; SELECT xadd('c', '{"n":1}', '8-0'); PREPARE TRANSACTION 'no';
		COMMIT PREPARED 'yes'; ROLLBACK PREPARED 'no'}),
	'c 7-0', 'a prepared transaction publishes once');
$shop->stop('immediate');
$shop->start;
like(
	published(q{SELECT xadd('c', '{"n":1}', producer => 'p') FROM generate_series(1, 2)}),
	qr/^c [\d-]+$/, 'the setting survives a crash, and a duplicate is not published');

# --- a subscriber ---

on_shop(q{CREATE PUBLICATION orders FOR TABLE stream.outbox WHERE (stream = 'orders')});
my ($subscribe) = recipe('Subscribing', 'subscriber-sql');
my $connection = $shop->connstr('postgres') =~ s/'//gr;
on_hub($subscribe =~ s/host=shop dbname=shop/$connection/r);
on_shop((recipe('Publishing a stream', 'publisher-sql'))[0] =~ s/^CREATE PUBLICATION.*//r);

my $contents = q{SELECT count(*), md5(string_agg(fields::text, '')) FROM xrange('orders')};
on_shop(q{
	SELECT xadd('c', '{"filtered":1}');
	SELECT xadd('orders', fields('raw', '\x00ff'::bytea, 'raw', 'twice', '\xff'::bytea, '$bytea'));
	SELECT xadd('orders', fields('large', string_agg(md5(n::text), '')))
	FROM generate_series(1, 20000) n;
	CALL fold();
	SELECT xadd('orders', '{"delayed":1}', delay => '1 ms')});
arrives($hub, q{SELECT xlen('orders')}, 3, 'entries arrive, also after a truncation');
is(on_hub($contents), on_shop($contents), 'with the same bytes');
is(on_hub('SELECT count(*) FROM outbox'), 0, 'the subscriber stores no rows');

# Scripts for bulk loads do this to every table.
for my $action (qw(DISABLE ENABLE))
{
	on_hub("ALTER TABLE outbox $action TRIGGER ALL");
	on_shop(q{SELECT xadd('orders', '{"n":1}')});
	arrives($hub, $contents, on_shop($contents), "$action TRIGGER ALL loses no entry");
}

# Each is decoded after the truncations, and after a later transaction that used the new storage.
my $large = q{(SELECT string_agg(md5(n::text), '') FROM generate_series(1, 2000) n)};
on_shop("BEGIN; SELECT xadd('orders', fields('$_', $large)); PREPARE TRANSACTION '$_'; CALL fold()")
  for qw(first undone second);
is(on_shop(q{SELECT pg_relation_size('outbox')}), 0, 'prepared transactions let it be truncated');
on_shop(q{SELECT xadd('orders', '{"third":1}')});
arrives($hub, q{SELECT count(fields->>'third') FROM xrange('orders')}, 1, 'a later one overtakes');
$shop->restart;
on_shop(q{COMMIT PREPARED 'second'; ROLLBACK PREPARED 'undone'; COMMIT PREPARED 'first'});
my $sorted = q{SELECT count(*), md5(string_agg(fields::text, '' ORDER BY fields::text))
	FROM xrange('orders')};
arrives($hub, $sorted, on_shop($sorted), 'their entries arrive all the same');

on_hub(q{SELECT xdrop('orders')});
on_shop(q{SELECT xtrim('orders', 0), xadd('orders', '{"n":1}')});
wait_for { slurp_file($hub->logfile) =~ /42704 ERROR:  stream "orders" does not exist/ } 'an error';
on_hub(q{SELECT xdeclare('orders')});
arrives($hub, $contents, on_shop($contents), 'a missing stream only delays its entries');

# --- both directions, and an initial copy ---

on_hub((recipe('Publishing a stream', 'publisher-sql'))[0]);
on_hub(q{SELECT xadd('orders', '{"from":"hub, too early"}')});
on_shop("CREATE SUBSCRIPTION hub CONNECTION '" . $hub->connstr('postgres') =~ s/'//gr .
	  "' PUBLICATION orders");
$shop->poll_query_until('postgres', q{SELECT srsubstate = 'r' FROM pg_subscription_rel}) or die;
my $senders = q{
	SELECT string_agg(fields->>'from', ' ' ORDER BY fields->>'from') FROM xrange('orders')};
on_shop(q{SELECT xadd('orders', '{"from":"shop"}')});
arrives($hub, $senders, 'hub, too early shop', 'a published stream receives entries');
on_hub(q{SELECT xadd('orders', '{"from":"hub"}')});
arrives($shop, $senders, 'hub shop', 'neither they nor an initial copy come back');
on_shop('DROP SUBSCRIPTION hub');

# --- while other tables wait for their initial copy ---

on_shop(q{
	CREATE TABLE customer (n int); CREATE PUBLICATION customers FOR TABLE customer;
	CREATE PUBLICATION early FOR TABLE outbox WHERE (stream = 'early');
	SELECT xdeclare('early', '{"publish": true}')});
on_hub(q{
	CREATE TABLE customer (n int); SELECT xdeclare('early');
	ALTER SYSTEM SET max_sync_workers_per_subscription = 0; SELECT pg_reload_conf()});
my $create = "CREATE SUBSCRIPTION early CONNECTION '$connection' PUBLICATION customers";
my $sent = 0;
for my $case (
	[ 'CREATE SUBSCRIPTION', "$create, early" ],
	[ 'ADD PUBLICATION', $create, '', 'ALTER SUBSCRIPTION early ADD PUBLICATION early' ],
	[ 'REFRESH PUBLICATION', $create,
		q{ALTER PUBLICATION customers ADD TABLE outbox WHERE (stream = 'early')},
		'ALTER SUBSCRIPTION early REFRESH PUBLICATION' ])
{
	my ($name, $first, $on_publisher, $then) = @$case;

	on_hub($first);
	on_shop($on_publisher) if $on_publisher;
	on_hub($then) if $then;
	on_shop(q{SELECT xadd('early', '{"n":1}'); CALL fold()});
	arrives($hub, q{SELECT xlen('early')}, ++$sent, "entries arrive right after $name");
	on_hub('DROP SUBSCRIPTION early');
}
on_shop(q{DROP PUBLICATION customers, early; SELECT xdrop('early')});
on_hub('ALTER SYSTEM RESET max_sync_workers_per_subscription; SELECT pg_reload_conf()');

# --- history, and a user's trigger ---

on_hub((recipe('Subscribing', 'trigger-sql'))[0] . q{SELECT xtrim('orders', 0)});
on_shop((recipe('Sending existing entries', 'history-sql'))[0] . q{
	SELECT xdeclare('orders', '{"publish": false}'), xtrim('orders', 0);
	SELECT count(xadd('orders', fields('n', n))) FROM generate_series(1, 10500) n;
	CALL publish_with_history('orders');
	SELECT xadd('orders', '{"n":"new"}')});
arrives($hub, q{SELECT md5(string_agg(fields->>'source_id', ' ')) FROM xrange('orders')},
	on_shop(q{SELECT md5(string_agg(id::text, ' ')) FROM xrange('orders')}),
	'the history arrives in order, through the trigger');
on_hub(q{DROP FUNCTION keep_source_id CASCADE; SELECT xtrim('orders', 0)});

# A publisher that casts to json sends messages, which need not be lists of fields.
my $messages = q|[{"n": 1}, [1], {}, "text", null, {"a": {"$bytea": 1}}]|;
on_shop(qq{INSERT INTO outbox SELECT 'orders', '1-0', json_array_elements('$messages')});
arrives($hub, q{SELECT jsonb_agg(fields::jsonb) FROM xrange('orders')},
	$messages, 'a subscriber packs any JSON');
on_hub(q{SELECT xtrim('orders', 0)});

# --- a CDC reader ---

SKIP:
{
	my $libraries = on_shop(q{SELECT setting FROM pg_config WHERE name = 'PKGLIBDIR'});

	skip 'wal2json is not installed', 1 unless -e "$libraries/wal2json.so";
	if (on_shop(q{SELECT current_setting('output_plugin_libraries', true)}) ne '')
	{
		$shop->append_conf('postgresql.conf', "output_plugin_libraries = 'pgoutput, wal2json'");
		$shop->restart;
	}
	like(
		on_shop((recipe('Change data capture', 'cdc-sql'))[0]),
		qr/^([\d-]+)\n\{"action":"B"\}\n\{"action":"I".*"orders".*"\1".*customer.*Ada.*\n.*"C"\}$/m,
		'wal2json shows the entry');
	on_shop(q{SELECT pg_drop_replication_slot('cdc')});
}

# --- fan-in under load, with an old snapshot and a crash of each side ---

my @shops = ('postgres', 'second');
on_shop('CREATE DATABASE second');
$shop->safe_psql('second', 'CREATE EXTENSION stream;' .
	  (recipe('Publishing a stream', 'publisher-sql'))[0]);
on_hub("CREATE SUBSCRIPTION second CONNECTION '$connection dbname=second' PUBLICATION orders
	WITH (copy_data = false)");
$shop->safe_psql($_, q{
	CREATE TABLE sale (id uuid, entry streamid);
	CREATE PROCEDURE sell() LANGUAGE plpgsql AS $$
	BEGIN
		WHILE NOT xexists('stop') LOOP
			INSERT INTO sale SELECT id, xadd('orders', fields('sale', id))
			FROM (SELECT gen_random_uuid() AS id FROM generate_series(1, 10)) s;
			IF random() < 0.1 THEN ROLLBACK; ELSE COMMIT; END IF;
			PERFORM xread('stop', '0', block => '2 ms');
		END LOOP;
	END $$}) for @shops;
$shop->append_conf('postgresql.conf', "stream.fold_size = '64kB'");

sub sell_more
{
	my $before = on_hub(q{SELECT xlen('orders')});

	wait_for { on_hub(q{SELECT xlen('orders')}) > $before + 2000 } 'more sales';
	return;
}

sub start_selling
{
	return map { background($shop, 'CALL sell()', dbname => $_) } @shops, @shops;
}

my @sellers = start_selling();
sell_more();
$hub->stop('immediate');
$hub->start;
sell_more();
$shop->stop('immediate');
$_->() for @sellers;
$shop->start;

my $lock = background($shop, q{
	SELECT pg_advisory_lock(1), 'locked';
	SELECT FROM xread('stop', '0', block => '0')});
wait_for { $lock->('peek') =~ /locked/ } 'a lock';
my $snapshot = background($shop, q{
	BEGIN ISOLATION LEVEL REPEATABLE READ;
	SELECT 'held' FROM pg_class LIMIT 1;
	SELECT pg_advisory_lock(1)});
wait_for { $snapshot->('peek') =~ /held/ } 'a snapshot';
@sellers = start_selling();
my %files;
wait_for { $files{ on_shop(q{SELECT pg_relation_filenode('outbox')}) } = 1; keys %files > 3 }
'truncations under load';
pass('the outbox is emptied under load and an old snapshot');
$shop->safe_psql($_, q{SELECT xadd('stop', '{"n":1}')}) for @shops;
is(join('', map { ($_->())[1] } @sellers), '', 'no producer fails');
is(join('', map { ($_->())[1] } $lock, $snapshot), '', 'the snapshot was held to the end');

my @sales = sort map { split /\n/, $shop->safe_psql($_, 'SELECT id FROM sale') } @shops;
my $received = q{FROM xrange('orders') WHERE fields->>'sale' IS NOT NULL};
arrives($hub, "SELECT count(*) $received", scalar @sales, 'every committed entry arrives');
ok(join(' ', sort split /\n/, on_hub("SELECT fields->>'sale' $received")) eq "@sales", 'once');

# --- a synchronous standby that is away ---

my $local = 'SET synchronous_commit = local;';
on_hub('ALTER SUBSCRIPTION shop DISABLE; ALTER SUBSCRIPTION second DISABLE');
$hub->append_conf('postgresql.conf', "synchronous_standby_names = 'away'\nwal_log_hints = on");
$hub->restart;
my (undef, $rows, $warning) = $hub->psql('postgres', qq{
	$local SELECT FROM xadd('orders', '{"n":1}');
	RESET synchronous_commit; SET statement_timeout = '1 min';
	CALL fold(); SELECT count(*) FROM outbox});
is("$rows$warning" =~ s/\n//r, 0, 'a checkpoint does not wait for it with the outbox locked');

# The worker is the first to read the new catalog row, so its first transaction logs a hint bit.
my $walsenders = 'SELECT count(*) FROM pg_stat_replication';
wait_for { on_shop($walsenders) == 0 } 'the subscriptions to stop';
on_hub(qq{$local ALTER ROLE postgres SET work_mem = '5MB'; CHECKPOINT;
	ALTER SUBSCRIPTION shop ENABLE});
arrives($shop, $walsenders, 1, 'nor does a subscription that starts');

# --- wal_level = minimal, under which new tables skip the WAL ---

$hub->append_conf('postgresql.conf',
	"synchronous_standby_names = ''\nwal_level = minimal\nmax_wal_senders = 0");
$hub->restart;
on_hub('CREATE DATABASE fresh');
is( sqlstate($hub, q{
		BEGIN; CREATE EXTENSION stream;
		SELECT xdeclare('s', '{"publish": true}'), xadd('s', '{"n":1}');
		COMMIT}, dbname => 'fresh'),
	'', 'the transaction that creates the extension can add to a published stream');

done_testing();
