# What monitoring/ has, with the programs that it is made for: the exporter, as a role
# with pg_monitor only, and a Prometheus that reads from it.
#
# Every query of the dashboard returns data, and every alert can be evaluated and knows
# its metrics.  When alerts fire: test/data/alerts.yml.  Grafana itself is not here.
use strict;
use warnings FATAL => 'all';

use JSON::PP ();
use List::Util qw(uniq);
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;
use Watch;

my $monitoring = "$ENV{STREAM_TREE}/monitoring";

# --- a server with something to see -------------------------------------

my $node = stream_node('watched', streaming => 1, conf => 'wal_level = logical');

sub query { return $node->safe_psql('postgres', "SET search_path = public, stream; $_[0]") }

query(q{
	CREATE ROLE watcher LOGIN IN ROLE pg_monitor;
	SELECT count(xadd('orders', fields('number', n))) FROM generate_series(1, 12) n;
	SELECT xgroup_create('orders', 'billing'), xgroup_create('orders', 'letters')});
query(q{
	SELECT xack('orders', 'billing', array_agg(id))
	FROM xreadgroup('orders', 'billing', 'anna', count => 3)});
query(q{SELECT count(*) FROM xreadgroup('orders', 'billing', 'bert', count => 1)});
query(q{SELECT * FROM xreclaim('orders', 'billing', '0', 1, 'orders-dead')});
query(q{SELECT count(*) FROM xreadgroup('orders', 'billing', 'bert', count => 2)});

# Of four mails one is missed, one is parked, one is pending and one fails.
query(q{
	SELECT count(xadd('mails', fields('number', n))) FROM generate_series(1, 4) n;
	SELECT xgroup_create('mails', 'sender'),
		xgroup_declare('mails', 'sender', '{"max_deliveries": 5}');
	SELECT xtrim('mails', 3, refs => 'DELREF')});
query(q{SELECT xnack('mails', 'sender', 'FATAL', id) FROM xreadgroup('mails', 'sender', 'eve', count => 1)});
query(q{SELECT count(*) FROM xreadgroup('mails', 'sender', 'eve', count => 1)});
query(q{BEGIN; SELECT count(*) FROM xreadgroup('mails', 'sender', 'eve', count => 1); ROLLBACK});
query(q{SELECT xgroup_declare('mails', 'sender', '{"paused": true}')});

# A misspelt order_key.
query(q{
	SELECT xadd('carts', '{"customer":1}'), xgroup_create('carts', 'ordered');
	SELECT xgroup_declare('carts', 'ordered', '{"order_key": "custmer"}');
	SELECT count(*) FROM xconsume('carts', 'ordered', 'eve', count => 100)});

# Schedules' states.  workers_periodic.pl has those that the libraries write.
query(q{
	SELECT xadd('mails:periodic:' || name, fields)
	FROM (VALUES ('stopped', fields('next', 1000)), ('running', fields('next', 99999999999999)),
		('old', fields('last', 1000)), ('private', fields('next', 1000)),
		('odd', fields_from('{next}', ARRAY['\\xff00'::bytea]))) s(name, fields);
	SELECT xgrant(stream, 'SELECT', 'pg_monitor') FROM streams WHERE stream ~ ':periodic:[^p]'});

query(q{SELECT xdeclare('mails', '{"publish": true}')});
query(q{SELECT xdeclare('carts', '{"maxage": "1 day"}')});

# An abandoned group holds each of these beyond its limit.
query(q{
	SELECT xgroup_declare(key, 'gone'), xdeclare(key, jsonb_build_object(key, value))
	FROM jsonb_each('{"maxlen": 2, "maxbytes": 10, "maxage": "1 day"}');
	SELECT count(xadd(key, fields('n', n), n || '-0'))
	FROM unnest('{maxlen,maxbytes,maxage}'::text[]) key, generate_series(1, 9) n});
query('CREATE PUBLICATION mails FOR TABLE outbox');
query("SELECT pg_create_logical_replication_slot('$_', 'pgoutput')") for 'shop', 'warehouse';

