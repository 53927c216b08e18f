# Runs each recipe of docs/patterns.md with concurrent clients.
use strict;
use warnings FATAL => 'all';

use IPC::Run ();
use NodeTest qw(ask);
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $CLIENTS = 4;

chomp(my $sharedir = `pg_config --sharedir`);
my $has_cron = -f "$sharedir/extension/pg_cron.control";
my $node = stream_node('patterns');
my $directory = PostgreSQL::Test::Utils::tempdir();

# Runs a script in each client, from the same moment.  Returns all lines of output, and errors.
sub together
{
	my ($script) = @_;
	my $gate = $node->background_psql('postgres');

	$gate->query_safe('SELECT pg_advisory_lock(1)');
	my @clients = map {
		background($node, "SELECT pg_advisory_lock_shared(1), $_ AS n \\gset\n$script", go_on => 1)
	} 1 .. $CLIENTS;
	wait_for { ask($node, 'SELECT count(*) FROM pg_locks WHERE NOT granted') == $CLIENTS }
	'the clients';
	$gate->quit;
	return grep { $_ ne '' } map { split /\n/ } map { $_->() } @clients;
}

# Starts a shell recipe.  The result waits for it, and returns whether it has succeeded.
sub shell
{
	my ($heading) = @_;
	local @ENV{qw(PGHOST PGPORT PGDATABASE)} = ($node->host, $node->port, 'postgres');
	my $run = IPC::Run::start([ 'sh', '-c', (recipe($heading, 'sh'))[0] ],
		'>&', "$directory/shell.log", init => sub { chdir $directory or die });

	return sub { return $run->finish };
}

# --- unique jobs ---

my ($setup, $work) = recipe('Unique jobs', 'sql');
ask($node, $setup);
my $enqueue = join('', map { "SELECT 'k$_' WHERE enqueue_unique('k$_');\n" } 1 .. 9);
my @keys = map { "k$_" } 1 .. 9;
is_deeply([ sort(together($enqueue)) ], \@keys, 'each key is enqueued once');
ask($node, $work);
wait_for { ask($node, q{SELECT lag + pending + in_flight FROM stream.groups}) == 0 } 'the handler';
is(ask($node, q{SELECT acked FROM stream.groups}), 9, 'each job is done once');
ask($node, q{SELECT stream.xgroup_declare('syncs', 'workers', '{"paused": true}')});
is_deeply([ sort(together($enqueue)) ], \@keys, 'and can then be enqueued again');

# --- job results ---

my $results = 'Job results (request and reply)';
ask($node, (recipe($results, 'sql'))[0]);
is_deeply([ together((recipe($results, 'psql'))[0]) ], [ map { $_**2 } 1 .. $CLIENTS ],
	'each caller gets its own result');
is(ask($node, q{SELECT failed FROM stream.progress WHERE stream = 'squares'}), 0, 'no job fails');
is(ask($node, q{SELECT count(expires_at) FROM stream.streams WHERE stream LIKE 'result:%'}),
	$CLIENTS, 'results expire');

# --- fan-in ---

ask($node, (recipe('Fan-in (run a job when a batch has finished)', 'sql'))[0]);
ask($node, q{
	CREATE SEQUENCE updates;
	ALTER TABLE batch ADD CHECK (remaining <> 250 OR nextval('updates') > 2)});
ask($node, q{CALL start_batch('a', 15); CALL start_batch('b', 1); CALL start_batch('c', 8)});
together(q{CALL start_batch('d' || :n, 500)});
wait_for { ask($node, q{SELECT lag + pending FROM stream.groups WHERE stream = 'pages'}) == 0 }
'the handlers';
is(ask($node, q{SELECT sum(failed) > 0 FROM stream.progress WHERE stream = 'pages'}),
	't', 'some pages have failed and were retried');
is( ask($node, q{
		SELECT string_agg(fields->>'batch', '' ORDER BY fields->>'batch'),
			(SELECT sum(abs(remaining)) FROM batch)
		FROM stream.xrange('finished-batches')}),
	'abcd1d2d3d4|0', 'each batch finishes once');

# --- expected version ---

