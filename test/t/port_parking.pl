# Parked readers of the Redis port are woken, not polled.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RedisPort;
use StreamTest;
use Test::More;

bound_wakeups();

my ($node, $port) = port_node('primary', streaming => 1, conf => q{
	search_path = 'public, stream'
	stream.redis_backends = 1
	log_min_messages = debug1});
my $sql = sub { $node->safe_psql('postgres', "SET ROLE app; $_[0]") };
my $client = RedisPort->login($port);
my $parked = 0;

sub exchanges { return scalar(() = slurp_file($_[0]->logfile) =~ /DEBUG:  Redis exchange/g); }

sub park
{
	my @commands = @_;
	my @readers = map { RedisPort->login($port) } @commands;

	$readers[$_]->send(split(' ', $commands[$_])) for 0 .. $#commands;
	$parked += @commands;
	wait_for { $client->info('parked_clients') == $parked } "$parked parked readers";
	return wantarray ? @readers : $readers[0];
}

sub woken
{
	my ($reader, $pattern, $what) = @_;

	$parked--;
	return like($reader->reply, $pattern, $what);
}

sub worker { return park("XREADGROUP GROUP g w COUNT 1 BLOCK 0 $_[0] STREAMS jobs >"); }

# The check of the role repeats one read a second, so it reaches no later reader in time.
my @idle = park(map { "XREAD BLOCK 0 STREAMS idle$_ \$" } 1 .. 200);
my ($before, $began) = (exchanges($node), time);
wait_for { exchanges($node) >= $before + 2 } 'two checks of the role';
cmp_ok(exchanges($node) - $before, '<=', time - $began + 2,
	'200 idle readers take an exchange a second');

my $reader = park('XREAD BLOCK 0 STREAMS ' . join(' ', (map { "s$_" } 1 .. 20), ('0') x 20));
$sql->(q{SELECT xadd('s20', '1-1', 'a', 'b')});
woken($reader, qr/1-1/, 'a reader of many streams is woken when one is created');

$reader = park('XREAD BLOCK 0 STREAMS renamed 0');
$sql->(q{SELECT xrename('s20', 'renamed')});
woken($reader, qr/1-1/, 'or gets its name');

my $holder = $node->background_psql('postgres');
$holder->query_safe(q{BEGIN; SELECT xadd('renamed', '{"a": 1}')});
$sql->(q{SELECT xadd('renamed', '{"a": "behind"}')});
$reader = park('XREAD BLOCK 0 STREAMS renamed 1-1');
$holder->quit;
woken($reader, qr/behind/, 'or when a rollback lets it go on');

$sql->(q{SELECT xgroup_create('jobs', 'g', mkstream => true)});
$reader = worker('');
$client->call(qw(XADD jobs 1-1 a b));
woken($reader, qr/1-1/, 'a worker is woken by an entry');

$reader = worker('');
$sql->(q{SELECT xgroup_declare('jobs', 'g', '{"retry": "1 hour"}')});
$client->call(qw(XCLAIM jobs g other 0 1-1 IDLE 3599700));
woken($reader, qr/1-1/, 'by a visibility timeout that ends');

$reader = worker('');
$sql->(q{SELECT xnack('jobs', 'g', 'FAIL', '1-1', delay => '300 ms')});
woken($reader, qr/1-1/, 'by a delay that ends');

$sql->(q{SELECT xack('jobs', 'g', '1-1'), xgroup_declare('jobs', 'g', '{"backoff": ["300 ms"]}')});
$client->call(qw(XADD jobs 2-1 a b));
$holder = $node->background_psql('postgres');
$holder->query_safe(q{BEGIN; SELECT count(*) FROM xreadgroup('jobs', 'g', 'failing')});
$reader = worker('');
$holder->quit;
woken($reader, qr/2-1/, 'by the backoff after a rollback');

$reader = worker('CLAIM 1800000');
$client->call(qw(XCLAIM jobs g other 0 2-1 IDLE 1799700));
woken($reader, qr/2-1/, 'by an entry that it may claim');

$reader = worker('');
$client->call(qw(DEL jobs));
woken($reader, qr/^-NOGROUP/, 'and when its stream is dropped');