# It delays readers, and keeps the journal.
my $open = $node->background_psql('postgres');
$open->query_safe(q{BEGIN; SELECT stream.xadd('orders', '{"number":"open"}')});
query(q{BEGIN; SELECT xadd('carts', '{"number":"in doubt"}'); PREPARE TRANSACTION 'p'});
query('CALL fold()');

# --- the exporter -------------------------------------------------------

my $exporter = start_exporter($node);
my $metrics = get("$exporter/metrics");

like($metrics, qr/^pg_exporter_last_scrape_error 0$/m, 'the exporter may ask all it wants to');
for (
	'stream_entries stream="orders" 12',
	'stream_entries_added_total stream="orders-dead" 1',
	'stream_group_lag_entries grp="billing" 6',
	'stream_group_lag_entries grp="letters" 12',
	'stream_group_pending_entries grp="billing" 2',
	'stream_group_delivered_total grp="billing" 6',
	'stream_group_acknowledged_total grp="billing" 3',
	'stream_group_dead_total grp="billing" 1',
	'stream_group_paused grp="billing" 0',
	'stream_group_missed_total grp="sender" 1',
	'stream_group_parked_entries grp="sender" 1',
	'stream_group_released_entries grp="sender" 1',
	'stream_group_pending_entries grp="sender" 2',
	'stream_group_failing_entries grp="sender" 1',
	'stream_group_paused grp="sender" 1',
	'stream_order_with_key_total grp="ordered" 0',
	'stream_order_without_key_total grp="ordered" 1',
	'stream_schedule_overdue_seconds schedule="stopped" [\d.]+e\+09',
	'stream_schedule_overdue_seconds schedule="running" 0',
	'stream_schedule_overdue_seconds schedule="old" NaN',
	'stream_schedule_overdue_seconds schedule="private" NaN',
	'stream_schedule_overdue_seconds schedule="odd" NaN',
	'stream_published_info stream="mails" 1',
	'stream_slot_publishes slot="shop" 1',
	'stream_disk_limited stream="orders" 0',
	'stream_disk_limited stream="carts" 1',
	'stream_disk_limited stream="maxlen" 0',
	'stream_disk_limited stream="maxbytes" 0',
	'stream_disk_limited stream="maxage" 0',
	'stream_follower_stopped datname="postgres" 0',
	'stream_blocking_transactions stream="orders" 1',
	'stream_blocking_transactions stream="carts" 1',
	'stream_blocking_prepared_seconds stream="orders" 0',
	'stream_blocking_transactions stream="orders-dead" 0')
{
	my ($name, $label, $value) = split / /;

	like($metrics, qr/^$name\{[^}]*\Q$label\E[^}]*\} $value$/m, $_);
}

like($metrics, qr/^stream_health_problem\{[^}]*"sender",reason="lost jobs"/m,
	'a queue that is not healthy is reported with its reason');
like($metrics, qr/^stream_stalled_oldest_seconds\{[^}]*"letters",reason="no consumer"/m,
	'a stalled group is reported with its reason');
like($metrics, qr/^stream_blocking_prepared_seconds\{[^}]*"carts"[^}]*\} (?!0$)/m,
	'a transaction in doubt has an age');
like($metrics, qr/^stream_disk_bytes\{[^}]*"mails"[^}]*\} [1-9]/m, 'a checkpointed stream has a size');
like($metrics, qr/^stream_database_disk_bytes\{.*\} [1-9]/m, 'and so have the files of all');
like($metrics, qr/^stream_memory_pinned_bytes\{.*\} [1-9]/m, 'groups pin memory');

# --- sql_exporter -------------------------------------------------------

