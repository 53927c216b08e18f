# stream.health examines undelivered jobs in batches.  After reading a segment row it resumes, so it
# neither keeps the stream's lock nor the rows that it has passed.
use strict;
use warnings FATAL => 'all';

use NodeTest;
use StandbyTest;
use StreamTest;
use Test::More;

my $node = primary_node('main');

# All jobs are 400.5 days old, apart from the last, which is 2 days old.  They are evicted.
sub fill
{
	my ($key, $jobs, $bytes) = @_;

	ask($node, qq{
		SELECT xgroup_declare('$key', 'g', '{"backoff": ["1 day"]}');
		SELECT count(xadd('$key', now() - interval '9612 hours' + n * interval '1 s',
			fields('body', repeat('x', $bytes)))) FROM generate_series(1, $jobs) n;
		SELECT xadd('$key', now() - interval '49 hours', '{"body": "last"}')});
	return evict($node);
}

sub take { return "SELECT count(*) FROM xconsume('$_[0]', 'g', 'import', count => $_[1])" }

sub days { return "SELECT extract(epoch FROM age)::int / 86400 FROM health WHERE stream = '$_[0]'" }

# 24 MB of jobs come before the last.  A session's cache of rows has 4 MB.  The resident size would
# also count the shared buffers that the walk touches.
sub check_walk
{
	my ($key, $days) = @_;
	my $peak_kb = q{substring(pg_read_file('/proc/self/status') FROM 'VmPeak:\s*(\d+)')::int};

	is(ask($node, days($key)), $days, "$key: the age is that of the job that is due longest");
  SKIP:
	{
		skip 'the peak of memory is unknown', 1 if $^O ne 'linux' || $ENV{SANITIZE};
		my @lines = split /\n/, ask($node, qq{
			SELECT $peak_kb AS kb, count(*) FROM groups \\gset
			${\ days($key)};
			SELECT $peak_kb - :kb});

		cmp_ok($lines[-1], '<', 12000, "$key: the rows of those jobs are not kept");
	}
	return;
}

fill('open', 2400, 10000);
my $import = session($node, 'BEGIN; ' . take('open', 2400));
check_walk('open', 400);
$import->quit;
ask($node, q{SELECT xdrop('open')});

fill('rewound', 2400, 10000);
ask($node, q{
	SELECT count(*) FROM xreadgroup('rewound', 'g', 'worker', count => 2400);
	SELECT xgroup_setid('rewound', 'g', '0')});
check_walk('rewound', 2);
ask($node, q{SELECT xdrop('rewound')});

fill('rolled back', 2400, 10000);
ask($node, 'BEGIN; ' . take('rolled back', 2400) . '; ROLLBACK');
check_walk('rolled back', 2);

# Each of these jobs fills the cache by itself.
fill('wide', 3, 4_500_000);
ask($node, 'BEGIN; ' . take('wide', 3) . '; ROLLBACK');
is(ask($node, days('wide')), 2, 'the walk passes jobs that are larger than the cache');

# --- changes between two batches ---

# Returns what stream.health says if the statements run after one of its batches.
sub days_across
{
	my ($key, $meanwhile) = @_;

	fill($key, 2400, 10);
	ask($node, 'BEGIN; ' . take($key, 2400) . '; ROLLBACK');
	my $resume = pause_at($node, 'lock-yielded', days($key));

	ask($node, $meanwhile);
	return join '', $resume->();
}

is(days_across('appended', q{SELECT xadd('appended', '{"body": "new"}')}), 2, 'an append passes');
is(days_across('trimmed', q{SELECT xtrim('trimmed', 5, refs => 'DELREF'); CALL fold()}),
	2, 'so does a trim');
is(days_across('destroyed', q{SELECT xgroup_destroy('destroyed', 'g')}), '',
	'the walk ends if its group is destroyed');
is(days_across('dropped', q{SELECT xdrop('dropped')}), '', 'or its stream is dropped');

# --- a corrupt row that only the walk reads ---

ask($node, q{
	SET stream.repair = on;
	UPDATE shelf SET bytes = set_byte(bytes, 20, get_byte(bytes, 20) # 1)
	WHERE ctid = (
		SELECT (array_agg(shelf.ctid ORDER BY shelf.id))[count(*) / 3]
		FROM shelf JOIN catalog c ON c.id = stream_id WHERE name = 'rolled back')});
is(ask($node, q{SELECT status, reason FROM health WHERE stream = 'rolled back'}),
	'unknown|corrupt', 'jobs that cannot be read are not ok');

done_testing();
