# The SQL of docs/retention.md#archiving-old-entries, run by an ordinary role: each entry is in the
# view once at every moment, and the stream returns to its length.
use strict;
use warnings FATAL => 'all';

use IPC::Run ();
use NodeTest;
use PostgreSQL::Test::Utils;
use StandbyTest;
use StreamTest;
use Test::More;

my $seed = random_seed();
my $has_cron = -f (run_command([qw(pg_config --sharedir)]))[0] . '/extension/pg_cron.control';
my $cron = "shared_preload_libraries = 'stream, pg_cron'\ncron.use_background_workers = on\n";
my $node = primary_node('main', conf => "jit = off\n" . ($has_cron ? $cron : ''));
my $as_app = 'SET SESSION AUTHORIZATION app;';
my $archive = q{CALL archive_visits('0 s');};
my $finish = q{SELECT count(*) FROM xconsume('visits', 'slow', 'c', 1000000);};
my $wrong = 'SELECT count(*) FROM wrong;';

sub sql { return ask($node, "$as_app $_[0]"); }

# The trim keeps the archive's last entry.
sub archive_all
{
	sql($finish);
	return wait_for { sql("$archive SELECT xlen('visits')") == 1 } 'an archived stream';
}

sub copy_all
{
	return wait_for {
		sql("$archive SELECT count(*) - (SELECT count(*) FROM visit_archive) FROM added") == 0
	}
	'a complete copy';
}

ask($node, q{
	CREATE ROLE app LOGIN;
	GRANT CREATE ON SCHEMA public TO app;
	GRANT INSERT ON streams TO app});
sql(q{
	SELECT xadd('visits', now() - days * interval '1 day', fields('days', days))
	FROM unnest('{400,40,4}'::int[]) days, generate_series(1, 200) ORDER BY days DESC});
{
	local $ENV{PGUSER} = 'app';
	is(check_page($node, 'docs/retention.md#archiving-old-entries', 'postgres'),
		2, 'all examples ran');
}
is(sql(q{SELECT fields->>'days', count(*), xlen('visits') FROM old_visits GROUP BY 1}),
	'400|200|400', 'the first example moves the old entries');

sql(q{
	CREATE TABLE added AS SELECT * FROM xrange('visits');
	CREATE PROCEDURE add(n int) LANGUAGE sql AS $$
		INSERT INTO added SELECT xadd('visits', f), f FROM generate_series(1, n) i, fields('i', i) f
	$$;
	CREATE VIEW wrong AS SELECT id
	FROM (SELECT *, 1 AS n FROM added UNION ALL SELECT *, -1 FROM all_visits) both_sides
	GROUP BY id, fields::text HAVING sum(n) <> 0});

# A job for @reboot runs at once after a restart.
my ($schedule) = recipe('Archiving continuously', 'pgsql');
if ($has_cron)
{
	ask($node, 'CREATE EXTENSION pg_cron; GRANT USAGE ON SCHEMA cron TO app');
	sql($schedule . $schedule =~ s/\* \* \* \* \*/\@reboot/r);
	$node->restart;
	wait_for { sql('SELECT count(*) FROM visit_archive') } 'the scheduled job';
	sql(q{SELECT cron.unschedule('archive visits')});
}
else
{
	sql($schedule =~ /\$\$(.*)\$\$/);
}
is(sql(q{SELECT fields->>'days', count(*) FROM visit_archive GROUP BY 1}),
	'40|200', 'the job copies only old entries');

# --- one hazard at a time

sql(q{SELECT xgroup_declare('visits', 'slow')});
archive_all();

my $open = session($node, $as_app);
$open->query_safe('BEGIN; CALL add(10)');
sql('CALL add(10);' . $archive x 3);
$open->query_safe('COMMIT');
is(sql($wrong), 0, 'a producer that commits late is not passed');

copy_all();
is(sql($archive x 3 . $finish), 20, 'a slow group loses no entry');