# The set of series in an exposition, without the label that postgres_exporter adds.
sub series
{
	my ($text) = @_;

	return [ sort map { s/,?server="[^"]*"//r =~ s/\{\}//r } $text =~ /^(stream_.*) \S+$/mg ];
}

# Debian does not package sql_exporter, so run the collector's queries directly.
my $collector = slurp_file("$monitoring/stream.collector.yml");
my %rows = $collector =~ /query_name: (\w+)\n.*\n((?: {6}.*\n)+)/g;
my $collected = '';

$_ = JSON::PP::decode_json(query("SET ROLE watcher; SELECT coalesce(json_agg(q), '[]') FROM ($_) q")) for values %rows;
for my $definition ($collector =~ /(metric_name: .*?query_ref: \w+)/sg)
{
	my %metric = $definition =~ /^ *(\w+): \[?(.*?)\]?$/mg;

	for my $row (@{ $rows{ $metric{query_ref} } })
	{
		my $column = sub { $row->{ $_[0] } // die "$metric{metric_name}: $_[0] is NULL or missing" };
		my $labels = join ',', map { qq{$_="} . $column->($_) . '"' } sort split /, /, $metric{key_labels};

		$collected .= "$metric{metric_name}\{$labels} " . $column->($metric{values}) . "\n";
	}
}
is_deeply(series($collected), series($metrics), 'the collector defines the same series');

# --- a lost slot beside an unrelated one --------------------------------

query(q{SELECT pg_drop_replication_slot('shop')});
is(join(' ', get("$exporter/metrics") =~ /^stream_slot_publishes\{.*slot="(\w+)"/mg),
	'warehouse', 'the series of a lost slot ends');

# --- a standby ----------------------------------------------------------

$node->backup('copy');
my $standby = PostgreSQL::Test::Cluster->new('standby');
$standby->init_from_backup($node, 'copy', has_streaming => 1);
$standby->start;
my $standby_exporter = start_exporter($standby);
my $of_standby = get("$standby_exporter/metrics");
like($of_standby, qr/^pg_exporter_last_scrape_error 0$/m, 'a standby raises no error');
like($of_standby, qr/^stream_group_lag_entries\{[^}]*"billing"[^}]*\} 6$/m, 'it reports groups');
like($of_standby, qr/^stream_stalled_oldest_seconds\{[^}]*"sender",reason="paused"/m, 'and stalls');
like($of_standby, qr/^stream_standby_promotable\{.*\} 1$/m, 'and that it can be promoted');
like($of_standby, qr/^stream_standby_follower\{.*\} 0$/m, 'and that its primary is no follower');

# --- a follower ---------------------------------------------------------

$node->safe_psql('postgres', 'CREATE DATABASE follower');
$node->safe_psql('follower', 'CREATE EXTENSION stream; CALL stream.follow()');
my @queries = $collector =~ /query_name: \w+\n.*\n((?: {6}.*\n)+)/g;
is(sqlstate($node, join(';', 'SET ROLE watcher', @queries), dbname => 'follower'),
	'', 'no query fails on a follower');
is( $node->safe_psql('follower',
		"\\pset null NULL\nSET ROLE watcher;" . (grep { /FROM stream\.health/ } @queries)[0]),
	'follower|||unknown|follower|1', 'whose health is reported without NULLs');
$node->wait_for_catchup($standby);
is(sqlstate($standby, join(';', 'SET ROLE watcher', @queries), dbname => 'follower'),
	'', 'nor on its standby');
is($standby->safe_psql('follower', 'SET ROLE watcher;' . (grep { /AS promotable/ } @queries)[0]),
	'follower|0|0|1', 'which says that it is not promotable because it follows');

# --- a stream per user --------------------------------------------------

$node->safe_psql('postgres', 'CREATE DATABASE users');
$node->safe_psql('users', q{
	CREATE EXTENSION stream;
	SELECT count(stream.xgroup_declare('user:' || n, 'g', '{"order_key": "n"}'))
	FROM generate_series(1, 1200) n;
	SELECT stream.xgroup_declare('user:999', 'g', '{"paused": true}'),
		stream.xadd('user:998', '{"n": 1}')});
my %answers = map { $_ => $node->safe_psql('users', $_) } @queries;
is(join('', grep { $answers{$_} =~ tr/\n// >= 500 } @queries), '', 'no query has over 500 rows');
like($answers{ (grep { /lag_seconds,/ } @queries)[0] }, qr/^users\|user:999\|g\|/m,
	'a paused group is among them');
like($answers{ (grep { /entries_added_total/ } @queries)[0] }, qr/^users\|user:998\|/m,
	'and the busiest stream');

# --- the alerts by themselves -------------------------------------------

# promtool keeps its data there.
$ENV{TMPDIR} = PostgreSQL::Test::Utils::tempdir();
command_ok([ 'promtool', 'check', 'rules', "$monitoring/stream-alerts.yml" ], 'the file of alerts');
command_ok([ 'promtool', 'test', 'rules', "$ENV{STREAM_TREE}/test/data/alerts.yml" ],
	'alerts fire when they should');

# --- Prometheus ---------------------------------------------------------

start_prometheus($exporter, $standby_exporter);

sub has_data
{
	my ($promql) = @_;
	my $answer;

	# Rates need two looks at the server.
	wait_for {
		$answer = ask('query', query => $promql);
		$answer->{error} || grep { $_->{value}[1] ne 'NaN' } @{ $answer->{result} }
	} $promql;
	return is($answer->{error}, undef, "data: $promql");
}

my $dashboard = JSON::PP::decode_json(slurp_file("$monitoring/stream-dashboard.json"));
my @names = map { $_->{name} } @{ $dashboard->{templating}{list} };
my $variables = qr/\$(?:instance|datname|stream|grp)\b/;

is("@names", 'datasource instance datname stream grp', 'the variables of the dashboard');
for my $variable (grep { $_->{type} eq 'query' } @{ $dashboard->{templating}{list} })
{
	my ($series, $label) = $variable->{query}{query} =~ /^label_values\((.*), (\w+)\)$/
	  or die 'another kind of variable';

	is($label, $variable->{name}, "a variable for $label");
	has_data("count by ($label) (" . $series =~ s/$variables/.*/gr . ')');
}
for my $panel (@{ $dashboard->{panels} })
{
	for my $target (@{ $panel->{targets} })
	{
		my $expr = $target->{expr} =~ s/\$__rate_interval/1m/gr;

		has_data($expr =~ s/\$instance/$exporter/gr =~ s/\$datname/postgres/gr =~ s/$variables/.*/gr);

		# Memory belongs to the server, everything else to a database.
		for my $name ('instance', $expr =~ /^stream_memory/ ? () : 'datname')
		{
			my $other = $expr =~ s/\$$name\b/other/gr =~ s/$variables/.*/gr;

			is_deeply(ask('query', query => $other)->{result}, [], "and none for another $name");
		}
	}
}

my $rules;
wait_for {
	$rules = ask('rules')->{groups}[0]{rules};
	!grep { $_->{health} eq 'unknown' } @$rules
} 'a look at the alerts';
my $manual = slurp_file("$ENV{STREAM_TREE}/docs/monitoring.md");
for my $rule (@$rules)
{
	my ($page, $section) = split /#/, $rule->{annotations}{see};
	my @headings = slurp_file("$ENV{STREAM_TREE}/$page") =~ /^##+ (.*)$/mg;
	my $metrics = join '|', uniq $rule->{query} =~ /\b((?:stream|pg)_\w+)/g;

	# A scrape that times out hides a series from instant queries, but not from this one.
	my $there = ask('series', 'match[]' => "{__name__=~\"$metrics\"}");
	my %names = map { $_->{__name__} => 1 } @$there;

	is($rule->{health}, 'ok', "$rule->{name} is evaluated");
	is(scalar keys %names, 1 + ($metrics =~ tr/|//), 'its metrics are there')
	  or diag($metrics);
	ok(grep({ lc =~ s/[^\w\s-]//gr =~ s/\s/-/gr eq $section } @headings), 'it leads to a section');
	my ($table) = $manual =~ /^### Severity `$rule->{labels}{severity}`\n(.*?)^#/ms;
	like($table, qr/^\| \[`$rule->{name}`\]\(\S*#\Q$section\E\) \|/m, 'and the page lists it');
}

$open->query_safe('ROLLBACK');
$open->quit;

# Without background workers, a due entry shows up as a late task.
$node->append_conf('postgresql.conf', 'stream.max_workers = 0');
$node->restart;
query(q{SELECT xschedule('orders', '{"number":"late"}', now())});
has_data('stream_task_late_seconds{task="delayed"} > 0');

done_testing();
