# Every operation that a prepared transaction may contain must act as in an ordinary open
# transaction: while it is in doubt, and after its commit or rollback.  That must hold across
# stream checkpoints, eviction, crashes and a promotion.
use strict;
use warnings FATAL => 'all';
use PostgreSQL::Test::Cluster;
use StreamTest;
use Test::More;

my $node = stream_node('primary', streaming => 1, extension => 0,
	conf => "max_prepared_transactions = 60\nsearch_path = 'public, stream'\n");

# Each case has a stream K with the entries 1-0 to 300-0, and a group g in which 1-0 to 5-0 are
# pending.  `work` is the transaction under test.  Others then append, read and run `meanwhile`;
# `blocked` must wait.
my %cases = (
	add => {
		work => q{SELECT xadd(K, '{"n":301}', '301-0')},
		blocked => q{SELECT xadd(K, '{"n":0}', '1000-0'), xsetid(K, '2000-0')}
	},
	many => {
		work => q{SELECT xadd(K, fields('v', repeat('x', n * 7 % 6000)), n || '-0')
			FROM generate_series(301, 900) n}
	},
	pair => {
		work => q{SELECT xadd(K, '{"n":301}', producer => 'p', iid => 'i')},
		setup => q{SELECT xdeclare(K, '{"idmp_duration": "1 day"}')},
		blocked => q{SELECT xadd(K, '{"n":0}', producer => 'p', iid => 'i')}
	},
	delete => {
		work => q{SELECT xadd(K, '{"n":301}', '301-0');
			SELECT xdel(K, '{2-0,7-0,150-0,300-0,301-0}')},
		blocked => q{SELECT xdel(K, '150-0')}
	},
	delete_trimmed => {
		work => q{SELECT xdel(K, '{7-0,150-0}')},
		meanwhile => q{SELECT xadd(K, '{"n":0}', '401-0', minid => '100')}
	},
	trim => { work => q{SELECT xtrim(K, minid => '150')}, blocked => q{SELECT xdel(K, '20-0')} },
	trim_all => { work => q{SELECT xtrim(K, 0)} },
	trim_twice => {
		work => q{SELECT xtrim(K, minid => '3'); SELECT xtrim(K, minid => '260', refs => 'KEEPREF')}
	},
	trim_overtaken => {
		work => q{SELECT xtrim(K, minid => '50')},
		meanwhile => q{SELECT xadd(K, '{"n":0}', '401-0', minid => '220')}
	},
	deliver => {
		work => q{SELECT xreadgroup(K, 'g', 'new', count => 3);
			SELECT xreadgroup(K, 'g', 'a', count => 2, noack => true)},
		blocked => q{SELECT xgroup_setid(K, 'g', '0')}
	},
	deliver_trimmed => {
		work => q{SELECT xreadgroup(K, 'g', 'a', count => 20)},
		meanwhile => q{SELECT xadd(K, '{"n":0}', '401-0', minid => '15')}
	},
	consume => {
		work => q{SELECT xconsume(K, 'g', 'a', count => 120)},
		blocked => q{SELECT xdel(K, '100-0')}
	},
	consume_own => {
		work => q{SELECT xadd(K, '{"n":301}', '301-0'); SELECT xconsume(K, 'g', 'a', count => 500)}
	},
	delete_acked => {
		setup => q{SELECT xdeclare(K, '{"delete_acked": true}')},
		work => q{SELECT xack(K, 'g', '1-0'); SELECT xconsume(K, 'g', 'a', count => 150)}
	},
	ack => {
		work => q{SELECT xack(K, 'g', '1-0'); SELECT xackdel(K, 'g', '2-0')},
		blocked => q{SELECT xack(K, 'g', '1-0')}
	},
	nack => {
		work => q{SELECT xnack(K, 'g', 'FAIL', '{1-0,2-0}', delay => '1 day', reason => 'why')},
		blocked => q{SELECT xclaim(K, 'g', 'b', '0', '2-0')}
	},
	claim => {
		work => q{SELECT xclaim(K, 'g', 'b', '0', '1-0'); SELECT xautoclaim(K, 'g', 'c', '0', '4');
			SELECT xgroup_createconsumer(K, 'g', 'idle')}
	},
	dead_letter => {
		setup => q{SELECT xdeclare('dead'),
			xgroup_declare(K, 'g', '{"max_deliveries": 1, "dead_letter": "dead"}')},
		work => q{SELECT xreclaim(K, 'g', '0')}
	},
	redrive => {
		setup => q{SELECT xgroup_declare(K, 'g', '{"max_deliveries": 1}');
			SELECT xreclaim(K, 'g', '0')},
		work => q{SELECT xredrive(K, 'g')}
	},
	order_key => {
		setup => q{SELECT xgroup_declare(K, 'g', '{"order_key": "key"}')},
		work => q{SELECT xack(K, 'g', '1-0'); SELECT xconsume(K, 'g', 'a', count => 4)}
	},
	order_own => {
		setup => q{SELECT xtrim(K, 0); SELECT xgroup_declare(K, 'g', '{"order_key": "key"}')},
		work => q{SELECT xadd(K, '{"key":1}', '301-0'); SELECT xreadgroup(K, 'g', 'a')},
		meanwhile => q{SELECT xadd(K, '{"key":1}', '401-0'), xadd(K, '{"key":2}', '402-0')}
	},
	pause => {
		work => q{SELECT xconsume(K, 'g', 'a', count => 2);
			SELECT xgroup_declare(K, 'g', '{"paused": true}')},
		blocked => q{SELECT xgroup_declare(K, 'g', '{"retry": "1 day"}')}
	},
	resume => {
		setup => q{SELECT xgroup_declare(K, 'g', '{"paused": true}')},
		work => q{SELECT xgroup_declare(K, 'g', '{"paused": false}')}
	},
	delay => { work => q{SELECT xschedule(K, '{"n":"due"}', now())} },
	expire => { work => q{SELECT xexpireat(K, '2100-01-01')} },
	cancel => {
		setup => q{SELECT xschedule(K, '{"n":"later"}', '2100-01-01')},
		work => q{DELETE FROM delayed WHERE stream = K}
	},
);
my @names = sort keys %cases;

