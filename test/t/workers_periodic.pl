# Periodic jobs: the rules in Node, and then the guide's programs in both languages at once.
use strict;
use warnings FATAL => 'all';

use FakeClock qw(clock_file set_clock with_fake_clock);
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;
use Workers qw(install_clients owned_database start_program await_output end_program
  check_program);

local $ENV{TZ} = 'UTC';
set_clock(0, 59);
my $dir = install_clients();
my $node = with_fake_clock(sub { stream_node('periodic') });

my $rules = start_program(
	{ %{ owned_database($node, 'rules') }, CLOCK => clock_file(), TZ => 'America/Santiago' },
	'worker_periodic.mjs');
check_program($rules, 'rules');

# --- the guide ---

my $env = owned_database($node, 'guide');
my $heading = 'Running a job on a schedule';

sub query { return $node->safe_psql('guide', "SET ROLE app; $_[0]") }

sub start
{
	return map { start_program($env, "summaries.$_") } @_;
}

sub slots
{
	return query(qq{SELECT string_agg(substr(fields->>'slot', 12), ' ' ORDER BY id)
		FROM stream.xrange('summaries') WHERE fields->>'name' = '$_[0]'}) =~ s/:00\.000Z//gr;
}

# Sets the clock to a second before the following slot, so the processes keep looking at it.
sub pass_slot
{
	my ($minute) = @_;
	my $slot = sprintf('%02d:%02d', $minute / 60, $minute % 60);

	set_clock($minute + 4, 59);
	return wait_for { slots('live') =~ /$slot/ } "the job of $slot";
}

set_clock(109, 59);
query((recipe($heading, 'sql'))[0]);
append_to_file("$dir/summaries.mjs", (recipe($heading, 'js'))[0]);
append_to_file("$dir/summaries.py", (recipe($heading, 'python'))[0]);

my $list = (recipe('Finding a stopped schedule', 'sql'))[0];
my ($metric) = slurp_file("$ENV{STREAM_TREE}/monitoring/stream-queries.yml") =~
  /^stream_schedule:\n.*\n((?: {4}.*\n)+)/m;

sub listed { return query("SET timezone = UTC; $list") =~ s/summaries:periodic:|2040-|:00\+00//gr }

# As an exporter sees them.
sub overdue
{
	return query(qq{SET ROLE pg_monitor;
		SELECT string_agg(schedule || ' ' || round(overdue_seconds), ', ') FROM ($metric) m});
}

for my $language (qw(py mjs))
{
	query(q{SELECT stream.xdrop(stream) FROM stream.streams WHERE stream ~ ':periodic:'});
	my ($program) = start($language);

	wait_for { listed() =~ /\n/ } 'both schedules';
	is(listed(), "live|every 300000||01-01 01:50\ndaily|cron 0 3 * * * europe/berlin||01-01 02:00",
		"$language: new schedules have a next slot");
	is(overdue(), 'live 0, daily 0', "$language: which pg_monitor can read");
	end_program($program, 'KILL');
}

# Each language catches up from the state that the other has left.
my @programs;
for ([ py => 120 ], [ mjs => 140 ])
{
	my ($language, $minute) = @$_;

	set_clock($minute + 4, 59);
	@programs = start($language);
	pass_slot($minute);
	wait_for { slots('daily') } 'the daily job';
	is(overdue(), 'live 0, daily 0', "$language: a job moves the next slot on");
	await_output($programs[0], qr/^live 2040-/m);
	is(end_program($programs[0], 'TERM'), 0, "$language: exits after SIGTERM");
}

# A process writes the state once at its startup.
my $writes = q{SELECT sum(entries_added) FROM stream.streams
	WHERE stream::text ~ ':periodic:'};
my $before = query($writes);

@programs = start(qw(mjs py mjs py));
wait_for { query($writes) == $before + 2 * @programs } 'their startup';
pass_slot($_) for 145, 150;
end_program($_, 'KILL') for splice(@programs, 0, 2);
pass_slot(155);
$node->stop('immediate');
set_clock(184, 59);
with_fake_clock(sub { $node->start });
pass_slot($_) for 180, 185;
end_program($_, 'KILL') for @programs;

is(slots('live'), '02:00 02:20 02:25 02:30 02:35 03:00 03:05',
	'one job per slot across languages, kills and a server crash');
is(slots('daily'), '02:00', 'and one at three in Berlin');

set_clock(200, 59);
like(listed(), qr/^live\|every 300000\|01-01 03:05\|01-01 03:10$/m, 'a schedule has stopped');
is(overdue(), 'live 659, daily 0', 'and is overdue');

done_testing();
