# The workers of the recipes, as they stand there, at work together: each order makes
# one bill although workers are killed, and each letter is sent.  Then the other recipes,
# and the models of ORMs.
use strict;
use warnings FATAL => 'all';

use IPC::Run ();
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use StreamTest;
use Test::More;

my $node = stream_node('recipes');
my $dir = PostgreSQL::Test::Utils::tempdir();
my ($started, $ordered) = (0, 0);

$ENV{PGHOST} = $node->host;
$ENV{PGPORT} = $node->port;
$ENV{PGDATABASE} = 'postgres';

sub query { return $node->safe_psql('postgres', @_) }

# The code under a heading of the manual, or in a file of the drivers' examples.
sub code
{
	my ($source, $language) = @_;

	return $source =~ /\./ ? slurp_file("$ENV{STREAM_TREE}/clients/examples/drivers/$source")
	  : (recipe($source, $language))[0];
}

# start(heading or file, language, command): the command, with that code in
# FILE; it runs until it is killed.
sub start
{
	my ($heading, $language, @command) = @_;
	my $file = "$dir/worker" . ++$started;

	append_to_file($file, $language eq 'sql' ? '' : code($heading, $language));
	append_to_file("$file.$_", '') for qw(out err);
	@command = map { $_ eq 'FILE' ? $file : $_ } @command;
	return { file => $file,
		run => IPC::Run::start(\@command, '<', \undef, '>', "$file.out", '2>', "$file.err") };
}

sub killed
{
	my ($worker) = @_;

	$worker->{run}->signal('KILL');
	$worker->{run}->finish;
	return slurp_file("$worker->{file}.err");
}

# The manual's order, n times, each with an amount of its own.
my ($add) = recipe('Adding a job', 'sql');

sub order
{
	query(join '', map { (my $one = $add) =~ s/12\.5/++$ordered . '.5'/e; $one } 1 .. shift);
	return;
}

# Until the group has nothing more to deliver and nothing pending.
sub all_done
{
	my ($group) = @_;

	return wait_for { query(qq{SELECT lag + pending + released + in_flight FROM stream.groups WHERE grp = '$group'}) eq '0' }
		"the end of $group";
}

# --- a transaction for reading, writing and acknowledging -----------------

query($_) for recipe('Without a library', 'sql');
query((recipe('A worker in SQL', 'sql'))[0]);

my %command = (
	'sql' => [ 'A worker in SQL', 'sql', 'psql', '-Xqc', q{CALL make_bills('sql')} ],
	'psycopg 3' => [ 'worker.py', 'python', '/usr/bin/python3', 'FILE', '' ],
	'node' => [ 'worker.cjs', 'js', 'node', 'FILE' ]);
my %worker = map { $_ => start(@{ $command{$_} }) } keys %command;

for my $name (sort keys %worker)
{
	wait_for { order(10); query(qq{SELECT count(*) > 0 FROM bill WHERE worker = '$name'}) eq 't' } "a bill by $name";
	order(50);
	is(killed($worker{$name}), '', "$name made bills, until it was killed");
	$worker{$name} = start(@{ $command{$name} });
}
order(50);
all_done('billing');
is(query('SELECT count(*), count(DISTINCT amount), min(amount), max(amount) FROM bill'),
	"$ordered|$ordered|1.5|$ordered.5", 'each order made one bill');
killed($_) for values %worker;

# Each worker alone: an order without an amount is released, and a long decimal stays exact.
for my $name (sort keys %command)
{
	query(q{SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity
		WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()});
	my ($invalid, $exact) = map { query("SELECT stream.xadd('orders', stream.pack_json('$_'))") }
	  '{"customer": "Ada"}', '{"customer": "Ada", "amount": 1.123456789012345678}';
	my $worker = start(@{ $command{$name} });
	my $amount;

	wait_for { $amount = query("SELECT amount FROM bill WHERE id = '$exact'") } "a bill by $name";
	is($amount, '1.123456789012345678', "$name does not round");
	like(query("SELECT reason FROM stream.pending WHERE id = '$invalid'"), qr/amount/, 'and reports the invalid order');
	killed($worker);
	query("SELECT stream.xdel('orders', '$invalid')");
}

