# Publishing that has stopped is noticed, and resumes as docs/publishing.md describes.
use strict;
use warnings FATAL => 'all';

use NodeTest qw(primary_node ask);
use PostgreSQL::Test::Utils;
use Replication qw(replication_conf);
use StandbyTest qw(standby_node replay);
use StreamTest;
use Test::More;

my $shop = primary_node('shop', conf => replication_conf());
my $hub = primary_node('hub', conf => replication_conf());
my $problem = 'SELECT stream, publications, slots, problem FROM published';

sub subscription_to
{
	my ($node, $sql) = @_;
	my $connection = $node->connstr('postgres') =~ s/'//gr;

	return $sql =~ s/host=\w+ dbname=shop/$connection/r;
}

sub add
{
	my ($node, $from, $to) = @_;

	return ask($node, "SELECT xadd('orders', fields('n', n)) FROM generate_series($from, $to) n");
}

sub hub_has
{
	my ($n) = @_;

	return wait_for { ask($hub, q{SELECT xlen('orders')}) >= $n } "$n entries";
}

ask($shop, (recipe('Publishing a stream', 'publisher-sql'))[0]);
is(ask($shop, $problem), 'orders|{orders}|{}|no slot', 'a stream without subscribers');
ask($hub, subscription_to($shop, (recipe('Subscribing', 'subscriber-sql'))[0]));
ask($hub, (recipe('Recovering from a lost slot', 'once-sql'))[0]);
is(ask($shop, $problem), 'orders|{orders}|{shop}|', 'and with one');

# --- beside the slots of other readers ---

sub slot
{
	my ($name, $plugin) = @_;

	return "SELECT FROM pg_create_logical_replication_slot('$name', '$plugin');";
}

sub set_enabled
{
	my ($name, $enabled) = @_;
	my $active = "SELECT active FROM pg_replication_slots WHERE slot_name = '$name'";
	my $streaming = q{SELECT count(*) FROM pg_stat_activity WHERE query ~ '^START_REPLICATION'};

	ask($hub, "ALTER SUBSCRIPTION $name " . ($enabled ? 'ENABLE' : 'DISABLE'));
	wait_for { ask($shop, $enabled ? "$streaming AND query ~ '$name'" : $active) =~ /^[1f]$/ }
	"the reader of $name";
	return;
}

ask($shop, q{
	CREATE PUBLICATION mails FOR TABLE outbox WHERE (stream = 'mails');
	SELECT xdeclare('mails', '{"publish": true}')});
my $mails = q{SELECT slots, problem FROM published WHERE stream = 'mails'};

set_enabled('shop', 1);
is(ask($shop, $mails), '{}|no slot', 'a reader that asks for another publication does not count');
is(ask($shop, slot('mails', 'pgoutput') . $mails), '{mails}|', 'an idle slot beside it does');
set_enabled('shop', 0);
is(ask($shop, $mails), '{mails,shop}|', 'so does one of two idle slots for two publications');
is(ask($shop, "SELECT FROM pg_drop_replication_slot('mails'); $mails"), '{shop}|no known slot',
	'an unrelated idle slot does not hide a lost one');
is(ask($shop, slot('other', 'test_decoding') . $mails), '{other,shop}|no known slot',
	'nor does one with another plugin');
set_enabled('shop', 1);
is(ask($shop, q{SELECT problem FROM published WHERE stream = 'orders'}), '',
	'a connected reader counts whatever other publications there are');
ask($shop, q{DROP PUBLICATION mails; SELECT xdrop('mails'), pg_drop_replication_slot('other')});

# --- a restored dump ---

my $dump = PostgreSQL::Test::Utils::tempdir() . '/dump.sql';
system_or_bail('pg_dump', "--file=$dump", '--dbname', $shop->connstr('postgres'));
ask($shop, 'CREATE DATABASE restored');
ask($shop, "\\i '$dump'", 'restored');

sub append_to
{
	my ($stream, $database) = @_;

	return sqlstate($shop, qq{SELECT xadd('$stream', '{"n": 0}')}, dbname => $database);
}

# pg_dump of earlier versions has the same effect.
my $drop_outbox = 'ALTER PUBLICATION orders DROP TABLE outbox;';
ask($shop, $drop_outbox, 'restored') if $shop->pg_version >= 18;
is(ask($shop, $problem, 'restored'), 'orders|{}|{}|no publication', 'a dump leaves it out');
is(append_to('orders', 'restored'), '55000', 'so an append is refused');
is(append_to('plain', 'restored'), '', 'unless the stream is not published');
ask($shop, (recipe('Publishing a stream', 'publisher-sql'))[0] =~ s/^CREATE.*//r, 'restored');
is(append_to('orders', 'restored'), '55000', 'declaring it at startup changes nothing');
ask($shop, q{SELECT xadd('orders', '{"n": 0}', delay => '1 ms')}, 'restored');
$shop->wait_for_log(qr/delayed entries to stream "orders".*no publication includes/);
ask($shop, (recipe('After restoring a dump', 'restored-sql'))[0], 'restored');
is(ask($shop, $problem, 'restored'), 'orders|{orders}|{}|no slot', 'then only the slot is missing');
is(append_to('orders', 'restored'), '', 'and appends are accepted');
ok((wait_for { ask($shop, q{SELECT xlen('orders')}, 'restored') == 2 } 'the delayed entry'),
	'a delayed entry has waited for that');
is( ask($shop, $drop_outbox . q{
		SELECT FROM pg_create_logical_replication_slot('cdc', 'test_decoding');} . $problem,
		'restored'),
	'orders|{}|{cdc}|', 'other output plugins need no publication');
is(append_to('orders', 'restored'), '', 'and get their entries');
ask($shop, q{SELECT pg_drop_replication_slot('cdc'); DROP PUBLICATION orders}, 'restored');
is(append_to('orders', 'restored'), '', 'a dump without publications has lost no table of one');

ask($shop, 'CREATE DATABASE original');
ask($shop, q{
	CREATE EXTENSION stream; CREATE PUBLICATION other;
	SELECT xdeclare('orders', '{"publish": true}')}, 'original');
is(append_to('orders', 'original'), '', 'nor has a database that was not restored');

# --- a failover ---

my $standby = standby_node($shop, 'standby');
add($shop, 1, 10);
hub_has(10);
ask($hub, 'ALTER SUBSCRIPTION shop DISABLE');
wait_for { ask($hub, 'SELECT count(pid) FROM pg_stat_subscription') == 0 } 'its worker';
add($shop, 11, 20);
replay($shop, $standby);
$shop->stop('immediate');
$standby->promote;
add($standby, 21, 30);
is(ask($standby, "CALL fold(); $problem"), 'orders|{orders}|{}|no slot', 'the slot is lost');

ask($standby, (recipe('Sending existing entries', 'history-sql'))[0]);
my ($stop, $resend) = recipe('Recovering from a lost slot', 'publisher-sql');
ask($standby, $stop);
ask($hub, subscription_to($standby, (recipe('Recovering from a lost slot', 'subscriber-sql'))[0]));
add($standby, 31, 40);
ask($standby, $resend);
add($standby, 41, 50);
hub_has(50);
is(ask($hub, q{SELECT string_agg(fields->>'n', ' ') FROM xrange('orders')}),
	join(' ', 1 .. 50), 'after the procedure every entry has arrived once, in order');

done_testing();
