# Redis clients wait only for their own keys, in the listener, and waiting is no error.
use strict;
use warnings FATAL => 'all';

use RedisPort;
use StreamTest;
use Test::More;

my ($node, $port) = port_node('gates', streaming => 1, conf => q{
	search_path = 'public, stream'
	stream.redis_backends = 8
	synchronous_standby_names = 'absent'
	synchronous_commit = local});
my $session = $node->background_psql('postgres');
my $sql = sub { $session->query_safe($_[0]) };
my $GATES = q{FROM pg_locks WHERE locktype = 'object' AND classid = 0};

# The commits of careful and slow hang.  Roles with a lock_timeout show who would have to wait.
port_role($node, $_) for qw(careful stranger guest);
port_role($node, $_, 'IN ROLE careful') for qw(member slow worker);
$sql->("ALTER ROLE $_ SET synchronous_commit = on") for qw(careful slow);
$sql->("ALTER ROLE $_ SET lock_timeout = '20ms'") for qw(stranger guest member);
$sql->(q{SELECT count(xdeclare('own' || n)), count(xowner('own' || n, 'careful'))
	FROM generate_series(1, 300) n});
$sql->(q{SELECT xgrant('own300', 'INSERT', 'guest'), xgroup_create('own1', 'g')});
my %client = map { $_ => RedisPort->login($port, $_) } qw(careful stranger guest member slow);

# Returns a function that reads the replies.
sub post
{
	my ($client, @commands) = @_;

	$client->write_bytes(join('', map { "$_\r\n" } @commands));
	return sub { join('', map { $client->reply } @commands) };
}

sub ask
{
	my ($role, @commands) = @_;

	return post($client{$role}, @commands)->();
}

sub hanging { return "FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND usename = '$_[0]'"; }

# Returns a function that lets the commits end, and reads the replies.
sub hang
{
	my ($role, @commands) = @_;
	my $connection = $client{$role};

	post($connection, @commands);
	wait_for { $sql->('SELECT count(*) ' . hanging($role)) } 'the commit';
	return sub {
		return join('', map {
			wait_for {
				$sql->('SELECT pg_cancel_backend(pid) ' . hanging($role)) if !$connection->readable;
				$connection->readable
			} 'its end';
			$connection->reply
		} @commands);
	};
}

sub adds
{
	my ($prefix, @numbers) = @_;

	return map { "XADD $prefix$_ * a b" } @numbers;
}

my $ERROR = qr/^-/m;
my $WAITS = qr/^-TRYAGAIN/;

subtest 'a pipeline of many keys' => sub {
	my $end = hang('careful', adds('own', 1 .. 200));

	unlike(ask('stranger', adds('apart', 1 .. 600)), $ERROR, 'holds up no other role');
	unlike(ask('member', adds('own', 201 .. 300)), $ERROR, 'nor other keys of its owner');
	like(ask('member', adds('own', 200)), $WAITS, 'but its own');
	unlike($end->(), $ERROR, 'and is answered');

	$end = hang('careful', adds('own', 1 .. 300));
	is($sql->("SELECT count(*) $GATES"), 257, 'a batch ends at 256 gates and its role\'s');
	unlike($end->(), $ERROR, 'and the next one has the rest');
};

subtest 'the first read of a new backend' => sub {
	port_role($node, 'newcomer', 'IN ROLE careful');
	$sql->(q{ALTER ROLE newcomer SET lock_timeout = '20ms'});
	my $end = hang('careful', adds('own', 300));

	# A command of more than 1 MB joins no batch, which would load the database before it.
	my @read = (qw(XREVRANGE own300 + -), qw(COUNT 1) x 100_000);
	like(RedisPort->login($port, 'newcomer')->call(@read), qr/\A\*1\r/, 'takes no gate');
	$end->();
};

