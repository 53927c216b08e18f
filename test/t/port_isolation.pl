# Redis clients of two roles on one key, beside open SQL transactions and commits that hang.
use strict;
use warnings FATAL => 'all';

use RedisPort;
use StreamTest;
use Test::More;

my ($node, $port) = port_node('isolation', streaming => 1, conf => q{
	search_path = 'public, stream'
	stream.redis_backends = 8
	synchronous_standby_names = 'absent'
	synchronous_commit = local});
my $sql = sub { $node->safe_psql('postgres', "SET ROLE app; $_[0]") };

port_role($node, $_, 'IN ROLE app') for qw(other careful impatient);
$node->safe_psql('postgres', q{
	ALTER ROLE careful SET synchronous_commit = on;
	ALTER ROLE impatient SET lock_timeout = '20ms'});
my ($app, $other, $impatient) = map { RedisPort->login($port, $_) } qw(app other impatient);
my ($session, $second) = map { $node->background_psql('postgres') } 1, 2;
$_->query_safe('SET ROLE app') for $session, $second;

sub flat { return $_[0]->reply =~ s/^[*\$]\d+\r\n//mgr =~ s/\r\n$//r =~ s/\r\n/ /gr; }

sub post
{
	my ($client, @commands) = @_;

	$client->write_bytes(join('', map { "$_\r\n" } @commands));
	return sub { (map { flat($client) } @commands)[-1] };
}

# The reply to the last command.
sub ask { return post(@_)->(); }

sub add { return "SELECT xadd('$_[0]', '$_[1]-0', 'n', '$_[1]')"; }
sub ids { return $sql->("SELECT string_agg(fields->>'n', ' ') FROM xrange('$_[0]')"); }

sub waiting
{
	my ($event, $count) = @_;

	return wait_for {
		$node->safe_psql('postgres',
			"SELECT count(*) FROM pg_stat_activity WHERE wait_event = '$event'") == $count
	} "$count waits for $event";
}

# The stream has entry 1, the open session 2, and a client has added 3.
sub make_gap
{
	my ($key) = @_;

	ask($app, "XADD $key 1 n 1");
	$session->query_safe('BEGIN; ' . add($key, 2));
	return ask($other, "XADD $key 3 n 3");
}

subtest 'a range beside an open transaction' => sub {
	make_gap('paged');
	is(ask($app, 'XRANGE paged 3-0 3-0'), '3-0 n 3', 'a single id is found');
	is(ask($app, 'XRANGE paged - + COUNT 1'), '1-0 n 1', 'a page fills below it');
	is(ask($_, 'XRANGE paged - +'), '1-0 n 1', 'a range ends below it') for $app, $impatient;
	is(ask($other, 'XREVRANGE paged + -'), '1-0 n 1', 'also in reverse');
	is(ask($app, 'MULTI', 'XRANGE paged - +', 'EXEC'), '1-0 n 1', 'and in a block');
	is(ask($app, ('XRANGE paged (1 +') x 1000), '', 'a pipeline does not wait for it each time');
	$session->query_safe('COMMIT');
	is(ask($app, 'XRANGE paged (1 +'), '2-0 n 2 3-0 n 3', 'the next page skips nothing');
};

subtest 'a consumer is deleted while SQL runs a job' => sub {
	ask($app, (map { "XADD busy $_ n $_" } 1 .. 3), 'XGROUP CREATE busy g 0',
		'XREADGROUP GROUP g holder COUNT 1 STREAMS busy >', 'XGROUP CREATECONSUMER busy g idle');
	$session->query_safe(q{BEGIN; SELECT FROM xconsume('busy', 'g', 'sql', count => 1)});
	is(ask($impatient, "XGROUP DELCONSUMER busy g $_"), ':0', "an $_ one waits for nobody")
	  for qw(idle unknown);
	is(ask($impatient, map { "XGROUP ${_}CONSUMER busy g idle" } qw(CREATE DEL CREATE)),
		':1', 'the rest of a pipeline finds it gone');
	like(ask($impatient, 'XGROUP DELCONSUMER busy g holder'), qr/TRYAGAIN/, 'one with a job waits');
	$session->query_safe('COMMIT');
	is(ask($app, 'XGROUP DELCONSUMER busy g holder'), ':1', 'until the commit');
};

my $WAITS = 'SELECT count(*) FROM pg_locks WHERE NOT granted';
my $attempts = 0;

# Do the commands wait for the session, which has added entry 2 to the key "@", so that they or a
# command after its commit end with this reply?  On a slow machine the second can pass before the
# commit, so this tries a few times.
sub waits_briefly
{
	my ($before, $commands, $expected, $after) = @_;

	for (1 .. 10)
	{
		my $key = 'short' . ++$attempts;

		ask($app, "XGROUP CREATE $key old 0 MKSTREAM", "XADD $key 1 n 1");
		$session->query_safe('BEGIN; ' . add($key, 2));
		ask($other, $before =~ s/@/$key/r);
		my $reply = post($app, map { s/@/$key/r } @$commands);

		wait_for { $app->readable || $second->query_safe($WAITS) } 'its wait';
		$session->query_safe('COMMIT');
		my $last = $reply->();

		$last = ask($app, $after =~ s/@/$key/r) if $after;
		return 1 if $last eq $expected;
	}
	return 0;
}

subtest 'a short transaction is waited for' => sub {
	my ($add, $all) = ('XADD @ 3 n 3', '1-0 n 1 2-0 n 2 3-0 n 3');

	ok(waits_briefly($add, ['XRANGE @ - +'], $all), 'by a range');
	ok(waits_briefly('PING', [ 'MULTI', $add, 'XRANGE @ - +', 'EXEC' ], "3-0 $all"),
		'by a block that reads its own entry');
	for my $group ('CREATE @ g', 'SETID @ old')
	{
		my $read = 'XREADGROUP GROUP ' . ($group =~ s/.* //r) . ' c STREAMS @ >';

		ok(waits_briefly($add, ["XGROUP $group \$"], '*-1', $read), "by XGROUP $group \$");
		ok(waits_briefly($add, [ 'MULTI', "XGROUP $group \$", 'EXEC' ], '*-1', $read),
			'also in a block');
	}
};

subtest 'a block that reads its own entry' => sub {
	my @block = ('MULTI', 'XADD mine * n mine', 'XREVRANGE mine + - COUNT 1', 'EXEC');
	my $begin = q{BEGIN; SELECT xadd('mine', '*', 'n', 'sql')};

	ask($app, 'XADD mine 1 n 1');
	$session->query_safe($begin);
	like(ask($app, @block), qr/^\d+-\d+ 1-0 n 1$/, 'does not hang behind a long transaction');
	$session->query_safe('ROLLBACK');

	# At any time one of two sessions has an entry open.  The older commits when the block waits.
	my @writers = ($session, $second);
	my ($commits, $found);

	for (1 .. 10)
	{
		$writers[0]->query_safe($begin);
		my $reply = post($app, @block);

		for ($commits = 0;; $commits++)
		{
			wait_for { $app->readable || $writers[1]->query_safe($WAITS) } 'its wait';
			last if $app->readable;
			$writers[1]->query_safe($begin);
			$writers[0]->query_safe('COMMIT');
			@writers = reverse @writers;
		}
		$writers[0]->query_safe('COMMIT');
		last if $found = $reply->() =~ /^(\S+) \1 n mine$/;
	}
	ok($found, 'finds it beside busy writers');
	cmp_ok($commits, '<=', 10, 'who do not starve it');
};

subtest 'a group that a client creates delivers in order' => sub {
	ask($app, 'XGROUP CREATE ordered g 0 MKSTREAM');
	make_gap('ordered');
	is(ask($app, 'XREADGROUP GROUP g c STREAMS ordered >'), 'ordered 1-0 n 1', 'up to a gap');
	$session->query_safe('COMMIT');
	is(ask($app, 'XREADGROUP GROUP g c STREAMS ordered >'), 'ordered 2-0 n 2 3-0 n 3', 'then on');
};

# Send a block that a table lock stops between its read and its removal.  "@" is the key.
sub stop_block
{
	my ($key, $read, $removal) = @_;

	ask($app, "XADD $key 1 n 1", 'SET pause 0');
	$second->query_safe('RESET ROLE; BEGIN; LOCK stream.redis_keys');
	my $block = post($app,
		map { s/@/$key/gr } 'MULTI', $read, 'GET pause', $removal, 'DBSIZE', 'EXEC');

	waiting('relation', 1);
	return sub { $second->query_safe('COMMIT; SET ROLE app'); $block->() };
}

subtest 'a block trims only what it has read' => sub {
	for my $trim ('XTRIM @ MAXLEN 0', 'XTRIM @ MINID 9', 'XADD @ MAXLEN 0 9 n 9',
		'XADD @ MINID 9 9 n 9', 'XTRIM @ MAXLEN 0 ACKED')
	{
		for my $read ('XRANGE @ - +', 'XREAD STREAMS @ 0')
		{
			my $key = "$trim $read" =~ tr/ @/_/dr;
			my $block = stop_block($key, $read, $trim);

			$sql->(add($key, 2));
			like($block->(), qr/\b1-0 n 1 0 /, "$read returns the old entry");
			like(ids($key), qr/^2( 9)?$/, "$trim spares the new one");
		}
	}
	for my $read ('DUMP @', 'COPY @ @.copy', 'XINFO STREAM @ FULL', 'XLEN @')
	{
		my $key = 'trimmed' . $read =~ tr/ @/_/dr;
		my $block = stop_block($key, $read, 'XTRIM @ MAXLEN 0');

		$sql->(add($key, 2));
		$block->();
		is(ids($key), '2', "so does a trim after $read");
	}
	is(ask($app,
			'MULTI', 'XRANGE own - +', 'XADD own 1 n 1', 'XTRIM own MAXLEN 0', 'XLEN own', 'EXEC'),
		'1-0 :1 :0', 'but not its own');
	make_gap('drained');
	is(ask($app, 'MULTI', 'XRANGE drained - +', 'XTRIM drained MAXLEN 0', 'EXEC'),
		'1-0 n 1 :1', 'an open transaction does not hold it up');
	$session->query_safe('COMMIT');
	is(ids('drained'), '2 3', 'and loses nothing');
};

subtest 'a block starts a group where its read has ended' => sub {
	for my $group ('CREATE @ g', 'SETID @ g')
	{
		for my $read ('XREVRANGE @ + - COUNT 1', 'XLEN @')
		{
			my $key = "$group $read" =~ tr/ @/_/dr;

			ask($app, "XGROUP CREATE $key g 0 MKSTREAM") if $group =~ /SETID/;
			my $block = stop_block($key, $read, "XGROUP $group \$");

			$sql->(add($key, 2));
			$block->();
			is(ask($app, "XREADGROUP GROUP g c STREAMS $key >"), "$key 2-0 n 2", "$read, $group");
		}
	}
	is(ask($app, 'MULTI', 'XLEN after', 'XADD after 1 n 1', 'XGROUP CREATE after g $', 'EXEC',
			'XREADGROUP GROUP g c STREAMS after >'),
		'*-1', 'or after its own entries');
};

subtest 'a capped stream beside an open transaction' => sub {
	my %adds = (
		exact => sub { ask($app, "XADD exact MAXLEN 2 $_[0] n $_[0]") },
		acked => sub { ask($app, "XADD acked MAXLEN 2 ACKED $_[0] n $_[0]") },
		trim => sub { ask($app, "XADD trim $_[0] n $_[0]", 'XTRIM trim MAXLEN 2') },
		sql => sub { $session->query_safe(add('sql', $_[0]) . q{, xtrim('sql', maxlen => 2)}) });

	ask($app, 'XGROUP CREATE acked g 99 MKSTREAM');
	for my $key (sort keys %adds)
	{
		ask($app, map { "XADD $key $_ n $_" } 1 .. 3);
		$second->query_safe('BEGIN; ' . add($key, 4));
		$adds{$key}->($_) for 5 .. 8;
		is(ask($impatient, "XRANGE $key - +"), '2-0 n 2 3-0 n 3', "keeps what a reader sees: $key");
		$second->query_safe('COMMIT');
		$adds{$key}->(9);
		is(ids($key), '8 9', 'and is trimmed afterwards');
	}
};

subtest 'a block deletes only what it has read' => sub {
	make_gap('deleted');
	my $block = post($app, 'MULTI', 'XRANGE deleted - +', 'DEL deleted', 'EXEC');

	waiting('transactionid', 1);
	is(ask($other, 'XLEN deleted'), ':2', 'it waits for an open transaction');
	$session->query_safe('COMMIT');
	is($block->(), '1-0 n 1 2-0 n 2 3-0 n 3 :1', 'and then reads its entry');

	$second->query_safe('RESET ROLE; BEGIN; LOCK stream.redis_keys');
	$block = post($app,
		'MULTI', 'XRANGE deleted - +', 'GET pause', 'DEL deleted', 'DBSIZE', 'EXEC');
	waiting('relation', 1);
	my $creator = background($node, 'SET ROLE app; ' . add('deleted', 4));

	waiting('transactionid', 1);
	$second->query_safe('COMMIT; SET ROLE app');
	like($block->(), qr/^0 :0 /, 'nobody creates a stream that it has found missing');
	$creator->();
	is(ids('deleted'), '4', 'until it has ended');
};

subtest 'so does one that reads or deletes in other ways' => sub {
	my $count = 0;

	for my $case ((map { [ $_, 'DEL @' ] } 'DUMP @', 'COPY @ @.copy', 'XINFO STREAM @ FULL'),
		(map { [ $_, 'UNLINK @' ] } 'XLEN @', 'XINFO GROUPS @', 'MEMORY USAGE @'),
		map { [ 'XRANGE @ - +', $_ ] } 'EXPIRE @ 0', 'PEXPIREAT @ 5', 'FLUSHDB')
	{
		my $key = 'removed' . ++$count;
		my $block = stop_block($key, @$case);
		my $writer = background($node, 'SET ROLE app; ' . add($key, 2));

		wait_for {
			ids($key) eq '1 2' || $session->query_safe(
				q{SELECT count(*) FROM pg_locks WHERE NOT granted AND locktype = 'transactionid'})
		} 'the writer';
		$_->() for $block, $writer;
		is(ids($key), '2', "@$case");
	}

	for my $expiry ('PEXPIRE @ 1', 'EXPIRE @ 1')
	{
		my $key = 'removed' . ++$count;

		make_gap($key);
		my $block = post($impatient, map { s/@/$key/r } 'MULTI', 'XRANGE @ - +', $expiry, 'EXEC');

		like($block->(), qr/^-TRYAGAIN/, "$expiry does not pass an open transaction");
		is(ask($app, 'MULTI', "XRANGE $key - +", "EXPIRE $key 1000", 'EXEC'),
			'1-0 n 1 :1', 'a later deadline does');
		$session->query_safe('COMMIT');
		is(ask($app, map { s/@/$key/r } 'MULTI', 'XRANGE @ - +', $expiry, 'EXEC'),
			'1-0 n 1 2-0 n 2 3-0 n 3 :1', 'afterwards the block reads all');
		wait_for { ask($app, "EXISTS $key") eq ':0' } 'the expiry';
	}
};

subtest 'a wait for SQL holds up no other client' => sub {
	ask($app, 'XGROUP CREATE busy g 0 MKSTREAM', map { "XADD busy $_ n $_" } 1 .. 3);
	ask($app, 'XGROUP CREATE jobs g 0 MKSTREAM', 'XADD jobs 1 n 1');
	$session->query_safe(q{BEGIN; SELECT xtrim('busy', maxlen => 2)});
	my $trim = post($impatient, 'XTRIM busy MAXLEN 1');

	like($trim->(), qr/^-TRYAGAIN/, 'lock_timeout ends it');
	$trim = post($app, 'XTRIM busy MAXLEN 3', 'XTRIM busy MAXLEN 1');
	waiting('transactionid', 1);
	is(ask($other, 'XADD busy 4 n 4'), '4-0', 'a command lets others at its key');
	$session->query_safe(q{COMMIT});
	is($trim->() . ids('busy'), ':24', 'and goes on afterwards');

	$session->query_safe(q{BEGIN; SELECT xtrim('busy', maxlen => 0)});
	my $block = post($app, 'MULTI', 'XREADGROUP GROUP g c STREAMS jobs >', 'XLEN busy',
		'XTRIM busy MAXLEN 0', 'EXEC');

	waiting('transactionid', 1);
	is(ask($other, 'XADD busy 5 n 5'), '5-0', 'so does a block');
	$session->query_safe('ROLLBACK');
	is($block->(), 'jobs 1-0 n 1 :2 :2', 'which then starts again');
	is($sql->(q{SELECT deliveries FROM pending WHERE stream = 'jobs'}), 1, 'at no attempt');
};

# Otherwise the two could wait for each other at each repetition, until both fail.
subtest 'a block rolls back before it waits for another' => sub {
	my $acks = sub { return ('MULTI', (map { "XACK pair g $_" } @_), 'EXEC') };

	ask($app, 'XGROUP CREATE pair g 0 MKSTREAM', (map { "XADD pair $_ n $_" } 1 .. 3),
		'XREADGROUP GROUP g c STREAMS pair >');
	$session->query_safe(q{BEGIN; SELECT xack('pair', 'g', '2-0')});
	my $first = post($app, $acks->(1, 2));

	waiting('transactionid', 1);
	like(ask($impatient, $acks->(3, 1)), qr/^-TRYAGAIN .*lock timeout/, 'lock_timeout applies');
	my $next = post($other, $acks->(3, 1));

	waiting('transactionid', 2);
	is(ask($impatient, 'XACK pair g 3'), ':1', 'others can have its entries meanwhile');
	$session->query_safe('ROLLBACK');
	like($first->() . ', ' . $next->(), qr/^(:1 :1, :0 :0|:0 :1, :0 :1)$/, 'both start again');
};

# If it rolled back first, busy consumers would starve it.
subtest 'a block keeps its place while it waits for SQL' => sub {
	my $read = q{SELECT count(*) FROM xreadgroup('place', 'g', 'c', count => 1)};

	ask($app, 'XGROUP CREATE place g 0 MKSTREAM', map { "XADD place $_ n $_" } 1 .. 3);
	$session->query_safe("BEGIN; $read");
	my $block = post($app, 'MULTI', 'XGROUP SETID place g 0', 'EXEC');

	waiting('transactionid', 1);
	is(sqlstate($node, "SET lock_timeout = '20ms'; $read"), '55P03', 'a later consumer queues');
	$session->query_safe('COMMIT');
	is($block->(), '+OK', 'and the block succeeds');
};

subtest 'a commit that hangs' => sub {
	my $careful = RedisPort->login($port, 'careful');

	ask($app, 'XGROUP CREATE hung g 0 MKSTREAM', map { "XADD hung $_ n $_" } 1 .. 20);
	ask($app, 'XREADGROUP GROUP g c COUNT 1 STREAMS hung >');
	my $block = post($careful, 'MULTI', 'XACK hung g 1', 'XADD hung 21 n 21', 'EXEC');

	waiting('SyncRep', 1);
	my $add = post($other, 'XADD hung 22 n 22');
	my @readers = map { RedisPort->login($port) } 1 .. 12;
	my @reads = map { post($_, 'XREADGROUP GROUP g c COUNT 1 BLOCK 1 STREAMS hung >') } @readers;

	wait_for { $second->query_safe($WAITS) > 1 } 'the writer and the readers';
	is(ask($app, 'XLEN hung'), ':20', 'plain reads go on');
	is((grep { $_->readable } $other, @readers), 0, 'writers and group reads of its key wait');
	$node->safe_psql('postgres',
		q{SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'});
	is($block->() . ' ' . $add->(), ':1 21-0 22-0', 'until it ends');
	is((grep { $_->() =~ /^hung \d+-0/ } @reads), 12, 'and no read has failed');
};

$_->quit for $session, $second;
is($node->safe_psql('postgres', 'SELECT count(*) FROM xcheck()'), 0, 'nothing is corrupt');
done_testing();