ask($node, (recipe('Expected version (optimistic concurrency for event sourcing)', 'sql'))[0]);
my @lines = together(join('', map { "SELECT append_event('cart', $_, '{}');\n" } 0 .. 9));
is(scalar(grep { /ERROR:  40001/ } @lines), 10 * ($CLIENTS - 1), 'all writers but one lose');
is(ask($node, q{SELECT string_agg(fields->>'version', ' ') FROM stream.xrange('history')}),
	join(' ', 1 .. 10), 'versions are in order, without gaps');
is(sqlstate($node, q{SELECT append_event('new', 3, '{}')}), '40001', 'a future version fails');

# --- tailing and exporting ---

ask($node, q{SELECT stream.xadd('events', stream.pack_text('{"old": true}'))});
my $tail = background($node,
	"SELECT pg_backend_pid();\n" . (recipe('Tailing a stream (tail -f)', 'psql'))[0]);
wait_for { ask($node, q{SELECT count(*) FROM pg_stat_activity WHERE query ~ '^WITH new'}) }
'the tail';

my @events =
  (q{{"s": "a \"quote\", a \\\\ and a\nline"}}, '[1, null]', '{"n": 1.50, "zip": "007"}');
together(join('', map { "SELECT stream.xadd('events', stream.pack_text('$_'));\n" } @events));

my $ids = ask($node, q{SELECT id FROM stream.xrange('events') OFFSET 1});
my ($last) = $ids =~ /(\S+)\z/;
wait_for { $tail->('peek') =~ /^$last\|/m } 'the last entry';
ask($node, 'SELECT pg_terminate_backend(' . ($tail->('peek') =~ /^(\d+)$/m)[0] . ')');
is(join("\n", ($tail->())[0] =~ /^(\d+-\d+)\|/mg), $ids, 'the tail shows each new entry once');

my $open = $node->background_psql('postgres');
$open->query_safe(q{BEGIN; SELECT stream.xadd('events', '{"uncommitted": 1}')});
ok(shell('Exporting JSON Lines')->(), 'the export runs beside a producer');
$open->quit;
is_deeply(
	[ sort(split /\n/, slurp_file("$directory/export.jsonl")) ],
	[ sort('{"old": true}', (@events) x $CLIENTS) ],
	'and returns each message');

# --- pg_cron ---

SKIP:
{
	skip 'the server has no pg_cron', 2 unless $has_cron;
	$node->append_conf('postgresql.conf',
		(recipe('Setting up pg_cron', 'ini'))[0] =~ s/'shop'/'postgres'/r =~
		  s{/var/run/postgresql}{$node->host}er);

	# The page's lines, for this database and the server's own user.
	my $install = slurp_file("$ENV{STREAM_TREE}/docs/install.md");
	my $hba = slurp_file($node->data_dir . '/pg_hba.conf');
	my $user = getpwuid($>);

	unlink($node->data_dir . '/pg_hba.conf') or die "unlink: $!";
	$node->append_conf('pg_hba.conf',
		($install =~ /`(local shop .*?)`/)[0] =~ s/shop/postgres/r . "\n$hba");
	$node->append_conf('pg_ident.conf',
		($install =~ /`(cron postgres .*?)`/)[0] =~ s/postgres/$user/r);
	$node->restart;
	ask($node, join("\n", 'CREATE ROLE app LOGIN;',
			recipe('Granting privileges', 'pgsql'), recipe('Setting up pg_cron', 'pgsql')));

	# Jobs run when the server starts, instead of at the next full minute.
	ask($node, join("\n", 'BEGIN; SET ROLE app;',
			recipe('Periodic jobs (cron)', 'pgsql'), 'RESET ROLE;',
			q{SELECT cron.alter_job(jobid, schedule => '@reboot') FROM cron.job; COMMIT}));
	$node->restart;
	wait_for { ask($node, q{SELECT stream.xlen('digests')}) } 'the periodic job';
	is(ask($node, 'SELECT DISTINCT username FROM cron.job_run_details'),
		'app', 'an ordinary role schedules it with the documented grants');
	together(ask($node, q{SELECT command FROM cron.job WHERE jobname = 'daily digest'}));
	is( ask($node, q{
			SELECT count(*) - count(DISTINCT fields->>'day') FROM stream.xrange('digests')}),
		0, 'a periodic job is appended once a day');
}

done_testing();
