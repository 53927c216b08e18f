# Draws docs/dashboard.svg: some panels of the dashboard under real load.  `make picture`
# runs it.
#
# Debian's exporter and a Prometheus watch a server for four minutes.  Titles, queries and
# legends are those of stream-dashboard.json; the drawing is plain SVG, not Grafana's.
use strict;
use warnings FATAL => 'all';

use IPC::Run ();
use JSON::PP ();
use List::Util qw(first max);
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;
use Watch;

my @shown = (
	'Undelivered entries', 'Age of the oldest undelivered entry',
	'Added, delivered, acknowledged per second', 'Dead letters and redeliveries in an hour',
	'Memory', 'Journal');

# Seconds since the left edge.  The load begins before it, so that rates are known there.
my ($before, $poison, $stop, $go_on, $end) = (-20, 20, 60, 120, 240);

# --- the load -----------------------------------------------------------

my $dir = PostgreSQL::Test::Utils::tempdir();
my $node = stream_node('orders', conf => "stream.memory = '8MB'\nstream.fold_size = '2MB'\n");

$node->safe_psql('postgres', q{
	CREATE ROLE watcher LOGIN IN ROLE pg_monitor;
	SELECT stream.xgroup_create('orders', 'billing', mkstream => true);
	SELECT stream.xgroup_declare('orders', 'billing', '{"retry": "1 minute", "max_deliveries": 3, "dead_letter": "orders-dead"}')});
start_prometheus(start_exporter($node));

# Runs a script of pgbench again and again; returns what waits for its end.
sub load
{
	my ($name, $seconds, $script, @options) = @_;

	append_to_file("$dir/$name.sql", $script);
	my $run = IPC::Run::start(
		[ 'pgbench', '-n', '-T', $seconds, '-f', "$dir/$name.sql", @options, $node->connstr('postgres') ],
		'>', "$PostgreSQL::Test::Utils::log_path/$name.log", '2>&1');
	return sub { ok($run->finish, "$name: no error") };
}

# They fail with the poison each time, give it back, and try again ten seconds later.
sub workers
{
	my ($name, $seconds) = @_;

	return load($name, $seconds, q{
		WITH orders AS (
			SELECT id, fields->>'note' = 'poison' AS fails
			FROM stream.xreadgroup('orders', 'billing', 'worker ' || :client_id,
				count => 10, block => '1 second')
		)
		SELECT stream.xack('orders', 'billing', array_agg(id) FILTER (WHERE NOT fails)),
			stream.xnack('orders', 'billing', 'FAIL', array_agg(id) FILTER (WHERE fails),
				delay => '10 seconds')
		FROM orders;
		\sleep 50 ms
	}, -c => 2);
}

my $start = time - $before;
sub until_second { my ($second) = @_; wait_for { time >= $start + $second } "second $second" }

my @all = (
	load('producers', $end - $before, q{
		SELECT stream.xadd('orders', stream.fields('customer', 'Ada', 'note',
			(SELECT string_agg(md5(random()::text), '') FROM generate_series(1, 12))));
	}, -c => 2, -R => 150),
	load('reclaim', $end - $before, "SELECT * FROM stream.xreclaim_all();\n\\sleep 1 s\n"));
my $first = workers('workers', $stop - $before);

until_second($poison);
$node->safe_psql('postgres', q{SELECT stream.xadd('orders', '{"customer":"Bob","note":"poison"}')});
$first->();
until_second($go_on);
push @all, workers('workers-again', $end - $go_on);
$_->() for @all;

# --- the drawing --------------------------------------------------------

# Of each unit of the dashboard: its name on the axis, what one is, the least step of the axis.
my %units = (
	short => [ 'entries', 1, 1 ],
	s => [ 'seconds', 1, 1 ],
	ops => [ 'entries per second', 1, 1 ],
	bytes => [ 'MB', 1024 * 1024, 0.5 ]);
my @colours = ('#0072b2', '#d55e00', '#009e73');

my ($width, $height) = (480, 220);		# of a panel
my ($left, $top, $right, $bottom) = (52, 62, 452, 190);		# its plot
my $head = 40;		# above the panels

sub x { return $left + ($right - $left) * $_[0] / $end }