sub sql_of
{
	my ($name, $sql) = @_;
	return ($sql // '') =~ s/\bK\b/'$name'/gr . ";\n";
}

sub for_all
{
	my ($sql) = @_;
	return join '', map { sql_of($_, $cases{$_}{$sql} // ($sql =~ / / ? $sql : '')) } @names;
}

my $evict = q{SET stream.test_point = 'leave-all'; CALL stream.fold();};

$node->safe_psql('postgres', 'CREATE DATABASE model');
$node->safe_psql('model',
	'CREATE EXTENSION stream;'
	  . for_all(q{
		SELECT xadd(K, fields('n', n, 'key', n % 10), n || '-0') FROM generate_series(1, 300) n;
		SELECT xgroup_create(K, 'g');
		SELECT xreadgroup(K, 'g', 'a', count => 5)})
	  . for_all('setup'));

# Ids from the clock differ between runs.  A deletion is not registered again once a trim has
# removed its entry.
my $state = q{
	SELECT s.stream, s.length, s.entries_added, s.expires_at,
		(SELECT count(*) FROM xread(s.stream, '0')),
		(SELECT md5(string_agg(CASE WHEN id < '9999' THEN id::text ELSE '' END || fields::text, ''))
		 FROM xrange(s.stream) WHERE s.stream <> 'dead'),
		(SELECT (lag, pending, in_flight, delivered, acked, dead, missed)::text
		 FROM groups g WHERE g.stream = s.stream),
		array(SELECT (id, consumer, deliveries, reason)::text FROM pending p
			  WHERE p.stream = s.stream ORDER BY id),
		array(SELECT name FROM xinfo_consumers(s.stream, 'g') WHERE s.stream <> 'dead'),
		(SELECT (sum(reserved), sum(deleting) FILTER (WHERE s.stream <> 'delete_trimmed'),
				 max(trim_to), sum(in_flight))::text
		 FROM activity a WHERE a.stream = s.stream AND a.xid IS NOT NULL),
		(SELECT count(*) FROM delayed d WHERE d.stream = s.stream)
	FROM streams s ORDER BY 1;
	SELECT * FROM xcheck();};
my $read = for_all(q{SELECT K, array(SELECT id FROM xreadgroup(K, 'g', 'other', count => 12)
	WHERE id < '9999')});

sub while_in_doubt
{
	my ($server, $db) = @_;
	my (undef, undef, $errors) = $server->psql($db,
		"\\set VERBOSITY sqlstate\nSET lock_timeout = '5ms';" . for_all('blocked'),
		on_error_stop => 0);

	is(scalar(() = $errors =~ /55P03/g), scalar(grep { $_->{blocked} } values %cases),
		"$db: conflicting statements wait");
	return $server->safe_psql($db, $state . $read . $state);
}

sub afterwards
{
	my ($server, $db, $outcome) = @_;

	wait_for { $server->safe_psql($db, q{SELECT xlen('delay')}) == 302 } 'the delayed entry'
	  if $outcome eq 'COMMIT';
	return $server->safe_psql($db, $state . $read . $state);
}

my $others = for_all(q{SELECT xadd(K, '{"n":0}', '400-0') WHERE K NOT IN ('many', 'pair')})
  . for_all('meanwhile');
my (%in_doubt, %after);

for my $outcome (qw(COMMIT ROLLBACK))
{
	my $db = lc "open_$outcome";

	$node->safe_psql('postgres', "CREATE DATABASE $db TEMPLATE model");
	my $open = background($node,
		'BEGIN;' . for_all('work') . "\\echo ready\n"
		  . "SELECT xread('go', '0', block => '3 min'); $outcome",
		dbname => $db);
	wait_for { $open->('peek') =~ /^ready$/m } 'the open transaction';
	$node->safe_psql($db, $others);
	$in_doubt{$outcome} = while_in_doubt($node, $db);
	$node->safe_psql($db, q{SELECT xadd('go', '{"n":1}')});
	is(($open->())[1], '', "$db: ends");
	$node->safe_psql($db, q{SELECT xdrop('go')});
	$after{$outcome} = afterwards($node, $db, $outcome);
}
isnt($after{COMMIT}, $after{ROLLBACK}, 'the outcome matters');

sub same
{
	my ($got, $want, $what) = @_;
	return is_deeply([ split /\n/, $got ], [ split /\n/, $want ], $what);
}

# before and between: SQL around the prepared transactions.  event: returns the server to use.
sub scenario
{
	my ($name, %opt) = @_;
	my @gids = $opt{as_one} ? ('all') : @names;
	my %dbs = map { $_ => lc "${name}_$_" } qw(COMMIT ROLLBACK);

	for my $db (sort values %dbs)
	{
		my $work = join '', map {
			'BEGIN;' . ($opt{as_one} ? for_all('work') : sql_of($_, $cases{$_}{work}))
			  . "PREPARE TRANSACTION '$db $_';"
		} @gids;

		$node->safe_psql('postgres', "CREATE DATABASE $db TEMPLATE model");
		$node->safe_psql($db, ($opt{before} // '') . $work . $others . ($opt{between} // ''));
	}
	my $server = $opt{event} ? $opt{event}->() : $node;
	for my $outcome (sort keys %dbs)
	{
		my $db = $dbs{$outcome};

		same(while_in_doubt($server, $db), $in_doubt{$outcome}, "$db: in doubt");
		$server->safe_psql($db, $opt{between} // '');
		$server->safe_psql($db, join '', map { "$outcome PREPARED '$db $_';" } @gids);
		same(afterwards($server, $db, $outcome), $after{$outcome}, "$db: afterwards");
		is($server->safe_psql($db, 'SELECT count(*) FROM prepared'), 0, "$db: no row is left");
	}
	my $live = $server->safe_psql($dbs{COMMIT}, $state);
	$server->restart;
	same($server->safe_psql($dbs{COMMIT}, $state), $live, "$name: a restart changes nothing");
	$server->safe_psql('postgres', "DROP DATABASE $_") for values %dbs;
	return;
}

sub crash
{
	$node->stop('immediate');
	$node->start;
	return $node;
}

sub promote
{
	my $standby = PostgreSQL::Test::Cluster->new('standby');

	$node->backup('base');
	$standby->init_from_backup($node, 'base', has_streaming => 1);
	$standby->start;
	$node->wait_for_catchup($standby);
	$node->stop('immediate');
	$standby->promote;
	return $standby;
}

scenario('plain', between => $evict);
scenario('crash', event => \&crash);
scenario('checkpoint', between => $evict, event => \&crash, as_one => 1);
scenario('evicted', before => $evict, event => \&crash);
scenario('promoted', before => $evict, between => $evict, event => \&promote);

done_testing();
