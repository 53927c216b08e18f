# Generated dashboard queries give the same rows, in the same order, or the same error through
# xrange, xrevrange, a foreign table, partitions and UNION ALL as through plain tables.  ROUNDS=n
# runs n times as many.
use strict;
use warnings FATAL => 'all';

use DashboardQueries;
use IPC::Run ();
use JSON::PP;
use NodeTest;
use POSIX qw(strftime);
use PostgreSQL::Test::Utils;
use StandbyTest;
use StreamTest;
use Test::More;
use WindowQueries qw(window_queries);

random_seed();

my $node = primary_node('main', conf => "jit = off\nstream.node_max_entries = 20\n");

sub pick { return $_[ rand @_ ] }

# --- the data ---

# Each stream surrounds a moment, in seconds, at which its zone changed the clocks: back across
# midnight, in the middle of a minute, and by half an hour.  The burst lasts a fraction of a second.
my %streams = (
	midnight => { zone => 'America/St_Johns', moment => 1162089060, gap => 60000 },
	seconds => { zone => 'Africa/Monrovia', moment => 63593070, gap => 10000 },
	half => { zone => 'Australia/Lord_Howe', moment => 1712415600, gap => 60000 },
	burst => { zone => '<+0107>-1:07', moment => 1700002380, gap => 1 });
my @names = sort keys %streams;

my @odd = ('0', '-0', '1.', '1.50', '007', ' 4', '1e3', '2147483648', '', 'x', 'true', '1' x 70);
my @nested = (
	'{"a": 1}', '{"a":"x","a":"y"}', '{"a": {"b": null}}', '{"a": {"b": "z"}, "c": [1]}',
	'{"a": "q\"r"}', '{"\u0061": 2}', '{}', '[1]', '{"a": ', '{"a": 1} x', '{"a": 1,}', '{"a": 01}',
	'{"a": { "b" : [ 1, 2 ] } }', '{"a": null}', '{"a": "null"}', '{"a": true }', '{"b": 1}', '12',
	'{"a": ""}', '{"a": {"b": 1}, "a": {"c": 2}}', '{"a": [{"b": 1}]}', qq{{"a": "\t"}});
my $json = JSON::PP->new->canonical->allow_nonref;

# Runs of packed and of plain entries, some of them with missing and repeated fields.
sub random_fields
{
	my ($i) = @_;
	my @pairs = (
		[ k => pick(qw(a b odd)) ], [ n => sprintf('%.2f', rand(200) - 100) ],
		[ odd => pick(@odd) ], [ o => pick(@nested) ], [ long => 'z' x ($i % 97 ? 70 : 5000) ]);

	@pairs = map { pick(@pairs, [ k => 'again' ], [ 5 => 6 ], [ '' => 'e' ]) } 0 .. rand 6
	  if rand() < 0.15;
	return 'ARRAY[' . join(',', map { "'$_'" } map { @$_ } @pairs) . ']::streamfields'
	  if int($i / 70) % 2;

	my %message = (nil => undef, map { @$_ } @pairs);
	$message{o} = eval { $json->decode($message{o}) } if rand() < 0.6;
	return "pack_text('" . $json->encode($i % 40 ? \%message : [ \%message ]) . "')";
}

ask($node, q{
	CREATE ROLE panel IN ROLE pg_read_all_data;
	CREATE TABLE d AS SELECT unnest('{a,b,z}'::text[]) k;
	CREATE FUNCTION later(streamid, streamid) RETURNS streamid LANGUAGE sql PARALLEL SAFE RETURN $2;
	CREATE AGGREGATE latest(streamid) (SFUNC = later, STYPE = streamid, PARALLEL = SAFE)});