subtest 'a block of many keys' => sub {
	my $end = hang('careful', 'MULTI', adds('own', 1 .. 299), adds('new', 1), 'EXEC');

	cmp_ok($sql->("SELECT count(*) $GATES"), '<', 20, 'takes few locks');
	unlike(ask($_, adds("$_.apart", 1 .. 20)), $ERROR, "spares $_") for qw(stranger guest);
	like(ask('member', adds($_, 1)), $WAITS, "keeps a member of the owner from ${_}1")
	  for qw(own new);
	unlike(ask('stranger', 'MULTI', adds('apart', 1 .. 300), 'EXEC', 'FLUSHDB'), $ERROR,
		'spares the wide commands of a stranger');
	like(ask('member', 'DEL ' . join(' ', 'own1', map { "none$_" } 1 .. 300)), $WAITS,
		'but not those of a member');
	unlike($end->(), $ERROR, 'and is answered');

	$end = hang('careful', 'MULTI', adds('own', 1 .. 300), 'EXEC');
	like(ask('guest', adds('own', 300)), $WAITS, 'it keeps out a grantee of its last key');
	like(ask('guest', 'EXISTS ' . join(' ', map { "own$_" } 1 .. 300)), $WAITS, 'even a wide one');
	$end->();
	$sql->(q{SELECT xgrant('own2', 'INSERT', '-')});
	$end = hang('careful', 'MULTI', adds('own', 1 .. 299), 'EXEC');
	like(ask('stranger', adds('own', 2)), $WAITS, 'and everybody, if its second one is public');
	$end->();
	$sql->(q{SELECT xrevoke('own2', 'INSERT', '-')});

	port_role($node, 'team', 'ROLE careful');
	port_role($node, 'teammate', 'IN ROLE team');
	$sql->(q{ALTER ROLE team NOLOGIN; ALTER ROLE teammate SET role = team;
		ALTER ROLE teammate SET lock_timeout = '20ms'});
	$client{teammate} = RedisPort->login($port, 'teammate');
	ask('teammate', 'SET shared 1');
	$end = hang('careful', 'MULTI', adds('own', 1 .. 299), 'GET shared', 'EXEC');
	like(ask('teammate', 'SET shared 2'), $WAITS, 'and a group role that owns one of its keys');
	$end->();
	$sql->('REVOKE team FROM careful');
};

subtest 'clients that wait' => sub {
	my @kinds = (
		['XREADGROUP GROUP g c COUNT 1 STREAMS own1 >'],
		['XREADGROUP GROUP g c STREAMS own1 >'],
		['XREADGROUP GROUP g c COUNT 1 BLOCK 1 STREAMS own1 >'],
		[ 'MULTI', 'XREADGROUP GROUP g c STREAMS own1 >', 'XADD own2 * a b', 'EXEC' ],
		[ 'XADD free * a b', 'XADD own3 * a b' ],
		[ 'MEMORY USAGE own1', 'XADD own4 * a b' ],
		['DUMP own5']);
	my @workers = map { RedisPort->login($port, 'worker') } 1 .. 72;
	my ($bystander, $patient) = splice(@workers, 70);
	my $end = hang('careful', 'MULTI', adds('own', 1 .. 60), 'EXEC');
	my @replies = map {
		post($workers[$_], $_ < 42 ? @{ $kinds[ $_ % @kinds ] } : adds('own', $_ - 30))
	} 0 .. $#workers;

	wait_for { $sql->("SELECT count(*) $GATES AND NOT granted") } 'their wait';
	unlike(post($bystander, "XADD free * n $_")->(), $ERROR, 'leave other keys free') for 1 .. 3;

	my $other_end = hang('slow', adds('own', 100));
	my $reply = post($patient, adds('own', 100));

	wait_for {
		$sql->(qq{SELECT count(*) $GATES AND NOT granted AND (objid, objsubid) IN (
			SELECT objid, objsubid $GATES AND objsubid > 0
				AND pid IN (SELECT pid ${\ hanging('slow')}))
			AND waitstart < clock_timestamp() - interval '200ms'})
	} 'a long wait for another commit';
	$other_end->();
	unlike($reply->(), $ERROR, 'and do not hold up those who wait for another commit');
	is((grep { $_->readable } @workers[ 0 .. 2, 42 .. 69 ]), 0, 'they are not answered meanwhile');
	$end->();
	is(join('', grep { $_ =~ $ERROR } map { $_->() } @replies), '', 'and none fails');
	is($sql->(q{SELECT xlen('free')}), 9, 'each command has run once');
	is($sql->(q{SELECT max(deliveries) FROM pending}), 1, 'at no cost in attempts');
};

subtest 'a reader that leaves while it waits' => sub {
	my $reader = RedisPort->login($port, 'worker');
	my $end = hang('careful', 'MULTI', adds('own', 1), 'EXEC');

	$reader->send(qw(XREADGROUP GROUP g gone COUNT 1 BLOCK 0 STREAMS own1 >));
	wait_for { $sql->("SELECT count(*) $GATES AND NOT granted") } 'its wait';
	shutdown($reader->{socket}, 1);
	is($reader->reply, '', 'is closed');
	$end->();
	is($sql->(q{SELECT count(*) FROM pending WHERE consumer = 'gone'}), 0, 'and takes nothing');
};

subtest 'FLUSHDB' => sub {
	my $end = hang('careful', 'FLUSHDB');

	unlike(ask('stranger', adds('apart', 1 .. 20)), $ERROR, 'spares a role without rights');
	like(ask('guest', adds('free', 2)), $WAITS, 'but not a grantee');
	unlike($end->(), $ERROR, 'and is answered');
};

is($sql->("SELECT count(*) $GATES"), 0, 'no gate remains');
is($sql->('SELECT count(*) FROM xcheck()'), 0, 'nothing is corrupt');
$session->quit;
done_testing();
