# The manual's recipes work on busy streams, and a snapshot always reads the same.
#
# In each round, four sessions run the recipes: at both isolation levels, on the primary and on a
# standby.  None may fail beside retention, consumers or trims, except a DELETE above
# READ COMMITTED.
use strict;
use warnings FATAL => 'all';

use IPC::Run ();
use NodeTest;
use POSIX qw(strftime);
use PostgreSQL::Test::Utils;
use StandbyTest;
use StreamTest;
use Test::More;

use constant { LENGTH => 10000 };

my $seconds = $ENV{LOAD_SECONDS} || 8;
my @steady = qw(capped delete_acked xackdel);
my $as_app = 'SET SESSION AUTHORIZATION app;';
my $parallel = q{SET parallel_setup_cost = 0; SET parallel_tuple_cost = 0;
	SET min_parallel_table_scan_size = 0; SET stream.test_point = 'no-columns';};

random_seed();
my $node = stream_node('main', streaming => 1, conf => join("\n",
		"search_path = 'public, stream'", 'jit = off', 'log_statement = none',
		'shared_buffers = 32MB', 'max_connections = 40', 'max_worker_processes = 24', ''));

ask($node, q{
	CREATE EXTENSION postgres_fdw;
	CREATE ROLE app LOGIN;
	GRANT SET ON PARAMETER stream.test_point TO app;
	GRANT CREATE ON SCHEMA public TO app;
	GRANT EXECUTE ON PROCEDURE erase, compact TO app;
	GRANT EXECUTE ON FUNCTION xexport TO app;} . (recipe('Granting privileges', 'pgsql'))[0]);

my $standby = standby_node($node, 'standby',
	"hot_standby_feedback = on\nwal_receiver_status_interval = 1");

sub sql { return ask($node, "$as_app $_[0]"); }

# --- the recipes

# Makes a recipe use the stream, objects of its own, and the last minutes.
sub adapted
{
	my ($sql, $stream) = @_;
	my ($from, $to) = map { strftime('%FT%TZ', gmtime(time + $_)) } -120, 60;

	for ($sql)
	{
		s/'(sales|visits|events|tickets)'/'$stream'/g;
		s/SERVER stream;/SERVER stream OPTIONS (stream '$stream');/;
		s/\b(sales|\w*visit\w*|event_block|index_events|events_of)\b/$1_$stream/g;
		s/2026-01-05T10:00:00Z/$from/g;
		s/2026-01-05T10:02:59Z/$to/g;
	}
	return $sql;
}

sub statements { return map { /^(\w.*?;)(?:\s+--[^\n]*)?$/msg } recipe($_[0], 'sql'); }