# --- the read committed first --------------------------------------------

query($_) for recipe('Effects outside the database', 'sql');
# Somebody takes ten and is not seen again.
is(query(q{SELECT count(*) FROM stream.xreadgroup('orders', 'letters', 'gone', count => 10)}), '10', 'ten are with a worker that died');
query(q{SELECT stream.xgroup_declare('orders', 'letters', '{"retry": "1 s"}')});

my @letters = ('Effects outside the database', 'python', '/usr/bin/python3', 'FILE', '');
# The second comes when the first has sent one: it might leave him none.
my @worker = start(@letters, 'worker 1');

wait_for { -s "$worker[0]->{file}.out" } 'the first letter';
push @worker, start(@letters, 'worker 2');
is(killed($worker[0]), '', 'a worker sent letters, until it was killed');
push @worker, start(@letters, 'worker 3');
all_done('letters');

my %sent;
for my $worker (@worker)
{
	for (split /\n/, slurp_file("$worker->{file}.out"))
	{
		/^(\d+-\d+) Dear Ada (\(perhaps again\))?/ or next;
		$sent{$1}++;
		$sent{again}++ if $2;
	}
}
cmp_ok(delete $sent{again}, '>=', 10, 'letters that another had been given are marked');
is(join(' ', sort keys %sent), join(' ', sort split /\n/, query(q{SELECT id FROM stream.xrange('orders')})), 'each letter was sent');
killed($_) for @worker[1 .. 2];

# A worker holds only the entry that it is working on: others would time out while they wait.
# Here an order without a customer ends the program.
query(q{SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity
	WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()});
query(q{SELECT stream.xadd('orders', '{"amount":1}')});
order(9);
my $stuck = start(@letters, 'worker 4');

wait_for { slurp_file("$stuck->{file}.err") =~ /^KeyError/m } 'the end of a worker';
killed($stuck);
is(query(q{SELECT pending FROM stream.groups WHERE grp = 'letters'}), '1',
	'no letter waits behind another while its timeout runs');

# --- programs that take orders --------------------------------------------

my $taken = q{SELECT count(*), (SELECT count(*) FROM stream.xrange('orders', '(' || stream.xtail('mark'))
	WHERE fields->>'customer' = 'Ada' AND (fields->>'amount')::numeric = 12.5) FROM orders};

# A second order of a customer fails at COMMIT.
query('ALTER TABLE orders ADD UNIQUE (customer) DEFERRABLE INITIALLY DEFERRED');
for (['producer.py', 'python', '/usr/bin/python3', '-c', 'CODE', ''],
	['producer.cjs', 'js', 'node', '-e', 'CODE'])
{
	my ($heading, $language, @command) = @$_;
	my $code = code($heading, $language);

	@command = map { $_ eq 'CODE' ? $code : $_ } @command;
	query(q{TRUNCATE orders; SELECT stream.xdeclare('mark'),
		stream.xsetid('mark', stream.xtail('orders'))});
	is((run_command(\@command))[1], '', "$heading takes an order");
	is(query($taken), '1|1', 'which is in the table and in the stream');
	is(query(q{SELECT stream.unpack_json(fields) FROM stream.xrevrange('orders', count => 1)}),
		'{"amount": 12.5, "payment": {"paid": false, "coupon": null}, "customer": "Ada"}',
		'with its decimal, its false and its null');
	like((run_command(\@command))[1], qr/duplicate key/, 'the next fails at its COMMIT');
	is(query($taken), '1|1', 'and is in neither');
}

# --- no acknowledgement ---------------------------------------------------

my ($make, $count) =
  (recipe('No acknowledgement', 'sql'))[0] =~ s/'bookings'/'orders'/gr =~ /(.*?)^(INSERT.*)/ms;