for my $name (@names)
{
	my ($moment, $gap) = @{ $streams{$name} }{qw(moment gap)};
	my $round = $moment * 1000;

	# Many entries lie at the border of a bucket, or one millisecond from it.
	my @ms = sort { $a <=> $b } $round - 1, $round,
	  map { $round + $gap * (int(rand 150) - 75) + pick(-1, 0, 1, int rand $gap) } 1 .. 600;
	my $rows = join ',', map { "('$ms[$_]-$_', " . random_fields($_) . ')' } 0 .. $#ms;

	$streams{$name}{ms} = \@ms;
	ask($node, qq{
		CREATE TABLE plain_$name(id streamid, fields streamfields) WITH (parallel_workers = 0);
		CREATE FOREIGN TABLE $name(id streamid, at timestamptz, fields streamfields) SERVER stream;
		INSERT INTO plain_$name VALUES $rows;
		INSERT INTO $name(id, fields) SELECT * FROM plain_$name ORDER BY id;
		SELECT xgrant('$name', 'SELECT', 'panel');
		ANALYZE plain_$name, d});
}

# Divides the rows among three partitions, of which the last is always a heap table.
sub create_partitions
{
	my ($prefix, $kind, $server, $rows) = @_;
	my $parent = "${prefix}parted";
	my $union = join ' UNION ALL ',
	  map { "SELECT id, fields, $_ AS part, tableoid FROM ${parent}_$_" } 1 .. 3;

	return ask($node, qq{
		CREATE TABLE $parent(id streamid, fields streamfields, part int) PARTITION BY LIST (part);
		CREATE $kind ${parent}_1 PARTITION OF $parent FOR VALUES IN (1) $server;
		CREATE $kind ${parent}_2 PARTITION OF $parent FOR VALUES IN (2) $server;
		CREATE TABLE ${parent}_3 PARTITION OF $parent(PRIMARY KEY (id)) FOR VALUES IN (3);
		INSERT INTO $parent $rows ORDER BY id;
		CREATE VIEW ${prefix}united AS $union;
		INSERT INTO parts SELECT DISTINCT tableoid, part FROM $parent;
		ANALYZE $parent, parts});
}

ask($node, 'CREATE TABLE parts(oid oid, nr int)');
create_partitions('', 'FOREIGN TABLE', 'SERVER stream',
	'SELECT *, 1 + abs(hashtext(id::text) % 3) FROM plain_half');
create_partitions('plain_', 'TABLE', '', 'TABLE parted');    # whose fields now include the part

sub for_all_streams
{
	my ($sql) = @_;

	return join '', map { "$sql;\n" =~ s/NAME/$_/gr } @names;
}

sub delete_some
{
	my $salt = int rand 1000;

	return for_all_streams(qq{
		WITH gone AS (DELETE FROM plain_NAME WHERE md5(id::text || $salt) < '1' RETURNING id)
		SELECT count(xdel('NAME', id)) FROM gone});
}

# --- the comparison ---

sub time_of
{
	my ($ms) = @_;

	return strftime("timestamptz '%F %T", gmtime($ms / 1000)) . sprintf(".%03dZ'", $ms % 1000);
}

# A call with an argument that depends on the condition, and its equivalent on the table.
sub correlated_source
{
	my ($name, $condition) = @_;
	my $plain = "SELECT * FROM plain_$name";
	my ($key, $time, $count) =
	  map { "CASE WHEN $condition THEN $_ END" } "'$name' ELSE 'none'", '$1 ELSE $2', '7 ELSE 300';

	return pick(
		[ "xrange($key)", "($plain WHERE $condition)" ],
		[ "xrange('$name', $time)", "($plain WHERE id::timestamptz >= $time)" ],
		[ "xrevrange('$name', $time)", "($plain WHERE id::timestamptz <= $time)" ],
		[ "xrange('$name', count => $count)", "($plain ORDER BY id LIMIT $count)" ]);
}

