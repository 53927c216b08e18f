# The defaults that a change set carries survive crashes, prepared transactions and checkpoints,
# and reach a standby: idmp_maxsize of a new stream, and the end of a default maxage.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StandbyTest;
use StreamTest;
use Test::More;

my $node = stream_node('defaults', streaming => 1,
	conf => "max_prepared_transactions = 2\nsearch_path = 'public, stream'");
my $standby = standby_node($node, 'defaults_standby');

sub sql { return $node->safe_psql('postgres', shift); }

sub settings
{
	return shift->safe_psql('postgres', q{
		SELECT stream, length, maxage, i->>'idmp-maxsize', i->>'iids-tracked'
		FROM streams, xinfo_stream(stream) i WHERE stream NOT LIKE '%-dead-dead' ORDER BY stream});
}

sub send_batch
{
	return sql(q{SELECT count(xadd('small', '{"n": 1}', producer => 'p', iid => n::text))
		FROM generate_series(1, 30) n});
}

sub kill_job
{
	my ($key) = @_;

	return qq{SELECT xadd_json('$key', '1');
		SELECT xnack('$key', 'g', 'FATAL', id) FROM xreadgroup('$key', 'g', 'w');
		SELECT FROM xreclaim('$key', 'g');};
}

sql(q{SELECT xdeclare('bare'), xdeclare('small', '{"idmp_maxsize": 5}')});
sql(qq{SELECT xqueue('$_', 'g'), xdrop('$_-dead'), xqueue('$_-dead', 'alerts')}) for qw(a b c);
replay($node, $standby);
settings($standby);    # from now on, it applies each commit
send_batch();
sql(kill_job('a'));
sql(q{BEGIN; SELECT xadd('prepared', '{"n": 1}', producer => 'p', iid => 'a');}
	  . kill_job('b') . q{PREPARE TRANSACTION 't'});
$node->stop('immediate');
$node->start;
sql(q{COMMIT PREPARED 't'});

my $expected = join "\n", 'a|1|7 days|10000|0', 'a-dead|1||10000|0', 'b|1|7 days|10000|0',
  'b-dead|1||10000|0', 'bare|0||10000|0', 'c|0|7 days|10000|0', 'c-dead|0|7 days|10000|0',
  'prepared|1||10000|1', 'small|30||5|30';
for my $source ('journal', 'checkpoint')
{
	is(settings($node), $expected, "before loading the $source");
	replay($node, $standby);
	is(settings($standby), $expected, 'the standby agrees');
	sql('CALL stream.fold()') if $source eq 'checkpoint';
	$node->stop('immediate');
	$node->start;
	send_batch();
	is(settings($node), $expected, "after loading the $source, and a repeated batch");
}
sql(kill_job('c'));
is(sql(q{SELECT length, maxage FROM streams WHERE stream = 'c-dead'}),
	'1|', 'a stored maxage is still known as a default');

done_testing();