# The lines of a panel: their names, and pairs of seconds and values.
sub lines
{
	my ($panel) = @_;
	my @lines;

	for my $target (@{ $panel->{targets} })
	{
		my $query = $target->{expr} =~ s/\$stream\b/orders/gr =~ s/\$grp\b/billing/gr =~
		  s/\$(instance|datname)\b/.*/gr =~ s/\$__rate_interval/10s/gr;
		my $answer = ask('query_range',
			query => $query, start => $start, end => $start + $end, step => 2);

		for my $line (@{ $answer->{result} })
		{
			my @known = grep { $_->[1] ne 'NaN' } @{ $line->{values} };

			push @lines, {
				name => $target->{legendFormat} =~ s/ \(.*\)$//r =~
				  s/\{\{(\w+)\}\}/$line->{metric}{$1}/gr,
				points => [ map { [ $_->[0] - $start, $_->[1] ] } @known ]
			};
		}
	}
	return @lines;
}

sub panel
{
	my ($panel) = @_;
	my ($unit, $one, $least) = @{ $units{ $panel->{fieldConfig}{defaults}{unit} } };
	my @lines = lines($panel);
	my $greatest = max(1, map { $_->[1] / $one } map { @{ $_->{points} } } @lines) * 1.05;
	my $step = first { $_ >= $least && $greatest / $_ < 6 }
		map { (10**$_, 2 * 10**$_, 5 * 10**$_) } -1 .. 9;
	my $y = sub { sprintf '%.1f', $bottom - ($bottom - $top) * $_[0] / $greatest };
	my $svg = qq{<text class="title" x="12" y="20">$panel->{title}</text>\n};
	my $legend = '';

	$svg .= sprintf qq{<rect class="stopped" x="%.1f" y="%d" width="%.1f" height="%d"/>\n},
	  x($stop), $top, x($go_on) - x($stop), $bottom - $top;
	$svg .= sprintf qq{<text class="mark" x="12" y="%d">%s</text>\n}, $top - 8, $unit;
	for my $mark (map { $_ * $step } 0 .. $greatest / $step)
	{
		$svg .= sprintf qq{<path class="grid" d="M%d %sH%d"/>}, $left, $y->($mark), $right;
		$svg .= sprintf qq{<text class="mark" x="%d" y="%s" text-anchor="end">%s</text>\n},
		  $left - 6, $y->($mark) + 4, $mark;
	}
	for my $minute (0 .. $end / 60)
	{
		$svg .= sprintf qq{<text class="mark" x="%.1f" y="%d" text-anchor="middle">%s</text>\n},
		  x($minute * 60), $bottom + 17, $minute ? "$minute min" : 0;
	}
	for my $n (0 .. $#lines)
	{
		my @points = map { sprintf '%.1f,%s', x($_->[0]), $y->($_->[1] / $one) } @{ $lines[$n]{points} };

		# The third is dashed, to show a line below it.
		$svg .= sprintf qq{<polyline stroke="%s"%s points="%s"/>\n},
		  $colours[$n], $n == 2 ? ' stroke-dasharray="5 5"' : '', "@points";
		$legend .= sprintf '<tspan fill="%s" dx="%d">&#9632;</tspan> %s',
		  $colours[$n], $n ? 12 : 0, $lines[$n]{name};
	}
	ok(@lines > 0, "data: $panel->{title}");
	return $svg . qq{<text class="legend" x="12" y="38">$legend</text>\n};
}

my $dashboard = slurp_file("$ENV{STREAM_TREE}/monitoring/stream-dashboard.json");
my %panels = map { $_->{title} => $_ } @{ JSON::PP::decode_json($dashboard)->{panels} };
my ($all_width, $all_height) = (2 * $width, $head + $height * @shown / 2);
my $svg = qq{<svg xmlns="http://www.w3.org/2000/svg"
	width="$all_width" viewBox="0 0 $all_width $all_height">
<title>Panels of the dashboard under load</title>
<style>
text { font: 12px sans-serif; fill: #333 }
.title { font-size: 14px; font-weight: bold; fill: #111 }
.mark, .legend { font-size: 11px }
.grid { stroke: #ddd }
.stopped { fill: #eee }
polyline { fill: none; stroke-width: 2; stroke-linejoin: round }
</style>
<rect width="100%" height="100%" rx="6" fill="#fff"/>
<rect class="stopped" x="12" y="12" width="24" height="16" stroke="#bbb"/>
<text x="44" y="25">Both workers are stopped for a minute. The producers go on.</text>
};

for my $n (0 .. $#shown)
{
	$svg .= sprintf qq{<g transform="translate(%d %d)">\n%s</g>\n},
	  $width * ($n % 2), $head + $height * int($n / 2), panel($panels{ $shown[$n] });
}
$svg .= "</svg>\n";
cmp_ok(length $svg, '<', 60_000, 'the picture is small');
append_to_file("$PostgreSQL::Test::Utils::log_path/dashboard.svg", $svg);

done_testing();