sql("CALL add(10); $finish");
$open->query_safe('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
copy_all();
sql($archive x 3);
is(answer($open, "$wrong COMMIT"), 0, 'a snapshot from before the copy misses no entry');
$open->quit;

# --- the same job on other streams

sub archive_of
{
	my ($name) = @_;

	return (recipe('Archiving continuously', 'sql'))[0] =~ s/visit/$name/gr;
}

for my $name (qw(early late))
{
	my @steps = (archive_of($name), "SELECT xqueue('${name}s', 'g');");

	sql(join('', $name eq 'early' ? @steps : reverse @steps) . qq{
		SELECT xadd('${name}s', now() - n * interval '1 hour', '{"page": "/"}')
		FROM generate_series(960, 1, -1) n;
		SELECT count(*) FROM xconsume('${name}s', 'g', 'c', 1000)});
	ask($node, 'CALL upkeep()');
	is( sql(qq{CALL archive_${name}s('719.5 hours');
			SELECT count(*), (SELECT count(*) FROM ${name}_archive) FROM all_${name}s}),
		'960|241', "an archive that is declared $name loses nothing to a queue's retention");
}

sql(archive_of('young') . q{
	SELECT count(xadd('youngs', fields('page', repeat('x', 1000)))) FROM generate_series(1, 2000)});
is( sqlstate($node,
		q{SET work_mem = 64; SET temp_file_limit = 0; CALL archive_youngs('30 days')}),
	'', 'a call does not store the entries that are not due');

# Behind an unfinished job, each deletion needs memory until the commit.
sql(archive_of('stuck') . q{
	SELECT xgroup_declare('stucks', 'g');
	SELECT count(xadd('stucks', '{"a": 1}', n || '-0')) FROM generate_series(1, 250000) n;
	SELECT xreadgroup('stucks', 'g', 'c', count => 1), xgroup_setid('stucks', 'g', '$');
	INSERT INTO stuck_archive SELECT * FROM xrange('stucks')});
my $step = q{CALL archive_stucks('30 days'); SELECT xlen('stucks')};
my $left;

wait_for { ($left = sql($step)) < 250000 } 'the first trim';
cmp_ok($left, '>=', 50000, 'behind an unfinished job, a call trims a bounded number of entries');
is(sql($step), 2, 'and the next one catches up');
sql(q{SELECT xdrop(name) FROM unnest('{earlys,lates,youngs,stucks}'::text[]) name});

# --- all at once

my $scripts = PostgreSQL::Test::Utils::tempdir();
my %clients = (
	producers => [ 3, "\\set ms random(0, 30)\nBEGIN;\nCALL add(10);\n\\sleep :ms ms\nCOMMIT;" ],
	archivers => [ 2, $archive ],
	consumers => [ 1, q{SELECT count(*) FROM xconsume('visits', 'slow', 'c', 7);} ],
	readers => [ 1, 'INSERT INTO checked SELECT count(*) FROM wrong;' ]);
append_to_file("$scripts/$_", $clients{$_}[1]) for keys %clients;
sql('CREATE TABLE checked(wrong int)');

sub start_clients
{
	my ($name) = @_;

	return IPC::Run::start(
		[ qw(pgbench -n -U app -R 50 -t 10000), "--random-seed=$seed", '-c', $clients{$name}[0],
			'-f', "$scripts/$name", $node->connstr('postgres') ], '>&', "$scripts/$name.log");
}

for my $round (1, 2)
{
	sql('TRUNCATE checked; CALL add(500)');
	evict($node);

	my $removed = q{SELECT count(*) - xlen('visits') FROM added};
	my $goal = sql($removed) + 1000;
	my @load = map { start_clients($_) } sort keys %clients;

	wait_for {
		ask($node, q{SET stream.test_point = 'leave'; CALL fold()});
		sql("SELECT ($removed) > $goal AND count(*) >= 30 FROM checked") eq 't';
	}
	'progress under load';
	unlike(join('', map { slurp_file("$scripts/$_.log") } keys %clients),
		qr/error/i, "round $round: no client has an error");
	kill_process($node,
		sql(q{SELECT min(pid) FROM pg_stat_activity WHERE query LIKE 'CALL archive%'}));
	$_->kill_kill for @load;
	is(sql('SELECT max(wrong) FROM checked'), 0, "round $round: the view is exact under load");
	is(sql($wrong), 0, "round $round: and after a kill");
	archive_all();
	ask($node, 'CALL fold()');
	is(sql($wrong), 0, "round $round: and once all is archived");
	cmp_ok(ask($node, 'SELECT count(*) FROM shelf'), '<=', 1, "round $round: segments are freed");
}

# --- a standby, whose feedback shows in its slot, or else in its WAL sender

ask($node, q{SELECT pg_create_physical_replication_slot('standby', true)});
my $standby = standby_node($node, 'standby', 'wal_receiver_status_interval = 1s');
my $feedback = q{SELECT count(xmin), (SELECT count(backend_xmin) FROM pg_stat_replication)
	FROM pg_replication_slots};

for my $case ([ 'off', '', '0|0' ], [ 'on', '', '0|1' ], [ 'on', 'standby', '1|0' ])
{
	my ($setting, $slot, $shown) = @$case;

	$standby->append_conf('postgresql.conf',
		"hot_standby_feedback = $setting\nprimary_slot_name = '$slot'");
	$standby->restart;
	wait_for { ask($node, $feedback) eq $shown } 'the feedback';
	sql("CALL add(10); $finish");
	replay($node, $standby);

	my $reader = session($standby, "$as_app $wrong BEGIN ISOLATION LEVEL REPEATABLE READ; $wrong");

	copy_all();
	$setting eq 'on' ? sql($archive x 3) : archive_all();
	replay($node, $standby);
	is(ask($standby, "$as_app $wrong"), 0, "feedback $setting, slot '$slot': a new query is exact");
	is(answer($reader, $wrong), 0, 'and so is an older one');
	$reader->quit;
	archive_all();
}

done_testing();
