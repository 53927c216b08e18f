# With delete_acked, no way of finishing a job in one group may delete the entry that another group
# is redriving, whichever transaction begins first.
use strict;
use warnings FATAL => 'all';

use StreamTest;
use Test::More;

my $node = stream_node('main',
	conf => "search_path = 'public, stream'\nmax_prepared_transactions = 2\n");
my $JOBS = 1200;

sub sql { return $node->safe_psql('postgres', shift) }

# Returns false if the statements would have to wait.
sub prepare
{
	my ($name, $statements) = @_;
	my ($failed, undef, $error) = $node->psql('postgres',
		"BEGIN; SET LOCAL lock_timeout = 1; $statements; RESET lock_timeout;
		PREPARE TRANSACTION '$name'");

	die $error if $failed && $error !~ /lock timeout/;
	return !$failed;
}

my $ids = q{ARRAY(SELECT id FROM xrange('s'))};
my $read = q{SELECT FROM xreadgroup('s', 'h', 'c', count => 0)};
my $fatal = "$read; SELECT xnack('s', 'h', 'FATAL', $ids)";
my $dlq = q{SELECT xgroup_declare('s', 'h', '{"max_deliveries": 1, "dead_letter": "h-dead"}')};
my $reclaim = q{SELECT xreclaim('s', 'h', '0', count => 10000)};
my $consume = q{SELECT count(*) FROM xconsume('s', 'h', 'c', count => 0)};

# How the jobs of h are set up, and what finishes them.
my %ways = (
	'xack' => [ $read, "SELECT xack('s', 'h', $ids)" ],
	'xackdel' => [ $read, "SELECT xackdel('s', 'h', $ids, 'ACKED')" ],
	'xconsume' => [ '', $consume ],
	'xtake' => [ '', q{SELECT count(*) FROM xtake('s', 'h', 'c', 1000, consume => true)} ],
	'noack' => [ '', q{SELECT FROM xreadgroup('s', 'h', 'c', count => 0, noack => true)} ],
	'xcancel of waiting jobs' => [ '', "SELECT xcancel('s', 'h', $ids)" ],
	'xcancel of retries' =>
	  [ "$read; SELECT xnack('s', 'h', 'FAIL', $ids)", "SELECT xcancel('s', 'h', $ids)" ],
	'xreplace' => [ '', q{SELECT xreplace('s', 'h', '1100-0', '{"n": 0}')} ],
	'xdiscard' => [ $fatal, "SELECT xdiscard('s', 'h', $ids)" ],
	'a read that moves dead jobs' => [ "$dlq; $fatal", $read ],
	'xreclaim' => [ "$dlq; $read", $reclaim ],
	'xreclaim after a rollback' => [ "$dlq; BEGIN; $read; ROLLBACK", $reclaim ],
	'a read after a rollback' => [ "$dlq; BEGIN; $read; ROLLBACK", $read ]);

for my $way (sort keys %ways)
{
	my %statements = (redrive => q{SELECT xredrive('s', 'g')}, finish => $ways{$way}[1]);

	for my $order ([qw(redrive finish)], [qw(finish redrive)])
	{
		sql(qq{SELECT xdrop('s'), xdrop('dead'), xdrop('h-dead');
			SELECT xgroup_declare('s', 'g', '{"dead_letter": "dead"}'), xgroup_declare('s', 'h');
			SELECT xdeclare('s', '{"delete_acked": true}');
			SELECT xadd('s', fields('n', n), n || '-0') FROM generate_series(1, $JOBS) n;
			SELECT FROM xreadgroup('s', 'g', 'c', count => 0);
			SELECT xreclaim('s', 'g', '0', 1, count => 10000);
			$ways{$way}[0]});
		my %prepared = map { $_ => prepare($_, $statements{$_}) } @$order;

		sql(join ';', (map { "COMMIT PREPARED '$_'" } grep { $prepared{$_} } qw(finish redrive)),
			map { $statements{$_} } grep { !$prepared{$_} } @$order);
		is( sql(q{SELECT count(*), count(DISTINCT fields->>'n')
				FROM xconsume('s', 'g', 'c', count => 0)}),
			"$JOBS|$JOBS", "$way, $order->[0] first: each redriven job runs once");
	}
}

done_testing();
