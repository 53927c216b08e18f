# Runs the programs of the guides to common tasks, as printed and with an ordinary role.
use strict;
use warnings FATAL => 'all';

use IPC::Run ();
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;
use Workers qw(install_clients owned_database start_program start_command output await_output
  end_program check_program);

my $UNFINISHED = 'SELECT sum(waiting + active + retrying + dead) FROM stream.queues';

my %GUIDES = (
	deploying => 'docs/guides/deploying.md',
	importing => 'tools/README.md#importing-csv-and-json-lines',
	rollup => 'docs/guides/dashboards.md#keeping-a-rollup-current',
	testing => 'docs/guides/testing.md');

# Their sections whose examples another file runs.
my %OWN_TEST = (
	'Exporting JSON Lines' => 'docs_patterns.pl',
	'SQL handlers' => 'frameworks.pl',
	'A test database for an ordinary role' => 'frameworks.pl',
	'Resetting streams between tests' => 'owner_routines.pl');

my $dir = install_clients();
my $node = stream_node('tasks');
my ($guide, $env, %unused, %text);

for my $name (keys %GUIDES)
{
	my $text = $text{$name} = manual_text($GUIDES{$name});

	$text =~ s/^##+ \Q$_\E\n.*?(?=^##|\z)//ms for keys %OWN_TEST;
	push @{ $unused{$name}{$1} }, $2 while $text =~ /^```(\w+)\n(.*?)^```$/msg;
}

# The guide's next example in a language.
sub example
{
	my ($language) = @_;

	return shift @{ $unused{$guide}{$language} } // die "$guide has no further $language";
}

sub ask { return $node->safe_psql($env->{PGDATABASE}, "SET ROLE app;\n$_[0]") }

sub follow
{
	($guide, my $steps) = @_;
	$env = owned_database($node, $guide =~ tr/-/_/r);
	return subtest $guide => $steps;
}