# The expiry of a consumer that never reads shows that the time has passed.
$sql->(q{SELECT xgroup_declare('present', 'g', '{"consumer_ttl": "3s"}')});
my @present = park(map { "XREADGROUP GROUP g c$_ BLOCK 0 STREAMS present >" } 1 .. 5);
my $consumers = sub {
	$sql->(q{SELECT string_agg(name, ' ' ORDER BY name) FROM xinfo_consumers('present', 'g')});
};
my %seen;
$client->call(qw(XGROUP CREATECONSUMER present g idle));
wait_for { my $names = $consumers->(); $seen{ $names =~ s/ ?idle//r } = 1; $names !~ /idle/ }
'the expiry of an idle consumer';
is(join('|', keys %seen), 'c1 c2 c3 c4 c5', 'blocked readers count as consumers');
$_->disconnect for @present;
$parked -= @present;
wait_for { $client->info('parked_clients') == $parked } 'the end of those readers';

$sql->(q{SELECT xgroup_declare('held', 'g', '{"paused": true}'), xadd('held', '{"a": 1}')});
my $stalled = q{SELECT count(*) FROM stalled WHERE stream = 'held' AND reason = 'no consumer'};
is($sql->($stalled), 1, 'a group without readers has no consumer');
$reader = park('XREADGROUP GROUP g c BLOCK 0 STREAMS held >');
is($sql->($stalled), 0, 'one with a blocked reader has');
$reader->disconnect;
$parked--;

$node->backup('base');
$node->safe_psql('postgres', 'ALTER ROLE app NOLOGIN');
is((grep { $_->reply eq '' } @idle), 200, 'parked readers are closed when their role is locked');
$node->safe_psql('postgres', 'ALTER ROLE app LOGIN');

my $standby = PostgreSQL::Test::Cluster->new('standby');
$port = PostgreSQL::Test::Cluster::get_free_port();
$standby->init_from_backup($node, 'base', has_streaming => 1);
$standby->append_conf('postgresql.conf', "stream.redis_port = $port");
$standby->start;
$node->wait_for_catchup($standby);
wait_port($port);
($client, $parked) = (RedisPort->login($port), 0);
@idle = park(map { "XREAD BLOCK 0 STREAMS idle$_ 0" } 1 .. 50);
($before, $began) = (exchanges($standby), time);
$sql->(q{SELECT xadd('idle50', '1-1', 'a', 'b')});
woken($idle[-1], qr/1-1/, 'a reader on a standby is woken');
wait_for { exchanges($standby) >= $before + 5 } 'five exchanges';
cmp_ok(exchanges($standby) - $before, '<=', 10 * (time - $began + 1) + 2,
	'and all of them together take ten exchanges a second');
$standby->stop;

($node, $port) = port_node('locks', conf => q{
	search_path = 'public, stream'
	stream.redis_backends = 8
	log_min_messages = debug1});
($client, $parked) = (RedisPort->login($port), 0);
$client->call('XGROUP', 'CREATE', "q$_", qw(g 0 MKSTREAM)) for 0 .. 30;
my $read = 'XREADGROUP GROUP g w BLOCK 0 STREAMS';
my ($healthy, @workers) = park(map { "$read q$_ >" } 0 .. 20);
my @holders = map { $node->background_psql('postgres') } 0, 1;
$_->query_safe(q{BEGIN}) for @holders;
$holders[ $_ % 2 ]->query_safe(qq{SELECT xgroup_declare('q$_', 'g', '{"retry": "1 hour"}')})
  for 1 .. 26;
$client->call('XADD', "q$_", qw(1-1 a b)) for 1 .. 30;
$holders[ $_ % 2 ]->query_safe(qq{SELECT xdeclare('q$_', '{"maxlen": 10}')}) for 27 .. 30;
$client->call(qw(XADD q0 1-1 a b));
woken($healthy, qr/1-1/, 'parked readers of locked queues hold up no other');
push @workers, park(map { "$read q$_ >" } 21 .. 30);
is($sql->('SELECT count(*) FROM pg_locks WHERE NOT granted'), 0, 'new ones are parked, too');
($before, $began) = (exchanges($node), time);
wait_for { exchanges($node) >= $before + 2 } 'two checks of the role';
cmp_ok(exchanges($node) - $before, '<=', time - $began + 4, 'and they are not polled');
is(RedisPort->login($port)->call(qw(XREADGROUP GROUP g w BLOCK 50 STREAMS q1 >)),
	"*-1\r\n", 'such a read times out');
$holders[0]->query_safe('COMMIT');
$_->quit for @holders;
is((grep { $_->reply =~ /1-1/ } @workers), 30, 'a commit or rollback wakes them');
is($sql->('SELECT max(deliveries) FROM pending'), 1, 'and no attempt has failed');

done_testing();