query($make);
my $start = query(q{SELECT stream.xgroup_setid('orders', 'turnover', '$'), stream.xtail('orders')}) =~ s/^\|//r;
order(4);
my $bad = query(q{SELECT stream.xadd('orders', '{"customer":"Bob","amount":"much"}')});
order(4);
is(sqlstate($node, $count), '22P02', 'an order that fails');
is(query('SELECT count(*) FROM turnover'), '0', 'fails all of its batch');
query(qq{SELECT stream.xdel('orders', '$bad')});
wait_for { query($count); query(q{SELECT lag + released FROM stream.groups WHERE grp = 'turnover'}) eq '0' } 'the turnover';
is(query('SELECT * FROM turnover'), query(qq{SELECT 'Ada', sum((fields->>'amount')::numeric) FROM stream.xrange('orders', '($start')}),
	'after that each order counts once');

# Rows that the query examines are consumed.  The next read shows what is still there for the group.
my $noack = q{SELECT fields->>'amount' FROM stream.xreadgroup('orders', 'turnover', 'ada', count => 2, noack => true)};

order(2);
query("$noack WHERE fields->>'amount' = ''");
is(query($noack), '', 'entries that a WHERE drops are lost');
order(2);
query(q{DO $$ BEGIN PERFORM FROM stream.xreadgroup('orders', 'turnover', 'ada', noack => true, count => 100) o JOIN bill ON bill.id = o.id; END $$});
is(query($noack), '', 'and those that a join drops');
order(20);
query(q{DO $$ DECLARE o record; BEGIN
	FOR o IN SELECT * FROM stream.xreadgroup('orders', 'turnover', 'ada', noack => true, count => 100) LOOP EXIT; END LOOP; END $$});
is(query(q{SELECT count(*) FROM stream.xreadgroup('orders', 'turnover', 'ada', noack => true, count => 100)}), 19,
	'but not those behind the end of a loop');

for (['', 0, ''], [', force => true', 1, "$ordered.5"])
{
	my ($force, $found, $back) = @$_;

	order(1);
	$back =~ s/^\d+/$ordered/;
	is(query(qq{
		BEGIN;
		SELECT id FROM stream.xreadgroup('orders', 'turnover', 'ada', noack => true, count => 100) \\gset
		SAVEPOINT one;
		INSERT INTO turnover VALUES ('Eve', 1);
		ROLLBACK TO one;
		SELECT stream.xnack('orders', 'turnover', 'FAIL', :'id'$force);
		COMMIT}), $found, "xnack$force after a savepoint gives back $found");
	is(query($noack), $back, 'which the next read shows');
}

# --- jobs without order, urgent jobs, jobs only once ----------------------

query((recipe('Unordered delivery', 'sql'))[0] =~ s/'bookings'/'orders'/r =~ s/'billing'/'thanks'/r);
query(q{SELECT stream.xgroup_create('orders', 'strict', '$'), stream.xgroup_setid('orders', 'thanks', '$')});
my $open = background($node, qq{BEGIN; $add SELECT count(*) FROM stream.xread('go', '0', block => '3 minutes'); COMMIT});

wait_for { $open->('peek') =~ /-/ } 'an order of an open transaction';
order(1);
my $got = q{SELECT fields->>'amount' FROM stream.xreadgroup('orders', '%s', 'ada')};
is(query(sprintf $got, 'strict'), '', 'a group with order waits for an open transaction');
is(query(sprintf $got, 'thanks'), "$ordered.5", 'one without does not');
query(q{SELECT stream.xadd('go', '{"a":1}')});
$open->();
is(query(sprintf $got, 'strict'), "12.5\n$ordered.5", 'then the one has both in order');
is(query(sprintf $got, 'thanks'), '12.5', 'and the other the first');

query(q{SELECT stream.xadd(name, stream.fields('n', n)) FROM unnest('{normal,urgent}'::text[]) name, generate_series(1, 14) n});
my $mail = q{SELECT stream.xgroup_declare(name, 'mail') FROM unnest('{urgent,normal}'::text[]) name;
SELECT key, id, fields FROM stream.xreadgroup_many('{urgent,normal}', 'mail', 'ada', maxcount => 10);};
my $keys = sub { return join(' ', query($_[0]) =~ /^(urgent|normal)\|/mg) };

