# A schedule that processes with the last release's library and with this one share, as in a deploy.
use strict;
use warnings FATAL => 'all';

use FakeClock qw(set_clock with_fake_clock);
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;
use Workers qw(install_clients owned_database start_command end_program);

local $ENV{TZ} = 'UTC';
set_clock(0, 59);
my $node = with_fake_clock(sub { stream_node('schedule') });
my $env = owned_database($node, 'deploy');
my $app = install_clients();
my $release = (slurp_file("$ENV{STREAM_TREE}/test/releases/list") =~ /^(\d\S*)/mg)[-1];
my $old = "$ENV{STREAM_RELEASES}/$release/clients";

my $js = q{require(process.argv[1])
	.schedule(new (require('pg').Pool)(), 'jobs', 'tick', { every: '1 minute' })};
my $py = join '; ', 'import sys', 'sys.path.insert(0, sys.argv[1])', 'import pg_stream_worker',
  'w = pg_stream_worker.Worker()', 'w.schedule("jobs", "tick", every=60)', 'w.run()';
my %commands = (
	old_node => [ 'node', '-e', $js, "$old/node" ],
	new_node => [ 'node', '-e', $js, "$app/node_modules/pg-stream-worker" ],
	old_python => [ '/usr/bin/python3', '-c', $py, "$old/python" ],
	new_python => [ '/usr/bin/python3', '-c', $py, $app ]);

sub query { return $node->safe_psql('deploy', $_[0]) }
sub state_has { return query("SELECT $_[0] FROM stream.xrange('jobs:periodic:tick')") eq 't' }

query(q{SET ROLE app; SELECT stream.xdeclare('jobs')});

# The clock always stands a second before a slot, so each process looks at it every second.
my ($minute, @slots) = (0);
my $now = 'extract(epoch FROM now()) * 1000';

for my $names ([qw(new_node)], [qw(old_python)], [qw(new_python)], [qw(old_node)],
	[ sort keys %commands ])
{
	my @programs = map { start_command($env, $_, @{ $commands{$_} }) } @$names;

	wait_for { state_has('true') } 'the state';
	for (@programs)
	{
		set_clock($minute += 6, 59);
		push @slots, sprintf('00:%02d', $minute);
		wait_for { state_has("(fields->>'last')::bigint = $now - 59000") } "the job of $slots[-1]";
		ok(!state_has("(fields->>'next')::bigint < $now"), "@$names: no past slot is left as next");
	}
	wait_for { state_has("(fields->>'next')::bigint = $now + 1000") } 'the next slot'
	  if "@$names" =~ /new/;
	is(end_program($_, 'KILL'), 9, 'the process was still running') for @programs;
}
is(query(q{SELECT substr(fields->>'slot', 12, 5) FROM stream.xrange('jobs')}),
	join("\n", @slots), 'each slot has one job');

done_testing();
