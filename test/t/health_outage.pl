# A queue in which every attempt fails becomes critical.  The target is the default, five minutes.
use strict;
use warnings FATAL => 'all';

use FakeClock qw(set_clock with_fake_clock);
use PostgreSQL::Test::Cluster;
use StreamTest;
use Test::More;

set_clock(0, 0);
my $node = with_fake_clock(sub { stream_node('outage', streaming => 1) });

sub query { return $node->safe_psql('postgres', "SET search_path = public, stream; $_[0]") }

sub verdict
{
	my ($name, $server) = @_;

	return ($server // $node)->safe_psql('postgres',
		"SELECT concat_ws(' ', status, reason) FROM stream.health WHERE stream = '$name'");
}

# Adds jobs, and makes one attempt at each.
sub attempt
{
	my ($name, $jobs, $outcome) = @_;
	my $read = "FROM xconsume('$name', 'g', 'c', count => $jobs)";
	my %sql = (
		finish => "SELECT $read",
		fail => "SELECT xnack('$name', 'g', 'FAIL', id) $read",
		die => "SELECT xnack('$name', 'g', 'FATAL', id) $read; SELECT $read",
		'roll back' => "BEGIN; SELECT $read; ROLLBACK");

	return query("SELECT xadd_json('$name', '1') FROM generate_series(1, $jobs); $sql{$outcome}");
}

for my $name (qw(down aborts poison partial idle dying quiet fatal))
{
	query(qq{SELECT xqueue('$name', 'g', '{"backoff": ["1 day"]}')});
	attempt($name, 1, 'finish');
}
attempt($_, 5, 'fail') for qw(down partial dying quiet);
attempt('quiet', 1, 'finish');
attempt('fatal', 4, 'die');
attempt('aborts', 1, 'roll back') for 1 .. 5;
attempt('poison', 4, 'fail');

set_clock(10, 0);
is(verdict('down'), 'warning failing', 'up to twice the target, an outage is a warning');
attempt('partial', 1, 'finish');
query(q{SELECT xnack('dying', 'g', 'FATAL', id) FROM xpending('dying', 'g')});
attempt($_, 5, 'fail') for qw(idle dying);
attempt('fatal', 1, 'die');

set_clock(10, 1);
is(verdict('down'), 'critical failing', 'then it is critical');
is( query(q{SELECT detail FROM health WHERE stream = 'down'}),
	'No job has finished for 10min. Retrying or dead jobs: 5.', 'and says why');
is(verdict('aborts'), 'critical failing', 'also if the attempts roll back');
is(verdict('dying'), 'critical failing', 'or each job dies before it is late');
is(verdict('fatal'), 'critical failing', 'or at once');
is(verdict('poison'), 'warning failing', 'four poison messages are no outage');
is(verdict('partial'), 'warning failing', 'nor are failures beside a success');
is(verdict('quiet'), 'warning failing', 'even if no job has come since');
is(verdict('idle'), 'ok', 'nor the first failures of an idle queue');
attempt('dying', 1, 'finish');
is(verdict('dying'), 'warning dead jobs', 'one success ends an outage');

# The time since startup is real, so the target must be longer than any run of this test.
query(q{SELECT xqueue('down', 'g', '{"target": "2 hours"}')});
set_clock(300, 0);
is(verdict('fatal'), 'warning dead jobs', 'old deaths are no outage');
is(verdict('down'), 'critical failing', 'an outage before a restart');
$node->stop('immediate');
with_fake_clock(sub { $node->start });
is(verdict('down'), 'warning failing', 'is a warning after it');
query(q{SELECT xqueue('down', 'g', '{"target": "1 ms"}')});
wait_for { verdict('down') eq 'critical failing' } 'twice the target since startup';
query(q{SELECT xqueue('quiet', 'g', '{"target": "1 ms"}')});
is(verdict('quiet'), 'warning failing', 'a restart does not turn poison messages into an outage');

$node->backup('base');
my $standby = PostgreSQL::Test::Cluster->new('standby');
$standby->init_from_backup($node, 'base', has_streaming => 1);
with_fake_clock(sub { $standby->start });
is(verdict('down', $standby), 'warning failing', 'a standby does not know what has finished');

done_testing();