is($keys->($mail), join(' ', ('urgent') x 10), 'ten urgent jobs first');
$mail =~ s/.*\n(?=SELECT key)//;
is($keys->($mail), join(' ', ('urgent') x 4, ('normal') x 6), 'the rest with normal ones');
query(q{SELECT stream.xadd('urgent', stream.fields('n', n)) FROM generate_series(1, 14) n});
is($keys->($mail =~ s/(?=maxcount)/count => 8, /r), join(' ', ('urgent') x 8, ('normal') x 2), 'count leaves room for others');

my @alert = map { query((recipe('Deduplication', 'sql'))[0]) =~ s/\s*(t|f)\s*//r } 1, 2;
is($alert[1], $alert[0], 'the second alert is the first');
is(query(q{SELECT stream.xlen('alerts')}), '1', 'and adds nothing');
query(q{SELECT stream.xadd('mails', '{"a":1}', producer => 'p', iid => n::text) FROM generate_series(1, 10000) n;
	SELECT stream.xadd('mails', '{"a":1}', producer => 'p', iid => 'one more')});
is(query(q{SELECT stream.xadd('mails', '{"a":1}', producer => 'p', iid => n::text) < stream.xtail('mails') FROM unnest('{2,1}'::int[]) n}),
	"t\nf", 'by default, 10,000 calls are remembered');

# --- models of ORMs -------------------------------------------------------

query($_) for recipe('Add jobs through an ORM', 'sql');
my ($sqlalchemy, $django) = recipe('Add jobs through an ORM', 'python');

# Django finds models in the package of an application.
mkdir "$dir/shop";
append_to_file("$dir/shop/__init__.py", '');
append_to_file("$dir/shop/models.py", $django);
$ENV{PYTHONPATH} = $dir;
my %program = (
	SQLAlchemy => $sqlalchemy,
	Django => q{
import django
from django.conf import settings
settings.configure(INSTALLED_APPS=['shop'], USE_TZ=True,
    DATABASES={'default': {'ENGINE': 'django.db.backends.postgresql', 'NAME': 'postgres'}})
django.setup()
from shop.models import OrderEvent
order = OrderEvent.objects.create(customer='Ada', amount=12.5)
order.refresh_from_db()
print(order.id, order.at)});

for my $orm (sort keys %program)
{
	my ($out, $err) = run_command([ '/usr/bin/python3', '-c', $program{$orm} ]);

	is($err . $out =~ s/(\.\d+)?\+00:00$//r, query(q{
		SELECT id || to_char(id, ' YYYY-MM-DD HH24:MI:SS') FROM stream.xrevrange('order-events', count => 1)
		WHERE fields->>'customer' = 'Ada' AND (fields->>'amount')::numeric = 12.5}), "an order by $orm");
	is(query(q{SELECT jsonb_typeof(stream.unpack_json(fields)->'amount') FROM stream.xrevrange('order-events', count => 1)}),
		'number', 'whose amount is a JSON number');
}

# Prints the tables that Alembic would change, given the model and a configuration.
my $autogenerate = $sqlalchemy . q{
import sys
from alembic.autogenerate import produce_migrations
from alembic.config import Config
from alembic.runtime.environment import EnvironmentContext
context = EnvironmentContext(Config(), None)
connection, target_metadata = session.connection(), OrderEvent.metadata
exec(sys.argv[1])
for op in produce_migrations(context.get_context(), target_metadata).upgrade_ops.ops:
    print(type(op).__name__, op.schema or 'public', op.table_name)};
my ($filters) = recipe('Migration tools', 'python');
my ($filtered, $unfiltered) =
  map { join "\n", run_command([ '/usr/bin/python3', '-Wignore', '-c', $autogenerate, $_ ]) }
  $filters, $filters =~ s/include_name=.*\)/)/r;

like($unfiltered, qr/^DropTableOp stream /m, "Alembic would drop the extension's tables");
like($unfiltered, qr/^CreateTableOp public order_events/m, 'and create the foreign table');
unlike($filtered, qr/stream|order_events/, 'but not with the filters');
like($filtered, qr/^DropTableOp public bill/m, 'which hide no other table');

done_testing();