# Prepares a query for the stream and for the table.  $1 and $2 are times, and $3 is an id.
sub make_case
{
	my ($query, %fixed) = @_;
	my $name = $fixed{stream} // pick(@names);
	my $ms = $streams{$name}{ms};
	my ($from, $to) = sort { $a <=> $b } map { int rand @$ms } 1, 2;
	my $values = join ', ', time_of($ms->[$from]), time_of($ms->[$to]), "'$ms->[$to]-$to'";
	my $plain = "plain_$name";
	my $period = "(SELECT * FROM $plain WHERE id::timestamptz BETWEEN \$1 AND \$2)";
	my @sources = (
		[ "xrange('$name')", $plain ], [ "xrevrange('$name')", $plain ], [ $name, $plain ],
		[ "xrange('$name', \$1, \$2)", $period ], [ "xrevrange('$name', \$2, \$1)", $period ],
		[ "xrange('$name', count => $to)", "(SELECT * FROM $plain ORDER BY id LIMIT $to)" ]);
	my ($source, $copy) = @{ $sources[ $fixed{source} // pick(0, 0, 0, 2, 0 .. $#sources) ] };

	($source, $copy) = ($fixed{parent}, "plain_$fixed{parent}") if $fixed{parent};
	($source, $copy) = @{ correlated_source($name, $fixed{condition}) } if $fixed{condition};
	my $order = $source =~ /^xrev/ ? 'ORDER BY x.id DESC' : 'ORDER BY x.id';
	my %common = (
		PLAIN => $plain,
		START => time_of($ms->[0]),
		STEP => sprintf("interval '%d ms'", ($ms->[-1] - $ms->[0]) / 12),
		PERIOD => pick('true', 'TIME BETWEEN $1 AND $2', 'TIME > $1 AND TIME < $2', 'id <= $3',
			'TIME >= $1', 'TIME >= (SELECT $1) AND id < $3', 'TIME > $2 AND id < $3'));

	$query =~ s/\b(PLAIN|START|STEP|PERIOD)\b/$common{$1}/g;
	my $spell = sub {
		my ($relation, $time, $sort) = @_;

		return $query =~ s/@/$relation x/gr =~ s/TIME(?! ZONE)/$time/gr =~ s/<ORDER>/$sort/gr;
	};
	my $time = 'x.id::timestamptz';
	my $ours = $source eq $name ? $spell->($source, pick('x.at', $time), $order)
	  : $spell->($source, $time, $fixed{parent} ? $order : '');
	my $theirs = $spell->($copy, $time, $order);
	my $mode = $fixed{mode} // pick(qw(custom custom generic));
	my $joins = pick(qw(on on off));
	my $analyze = $fixed{analyze} ? 'on' : 'off';

	return qq{
		DEALLOCATE ALL;
		SET timezone = '$streams{$name}{zone}'\\; SET plan_cache_mode = force_${mode}_plan\\;
		SET enable_material = $joins\\; SET enable_hashagg = ${\ pick(qw(on on off))}\\;
		SET parallel_leader_participation = ${\ pick(qw(on off))}\\;
		PREPARE ours(timestamptz, timestamptz, streamid) AS $ours\\;
		PREPARE theirs(timestamptz, timestamptz, streamid) AS $theirs;
		\\echo <case>
		EXPLAIN (COSTS OFF, TIMING OFF, ANALYZE $analyze) EXECUTE ours($values);
		\\echo <part>
		EXECUTE ours($values);
		\\echo :SQLSTATE <part>
		EXECUTE theirs($values);
		\\echo :SQLSTATE <part>
	};
}

my $plans = '';
my @last_plans;

# Runs the cases in one session, as an ordinary role.
sub compare
{
	my ($server, $what, $setup, @cases) = @_;
	my (undef, $out, $errors) = $server->psql('postgres',
		"$setup;\nSET ROLE panel;\n\\set ON_ERROR_STOP off\n\\set ON_ERROR_ROLLBACK on\n"
		  . "\\pset null <null>\n" . join('', @cases));
	my (undef, @results) = split /<case>/, $out;
	my $wrong = 0;

	@results == @cases or die "$what: $errors";
	@last_plans = map { s/<part>.*//sr } @results;
	for my $i (0 .. $#cases)
	{
		my ($plan, $ours, $theirs) = split /<part>/, $results[$i];

		# Only bad casts and bad strides may fail.
		$plans .= $plan;
		next if $ours eq $theirs && $ours =~ /(00000|22P02|22008|0A000) \z/;
		next if $wrong++ >= 3;

		my $at = ($ours ^ $theirs) =~ /[^\0]/ ? rindex($ours, "\n", $-[0] - 1) : 0;
		diag($cases[$i] =~ s/\\echo <part>.*//sr, $plan,
			'stream: ', substr($ours, $at, 400), "\ntable: ", substr($theirs, $at, 400));
	}
	return is($wrong, 0, "$what: " . @cases . ' queries');
}

# Cases for this fraction of the queries.
sub sample
{
	my ($fraction, %fixed) = @_;

	return map { make_case($_, %fixed) }
	  grep { rand() < $fraction } map { queries() } 1 .. $ENV{ROUNDS} // 1;
}

# Each query runs on a whole stream, where its plan must show that the scan stored rows, and on a
# random source.
sub compare_windows
{
	my ($server, $what, $setup) = @_;
	my @queries = map { window_queries() } 1 .. $ENV{ROUNDS} // 1;

	compare($server, "windows $what", "SET work_mem = '64kB'; $setup",
		(map { make_case($_->[0], source => pick(0, 1), analyze => 1) } @queries),
		map { make_case($_->[0], source => pick(3, 4, 5)) } grep { rand() < 0.3 } @queries);
	my @wrong = grep { $last_plans[$_] !~ $queries[$_][1] } 0 .. $#queries;

	is("@wrong", '', "windows $what are stored where expected") or diag(@last_plans[@wrong]);
	return;
}

sub compare_correlated
{
	my ($what, $setup) = @_;

	return compare($node, "correlated arguments $what", $setup,
		map { make_case($_->[0], condition => $_->[1]) }
		map { correlated_queries() } 1 .. $ENV{ROUNDS} // 1);
}

sub compare_partitions
{
	my ($what, $setup) = @_;

	for my $parent (qw(parted united))
	{
		my %fixed = (parent => $parent, stream => 'half');

		compare($node, "$parent, $what", $setup, sample(0.3, %fixed),
			map { make_case($_, %fixed) } partition_queries());
	}
	return;
}

my $parallel = 'SET parallel_setup_cost = 0; SET parallel_tuple_cost = 0;'
  . 'SET min_parallel_table_scan_size = 0;';
my $evict = q{SET stream.test_point = 'leave'; CALL fold();};
my $sum = q{SELECT count(*), sum((fields->>'n')::numeric), max(id) FROM @ WHERE PERIOD};
my $all_buckets = 'SELECT ' . join(', ', grep { !/'(0|1 month 1) s'/ } buckets()) . ' FROM @';

compare($node, 'in memory', '', sample(1, source => 0), sample(1));
compare_windows($node, 'in memory', '');
compare_partitions('in memory', '');
compare_correlated('in memory', '');
compare($node, 'enclosing ranges', '',
	map { make_case($_) } map { enclosed_queries() } 1 .. 40 * ($ENV{ROUNDS} // 1));
compare($node, 'guarded bounds', '',
	map { (make_case($_, source => 0, mode => 'generic'), make_case($_, source => 2)) }
	  map { guarded_queries() } 1 .. 2);
for my $name (@names)
{
	compare($node, "every bucket in $streams{$name}{zone}", '',
		map { make_case("$all_buckets <ORDER>", stream => $name, source => $_) } 0 .. 2);
}
compare($node, 'the order of buckets', '',
	map { make_case("SELECT $_, id FROM @ ORDER BY 1, 2", stream => 'midnight') } buckets());
compare($node, 'in parallel', $parallel, sample(1, source => 0));
compare($node, 'compiled', 'SET jit = on; SET jit_above_cost = 0',
	make_case("SELECT TIME::date, fields->>'k' FROM @ <ORDER>"));

ask($node, delete_some() . $evict . delete_some());
compare($node, 'evicted, with deletions', '', sample(0.7));
compare_windows($node, 'over evicted entries', '');
compare_partitions('evicted, in parallel', $parallel);
compare_correlated('over evicted entries, in parallel', $parallel);
compare($node, 'evicted, in parallel', $parallel, sample(0.4),
	map { make_case($sum, stream => 'burst', source => $_ % 5) } 1 .. 15);

# The time of the last id is infinity.
my $append = q{INSERT INTO plain_NAME SELECT xadd('NAME', f, 'ID'::streampos), f
	FROM fields('k', 'a', 'n', '1.00') f};
compare($node, "with the transaction's own changes",
	"$parallel BEGIN;" . delete_some()
	  . join('', map { for_all_streams($append =~ s/ID/$_/r) } '*', '*', '9' x 18 . '-0'),
	sample(1));
compare_windows($node, "over the transaction's own changes",
	'BEGIN;' . delete_some() . for_all_streams($append =~ s/ID/*/r));

my $standby = standby_node($node, 'standby');
ask($node, delete_some());
replay($node, $standby);
compare($standby, 'on a standby', $parallel . q{SELECT xlen('burst')}, sample(0.4));
compare_windows($standby, 'on a standby', q{SELECT xlen('burst')});
$standby->stop;

# Two producers overlap, and sometimes evict.  Both sides of a case have one snapshot.
my $scripts = PostgreSQL::Test::Utils::tempdir();
append_to_file("$scripts/add",
	"BEGIN;\n" . for_all_streams($append =~ s/ID/*/r) . "\\sleep 40 ms\nCOMMIT;\n");
append_to_file("$scripts/evict", $evict =~ s/; /;\n/r);
my $writers = IPC::Run::start(
	[ qw(pgbench -n -c 2 -t 2000 -f), "$scripts/add\@20", '-f', "$scripts/evict\@1",
		$node->connstr('postgres') ], '>&', "$scripts/log");
wait_for { ask($node, q{SELECT xcount('burst', now() - interval '1 hour')}) } 'the writers';
compare($node, 'beside writers', $parallel,
	map { "BEGIN ISOLATION LEVEL REPEATABLE READ; $_ COMMIT;" } sample(0.5));
$writers->kill_kill;
unlike(slurp_file("$scripts/log"), qr/error/i, 'the writers had no error');

ok(scalar($plans =~ $_), "some plan matches $_")
  for qr/Parallel Custom Scan/, qr/Parallel Foreign Scan/, qr/Gather Merge/, qr/Summary: true/,
  qr/Presorted Key: \(+(floor|date_bin)/, qr/Function Call.*\n *Range: .* t\.t\b/;

# Both sides above share the operators, so their shortcuts are compared with the server's parser.
is(ask($node, for_all_streams(q{
	SELECT fields, path FROM plain_NAME,
		unnest('{o/a,o/b,o/a/b,o/a/b/1,o/a/0/b,o/c/0,o/a/c,0/o/a,odd/a}'::text[]) steps,
		string_to_array(steps, '/') path
	WHERE fields #>> path IS DISTINCT FROM (fields #> path) #>> '{}'})), '', '#>> agrees with #>');
is(ask($node, <<'END'), '', '->> agrees with the cast to json for every byte');
SELECT f FROM generate_series(0, 255) byte, unnest('{1,16,17}'::int[]) length,
	fields('v', set_byte(repeat('a', length)::bytea, length - 1, byte)) f
WHERE f->>'v' IS DISTINCT FROM f::json->>'v'
END
is(ask($node, <<'END'), '', 'a marker means the same with and without escapes');
SELECT marker FROM unnest(ARRAY['{"a":"null"}', '{"c":"string","b":"string","a":"null"}',
	'{ "a" : "null" , "b" : "string" } ', '{"a":"null",}', '{"a":"null"} x', '{"a":null}',
	'{"a":"nulls"}', '{"a":"null","b":"other"}', '{"a":"null","b":"\u0073tring"}',
	'{"a":["null"]}', '{"a":"null"']) marker,
	fields('b', 1, 'c', 2, '$json', marker) simple,
	fields('b', 1, 'c', 2, '$json', replace(marker, '"a"', '"\u0061"')) escaped,
	unnest('{a,b,c}'::text[]) name
WHERE (simple->name)::text IS DISTINCT FROM (escaped->name)::text
END

done_testing();