# Runs the next SQL example until it prints what the page shows below it.
sub await_example
{
	my $sql = example('sql');
	my ($shown) = $text{$guide} =~ /\Q$sql\E```\n```\n(.*?)^```$/ms;
	my $want = $shown =~ s/^.*\n-[-+]*\n|^\n//mgr =~ s/ *\| */|/gr =~ s/^ +|\n\z//mgr;
	my $got;

	eval { wait_for { ($got = ask($sql)) eq $want } 'the output that is shown' } or note($@);
	return is($got, $want, 'the result is as shown');
}

sub allow_handlers
{
	return $node->safe_psql($env->{PGDATABASE},
		'GRANT EXECUTE ON FUNCTION stream.xhandle TO app');
}

follow rollup => sub {
	my $differences = q{
		WITH kept AS (SELECT * FROM shop_total WHERE (sales, cents) <> (0, 0)),
		real AS (SELECT shop, count(*), sum(cents) FROM sale GROUP BY 1)
		(TABLE kept EXCEPT TABLE real) UNION ALL (TABLE real EXCEPT TABLE kept)};

	allow_handlers();
	ask(example('sql')) for 1 .. 5;
	await_example();
	for my $change (
		q{INSERT INTO sale(shop, cents) SELECT 'Zoë ' || i % 7, i FROM generate_series(1, 3000) i;
		  BEGIN; DELETE FROM sale; ROLLBACK;
		  UPDATE sale SET shop = 'Oslo', cents = -cents WHERE id % 3 = 0;
		  DELETE FROM sale WHERE id % 5 = 0},
		q{TRUNCATE sale; INSERT INTO sale(shop, cents) VALUES ('Rome', 1)})
	{
		ask($change);
		wait_for { ask(q{SELECT stream.xlen('sale-changes')}) == 0 } 'the handler';
		is(ask($differences), '', 'the totals follow ' . $change =~ s/ .*//sr);
	}
	is( ask(q{BEGIN; ALTER TABLE sale ADD currency text; UPDATE sale SET currency = 'NOK';
			SELECT stream.xlen('sale-changes'); COMMIT}),
		0, 'the backfill of another column adds no job');
};

follow testing => sub {
	ask(example('sql'));
	append_to_file("$dir/test_signup.py", example('python'));
	for my $run (map { start_program($env, 'test_signup.py') } 1, 2)
	{
		end_program($run);
		like(output($run), qr/^Ran 4 tests.*^OK$/ms, 'the tests pass beside another run');
	}
	is(ask(q{SELECT stream.xlen('signups'), count(*) FROM stream.delayed}),
		'0|0', 'no job stays');
};

follow importing => sub {
	my $start = sub { start_command($env, 'import', 'sh', '-c', qq{cd "$dir" && $_[0]}) };
	my ($from_csv, $from_json) = (example('sh'), example('sh'));
	my $jobs = q{SELECT stream.unpack_json(fields) FROM stream.xrange('contacts') OFFSET 2};

	symlink("$ENV{STREAM_TREE}/tools", "$dir/tools") or die "symlink: $!";
	ask(example('sql'));
	append_to_file("$dir/contacts.csv", example('csv'));
	my $run = $start->($from_csv);
	is(end_program($run) . ' ' . output($run), "0 2\n", 'CSV is imported');
	await_example();

	isnt(end_program($start->($from_json)), 0, 'a missing file fails');
	append_to_file("$dir/contacts.jsonl", join("\n", 1 .. 2000));
	isnt(end_program($start->("PGOPTIONS=-cdefault_transaction_read_only=on $from_json")),
		0, 'so does an error of the server');
	end_program($start->($from_json));
	is(ask($jobs), join("\n", 1 .. 2000), 'JSON Lines arrive in order');

	my @runs = map { $start->($from_json) } 1 .. 4;
	is(scalar(grep { end_program($_) == 0 } @runs), 4, 'concurrent imports succeed');
	is_deeply([ sort split /\n/, ask($jobs) ], [ sort((1 .. 2000) x 5) ], 'each adds all its jobs');

	check_program($start->(qq{/usr/bin/python3 "$ENV{STREAM_TREE}/test/drivers/import_files.py"}),
		'files as people save them');
};

follow progress => sub {
	my ($setup, $poll) = recipe('Job progress', 'sql');

	ask($setup);
	append_to_file("$dir/reports.py", recipe('Job progress', 'python'));
	append_to_file("$dir/printing.py", <<~'END');
		import psycopg
		def render_page(page):
		    with psycopg.connect() as conn:
		        conn.execute('SELECT pg_advisory_lock(%s)', (page,))
		    return f'p{page}'
		END
	my $printer = $node->background_psql($guide);

	$printer->query_safe('SELECT pg_advisory_lock(2)');
	my $worker = start_program($env, 'reports.py');
	wait_for { ask($poll) =~ /^50/ } 'half of the report';
	is(ask($poll), '50||active|', 'a running job shows its progress');
	$printer->quit;
	wait_for { ask($poll) =~ /finished/ } 'the report';
	is(ask($poll), '100|p0p1p2p3|finished|', 'a finished one its result');
	end_program($worker, 'TERM');
};

# Declares the queues in the guide's database, and then in a copy of its schema.
sub check_declarations
{
	my ($declare) = @_;
	my $bounce = q{SELECT stream.xadd_json('bounces', '{"to": "Ada"}');};
	my $copy = sub { $node->safe_psql('from_schema', $_[0], extra_params => [qw(-U app)]) };

	allow_handlers();
	ask(q{
		CREATE TABLE bounce(address text);
		CREATE FUNCTION record_bounce(job stream.job) RETURNS void LANGUAGE sql
			AS $$ INSERT INTO bounce VALUES (job.fields->>'to') $$;} . $declare);

	my ($schema) = run_command([ qw(pg_dump --schema-only), $node->connstr($guide) ]);

	$node->safe_psql('postgres', 'CREATE DATABASE from_schema TEMPLATE template0 OWNER app');
	$node->safe_psql('from_schema', $schema);
	is( $node->safe_psql('from_schema',
			'SELECT 1 FROM stream.queues UNION SELECT 1 FROM stream.handlers'),
		'', 'a schema dump has no queues or handlers');

	my @starts = map {
		start_command({ %$env, PGDATABASE => 'from_schema' },
			'declare', qw(psql -X -v ON_ERROR_STOP=1), map { ('-c', $_) } split /\n+/, $declare)
	} 1 .. 4;
	is(end_program($_), 0, 'instances declare them at once') or diag(output($_)) for @starts;

	my $open = $node->background_psql('from_schema');

	$open->query_safe(qq{BEGIN; $bounce SELECT stream.xadd_json('emails', '{}')});
	$copy->("SET lock_timeout = '10s'; $declare");
	$open->query_safe('COMMIT');
	$open->quit;
	wait_for { $copy->('TABLE bounce') } 'the handler';
	return is($copy->('TABLE bounce'), 'Ada', 'a later start waits for no producer, and jobs run');
}

follow deploying => sub {
	my $admin = sub { $node->safe_psql($env->{PGDATABASE}, $_[0]) };
	my $unit = example('systemd');
	my %unit_env = map { split /=/ } split ' ', ($unit =~ /^Environment=(.*)/m)[0];
	my ($file) = $unit =~ m{^ExecStart=/usr/bin/env node /srv/mailer/(\S+)$}m;

	$admin->(example('sql'));
	check_declarations(example('sql'));
	append_to_file("$dir/$file", example('js'));
	append_to_file("$dir/mail.mjs", <<~'END');
		import { once } from 'node:events';
		export async function sendMail({ to }) {
			const stopping = once(process, 'SIGTERM');
			console.log('sending to', to);
			await stopping;
		}
		END
	$admin->(q{SELECT stream.xadd('emails', '{"to": "Ada"}')});
	my $worker = start_program({ %$env, PGUSER => $unit_env{PGUSER} }, $file);
	await_output($worker, qr/sending to Ada/);
	is(end_program($worker, 'TERM'), 0, "the worker runs and stops with its unit's role");
	is($admin->($UNFINISHED), 0, 'and finishes its job first');

  SKIP:
	{
		skip 'systemd is not installed', 1 unless -x '/usr/bin/systemd-analyze';
		append_to_file("$dir/mailer\@.service", $unit);
		my $ok =
		  IPC::Run::run([ qw(systemd-analyze verify), "$dir/mailer\@1.service" ], '>&', \my $out);
		ok($ok && $out !~ /mailer/, 'systemd accepts the unit') or diag($out);
	}
};

# The README of each installed package, also with the connection string of docs/clients.md.
for ([ 'js', 'mjs', 'node_modules/pg-stream-worker/README.md', qr/^Dear Ada/ ],
	[ 'python', 'py', 'pg_stream_worker-*/METADATA', qr/^mail to ada/ ])
{
	my ($language, $suffix, $readme, $sent) = @$_;
	my ($code) = slurp_file((glob qq{"$dir"/$readme})[0]) =~ /^```$language\n(.*?)^```$/ms;
	my ($connect) = recipe('The connection string', $language);
	my $variables = owned_database($node, $language);
	my $url = {
		PGDATABASE => 'missing',
		DATABASE_URL => "postgresql:///$language?user=app&host=$variables->{PGHOST}"
		  . "&port=$variables->{PGPORT}"
	};

	append_to_file("$dir/readme.$suffix", $code);
	append_to_file("$dir/with_url.$suffix", $code =~ s/^(const pool|worker) = .*/$connect/mr =~
		  s/psycopg.connect\(\K/os.environ['DATABASE_URL']/r);
	for my $run ([ $variables, "readme.$suffix" ], [ $url, "with_url.$suffix" ])
	{
		my $worker = start_program(@$run);

		await_output($worker, $sent);
		is(end_program($worker, 'TERM'), 0, "$run->[1] runs its job and stops");
	}
}

is_deeply([ map { @$_ } map { values %$_ } values %unused ], [], 'every example has been run');

done_testing();
