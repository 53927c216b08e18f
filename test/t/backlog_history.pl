# Each minute of stream.backlog keeps the value that it ended with.  The server's clock is faked.
use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use FakeClock qw(set_clock with_fake_clock);
use StreamTest;
use Test::More;

my $minute = 0;

# Snoozes begin and end in the middle of a minute, and the view is read at its end.
set_clock($minute, 29);
my $conf = "search_path = 'public, stream'\n";
my $node = with_fake_clock(sub { stream_node('main', conf => $conf) });

sub sql { return $node->safe_psql('postgres', shift) }

# All streams have the same jobs, but a commit only in every nth minute.
my %period = (busy => 1, rare => 7, late => 72, quiet => 1000);
my @due = (1, 2, 2, 3, 7, 8, 11, 12, 13, 30, 65, 71, 72, 73, 140, 500);

sub history
{
	my ($stream) = @_;

	return sql(qq{
		SELECT string_agg(extract(epoch FROM minute - date_trunc('minute', now()))::int / 60
			+ $minute || '=' || jobs, ' ' ORDER BY minute)
		FROM backlog WHERE stream = '$stream'});
}

# Add a job, deliver it so many times, and release it.
sub release
{
	my ($stream, $deliveries, $mode, $minutes) = @_;
	my $delay = defined $minutes ? ", delay => '$minutes min'" : '';

	return qq{
		SELECT xadd('$stream', '{"a": 1}') AS id \\gset
		SELECT FROM xreadgroup('$stream', 'g', 'c');
	} . "SELECT FROM xclaim('$stream', 'g', 'c', '0', :'id'::streamid);" x ($deliveries - 1)
		. "SELECT xnack('$stream', 'g', '$mode', :'id'::streamid$delay);";
}

sub commit { return sql("SELECT xgroup_createconsumer('$_[0]', 'g', 'c$minute')") }
sub add { return sql(qq{SELECT xadd('$_[0]', '{"a": 1}')}) }
sub go_to { $minute = shift; return set_clock($minute, 59) }

# The history of the last hour, given the minutes from which the jobs count.
sub expected
{
	my ($first, @from) = @_;

	return join ' ', map {
		my $m = $_;
		"$m=" . grep { $_ <= $m } @from
	} grep { $_ >= $minute - 60 } $first .. $minute;
}

# Jobs are snoozed with and without a failure.  One in backoff always counts, and a dead one never.
for my $stream (sort keys %period)
{
	sql(join '', "SELECT xgroup_declare('$stream', 'g');",
		(map { release($stream, 1 + $_ % 2, 'SILENT', $due[$_]) } 0 .. $#due),
		release($stream, 1, 'FAIL', 5), release($stream, 1, 'FATAL'));
}
for my $next (1 .. 4, 7, 9, 14, 59 .. 61, 70 .. 74, 144, 210)
{
	go_to($next);
	for my $stream (sort keys %period)
	{
		commit($stream) if $minute % $period{$stream} == 0;
		is(history($stream), expected(0, 0, @due), "$stream, minute $minute");
	}
}

sql("SELECT xgroup_declare('steady', 'g')");
for my $next (240, 280, 281, 282) { go_to($next); add('steady') }
is(history('steady'), expected(210, 240, 280, 281, 282), 'a value that began over an hour ago');

with_fake_clock(sub { $node->restart });
add('steady');
is(history('steady'), '282=5', 'no minute before a restart is made up');

for my $next (283, 284) { go_to($next); add('steady') }
go_to(283);
is(history('steady'), '283=7', 'the history starts again when the clock is set back');
add('steady');
is(history('steady'), '283=8', 'also after a commit');

go_to(100);
commit('quiet');
go_to(101);
is(history('quiet'), '100=16 101=16', 'snoozes that have ended do not begin again');

# A job may be both pending and undelivered.  Jobs 1 to 5 are pending, one in each state.
my $rewind = "SELECT xgroup_setid(:'s', 'g', '0');";
my %overlap = (
	rewound => $rewind,
	partly => "SELECT xgroup_setid(:'s', 'g', '2-0')",
	reread => "$rewind SELECT xreadgroup(:'s', 'g', 'c', count => 1)",
	deleted => "$rewind SELECT xdel(:'s', '4-0'::streamid)",
	forced => "SELECT xclaim(:'s', 'g', 'c', '0', '7-0'::streamid, force => true)");

go_to(300);
for my $stream (sort keys %overlap)
{
	my $first = $minute;
	my $jobs = "SELECT waiting + active + retrying FROM queues WHERE stream = '$stream'";

	sql(qq{\\set s $stream
		SELECT xgroup_create(:'s', 'g', mkstream => true);
		SELECT xadd(:'s', fields('n', n), n || '-0') FROM generate_series(1, 7) n;
		SELECT xreadgroup(:'s', 'g', 'c', count => 5);
		SELECT xnack(:'s', 'g', 'FAIL', '2-0'::streamid, delay => '1h');
		SELECT xnack(:'s', 'g', 'SILENT', '3-0'::streamid, delay => '1h');
		SELECT xnack(:'s', 'g', 'FATAL', '4-0'::streamid);
		SELECT xnack(:'s', 'g', 'SILENT', '5-0'::streamid);
		$overlap{$stream}});
	is(sql($jobs), 5, "$stream: stream.queues counts each job once");
	go_to($first + 1);
	commit($stream);
	go_to($first + 2);
	is(history($stream), expected($first, (0) x 5), "$stream: so does stream.backlog");
}

done_testing();
