# A prepared transaction may create streams, also in place of expired ones.  Both outcomes must be
# right after a checkpoint, a crash and a promotion.
use strict;
use warnings FATAL => 'all';
use PostgreSQL::Test::Cluster;
use StreamTest;
use Test::More;

# Without background workers, an expired stream stays until an append replaces it.
my $node = stream_node('primary', streaming => 1,
	conf => "max_prepared_transactions = 10\nstream.max_workers = 0\n"
	  . "search_path = 'public, stream'\n");
my $server = $node;

sub sql { return $server->safe_psql('postgres', $_[0]); }

sub crash
{
	$server->stop('immediate');
	$server->start;
	return;
}

sub promote
{
	$server = PostgreSQL::Test::Cluster->new('standby');
	$node->backup('base');
	$server->init_from_backup($node, 'base', has_streaming => 1);
	$server->start;
	$node->wait_for_catchup($server);
	sql('SELECT count(*) FROM streams');
	$node->stop('immediate');
	$server->promote;
	return;
}

sub contents
{
	my ($prefix) = @_;

	return sql(qq{
		SELECT string_agg(format('%s=%s %s %s %s', substr(stream, length('$prefix') + 2),
			array(SELECT fields->>'v' FROM xrange(stream)), owner,
			(SELECT privileges FROM grants g WHERE g.stream = s.stream), expires_at IS NULL), ', '
			ORDER BY stream)
		FROM streams s WHERE stream LIKE '$prefix:%'});
}

sql(q{BEGIN; SELECT xadd('first', '{"v":1}'); PREPARE TRANSACTION 'first'});
crash();
sql(q{SELECT xlen('first'); COMMIT PREPARED 'first'});
is(sql(q{SELECT xlen('first')}), 1, 'the first write of a database');

sql(q{CREATE ROLE maker; CREATE ROLE reader; GRANT INSERT ON streams TO maker;
	SELECT xgrant_default('SELECT', 'reader', 'maker')});

my %expected = (
	COMMIT => 'empty={} maker SELECT t, expired={new} maker SELECT f, new={new} maker SELECT t',
	ROLLBACK => '');

# The expired streams are in memory when the transactions that replace them end.
sub interrupt_load
{
	crash();
	return is(sqlstate($server, q{SET stream.test_point = 'error:load-prepared'; SELECT xlen('s')}),
		'P0001', 'a load is interrupted');
}

# unseen: the transactions end before the streams are loaded again
sub scenario
{
	my ($name, $event, $unseen) = @_;
	my @prefixes = map { "$name $_" } sort keys %expected;

	sql(qq{SELECT xadd('$_:expired', '{"v":"old"}')}) for @prefixes;
	sql('CALL stream.fold()');
	for my $p (@prefixes)
	{
		sql(qq{SELECT xexpire('$p:expired', '1 ms')});
		wait_for { sql(qq{SELECT xexists('$p:expired')}) eq 'f' } 'the expiry';
		sql(qq{BEGIN; SET LOCAL ROLE maker;
			SELECT xadd('$p:new', '{"v":"new"}'), xdeclare('$p:empty');
			SELECT xadd('$p:expired', '{"v":"new"}'), xexpire('$p:expired', '1 day');
			PREPARE TRANSACTION '$p'});
	}
	$event->();
	for my $p ($unseen ? () : @prefixes)
	{
		my (undef, undef, $errors) = $server->psql('postgres', qq{\\set VERBOSITY sqlstate
			SET lock_timeout = '5ms';
			SELECT xadd('$p:new', '{"v":"other"}');
			SELECT xadd('$p:expired', '{"v":"other"}');
			SELECT xdeclare('$p:empty');}, on_error_stop => 0);

		is(scalar(() = $errors =~ /55P03/g), 3, "$p: other creators wait");
		is(contents($p), '', "$p: nothing shows in doubt");
	}
	sql("$_ PREPARED '$name $_'") for sort keys %expected;
	sql('CALL stream.fold()') if $unseen;    # finishes them, in place of a worker
	for my $when ('afterwards', 'after another crash')
	{
		is(contents("$name $_"), $expected{$_}, "$name $_: $when") for sort keys %expected;
		crash() if $when eq 'afterwards' && $name ne 'plain';
	}
	for my $p (@prefixes)
	{
		is( sql(qq{SELECT count(xadd('$p:' || s, '{"v":"later"}'))
				FROM unnest('{new,expired,empty}'::text[]) s;
				SELECT sum(length) FROM streams WHERE stream LIKE '$p:%'}),
			$p =~ /COMMIT/ ? "3\n5" : "3\n3", "$p: the names can be used");
	}
	sql('CALL stream.fold()');
	is(sql('SELECT * FROM xcheck(); SELECT xid FROM prepared'), '', "$name: all is in order");
	return;
}

scenario('plain', sub { sql('CALL stream.fold()') });
scenario('crash', sub { sql('CALL stream.fold()'); crash() });
scenario('unseen', \&crash, 1);
scenario('interrupted', \&interrupt_load, 1);
scenario('promoted', \&promote);

done_testing();