# Fills in the templates of the console's search.
sub console_search
{
	my $source = join '', map { slurp_file("$ENV{STREAM_CLIENTS}/console/dist/$_.js") }
	  qw(scan sources);
	my $text_after = sub { return $source =~ /\Q$_[0]\E.*?([`"'])(.*?)\1/s ? $2 : die "no $_[0]"; };
	my %parts = (
		'matched(source, json, raw)' => $text_after->('payloads out of the window'),
		'source.sql' => $text_after->('const entries'),
		'source.onlyErrors ?? false' => 'false',
		"source.position ?? 'id'" => 'id',
		"source.version ?? 'id'" => 'id',
		"originOf('hit')" => 'NULL AS origin',
		'previewOf(json)' => 'fields::text',
		NO_ATTEMPTS => $text_after->('const NO_ATTEMPTS'),
		value => $text_after->('const value'),
		found => $text_after->(q{'fields ->> $3' :}),
		json => 'unpack_json(fields)::text',
		wanted => 100);
	my @values = (q{'+'}, 2 * LENGTH, q{''}, q{'nobody'}, 'NULL', q{'events'});
	my $sql = $text_after->('function readSlice');

	1 while $sql =~ s/\$\{(.*?)\}/$parts{$1} \/\/ die "unknown part $1"/e;
	return $sql =~ s/\$(\d)/$values[$1 - 1]/gr . ';';
}

my ($moved_from, $moved_to, $move) = statements('Moving entries once');
my @erase = statements('Erasing entries by value');
my %reads = (
	(map { $_ => recipe($_, 'sql') } 'Payload aggregates', 'Charts without gaps',
		'Without a foreign table', 'Arrivals'),
	'the archive view' => 'SELECT count(fields) FROM all_visits;',
	'a search by index' => q{SELECT * FROM events_of('c7');},
	'a search by value' => 'SELECT * FROM sales WHERE amount > 450;',
	'a search by pattern' => q{SELECT * FROM xrange('events') WHERE fields @> '{"amount": 7}';},
	'the console' => console_search(),
	xexport => q{SELECT length(xexport('events'));},
	postgres_fdw => 'SELECT country, sum(amount) FROM :server.sales GROUP BY 1;');

# These would empty the stream, so they are rolled back.
my %moves = (
	'moving once' => $move =~ s/'1 year'/'0 s'/r,
	'archiving continuously' => q{CALL archive_visits('0 s');});

# --- the streams and their load

for my $server ($node, $standby)
{
	ask($node, sprintf(q{
		CREATE SERVER %1$s FOREIGN DATA WRAPPER postgres_fdw
			OPTIONS (host '%2$s', port '%3$d', dbname 'postgres');
		CREATE USER MAPPING FOR app SERVER %1$s OPTIONS (user 'app', password_required 'false');
		GRANT USAGE ON FOREIGN SERVER %1$s TO app;
		CREATE SCHEMA %1$s AUTHORIZATION app}, $server->name, $server->host, $server->port));
}

sql(q{
	CREATE PROCEDURE add(n int) LANGUAGE sql AS $$
		SELECT xadd_json(key, jsonb_build_object('country', chr(65 + i % 5), 'amount', amount,
			'customer', 'c' || amount))
		FROM unnest('{capped,delete_acked,xackdel,trimmed}'::text[]) key,
			(SELECT i, (random() * 500)::int AS amount FROM generate_series(1, n) i) entries
	$$;
	-- It has one snapshot.  Meanwhile entries are removed, and a standby replays that.
	CREATE FUNCTION repeat_reads(key text, point text) RETURNS void LANGUAGE plpgsql STABLE AS $$
	DECLARE
		first text;
		now text;
	BEGIN
		FOREACH point IN ARRAY ARRAY['', point, 'rebuild'] LOOP
			PERFORM set_config('stream.test_point', point, true);
			SELECT (xlen(key), count(*), sum(hashtext(id || fields::text)))
			INTO now FROM xrange(key);
			first = coalesce(first, now);
			ASSERT now = first, format('%s, then %s with "%s"', first, now, point);
		END LOOP;
	END $$;
	SELECT xdeclare('capped', jsonb_build_object('maxlen', } . LENGTH . q{)),
		xdeclare('delete_acked', '{"delete_acked": true}'),
		xdeclare('xackdel'), xdeclare('trimmed');
	SELECT xgroup_declare('delete_acked', 'billing'), xgroup_declare('xackdel', 'billing');
	CALL add(} . LENGTH . ')');

for my $stream (@steady, 'trimmed')
{
	# The archive's recipe begins by turning retention off.
	sql(adapted(join("\n",
				grep({ !/^GRANT/ } statements('Declare a foreign table')), $moved_from, $moved_to,
				(recipe('Archiving continuously', 'sql'))[0] =~ s/^SELECT stream.xdeclare.*//mr,
				recipe('An index on a field', 'sql'),
				map { "IMPORT FOREIGN SCHEMA public LIMIT TO (sales) FROM SERVER $_ INTO $_;" }
				  qw(main standby)),
			$stream));
}
sql($_)
  for manual_text('docs/guides/dashboards.md#keeping-a-rollup-current') =~ /^```sql\n(.*?)^```$/msg;

replay($node, $standby);
for my $server ($node, $standby)
{
	like(ask($server, "$parallel EXPLAIN ANALYZE " . adapted($reads{$_}, 'capped')),
		qr/Workers Launched: [1-9]/, "$_ has workers on " . $server->name)
	  for 'Payload aggregates', 'Without a foreign table';
}

# Runs a script without end.  Calling the result stops it, and returns its errors.
sub start_clients
{
	my ($clients, $script) = @_;
	my $file = PostgreSQL::Test::Utils::tempdir() . '/load';

	append_to_file($file, $script);

	my $run = IPC::Run::start(
		[ qw(pgbench -n -U app -t 100000000 -c), $clients, '-f', $file,
			$node->connstr('postgres') ],
		'>&', "$file.log");

	return sub {
		$run->kill_kill;
		return join '', grep { /error|abort/i } split /^/, slurp_file("$file.log");
	};
}

# Each stream gets up to 1,000 entries a second.
my @load = (
	start_clients(2, q{
		\set n random(1, 19)
		CALL add(:n);
		INSERT INTO sale(shop, cents) VALUES ('Oslo', :n);
		\sleep 20 ms}),
	start_clients(1, sprintf(q{
		SELECT count(*) FROM xconsume('delete_acked', 'billing', 'c', 1000)
		WHERE (SELECT xlen('delete_acked') > %1$d);
		SELECT count(*) FROM xackdel('xackdel', 'billing',
			ARRAY(SELECT id FROM xreadgroup('xackdel', 'billing', 'c', count => 1000)))
		WHERE (SELECT xlen('xackdel') > %1$d);
		\sleep 100 ms}, LENGTH)));

# --- the rounds

# A script that prints the statement's name and its SQLSTATE.
sub attempt
{
	my ($name, $sql, $undo) = @_;

	return join("\n", $undo ? 'BEGIN;' : (), $sql, "\\set state :SQLSTATE",
		$undo ? 'ROLLBACK;' : (), "\\echo $name| :state\n");
}

sub steps
{
	my ($server, $level, $stream) = @_;
	my @steps;
	my $add = sub {
		my ($name, $sql, $undo) = @_;

		push @steps,
		  attempt("$stream|$name, $level, " . $server->name, adapted($sql, $stream), $undo);
	};

	$add->($_, $reads{$_}) for sort keys %reads;
	$add->("repeating with $_", "SELECT repeat_reads('sales', '$_');") for qw(check-past tiny-ring);
	if ($server == $node)
	{
		$add->($_, $moves{$_}, 'undo') for sort keys %moves;
		$add->('erasing', $_) for @erase;
	}
	push @steps, "$parallel\n";
	$add->("$_ in parallel", $reads{$_}) for sort keys %reads;
	return @steps, "RESET parallel_setup_cost; RESET parallel_tuple_cost;
		RESET min_parallel_table_scan_size; RESET stream.test_point;\n";
}

sub start_session
{
	my ($server, $level, $turn, $trims) = @_;
	my @steps = map { [ steps($server, $level, $_) ] } 'trimmed', $steady[ $turn % @steady ];

	splice(@{ $steps[0] }, rand(@{ $steps[0] }), 0,
		attempt('xtrim|a trim', "SELECT xtrim('trimmed', " . LENGTH . ');'))
	  if $trims;
	return background($server,
		"\\o /dev/null\n\\set server " . $server->name . "\n$as_app
		SET client_min_messages = error; SET default_transaction_isolation = '$level';\n"
		  . join('', map { @$_ } @steps),
		go_on => 1);
}

my (%runs, %failures);
my ($end, $round) = (time + $seconds, 0);

while ($round % @steady || $round == 0 || time < $end)
{
	my @sessions = map {
		(start_session($_, 'read committed', $round, $_ == $node),
			start_session($_, 'repeatable read', $round + 1))
	} $node, $standby;
	my $dumped = $round++ % 2 ? $standby : $node;

	$runs{pg_dump}++;
	push @{ $failures{pg_dump} }, $dumped->name
	  unless run_log([ 'pg_dump', '--file=/dev/null', '--no-sync', $dumped->connstr('postgres') ]);
	for my $session (@sessions)
	{
		my ($out, $err) = $session->();

		note($err) if $err;
		for (split /\n/, $out)
		{
			my ($stream, $name, $state) = split /\| ?/;

			$runs{$stream}++;
			next if $state eq '00000';
			next if $state eq '40001' && $name =~ /^(moving once|archiving \w+), repeatable read/;
			push @{ $failures{$stream} }, "$name: $state";
		}
	}
}

is($_->(), '', 'the load has run without an error') for @load;
note(sql(q{SELECT stream, entries_added, length FROM streams ORDER BY 1}));

for my $what (@steady, 'trimmed', 'pg_dump', 'xtrim')
{
	cmp_ok($runs{$what}, '>', 0, "$what has been used");
	is(join("\n", @{ $failures{$what} // [] }), '', "$what: none of $runs{$what} runs has failed");
}

is(sql(q{SELECT count(*) FROM streams WHERE length < entries_added - 200
		AND stream IN ('capped', 'delete_acked', 'xackdel', 'trimmed')}),
	4, 'each stream has lost entries meanwhile');
is(sql('SELECT sum(failed) FROM throughput'), 0, 'no handler has failed');
wait_for { sql('SELECT (SELECT sum(cents) FROM sale) = sum(cents) FROM shop_total') eq 't' }
'a current rollup';

done_testing();
